//! The workloads of the query benchmark, each written with `find` and as a prepared SQL statement.

use std::path::Path;
use std::sync::{Mutex, MutexGuard};

use bonsaidb::prelude::*;
use rusqlite::Params;

use crate::record::Database as _;
use crate::sqlite::Sqlite;

crate::ticket_type::define_ticket!(#[index(created_at, reduce = sum(estimate_hours))]);

/// A query with random parameters. It returns a checksum of its result.
pub type Read = fn(&Databases, &mut Random) -> Result<i64>;
/// A durable increment of the [counter](Databases::counter).
pub type Write = fn(&Databases) -> Result;

/// The same tickets and indexes in both databases.
pub struct Databases {
    bonsai: Database,
    /// Writers share one connection. With one each, they would sleep in SQLite's busy handler.
    sqlite: Mutex<Sqlite>,
    records: u64,
}

pub const READS: [(&str, [Read; 2]); 9] = [
    (
        "count by two fields without an index",
        [
            |dbs, random| {
                let assignee = random.below(AUTHORS);
                let query = Ticket::find(&dbs.bonsai)
                    .filter(|t| t.assignee.lt(assignee) & t.confidential.eq(true));
                Ok(query.count()?.try_into()?)
            },
            |dbs, random| {
                dbs.number(
                    "SELECT count(*) FROM records WHERE assignee < ? AND confidential = 1",
                    [random.below(AUTHORS)],
                )
            },
        ],
    ),
    (
        "count by a part of a text",
        [
            |dbs, _| {
                Ok(Ticket::find(&dbs.bonsai)
                    .filter(|t| t.title.contains("slow report"))
                    .count()?
                    .try_into()?)
            },
            |dbs, _| {
                dbs.number(
                    "SELECT count(*) FROM records WHERE instr(title, ?)",
                    ["slow report"],
                )
            },
        ],
    ),
    (
        "top 20 by a field without an index",
        [
            |dbs, _| {
                Ok(checksum(
                    &Ticket::find(&dbs.bonsai)
                        .order_by(|t| t.estimate_hours.desc())
                        .limit(20)
                        .documents()?,
                ))
            },
            // SQLite would otherwise scan the covering index of the sums.
            |dbs, _| {
                dbs.rows(
                    "SELECT * FROM records NOT INDEXED ORDER BY estimate_hours DESC, id DESC LIMIT \
                     20",
                    [],
                )
            },
        ],
    ),
    (
        "groups by a field without an index",
        [
            |dbs, _| {
                Ok(Ticket::find(&dbs.bonsai)
                    .group_by(|t| t.assignee)
                    .count()?
                    .len()
                    .try_into()?)
            },
            |dbs, _| {
                dbs.number(
                    "SELECT count(n) FROM (SELECT count(*) AS n FROM records GROUP BY assignee)",
                    [],
                )
            },
        ],
    ),
    (
        "a page of 20 by an index, with a further condition",
        [
            |dbs, random| {
                let author = random.below(AUTHORS);
                let query =
                    Ticket::find(&dbs.bonsai).filter(|t| t.author.eq(author) & t.priority.le(2));
                Ok(checksum(
                    &query.order_by(|t| t.created_at.desc()).page(20, "")?.items,
                ))
            },
            |dbs, random| {
                dbs.rows(
                    "SELECT * FROM records WHERE author = ? AND priority <= 2 ORDER BY created_at \
                     DESC LIMIT 20",
                    [random.below(AUTHORS)],
                )
            },
        ],
    ),
    (
        "the documents of either of two indexes",
        [
            |dbs, random| {
                let (author, project) = (random.below(AUTHORS), random.below(PROJECTS));
                let query = Ticket::find(&dbs.bonsai).filter(|t| {
                    t.author.eq(author) | t.project.eq(project) & t.status.eq(0) & t.priority.eq(0)
                });
                Ok(checksum(&query.documents()?))
            },
            |dbs, random| {
                dbs.rows(
                    "SELECT * FROM records WHERE author = ? OR project = ? AND status = 0 AND \
                     priority = 0",
                    [random.below(AUTHORS), random.below(PROJECTS)],
                )
            },
        ],
    ),
    (
        "one document by a unique index",
        [
            |dbs, random| {
                let reference = dbs.reference(random);
                Ok(checksum(
                    Ticket::find(&dbs.bonsai)
                        .filter(|t| t.reference.eq(reference))
                        .first()?
                        .as_slice(),
                ))
            },
            |dbs, random| {
                dbs.rows(
                    "SELECT * FROM records WHERE reference = ?",
                    [dbs.reference(random)],
                )
            },
        ],
    ),
    (
        "count of one project by an index",
        [
            |dbs, random| {
                Ok(Ticket::find(&dbs.bonsai)
                    .filter(|t| t.project.eq(random.below(PROJECTS)))
                    .count()?
                    .try_into()?)
            },
            |dbs, random| {
                dbs.number(
                    "SELECT count(*) FROM records WHERE project = ?",
                    [random.below(PROJECTS)],
                )
            },
        ],
    ),
    (
        "sum over a tenth of an index that has the reduction",
        [
            |dbs, random| {
                let [start, end] = dbs.tenth(random);
                let query = Ticket::find(&dbs.bonsai)
                    .filter(|t| t.created_at.ge(start) & t.created_at.lt(end));
                #[allow(clippy::cast_possible_truncation)] // as SQL's `CAST`
                Ok(query.sum(|t| t.estimate_hours)? as i64)
            },
            |dbs, random| {
                dbs.number(
                    "SELECT CAST(sum(estimate_hours) AS INTEGER) FROM records WHERE created_at >= \
                     ? AND created_at < ?",
                    dbs.tenth(random),
                )
            },
        ],
    ),
];

pub const WRITES: [(&str, [Write; 2]); 3] = [
    (
        "32 threads increment one document, durably",
        [
            |dbs| {
                Ok(
                    Ticket::update_fields(&1, &dbs.bonsai, |t| t.updated_at.increment(1))
                        .map(drop)?,
                )
            },
            Databases::increment_row,
        ],
    ),
    (
        "32 threads increment it by a filter",
        [
            |dbs| {
                Ok(Ticket::find(&dbs.bonsai)
                    .filter(|t| t.id().eq(1))
                    .update(|t| t.updated_at.increment(1))
                    .map(drop)?)
            },
            Databases::increment_row,
        ],
    ),
    (
        "32 threads increment it in a closure",
        [
            |dbs| {
                Ok(dbs.bonsai.transact(|tx| {
                    tx.get_mut::<Ticket>(&1)
                        .map(|ticket| ticket.updated_at += 1)
                })?)
            },
            Databases::increment_row,
        ],
    ),
];

fn checksum(tickets: &[CollectionDocument<Ticket>]) -> i64 {
    tickets
        .iter()
        .map(|ticket| ticket.contents.created_at)
        .sum()
}

impl Databases {
    /// Fills both databases, builds their indexes, and reopens them.
    pub fn load(folder: &Path, records: u64) -> Result<Self> {
        let loading = Self::open(folder, records)?;
        for first in (1..=records).step_by(1_000) {
            let batch = (first..=records)
                .take(1_000)
                .map(Ticket::generate)
                .collect::<Vec<_>>();
            Ticket::push_all(batch.clone(), &loading.bonsai)?;
            loading.sqlite()?.insert(first, batch)?;
        }
        // A covering index is the best that SQLite has for a sum.
        loading.sqlite()?.connection.execute_batch(
            "CREATE INDEX by_time ON records (created_at, estimate_hours); ANALYZE;",
        )?;
        Ticket::by_author_and_created_at(&loading.bonsai).count()?;
        Ticket::by_project_and_status_and_priority(&loading.bonsai).count()?;
        Ticket::by_created_at(&loading.bonsai).reduce()?;
        drop(loading);
        Self::open(folder, records)
    }

    fn open(folder: &Path, records: u64) -> Result<Self> {
        Ok(Self {
            bonsai: Database::open::<Ticket>(StorageConfiguration::new(
                folder.join("records.bonsaidb"),
            ))?,
            sqlite: Mutex::new(crate::record::Database::<Ticket>::open(folder, None)?),
            records,
        })
    }

    /// Returns the total of the field that the writes increment, over both databases.
    pub fn counter(&self) -> Result<i64> {
        let ticket = Ticket::get(&1, &self.bonsai)?.ok_or("the first ticket is missing")?;
        Ok(ticket.contents.updated_at
            + self.number("SELECT updated_at FROM records WHERE id = 1", [])?)
    }

    fn reference(&self, random: &mut Random) -> String {
        format!("T-{}", reference(1 + random.below(self.records)))
    }

    /// Returns a range of creation times that has a tenth of the tickets.
    fn tenth(&self, random: &mut Random) -> [i64; 2] {
        let first = random.below(self.records * 9 / 10);
        [first, first + self.records / 10].map(|id| Ticket::generate(id).created_at)
    }

    fn sqlite(&self) -> Result<MutexGuard<'_, Sqlite>> {
        Ok(self.sqlite.lock().map_err(|_| "a writer has panicked")?)
    }

    fn number(&self, sql: &str, parameters: impl Params) -> Result<i64> {
        Ok(self
            .sqlite()?
            .connection
            .prepare_cached(sql)?
            .query_row(parameters, |row| row.get(0))?)
    }

    fn rows(&self, sql: &str, parameters: impl Params) -> Result<i64> {
        let mut tickets = Vec::<Ticket>::new();
        self.sqlite()?
            .select(sql, parameters, |ticket| tickets.push(ticket))?;
        Ok(tickets.iter().map(|ticket| ticket.created_at).sum())
    }

    fn increment_row(&self) -> Result {
        let sql = "UPDATE records SET updated_at = updated_at + 1 WHERE id = 1";
        Ok(self
            .sqlite()?
            .connection
            .prepare_cached(sql)?
            .execute([])
            .map(drop)?)
    }
}
