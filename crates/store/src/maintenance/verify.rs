//! The integrity check of a database file.

use std::fmt::{self, Display};
use std::ops::ControlFlow;
use std::sync::Arc;

use bonsaidb_collections::LiteMap;

use super::OnProgress;
use crate::error::{Error, KeyGap, Result};
use crate::ids::{LogIndex, TableId};
use crate::instance::Instance;
use crate::mvcc::{FileVersion, Merge, ScanItem, Version};
use crate::recovery::StoredMetadata;
use crate::rows::{ALL_KEYS, Direction, split_row_key};

/// The number of rows between progress reports.
const PROGRESS_ROWS: u64 = 1 << 14;

/// The report of [`Database::verify`](crate::Database::verify).
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Verification {
    /// The last write set contained in the state that was read.
    pub index: LogIndex,
    /// The number of tables.
    pub tables: usize,
    /// The number of entries in these tables.
    pub entries: u64,
    /// The bytes of their keys and values.
    pub bytes: u64,
    /// The number of rows of dropped tables that are still to be removed.
    pub unswept: u64,
    /// The problems found.
    pub problems: Vec<Problem>,
}

/// One integrity problem.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// The name of the affected table, if any.
    pub table: Option<String>,
    /// The neighbouring keys, if a page is damaged.
    pub between: Option<KeyGap>,
    /// A description for people.
    pub detail: String,
}

impl Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(table) = &self.table {
            write!(f, "table {table:?}: ")?;
        }
        f.write_str(&self.detail)
    }
}

impl Verification {
    /// Returns whether no problem was found.
    pub fn is_sound(&self) -> bool {
        self.problems.is_empty()
    }

    fn add(&mut self, table: Option<&str>, detail: impl Display) {
        self.problems.push(Problem {
            table: table.map(str::to_owned),

            between: None,
            detail: detail.to_string(),
        });
    }
}

/// Reads every row of the last state, from the disk. Checks that
/// 1. every page matches its checksum,
/// 2. every row belongs to a table that exists, or was dropped and is not swept yet,
/// 3. the system rows match the catalog and progress in memory,
/// 4. the file is not ahead of what was committed,
/// 5. the free list has exactly the blocks that no page uses.
pub(crate) fn verify(inner: &Instance, progress: OnProgress<'_>) -> Result<Verification> {
    // Holding the version keeps its pages from being reused.
    let (published, opened) = {
        let _file_lock = inner.file.lock_file()?;
        let published = inner.pipeline.last_published();
        let opened = from_disk(inner, &published);
        (published, opened)
    };
    let mut report = Verification {
        index: published.progress.index,
        tables: published.catalog.names().count(),
        ..Verification::default()
    };
    match opened.and_then(|opened| read(&opened, &mut report, progress)) {
        Err(error @ (Error::Cancelled | Error::Closed | Error::DatabaseDeleted(_))) => {
            return Err(error);
        }
        Err(error) => report.add(None, error),
        Ok(()) => {}
    }
    match inner.files.has_intact_key() {
        Ok(true) => {}
        Ok(false) => report.add(
            None,
            "one of the two copies of its file key is damaged: compact it, before the other one is",
        ),
        Err(error) => report.add(None, error),
    }
    Ok(report)
}

/// Returns the same version over a newly opened file, because cached pages could hide corruption on disk.
fn from_disk(inner: &Instance, published: &Version) -> Result<Version> {
    let btree = inner.files.open(true)?;
    let stored = FileVersion::new(btree.tree()?, btree, published.stored.progress);
    Ok(Version {
        stored: Arc::new(stored),
        ..published.clone()
    })
}

fn read(published: &Version, report: &mut Verification, progress: OnProgress<'_>) -> Result<()> {
    let catalog = &published.catalog;
    let mut orphans: LiteMap<TableId, u64> = LiteMap::new();
    let count_row = |report: &mut Verification, row_key: &[u8], value: &[u8]| {
        let Some((table, key)) = split_row_key(row_key) else {
            return;
        };
        if catalog.contains(table) {
            report.entries += 1;
            report.bytes += (key.len() + value.len()) as u64;
        } else if catalog.was_dropped(table) {
            report.unswept += 1;
        } else if table >= TableId::FIRST {
            *orphans.entry(table).or_default() += 1;
        }
    };
    let rows = published.all_rows(None)?;
    let read = visit(rows, published, report, progress, count_row);
    if let Err(error @ Error::Corrupted { .. }) = read {
        return read_tables(published, report, progress, &error);
    }
    read?;
    for (table, count) in orphans {
        report.add(
            None,
            format!("{count} rows belong to table {table}, which does not exist"),
        );
    }
    if let Err(problem) = catalog.check() {
        report.add(None, problem);
    }
    if published.stored.progress.records > published.progress.records {
        report.add(None, "the file is ahead of what was committed");
    }
    published.stored.btree.check_free_list()?;
    let loaded = StoredMetadata::from_rows(published)?;
    if loaded.catalog != **catalog || loaded.progress != published.stored.progress {
        report.add(
            None,
            "the stored list of tables or progress is not the current one",
        );
    }
    Ok(())
}

/// Scans each table separately to locate the damage, after `error` ended the full scan.
fn read_tables(
    published: &Version,
    report: &mut Verification,
    progress: OnProgress<'_>,
    error: &Error,
) -> Result<()> {
    report.problems.clear();
    for (name, table) in published.catalog.names() {
        let rows = published.merged(table, ALL_KEYS, Direction::Ascending);
        let read = rows.and_then(|mut rows| {
            rows.stored.skip_damage(ALL_KEYS);
            visit(rows, published, report, progress, |_, _, _| ())
        });
        match read {
            Err(error @ Error::Corrupted { .. }) => report.add(Some(name), error),
            read => read?,
        }
    }
    if report.is_sound() {
        report.add(None, error);
    }
    Ok(())
}

/// Calls `visitor` with the intact rows, and reports the others.
fn visit(
    mut rows: Merge<'_>,
    published: &Version,
    report: &mut Verification,
    progress: OnProgress<'_>,
    mut visitor: impl FnMut(&mut Verification, &[u8], &[u8]),
) -> Result<()> {
    let name = |table| published.catalog.name(table).map(str::to_owned);
    let mut count = 0;
    let flow = rows.visit(&mut |row| {
        count += 1;
        if count % PROGRESS_ROWS == 0 && progress(count).is_break() {
            return ControlFlow::Break(());
        }
        match row {
            ScanItem::Intact(key, value) => visitor(report, key, value),
            ScanItem::LostPage(lost) => report.problems.push(Problem {
                table: name(lost.table),

                between: Some(lost.keys.clone()),
                detail: format!("a page is damaged, with its values{}", lost.keys),
            }),
        }
        ControlFlow::Continue(())
    })?;
    flow.continue_value().ok_or(Error::Cancelled)
}
