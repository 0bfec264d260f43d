//! Makes a new file of what can be read of a damaged one, which may not even open.
//!
//! 1. The damaged file is not written to. It gets another name when the new one is whole and durable.
//! 2. A row is taken as it was written, or not at all.
//! 3. What the log has beyond the file goes on top of the new one, unless it is lost how far the file was.
//! 4. What else keeps the folder from being opened is told before anything is done.

mod own;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use self::own::{Onward, OwnRows};
use crate::engine::rows::{TABLE_BYTES, fill_row_key, split_row_key};
use crate::engine::scan::{Found, Scan};
use crate::engine::{Engine, Tree};
use crate::error::Error;
use crate::files::Files;
use crate::folder::Folder;
use crate::ids::TableId;
use crate::load::FORMAT;
use crate::maintenance::suspend::OpenDatabases;
use crate::options::Options;
use crate::shared::check_name;
use crate::store::Store;
use crate::transaction::writes::{Effect, Writes};

/// How much is written at once.
const BYTES_AT_ONCE: usize = 4 << 20;

/// How much memory the keys of damaged entries may take.
const DAMAGED_BYTES_MAX: usize = 64 << 20;

/// What came of [`salvage`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Salvaged {
    /// Where the damaged file is now.
    pub damaged_file: PathBuf,
    /// How many entries were saved, of all tables.
    pub entries: u64,
    /// Entries that are damaged. Where the damage is in the key, that is another one.
    pub damaged: Vec<Place>,
    /// Where other entries may be missing.
    pub gaps: Vec<Gap>,
    /// How many entries belonged to tables whose names are lost. They are not in the new file.
    pub nameless: u64,
    /// Whether it is lost what was deleted or replaced before, so that some of it may be there again.
    pub is_uncertain: bool,
    /// Whether the log may have had more, and is lost, or cannot be added because it is lost how far the file was. That is what was
    /// written last before a crash.
    pub lacks_log: bool,
    /// Whether the [mark](Mark) was there: what an earlier call found to be lost is not told again.
    pub was_marked: bool,
}

impl Salvaged {
    /// Whether all that was in the file is in the new one, and nothing else.
    pub fn is_whole(&self) -> bool {
        let has_all = self.damaged.is_empty() && self.gaps.is_empty() && self.nameless == 0;
        has_all && !self.is_uncertain && !self.lacks_log && !self.was_marked
    }
}

/// A key in a table.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place {
    /// The name of the table; empty if it is lost, or the table is one of this crate.
    pub table: String,
    /// The key.
    pub key: Vec<u8>,
}

/// Keys of a table behind one key, up to another one. Either may be missing: then it is all up to there, or from there on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Gap {
    /// The name of the table.
    pub table: String,
    /// The key before the first.
    pub start: Option<Vec<u8>>,
    /// The last key.
    pub end: Option<Vec<u8>>,
}

/// An entry that the new file gets, for the caller to see that there is something left to be done with it. The caller removes it then.
#[derive(Clone, Copy, Debug)]
pub struct Mark<'a> {
    /// The name of the table. Where there is none, there is no mark.
    pub table: &'a str,
    /// The key.
    pub key: &'a [u8],
}

/// Says of two values of one key whether the second is newer. It is asked if both may have been replaced.
pub type IsNewer<'a> = &'a dyn Fn(&[u8], &[u8]) -> bool;

/// Makes a new file of a database in a folder that is not open, of what can be read of its damaged one. Encrypted files are as others,
/// if one of the two places that have the key is whole.
///
/// A folder that was not closed has to be opened afterwards with its log, as after any crash.
///
/// # Errors
///
/// What keeps the folder from being opened, apart from this file: [`Error::CorruptedLog`] or [`Error::MissingLog`].
/// [`Error::DatabaseNotFound`] if there is no file, [`Error::Lost`] if nothing in it says what its tables are,
/// [`Error::OtherDatabase`], [`Error::Encrypted`], [`Error::NewerFormat`], and [`Error::Io`] if the new one cannot be written. Then all is as before.
pub fn salvage(
    folder: &Arc<dyn Folder>,
    database: &str,
    options: &Options,
    is_newer: IsNewer<'_>,
    mark: Mark<'_>,
) -> Result<Salvaged, Error> {
    check_name(database)?;
    let has_log = Store::open(Arc::clone(folder), options.to_look())?.has_log();
    let open = Arc::new(OpenDatabases::new(1, options.memory_bytes));
    let keys = options.master_keys.clone();
    let files = Files::new(Arc::clone(folder), database, open, keys);
    let damaged = files.open_damaged()?;

    let scan = Scan::new(&*damaged).ok_or_else(|| files.lost())?;
    let engine = files.create_salvaged()?;
    let salvage = Salvage::new(&engine, is_newer);
    let salvaged = salvage.run(&scan, &files, has_log, mark);
    let salvaged = salvaged.and_then(|(mut salvaged, onward)| {
        files.close(false, onward != Onward::InLog)?;
        salvaged.damaged_file = files.adopt_salvaged()?;
        Ok(salvaged)
    });
    if salvaged.is_err() {
        let _ = files.close(false, false);
        files.remove_salvaged();
    }
    salvaged
}

/// Keys of rows: those behind the first, up to the second.
type RowRange = (Option<Vec<u8>>, Option<Vec<u8>>);

struct Salvage<'a> {
    engine: &'a Engine,
    /// What is written.
    stored: Option<Arc<Tree>>,
    is_newer: IsNewer<'a>,
    own: OwnRows,
    writes: Writes,
    /// How many entries each table has.
    counts: BTreeMap<TableId, u64>,
    /// Keys of rows.
    damaged: Vec<Vec<u8>>,
    damaged_bytes: usize,
    gaps: Vec<RowRange>,
    is_uncertain: bool,
}

fn row_key(table: TableId, key: &[u8]) -> Vec<u8> {
    let mut row_key = Vec::with_capacity(TABLE_BYTES + key.len());
    fill_row_key(&mut row_key, table, key);
    row_key
}

impl<'a> Salvage<'a> {
    fn new(engine: &'a Engine, is_newer: IsNewer<'a>) -> Self {
        Self {
            engine,
            stored: None,
            is_newer,
            own: OwnRows::default(),
            writes: Writes::default(),
            counts: BTreeMap::new(),
            damaged: Vec::new(),
            damaged_bytes: 0,
            gaps: Vec::new(),
            is_uncertain: false,
        }
    }

    /// Writes all that is found. Returns what that is, and where the new file goes on.
    fn run(
        mut self,
        scan: &Scan<'_>,
        files: &Files,
        has_log: bool,
        mark: Mark<'_>,
    ) -> Result<(Salvaged, Onward), Error> {
        scan.rows(&mut |found| self.take(found))?;
        self.complete_own(scan)?;
        let format = self.own.format().ok_or_else(|| files.lost())?;
        if format > FORMAT {
            return Err(files.newer_format(format));
        }
        if let Some(other) = self.own.database()
            && other != files.database()
        {
            return Err(files.of_other_database(other));
        }
        let onward = match self.own.is_progress_known() {
            true if scan.was_closed => Onward::Here,
            true if has_log => Onward::InLog,
            _ => Onward::Behind,
        };
        let mut salvaged = self.finish(files.database(), onward, mark)?;
        salvaged.lacks_log = !scan.was_closed && onward == Onward::Behind;
        Ok((salvaged, onward))
    }

    fn take(&mut self, found: Found<'_>) -> Result<(), Error> {
        match found {
            Found::Row(row_key, value, is_certain) => match split_row_key(row_key) {
                Some((table, _)) if table < TableId::FIRST => {
                    self.own.take(row_key, value, is_certain);
                }
                Some((table, key)) => self.take_row(table, key, value, is_certain)?,
                None => {}
            },
            Found::Damaged(row_key) => {
                self.damaged_bytes += size_of::<Place>() + row_key.len();
                if self.damaged_bytes <= DAMAGED_BYTES_MAX {
                    self.damaged.push(row_key.to_vec());
                } else if self.gaps.first() != Some(&(None, None)) {
                    self.gaps.insert(0, (None, None));
                }
            }
            Found::Lost(start, end) => {
                let gap = (start.map(<[u8]>::to_vec), end.map(<[u8]>::to_vec));
                self.gaps.push(gap);
            }
        }
        Ok(())
    }

    fn take_row(
        &mut self,
        table: TableId,
        key: &[u8],
        value: &[u8],
        is_certain: bool,
    ) -> Result<(), Error> {
        self.is_uncertain |= !is_certain;
        // As long as all is certain, no key is there twice.
        let known = if self.is_uncertain {
            self.find(table, key)?
        } else {
            None
        };
        match known {
            Some(known) if !is_certain && !(self.is_newer)(&known, value) => return Ok(()),
            Some(_) => {}
            None => *self.counts.entry(table).or_default() += 1,
        }
        let put = Effect::Put(value.to_vec().into());
        self.writes.set(table, key.to_vec(), put);
        if self.writes.bytes() >= BYTES_AT_ONCE {
            self.flush()?;
        }
        Ok(())
    }

    /// The value that was taken for a key.
    fn find(&self, table: TableId, key: &[u8]) -> Result<Option<Vec<u8>>, Error> {
        if let Some(known) = self.writes.get(table, key).and_then(Effect::value) {
            return Ok(Some(known.to_vec()));
        }
        let Some(stored) = &self.stored else {
            return Ok(None);
        };
        stored.get(&row_key(table, key))
    }

    fn flush(&mut self) -> Result<(), Error> {
        let writes = std::mem::take(&mut self.writes);
        self.stored = Some(self.engine.write(&writes)?);
        Ok(())
    }

    /// Looks for former versions of the rows of this crate if some are lost.
    fn complete_own(&mut self, scan: &Scan<'_>) -> Result<(), Error> {
        let is_own = |key: &Vec<u8>| *key < row_key(TableId::FIRST, &[]);
        let mut gaps = self.gaps.iter();
        let lacks_any = self.damaged.iter().any(is_own)
            || gaps.any(|(start, _)| start.as_ref().is_none_or(is_own));
        if !lacks_any && self.own.is_progress_known() {
            return Ok(());
        }
        scan.former_rows(&mut |found| {
            if let Found::Row(row_key, value, _) = found
                && split_row_key(row_key).is_some_and(|(table, _)| table < TableId::FIRST)
            {
                self.own.take(row_key, value, false);
            }
            Ok(())
        })
    }

    /// Where entries of each table may be missing.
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
                    start: key(start),
                    end: key(end),
                }
            }));
        }
        gaps
    }

    /// Writes the rows of this crate, and says what was saved and what was lost.
    fn finish(mut self, database: &str, onward: Onward, mark: Mark<'_>) -> Result<Salvaged, Error> {
        let (names, dropped) = (self.own.names(), self.own.dropped());
        let found = self.counts.keys().copied();
        let own = self.own.writes(database, &names, found, onward);
        let mut was_marked = false;
        if let Some((table, _)) = names.iter().find(|(_, name)| *name == mark.table) {
            was_marked = self.find(*table, mark.key)?.is_some();
            let put = Effect::Put(Vec::new().into());
            self.writes.set(*table, mark.key.to_vec(), put);
        }
        self.flush()?;
        self.engine.write(&own)?;
        let count = |is_wanted: &dyn Fn(&TableId) -> bool| {
            let counts = self.counts.iter().filter(|(table, _)| is_wanted(table));
            counts.map(|(_, count)| count).sum()
        };
        let place = |row_key: &Vec<u8>| {
            let (table, key) = split_row_key(row_key)?;
            Some(Place {
                table: names.get(&table).cloned().unwrap_or_default(),
                key: key.to_vec(),
            })
        };
        let mut damaged = self.damaged.iter().filter_map(place).collect::<Vec<_>>();
        damaged.sort_unstable();
        damaged.dedup();
        Ok(Salvaged {
            entries: count(&|table| names.contains_key(table)),
            damaged,
            gaps: self.gaps(&names),
            nameless: count(&|table| {
                let is_logged = onward == Onward::InLog && self.own.is_later(*table);
                !names.contains_key(table) && !dropped.contains(table) && !is_logged
            }),
            was_marked,
            is_uncertain: self.is_uncertain
                || self.own.may_be_dropped(|id| self.counts.contains_key(&id)),
            ..Salvaged::default()
        })
    }
}

#[cfg(test)]
mod tests;
