//! Recovery of a database: reads the metadata in its file, and replays its WAL records into a memtable.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;

use crate::catalog::{Catalog, NEXT_TABLE_KEY};
use crate::engine::rows::with_row_key;
use crate::engine::{Engine, meta_row};
use crate::error::Error;
use crate::files::Files;
use crate::ids::{LogIndex, Progress, Sequence, Stream, TableId};
use crate::log::{Log, Moment, Record, for_each_write};
use crate::memtable::Memtable;
use crate::pipeline::Limits;
use crate::reading::published::{Published, Stored};
use crate::reading::read::Direction;
use crate::replica::{Kept, last_entry};
use crate::transaction::writes::{Effect, Writes};

/// The file format that this crate writes. Format 1 has no WAL position. In format 2 every write set had an index. Up
/// to format 3, redb wrote the pages.
pub(crate) const FORMAT: u32 = 4;
/// Row of the meta table with the format: 4 bytes, big-endian.
pub(crate) const FORMAT_KEY: &[u8] = b"format";
/// Row of the meta table with the sequence of the last entry appended to a replicated table: 8
/// bytes, big-endian.
pub(crate) const APPLIED_KEY: &[u8] = b"applied";
/// Row of the meta table with the stream in the log, and the number and the index of the last record
/// of it in this file: 8 bytes each, big-endian.
pub(crate) const LOG_KEY: &[u8] = b"log";
/// Row of the meta table with the name of the database. Files of earlier versions may have none.
pub(crate) const NAME_KEY: &[u8] = b"name";
/// Row of the node-local meta table with the file's first stream, and the WAL segment and group at its creation: 8
/// bytes each, big-endian. It is ignored once the file has another stream.
const CREATED_KEY: &[u8] = b"created";

/// Returns the rows of a new database.
pub(crate) fn first_rows(name: &str, now: Moment) -> Writes {
    let stream = Stream::pick();
    let mut writes = progress_rows(stream, Progress::default());
    meta_row(&mut writes, NAME_KEY, name.as_bytes());
    let created = [stream.as_u64(), now.segment, now.group]
        .map(u64::to_be_bytes)
        .concat();
    let created = Effect::Put(created.into());
    writes.set(TableId::NODE_META, CREATED_KEY.to_vec(), created);
    writes
}

/// Returns the rows that record a file's format and WAL position.
pub(crate) fn progress_rows(stream: Stream, progress: Progress) -> Writes {
    let mut writes = Writes::default();
    meta_row(&mut writes, FORMAT_KEY, &FORMAT.to_be_bytes());
    let place = [stream.as_u64(), progress.records, progress.index.as_u64()];
    meta_row(&mut writes, LOG_KEY, &place.map(u64::to_be_bytes).concat());
    let sequence = progress.sequence.as_u64();
    meta_row(&mut writes, APPLIED_KEY, &sequence.to_be_bytes());
    writes
}

/// Row of the node-local meta table of a replicated database: the stream of its Raft log, 8 bytes big-endian, then the
/// initial hard state, which WAL records supersede.
pub(crate) const ENTRIES_KEY: &[u8] = b"entries";

/// A recovered database.
pub(crate) struct Opened {
    pub(crate) published: Published,
    pub(crate) stream: Stream,
    /// The stream and content of the Raft log, if the database is replicated.
    pub(crate) entries: Option<(Stream, Kept)>,
}

/// Builds the first version of an open file, and replays the WAL on top of it.
pub(crate) fn load(
    engine: &Arc<Engine>,
    files: &Files,
    log: Option<&Log>,
    limits: Limits,
    read_only: bool,
) -> Result<Opened, Error> {
    let unread = Published {
        stored: Arc::new(Stored::new(
            engine.tree()?,
            Arc::clone(engine),
            Progress::default(),
        )),
        frozen: None,
        active: Arc::new(Memtable::new(limits.freeze_bytes(), files.memory())),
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
        // The log would take the writes of the later database for those of a deleted one, and drop them.
        return Err(engine.identity.missing_log());
    }
    let is_current = loaded.format == FORMAT && is_named;
    if let Some(log) = log
        && !read_only
        && (engine.is_marked() || !is_current)
    {
        // A file that is marked as open needs a log, also after the next crash.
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
        meta_row(&mut writes, NAME_KEY, name.as_bytes());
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
    Ok(Opened {
        published,
        stream,
        entries,
    })
}

/// Returns the row with a file's WAL position. Files of format 1 have none.
fn place_in_log(engine: &Engine) -> Result<Option<Vec<u8>>, Error> {
    with_row_key(TableId::META, LOG_KEY, |row_key| {
        engine.tree()?.get(row_key)
    })
}

/// Whether a file has a place in the log.
pub(crate) fn is_logged(engine: &Engine) -> Result<bool, Error> {
    Ok(place_in_log(engine)?.is_some())
}

/// Detaches a file from its WAL records by giving it a new stream.
pub(crate) fn leave_log(engine: &Engine) -> Result<(), Error> {
    let Some(mut place) = place_in_log(engine)? else {
        return Ok(());
    };
    if let Some(stream) = place.first_chunk_mut() {
        *stream = Stream::pick().as_u64().to_be_bytes();
    }
    let mut writes = Writes::default();
    meta_row(&mut writes, LOG_KEY, &place);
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
        (first == stream.as_u64()).then_some(Moment { segment, group })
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
        let corrupted = |detail: &str| Err(published.identity().corrupted(detail.to_owned()));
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
        let (writes, mut rows) = (record.writes(files)?, Vec::new());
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

/// Decodes a WAL position: the stream, and the number and index of the last checkpointed record.
pub(crate) fn read_place(place: &[u8]) -> Option<[u64; 3]> {
    let (numbers, []) = place.as_chunks::<8>() else {
        return None;
    };
    let place = match *numbers {
        [stream, index] => [stream, index, index],
        [stream, records, index] => [stream, records, index],
        _ => return None,
    };
    Some(place.map(u64::from_be_bytes))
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
        let corrupted = |detail: &str| identity.corrupted(detail.to_owned());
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
            Some(Some([stream, records, index])) => (Some(Stream::from(stream)), records, index),
            Some(None) => return Err(corrupted("its place in the log is unreadable")),
            None if format == 1 => (None, 0, 0),
            None => return Err(corrupted("it has no place in the log")),
        };
        let entries = published.row(TableId::NODE_META, ENTRIES_KEY)?;
        let unplaced = || corrupted("the place of its entries is unreadable");
        let entries = entries.map(|row| {
            let (stream, group) = row.split_first_chunk().ok_or_else(unplaced)?;
            Ok((Stream::from(u64::from_be_bytes(*stream)), group.to_vec()))
        });
        let entries = entries.transpose()?;
        let unreadable = || corrupted("its tables are unreadable");
        let table = |bytes: &[u8]| Ok(TableId::new(number(bytes).map_err(|_| unreadable())?));
        let all = (Bound::Unbounded, Bound::Unbounded);
        let listed = |catalog, meta| {
            let mut names = BTreeMap::new();
            for row in published.range(catalog, all, Direction::Ascending)? {
                let (name, id) = row?;
                let name = String::from_utf8(name)
                    .map_err(|_| corrupted("the name of a table is not text"))?;
                names.insert(name, table(&id)?);
            }
            let next = published.row(meta, NEXT_TABLE_KEY)?;
            Ok::<_, Error>((names, next.map(|next| table(&next)).transpose()?))
        };
        let replicated = listed(TableId::CATALOG, TableId::META)?;
        let node = listed(TableId::NODE_CATALOG, TableId::NODE_META)?;
        let mut dropped = BTreeSet::new();
        for row in published.range(TableId::DROPPED, all, Direction::Ascending)? {
            dropped.insert(table(&row?.0)?);
        }
        let catalog = Catalog::load(replicated, node, dropped)
            .map_err(|detail| identity.corrupted(detail))?;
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
