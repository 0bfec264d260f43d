//! The flat record type of the benchmarks: tickets with 12 fields and about 215 bytes of values.

use crate::record::Random;

/// Defines `Ticket` with three indexes, and those that are given.
macro_rules! define_ticket {
    ($(#[$($index:tt)*])*) => {
        use bonsaidb::core::schema::Collection;
        use rusqlite::{Row, Statement, params};
        use serde::{Deserialize, Serialize};
        use $crate::Result;
        use $crate::record::{
            AUTHORS,
            Group,
            PRIORITIES,
            PROJECTS,
            Random,
            Record,
            STATUSES,
            reference
        };
        use $crate::sqlite::Columns;
        use $crate::ticket_type::words;

        #[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
        #[collection(name = "tickets")]
        #[index(author, created_at)]
        #[index(project, status, priority)]
        #[index(reference, unique)]
        $(#[$($index)*])*
        pub struct Ticket {
            reference: String,
            project: u32,
            author: u32,
            assignee: Option<u32>,
            status: u8,
            priority: u8,
            created_at: i64,
            updated_at: i64,
            estimate_hours: f64,
            confidential: bool,
            title: String,
            description: String,
        }

        impl Record for Ticket {
            fn generate(id: u64) -> Self {
                let random = &mut Random(id << 16);
                let (created_at, length) = (
                    1_700_000_000 + 7 * id.cast_signed(),
                    17 + random.below(15_u8),
                );
                Self {
                    reference: format!("T-{}", reference(id)),
                    project: random.below(PROJECTS),
                    author: random.below(AUTHORS),
                    assignee: (random.below(4_u8) > 0).then(|| random.below(AUTHORS)),
                    status: random.below(STATUSES),
                    priority: random.below(PRIORITIES),
                    created_at,
                    updated_at: created_at + i64::from(random.below(100_000_u32)),
                    estimate_hours: f64::from(random.below(100_000_u32)) / 1_000.,
                    confidential: random.below(10_u8) == 0,
                    title: words(random, 6),
                    description: words(random, length),
                }
            }

            fn author_and_time(&self) -> (u32, i64) {
                (self.author, self.created_at)
            }

            fn group(&self) -> Group {
                (self.project, self.status, self.priority)
            }

            fn set_status(&mut self, status: u8) {
                self.status = status;
            }
        }

        impl Columns for Ticket {
            const COLUMNS: &str = "reference TEXT, project INTEGER, author INTEGER, assignee \
                INTEGER, status INTEGER, priority INTEGER, created_at INTEGER, updated_at INTEGER, \
                estimate_hours REAL, confidential INTEGER, title TEXT, description TEXT";

            fn insert(&self, statement: &mut Statement<'_>) -> Result {
                statement.execute(params![
                    self.reference,
                    self.project,
                    self.author,
                    self.assignee,
                    self.status,
                    self.priority,
                    self.created_at,
                    self.updated_at,
                    self.estimate_hours,
                    self.confidential,
                    self.title,
                    self.description,
                ])?;
                Ok(())
            }

            fn from_row(row: &Row<'_>) -> Result<Self> {
                Ok(Self {
                    reference: row.get(1)?,
                    project: row.get(2)?,
                    author: row.get(3)?,
                    assignee: row.get(4)?,
                    status: row.get(5)?,
                    priority: row.get(6)?,
                    created_at: row.get(7)?,
                    updated_at: row.get(8)?,
                    estimate_hours: row.get(9)?,
                    confidential: row.get(10)?,
                    title: row.get(11)?,
                    description: row.get(12)?,
                })
            }
        }
    };
}

pub(crate) use define_ticket;

const WORDS: [&str; 32] = [
    "crash", "when", "saving", "the", "slow", "report", "export", "button", "is", "missing", "on",
    "page", "login", "fails", "after", "update", "wrong", "total", "in", "invoice", "search",
    "returns", "nothing", "for", "long", "names", "upload", "times", "out", "with", "large",
    "files",
];

pub fn words(random: &mut Random, count: u8) -> String {
    let word = |_| WORDS[usize::from(random.below(32_u8))];
    (0..count).map(word).collect::<Vec<_>>().join(" ")
}
