//! Recovery of a database: reads the metadata in its file, and replays its WAL records into a memtable.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;

use crate::btree::Engine;
use crate::catalog::{Catalog, NEXT_TABLE_KEY, Tables};
use crate::error::Error;
use crate::files::Files;
use crate::ids::{LogIndex, Moment, Progress, Scope, Sequence, Stream, TableId};
use crate::memtable::Memtable;
use crate::metadata::{
    APPLIED_KEY, CREATED_KEY, ENTRIES_KEY, FORMAT, FORMAT_KEY, LOG_KEY, NAME_KEY, progress_rows,
    read_place,
};
use crate::mvcc::{Published, Stored};
use crate::options::Options;
use crate::raft_log::{Kept, last_entry};
use crate::rows::Direction;
use crate::wal::{Log, Record, for_each_write};
use crate::write_set::Writes;

/// A recovered database.
pub(crate) struct Opened {
    pub(crate) published: Published,
    pub(crate) stream: Stream,
    /// The stream and content of the Raft log, if the database is replicated.
    pub(crate) entries: Option<(Stream, Kept)>,
}

/// Opens and recovers a database. Fails if the WAL has lost any of its records, unless the options accept that.
pub(crate) fn recover(
    files: &Files,
    log: Option<&Log>,
    options: &Options,
    memtable_bytes: usize,
) -> Result<Opened, Error> {
    let engine = files.open(options.read_only)?;
    if !options.read_only {
        files.remove_leftovers()?;
    }
    let load = |log| load(&engine, files, log, memtable_bytes, options.read_only);
    match load(log) {
        Err(Error::MissingLog { .. }) if options.accept_missing_log => {
            if !options.read_only {
                leave_log(&engine)?;
            }
            load(None)
        }
        loaded => loaded,
    }
}

/// Builds the first version of an open file, and replays the WAL on top of it.
fn load(
    engine: &Arc<Engine>,
    files: &Files,
    log: Option<&Log>,
    memtable_bytes: usize,
    read_only: bool,
) -> Result<Opened, Error> {
    let unread = Published {
        stored: Arc::new(Stored::new(
            engine.tree()?,
            Arc::clone(engine),
            Progress::default(),
        )),
        frozen: None,
        active: Arc::new(Memtable::new(memtable_bytes, &files.memory)),
        version: 0,
        progress: Progress::default(),
        catalog: Arc::default(),
    };
    let loaded = Loaded::from_rows(&unread)?;
    let name = &engine.identity.database;
    let is_named = check_name(&unread, name)?;
    let stream = loaded.stream.unwrap_or_else(Stream::pick);
    if let Some(log) = log
        && let Some(created) = created_at(&unread, stream)?
        && log.has_successor(name, stream, created)
    {
        // The WAL would take the writes of the later database for those of a deleted one, and drop them.
        return Err(engine.identity.missing_log());
    }
    let is_current = loaded.format == FORMAT && is_named;
    if let Some(log) = log
        && !read_only
        && (engine.is_marked() || !is_current)
    {
        // A file that is dirty needs a WAL, also after the next crash.
        log.begin().map_err(|cause| Error::CommitFailed {
            database: name.clone(),
            cause,
        })?;
    }
    let records = log.and_then(|log| log.found(stream));
    if !read_only && is_current && (engine.is_marked() || records.is_some()) {
        engine.sync_header()?;
    }
    let rows = if read_only || is_current {
        engine.tree()?
    } else {
        // Upgrade the metadata of an older file.
        let mut writes = progress_rows(stream, loaded.progress);
        writes.put(TableId::META, NAME_KEY, name.as_bytes());
        engine.write(&writes)?
    };
    let stored = Stored::new(rows, Arc::clone(engine), loaded.progress);
    let mut published = Published {
        stored: Arc::new(stored),
        progress: loaded.progress,
        catalog: Arc::new(loaded.catalog),
        ..unread
    };
    let mut entries = None;
    if let (Some((stream, group)), Some(log)) = (loaded.entries, log) {
        let records = log.found(stream).unwrap_or_default();
        let kept = Kept::read(group, &records, files)?;
        if log.lacks_records(stream, kept.last_record()) {
            return Err(published.identity().missing_log());
        }
        entries = Some((stream, kept));
    }
    if let Some(records) = records {
        let kept = entries.as_ref().map(|(_, kept)| kept);
        replay(&mut published, files, &records, kept)?;
        let replayed = Loaded::from_rows(&published)?;
        published.catalog = Arc::new(replayed.catalog);
    }
    if let Some((_, kept)) = &mut entries {
        kept.go_on_behind(last_entry(&published)?);
    }
    if log.is_some_and(|log| log.lacks_records(stream, published.progress.records)) {
        return Err(engine.identity.missing_log());
    }
    Ok(Opened {
        published,
        stream,
        entries,
    })
}

/// Detaches a file from its WAL records by giving it a new stream.
pub(crate) fn leave_log(engine: &Engine) -> Result<(), Error> {
    let Some(mut place) = engine.wal_position()? else {
        return Ok(());
    };
    if let Some(stream) = place.first_chunk_mut() {
        *stream = Stream::pick().0.to_be_bytes();
    }
    let mut writes = Writes::default();
    writes.put(TableId::META, LOG_KEY, &place);
    engine.write(&writes).map(drop)
}

/// Refuses a file that belongs to a database of another name: its folder was renamed or copied, or has
/// several names. Returns whether the file has a name.
fn check_name(published: &Published, name: &str) -> Result<bool, Error> {
    match published.row(TableId::META, NAME_KEY)? {
        Some(found) if *found != *name.as_bytes() => Err(Error::OtherDatabase {
            path: published.identity().path.clone(),
            database: String::from_utf8_lossy(&found).into_owned(),
        }),
        found => Ok(found.is_some()),
    }
}

/// Returns the creation time of the file with this stream, if known.
fn created_at(published: &Published, stream: Stream) -> Result<Option<Moment>, Error> {
    let row = published.row(TableId::NODE_META, CREATED_KEY)?;
    Ok(row.and_then(|row| {
        let numbers = <[[u8; 8]; 3]>::try_from(row.as_chunks().0).ok()?;
        let [first, segment, group] = numbers.map(u64::from_be_bytes);
        (first == stream.0).then_some(Moment { segment, group })
    }))
}

/// Replays the records after the last checkpoint into the memtable.
fn replay(
    published: &mut Published,
    files: &Files,
    records: &[Record],
    entries: Option<&Kept>,
) -> Result<(), Error> {
    let active = published.active.successor();
    for record in records {
        let (before, after) = (published.progress, record.progress);
        if after.records <= before.records {
            continue;
        }
        let corrupted = |detail: &str| Err(published.identity().corrupted(detail));
        if after.records != before.records + 1 {
            return Err(published.identity().missing_log());
        }
        let mut version = published.version + 1;
        if let Some(entries) = entries {
            let Some(entries) = entries.all(before.index, after.index) else {
                return Err(published.identity().missing_log());
            };
            for entry in entries {
                let Some(writes) = entry.writes() else {
                    return corrupted("an entry of it in the log is unreadable");
                };
                active.add(&writes, version);
                version += 1;
            }
        }
        let (writes, mut rows) = (files.open_record(record)?, Vec::new());
        let added = for_each_write(&writes, |table, key, value| rows.push((table, key, value)));
        active.add_logged(rows.into_iter(), version);
        if added.is_none() || after.index < before.index || after.sequence < before.sequence {
            return corrupted("a record of it in the log is unreadable");
        }
        published.version = version;
        published.progress = after;
    }
    published.active = Arc::new(active);
    Ok(())
}

/// The decoded system rows of a database.
pub(crate) struct Loaded {
    format: u32,
    pub(crate) progress: Progress,
    /// `None` in format 1.
    pub(crate) stream: Option<Stream>,
    /// The stream of the Raft log and the initial hard state, if the database is replicated.
    pub(crate) entries: Option<(Stream, Vec<u8>)>,
    pub(crate) catalog: Catalog,
}

impl Loaded {
    /// Reads and validates the system rows.
    pub(crate) fn from_rows(published: &Published) -> Result<Self, Error> {
        let identity = published.identity();
        let corrupted = |detail: &str| identity.corrupted(detail);
        let number = |bytes: &[u8]| <[u8; 4]>::try_from(bytes).map(u32::from_be_bytes);
        let long = |bytes: &[u8]| <[u8; 8]>::try_from(bytes).map(u64::from_be_bytes);
        let meta = |key| published.row(TableId::META, key);

        let format = meta(FORMAT_KEY)?.ok_or_else(|| corrupted("it has no format"))?;
        let format = number(&format).map_err(|_| corrupted("its format is unreadable"))?;
        if format > FORMAT {
            return Err(Error::NewerFormat {
                path: identity.path.clone(),
                found: format,
                supported: FORMAT,
            });
        }
        let sequence = match meta(APPLIED_KEY)? {
            Some(bytes) => long(&bytes).map_err(|_| corrupted("its sequence is unreadable"))?,
            None => 0,
        };
        let place = meta(LOG_KEY)?.map(|place| read_place(&place));
        let (stream, records, index) = match place {
            Some(Some([stream, records, index])) => (Some(Stream(stream)), records, index),
            Some(None) => return Err(corrupted("its place in the log is unreadable")),
            None if format == 1 => (None, 0, 0),
            None => return Err(corrupted("it has no place in the log")),
        };
        let entries = published.row(TableId::NODE_META, ENTRIES_KEY)?;
        let unplaced = || corrupted("the place of its entries is unreadable");
        let entries = entries.map(|row| {
            let (stream, group) = row.split_first_chunk().ok_or_else(unplaced)?;
            Ok((Stream(u64::from_be_bytes(*stream)), group.to_vec()))
        });
        let entries = entries.transpose()?;
        let unreadable = || corrupted("its tables are unreadable");
        let table = |bytes: &[u8]| TableId::from_bytes(bytes).ok_or_else(unreadable);
        let all = (Bound::Unbounded, Bound::Unbounded);
        let listed = |scope: Scope| {
            let mut names = BTreeMap::new();
            for row in published.range(scope.catalog_table(), all, Direction::Ascending)? {
                let (name, id) = row?;
                let name = String::from_utf8(name)
                    .map_err(|_| corrupted("the name of a table is not text"))?;
                names.insert(name, table(&id)?);
            }
            let next = published.row(scope.meta_table(), NEXT_TABLE_KEY)?;
            let next = next.map(|next| table(&next)).transpose()?;
            Ok::<_, Error>(Tables::new(scope, names, next))
        };
        let scopes = [listed(Scope::Replicated)?, listed(Scope::Node)?];
        let mut dropped = BTreeSet::new();
        for row in published.range(TableId::DROPPED, all, Direction::Ascending)? {
            dropped.insert(table(&row?.0)?);
        }
        let catalog =
            Catalog::load(scopes, dropped).map_err(|detail| identity.corrupted(detail))?;
        Ok(Self {
            format,
            progress: Progress {
                records,
                index: LogIndex::from(index),
                sequence: Sequence::from(sequence),
            },
            stream,
            entries,
            catalog,
        })
    }
}
