//! Salvage: rebuilds a database file from the readable rows of a corrupt one, even if that cannot be opened.
//!
//! 1. The corrupt file is never written. It is renamed once the new one is complete and durable.
//! 2. A row is recovered exactly as written, or not at all.
//! 3. The WAL is replayed onto the new file up to its first lost record, unless the old file's WAL position is lost.
//! 4. A damaged WAL is salvaged for all databases, since none opens otherwise.

mod system_rows;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

use self::system_rows::{SystemRows, WalContinuation};
use crate::btree::scan::{Finding, Scan};
use crate::btree::{BTreeFile, Tree};
use crate::error::{Error, Result};
use crate::files::{DatabaseFiles, NEW_FILE};
use crate::fs::Folder;
use crate::fs::check_name;
use crate::ids::{Scope, TableId};
use crate::manifest::ManifestEntry;
use crate::metadata::check_format;
use crate::options::Options;
use crate::registry::Registry;
use crate::rows::{split_row_key, to_row_key};
use crate::store::Store;
use crate::sync::lock;
use crate::wal_loss::check_wal;
use crate::write_set::{Effect, Writes};

/// The bytes of rows per commit.
const BYTES_PER_COMMIT: usize = 4 << 20;

/// The memory limit for the keys of damaged rows.
const DAMAGED_BYTES_MAX: usize = 64 << 20;

/// The report of a [`salvage`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Salvaged {
    /// The new path of the damaged file.
    pub damaged_file: PathBuf,
    /// The number of recovered entries in all tables.
    pub entries: u64,
    /// The damaged entries. The reported key may itself be damaged.
    pub damaged: Vec<TableKey>,
    /// The key ranges in which entries may be missing.
    pub gaps: Vec<Gap>,
    /// The number of entries dropped because their table's name is lost.
    pub orphaned_rows: u64,
    /// Whether deleted or overwritten entries may have reappeared, in a table that is not derived.
    pub is_uncertain: bool,
    /// Whether the last writes may be lost: the WAL is incomplete, or the file is outdated or lacks its position.
    pub lacks_wal: bool,
    /// The other databases that may have lost their last writes with the WAL. Their next opening has to accept that.
    pub others_lacking_wal: Vec<String>,
    /// Whether the [mark](Mark) of an earlier salvage was present. That salvage's losses are not reported again.
    pub was_marked: bool,
}

impl Salvaged {
    /// Returns whether the new file has exactly the content of the old one.
    pub fn is_lossless(&self) -> bool {
        let has_all = self.damaged.is_empty() && self.gaps.is_empty() && self.orphaned_rows == 0;
        has_all && !self.is_uncertain && !self.lacks_wal && !self.was_marked
    }
}

/// A key in a table.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TableKey {
    /// The name of the table; empty if it is lost, or the table is a system table.
    pub table: String,
    /// The key.
    pub key: Vec<u8>,
}

/// A key range of a table, from `start` (exclusive) to `end` (inclusive). `None` is unbounded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Gap {
    /// The name of the table.
    pub table: String,
    /// The key before the first.
    pub start: Option<Vec<u8>>,
    /// The last key.
    pub end: Option<Vec<u8>>,
}

/// A marker entry for the new file. The caller removes it after finishing its own repairs.
#[derive(Clone, Copy, Debug)]
pub struct Mark<'a> {
    /// The name of the table. If it does not exist, no marker is written.
    pub table: &'a str,
    /// The key.
    pub key: &'a [u8],
}

/// A callback that returns whether the second value of a key is newer. It is used when both may be stale.
pub type IsNewer<'a> = &'a dyn Fn(&[u8], &[u8]) -> bool;

/// Rebuilds a database file from its readable rows. The store must be closed. An encrypted file needs one intact copy
/// of its data key.
///
/// # Errors
///
/// [`Error::DatabaseNotFound`] without a file, and [`Error::Lost`] without a readable catalog. Also [`Error::OtherDatabase`], [`Error::Encrypted`],
/// [`Error::OtherFormat`] and [`Error::Io`]. The file is unchanged then.
pub fn salvage(
    folder: &Arc<dyn Folder>,
    database: &str,
    options: &Options,
    is_newer: IsNewer<'_>,
    mark: Mark<'_>,
) -> Result<Salvaged> {
    check_name(database)?;
    let registry = Arc::new(Registry::open(Arc::clone(folder), options.for_salvage())?);
    let files = registry.files(database);
    let damaged = files.open_damaged()?;
    let expected = registry
        .wal()
        .map(|wal| lock(&wal.manifest).get(database).unwrap_or_default());
    let path = files.data_path();
    let scan = Scan::new(&*damaged, expected.map_or(0, |entry| entry.records))
        .ok_or(Error::Lost { path })?;

    let btree = files
        .create_file(NEW_FILE, files.is_encrypted())
        .inspect_err(|_| files.remove_salvaged())?;
    let salvaged = Salvage::new(&btree, is_newer, options).run(&scan, &files, expected, mark);
    let salvaged = salvaged.and_then(|(mut salvaged, continuation)| {
        files.close(false, continuation != WalContinuation::Replay)?;
        // Only the old file knows how far the WAL had got.
        check_wal(&registry)?;
        salvaged.damaged_file = files.install_salvaged()?;
        Ok(salvaged)
    });
    let mut salvaged = salvaged.inspect_err(|_| {
        let _ = files.close(false, false);
        files.remove_salvaged();
    })?;

    if let Some(wal) = registry.wal() {
        let mut others = folder.database_names()?;
        others.retain(|name| {
            name != database
                && lock(&wal.manifest)
                    .get(name)
                    .is_some_and(|entry| entry.lacks_wal)
        });
        others.sort_unstable();
        salvaged.others_lacking_wal = others;
    }
    let store = Store { registry };
    // The loss may have been accepted earlier, with the salvage of another database.
    salvaged.lacks_wal |= store.database(database)?.lacks_last_writes()?;
    store.close()?;
    Ok(salvaged)
}

impl Store {
    /// Opens a store after [`salvage`]. It opens no database by itself, since others may be damaged or outdated too. Those
    /// that the caller opens accept a loss of the WAL.
    ///
    /// # Errors
    ///
    /// Those of [`open`](Self::open).
    pub fn open_salvaged(folder: Arc<dyn Folder>, mut options: Options) -> Result<Self> {
        options.accept_missing_log = true;
        let registry = Arc::new(Registry::open(folder, options)?);
        check_wal(&registry)?;
        Ok(Self { registry })
    }
}

/// A range of row keys, with an exclusive start and an inclusive end.
type RowRange = (Option<Vec<u8>>, Option<Vec<u8>>);

struct Salvage<'a> {
    btree: &'a BTreeFile,
    /// The rows committed so far.
    stored: Option<Arc<Tree>>,
    is_newer: IsNewer<'a>,
    system_rows: SystemRows,
    writes: Writes,
    /// The number of entries per table.
    counts: BTreeMap<TableId, u64>,
    /// Keys of rows.
    damaged: Vec<Vec<u8>>,
    damaged_bytes: usize,
    gaps: Vec<RowRange>,
    /// The tables with rows that may be stale.
    uncertain: BTreeSet<TableId>,
    is_packed: fn(&str) -> bool,
}

impl<'a> Salvage<'a> {
    fn new(btree: &'a BTreeFile, is_newer: IsNewer<'a>, options: &Options) -> Self {
        Self {
            btree,
            stored: None,
            is_newer,
            system_rows: SystemRows::default(),
            writes: Writes::default(),
            counts: BTreeMap::new(),
            damaged: Vec::new(),
            damaged_bytes: 0,
            gaps: Vec::new(),
            uncertain: BTreeSet::new(),
            is_packed: options.is_packed,
        }
    }

    /// Writes all recovered rows. Returns the report and the new file's WAL continuation. Without a WAL,
    /// nothing is `expected` of the file.
    fn run(
        mut self,
        scan: &Scan<'_>,
        files: &DatabaseFiles,
        expected: Option<ManifestEntry>,
        mark: Mark<'_>,
    ) -> Result<(Salvaged, WalContinuation)> {
        scan.rows(&mut |found| self.add_finding(found))?;
        self.complete_system_rows(scan)?;
        let path = files.data_path();
        let Some(found) = self.system_rows.format() else {
            return Err(Error::Lost { path });
        };
        check_format(&path, found)?;
        if let Some(other) = self.system_rows.database()
            && other != files.database
        {
            let database = other.to_owned();
            return Err(Error::OtherDatabase { path, database });
        }
        let continuation = match self.system_rows.is_progress_known() {
            true if scan.was_closed => WalContinuation::Clean,
            true if expected.is_some() => WalContinuation::Replay,
            _ => WalContinuation::SkipAhead,
        };
        let lacks_imports = self.system_rows.allow_replay(expected.unwrap_or_default());
        let mut salvaged = self.finish(&files.database, continuation, mark)?;
        salvaged.lacks_wal =
            lacks_imports || !scan.was_closed && continuation == WalContinuation::SkipAhead;
        Ok((salvaged, continuation))
    }

    fn add_finding(&mut self, found: Finding<'_>) -> Result<()> {
        match found {
            Finding::Row(row_key, value, is_certain) => match split_row_key(row_key) {
                Some((table, _)) if table < TableId::FIRST => {
                    self.system_rows.add(row_key, value, is_certain);
                }
                Some((table, key)) => self.add_row(table, key, value, is_certain)?,
                None => {}
            },
            Finding::Damaged(row_key) => {
                self.damaged_bytes += size_of::<TableKey>() + row_key.len();
                if self.damaged_bytes <= DAMAGED_BYTES_MAX {
                    self.damaged.push(row_key.to_vec());
                } else if self.gaps.first() != Some(&(None, None)) {
                    self.gaps.insert(0, (None, None));
                }
            }
            Finding::Lost(start, end) => {
                let gap = (start.map(<[u8]>::to_vec), end.map(<[u8]>::to_vec));
                self.gaps.push(gap);
            }
        }
        Ok(())
    }

    fn add_row(
        &mut self,
        table: TableId,
        key: &[u8],
        value: &[u8],
        is_certain: bool,
    ) -> Result<()> {
        if !is_certain {
            self.uncertain.insert(table);
        }
        // Duplicate keys occur only among uncertain rows.
        let known = if self.uncertain.contains(&table) {
            self.find(table, key)?
        } else {
            None
        };
        match known {
            Some(known) if !is_certain && !(self.is_newer)(&known, value) => return Ok(()),
            Some(_) => {}
            None => *self.counts.entry(table).or_default() += 1,
        }
        self.writes.put(table, key, value);
        if self.writes.bytes() >= BYTES_PER_COMMIT {
            self.flush()?;
        }
        Ok(())
    }

    /// Returns the value recovered so far for a key.
    fn find(&self, table: TableId, key: &[u8]) -> Result<Option<Vec<u8>>> {
        if let Some(known) = self.writes.get(table, key).and_then(Effect::value) {
            return Ok(Some(known.to_vec()));
        }
        let Some(stored) = &self.stored else {
            return Ok(None);
        };
        stored.get(&to_row_key(table, key))
    }

    fn flush(&mut self) -> Result<()> {
        let writes = std::mem::take(&mut self.writes);
        self.stored = Some(self.btree.write(&writes)?);
        Ok(())
    }

    /// Takes the copy of the system rows if some are lost, or else searches for stale versions.
    fn complete_system_rows(&mut self, scan: &Scan<'_>) -> Result<()> {
        let is_system = |key: &Vec<u8>| *key < to_row_key(TableId::FIRST, &[]);
        let mut gaps = self.gaps.iter();
        let lacks_any = self.damaged.iter().any(is_system)
            || gaps.any(|(start, _)| start.as_ref().is_none_or(is_system));
        if !lacks_any && self.system_rows.is_progress_known() {
            return Ok(());
        }
        let damaged = std::mem::take(&mut self.system_rows);
        if scan.system_rows(&mut |found| self.add_finding(found))? {
            return Ok(());
        }
        self.system_rows = damaged;
        scan.stale_rows(&mut |found| {
            if let Finding::Row(row_key, value, _) = found
                && split_row_key(row_key).is_some_and(|(table, _)| table < TableId::FIRST)
            {
                self.system_rows.add(row_key, value, false);
            }
            Ok(())
        })
    }

    /// Splits the lost ranges by table.
    fn gaps(&self, names: &BTreeMap<TableId, String>) -> Vec<Gap> {
        let mut gaps = Vec::new();
        for (start, end) in &self.gaps {
            let start = start.as_deref().and_then(split_row_key);
            let end = end.as_deref().and_then(split_row_key);
            let first = start.map_or(TableId::FIRST, |(table, _)| table);
            let last = end.map_or(TableId::new(u32::MAX), |(table, _)| table);
            let tables = names.iter().filter(|(id, _)| (first..=last).contains(*id));
            gaps.extend(tables.map(|(id, name)| {
                let key = |bound: Option<(TableId, &[u8])>| {
                    let (_, key) = bound.filter(|(table, _)| table == id)?;
                    Some(key.to_vec())
                };
                Gap {
                    table: name.clone(),
                    start: key(start).filter(|key| !key.is_empty()),
                    end: key(end),
                }
            }));
        }
        gaps
    }

    /// Writes the system rows, and builds the report.
    fn finish(
        mut self,
        database: &str,
        continuation: WalContinuation,
        mark: Mark<'_>,
    ) -> Result<Salvaged> {
        let (names, dropped) = (self.system_rows.names(), self.system_rows.dropped());
        let found = self.counts.keys().copied();
        let system_rows = self
            .system_rows
            .writes(database, &names, found, continuation);
        let mut was_marked = false;
        if let Some((table, _)) = names.iter().find(|(_, name)| *name == mark.table) {
            was_marked = self.find(*table, mark.key)?.is_some();
            self.writes.put(*table, mark.key, &[]);
        }
        self.flush()?;
        self.btree.write(&system_rows)?;
        let count = |is_wanted: &dyn Fn(&TableId) -> bool| {
            let counts = self.counts.iter().filter(|(table, _)| is_wanted(table));
            counts.map(|(_, count)| count).sum()
        };
        let table_key = |row_key: &Vec<u8>| {
            let (table, key) = split_row_key(row_key)?;
            Some(TableKey {
                table: names.get(&table).cloned().unwrap_or_default(),
                key: key.to_vec(),
            })
        };
        let mut damaged = self
            .damaged
            .iter()
            .filter_map(table_key)
            .collect::<Vec<_>>();
        damaged.sort_unstable();
        damaged.dedup();
        Ok(Salvaged {
            entries: count(&|table| names.contains_key(table)),
            damaged,
            gaps: self.gaps(&names),
            orphaned_rows: count(&|table| {
                let is_logged = continuation == WalContinuation::Replay
                    && self.system_rows.is_created_in_wal(*table);
                !names.contains_key(table) && !dropped.contains(table) && !is_logged
            }),
            was_marked,
            is_uncertain: self.uncertain.iter().any(|table| {
                table.scope() == Scope::Replicated
                    && !dropped.contains(table)
                    && !names.get(table).is_some_and(|name| (self.is_packed)(name))
            }) || self
                .system_rows
                .may_be_dropped(|id| self.counts.contains_key(&id)),
            ..Salvaged::default()
        })
    }
}

#[cfg(test)]
mod tests;
