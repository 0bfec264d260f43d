//! Recovery of a database: reads the metadata in its file, and replays its WAL records into a memtable.
//!
//! Unless the store is read-only, recovery also writes: it removes temporary files, syncs the file header, and
//! detaches the file from a WAL whose loss the options accept.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::btree::BTreeFile;
use crate::catalog::{Catalog, NEXT_TABLE_KEY, Tables};
use crate::error::{Error, Result};
use crate::files::DatabaseFiles;
use crate::ids::{Progress, Scope, StreamId, TableId, WalTime};
use crate::memtable::Memtable;
use crate::metadata::{
    CREATED_KEY, FORMAT_KEY, NAME_KEY, RAFT_LOG_KEY, SEQUENCE_KEY, WAL_POSITION_KEY, check_format,
    decode_wal_position,
};
use crate::mvcc::{FileVersion, Version};
use crate::options::Options;
use crate::raft_log::{RaftLogCache, last_entry};
use crate::rows::{ALL_KEYS, Direction};
use crate::wal::{Record, Wal, for_each_write};
use crate::write_set::Writes;

/// A recovered database.
pub(crate) struct RecoveredDatabase {
    pub(crate) published: Version,
    pub(crate) stream: StreamId,
    /// The stream and content of the Raft log, if the database is replicated.
    pub(crate) raft_log: Option<(StreamId, RaftLogCache)>,
}

/// Opens and recovers a database. Fails if the WAL has lost any of its records, unless the options accept that.
pub(crate) fn recover(
    files: &DatabaseFiles,
    wal: Option<&Wal>,
    options: &Options,
    memtable_bytes: usize,
) -> Result<RecoveredDatabase> {
    let btree = files.open(options.read_only)?;
    if !options.read_only {
        files.remove_temp_files()?;
    }
    let load = |wal| load(&btree, files, wal, memtable_bytes, options.read_only);
    match load(wal) {
        Err(Error::MissingLog { .. }) if options.accept_missing_log => {
            if !options.read_only {
                detach_from_wal(&btree)?;
            }
            load(None)
        }
        loaded => loaded,
    }
}

/// Builds the first version of an open file, and replays the WAL on top of it.
fn load(
    btree: &Arc<BTreeFile>,
    files: &DatabaseFiles,
    wal: Option<&Wal>,
    memtable_bytes: usize,
    read_only: bool,
) -> Result<RecoveredDatabase> {
    let stored = FileVersion::new(btree.tree()?, Arc::clone(btree), Progress::default());
    // This version has no catalog yet. It serves to read the system rows.
    let bootstrap = Version {
        stored: Arc::new(stored),
        frozen: None,
        active: Arc::new(Memtable::new(memtable_bytes, &files.memory)),
        position: 0,
        progress: Progress::default(),
        catalog: Arc::default(),
    };
    let loaded = StoredMetadata::from_rows(&bootstrap)?;
    let name = &btree.info.database;
    check_name(&bootstrap, name)?;
    let stream = loaded.stream;
    if let Some(wal) = wal
        && let Some(created) = created_at(&bootstrap, stream)?
        && wal.has_successor(name, stream, created)
    {
        // The WAL would mistake the writes of the later database for those of a deleted one, and drop them.
        return Err(btree.info.missing_wal());
    }
    if let Some(wal) = wal
        && !read_only
        && btree.is_dirty()
    {
        // A file that is dirty needs a WAL, also after the next crash.
        wal.create()
            .map_err(|cause| Error::commit_failed(name, &cause))?;
    }
    let records = wal.and_then(|wal| wal.recovered(stream));
    if !read_only && (btree.is_dirty() || records.is_some()) {
        btree.sync_header()?;
    }
    let stored = FileVersion::new(btree.tree()?, Arc::clone(btree), loaded.progress);
    let mut published = Version {
        stored: Arc::new(stored),
        progress: loaded.progress,
        catalog: Arc::new(loaded.catalog),
        ..bootstrap
    };
    let mut raft_log = None;
    if let (Some((stream, hard_state)), Some(wal)) = (loaded.raft_log, wal) {
        let records = wal.recovered(stream).unwrap_or_default();
        let cache = RaftLogCache::read(hard_state, &records, files)?;
        if wal.has_lost_records(stream, cache.last_record) {
            return Err(published.info().missing_wal());
        }
        raft_log = Some((stream, cache));
    }
    if let Some(records) = records {
        let cache = raft_log.as_ref().map(|(_, cache)| cache);
        replay(&mut published, files, &records, cache)?;
        let replayed = StoredMetadata::from_rows(&published)?;
        published.catalog = Arc::new(replayed.catalog);
    }
    if let Some((_, cache)) = &mut raft_log {
        cache.advance_start(last_entry(&published)?);
    }
    if wal.is_some_and(|wal| wal.has_lost_records(stream, published.progress.records)) {
        return Err(btree.info.missing_wal());
    }
    Ok(RecoveredDatabase {
        published,
        stream,
        raft_log,
    })
}

/// Detaches a file from its WAL records by giving it a new stream.
pub(crate) fn detach_from_wal(btree: &BTreeFile) -> Result<()> {
    let Some(mut position) = btree.wal_position()? else {
        return Ok(());
    };
    if let Some(stream) = position.first_chunk_mut() {
        *stream = StreamId::random().0.to_be_bytes();
    }
    let mut writes = Writes::default();
    writes.put(TableId::META, WAL_POSITION_KEY, &position);
    btree.write(&writes).map(drop)
}

/// Refuses a file that belongs to a database of another name: its folder was renamed or copied, or has
/// several names.
fn check_name(published: &Version, name: &str) -> Result<()> {
    match published.row(TableId::META, NAME_KEY)? {
        Some(found) if *found != *name.as_bytes() => Err(Error::OtherDatabase {
            path: published.info().path.clone(),
            database: String::from_utf8_lossy(&found).into_owned(),
        }),
        _ => Ok(()),
    }
}

/// Returns the creation time of the file with this stream, if known.
fn created_at(published: &Version, stream: StreamId) -> Result<Option<WalTime>> {
    let row = published.row(TableId::NODE_META, CREATED_KEY)?;
    Ok(row.and_then(|row| {
        let numbers = <[[u8; 8]; 3]>::try_from(row.as_chunks().0).ok()?;
        let [first, segment, group] = numbers.map(u64::from_be_bytes);
        (first == stream.0).then_some(WalTime { segment, group })
    }))
}

/// Replays the records after the last checkpoint into the memtable.
fn replay(
    published: &mut Version,
    files: &DatabaseFiles,
    records: &[Record],
    raft_log: Option<&RaftLogCache>,
) -> Result<()> {
    let active = published.active.successor();
    for record in records {
        let (before, after) = (published.progress, record.progress);
        if after.records <= before.records {
            continue;
        }
        let corrupted = |detail: &str| Err(published.info().corrupted(detail));
        if after.records != before.records + 1 {
            return Err(published.info().missing_wal());
        }
        let mut position = published.position + 1;
        if let Some(raft_log) = raft_log {
            let Some(raft_log) = raft_log.all(before.index, after.index) else {
                return Err(published.info().missing_wal());
            };
            for entry in raft_log {
                let Some(writes) = entry.writes() else {
                    return corrupted("a Raft entry in the WAL is unreadable");
                };
                active.add(&writes, position);
                position += 1;
            }
        }
        let (writes, mut rows) = (files.decrypt_record(record)?, Vec::new());
        let added = for_each_write(&writes, |table, key, value| rows.push((table, key, value)));
        active.add_replayed(rows.into_iter(), position);
        if added.is_none() || after.index < before.index || after.sequence < before.sequence {
            return corrupted("a WAL record is unreadable");
        }
        published.position = position;
        published.progress = after;
    }
    published.active = Arc::new(active);
    Ok(())
}

/// The decoded system rows of a database.
pub(crate) struct StoredMetadata {
    pub(crate) progress: Progress,
    pub(crate) stream: StreamId,
    /// The stream of the Raft log and the initial hard state, if the database is replicated.
    pub(crate) raft_log: Option<(StreamId, Vec<u8>)>,
    pub(crate) catalog: Catalog,
}

impl StoredMetadata {
    /// Reads and validates the system rows.
    pub(crate) fn from_rows(published: &Version) -> Result<Self> {
        let info = published.info();
        let corrupted = |detail: &str| info.corrupted(detail);
        let number = |bytes: &[u8]| <[u8; 4]>::try_from(bytes).map(u32::from_be_bytes);
        let long = |bytes: &[u8]| <[u8; 8]>::try_from(bytes).map(u64::from_be_bytes);
        let meta = |key| published.row(TableId::META, key);

        let format = meta(FORMAT_KEY)?.ok_or_else(|| corrupted("it has no format"))?;
        let format = number(&format).map_err(|_| corrupted("its format is unreadable"))?;
        check_format(&info.path, format)?;
        let sequence = match meta(SEQUENCE_KEY)? {
            Some(bytes) => long(&bytes).map_err(|_| corrupted("its sequence is unreadable"))?,
            None => 0,
        };
        let position = meta(WAL_POSITION_KEY)?.map(|position| decode_wal_position(&position));
        let (stream, records, index) = match position {
            Some(Some([stream, records, index])) => (StreamId(stream), records, index),
            Some(None) => return Err(corrupted("its WAL position is unreadable")),
            None => return Err(corrupted("it has no WAL position")),
        };
        let raft_log = published.row(TableId::NODE_META, RAFT_LOG_KEY)?;
        let bad_stream = || corrupted("the stream of its Raft log is unreadable");
        let raft_log = raft_log.map(|row| {
            let (stream, hard_state) = row.split_first_chunk().ok_or_else(bad_stream)?;
            Ok((StreamId(u64::from_be_bytes(*stream)), hard_state.to_vec()))
        });
        let raft_log = raft_log.transpose()?;
        let unreadable = || corrupted("its tables are unreadable");
        let table = |bytes: &[u8]| TableId::from_bytes(bytes).ok_or_else(unreadable);
        let read_tables = |scope: Scope| {
            let mut names = BTreeMap::new();
            for row in published.range(scope.catalog_table(), ALL_KEYS, Direction::Ascending)? {
                let (name, id) = row?;
                let name = String::from_utf8(name)
                    .map_err(|_| corrupted("the name of a table is not text"))?;
                names.insert(name, table(&id)?);
            }
            let next = published.row(scope.meta_table(), NEXT_TABLE_KEY)?;
            let next = next.map(|next| table(&next)).transpose()?;
            Ok::<_, Error>(Tables::new(scope, names, next))
        };
        let scopes = [read_tables(Scope::Replicated)?, read_tables(Scope::Node)?];
        let mut dropped = BTreeSet::new();
        for row in published.range(TableId::DROPPED, ALL_KEYS, Direction::Ascending)? {
            dropped.insert(table(&row?.0)?);
        }
        let catalog = Catalog::load(scopes, dropped).map_err(|detail| info.corrupted(detail))?;
        Ok(Self {
            progress: Progress::new(records, index, sequence),
            stream,
            raft_log,
            catalog,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{FORMAT, Folder, MemoryBudget, MemoryFolder, Store};

    #[test]
    fn a_file_of_another_format_is_refused_by_name() {
        for format in [FORMAT - 1, FORMAT + 1] {
            let folder: Arc<dyn Folder> = Arc::new(MemoryFolder::new());
            let open = || Store::open(Arc::clone(&folder), Options::default()).unwrap();
            let store = open();
            store.database("test").unwrap();
            store.close().unwrap();
            let files = DatabaseFiles::new(
                Arc::clone(&folder),
                "test",
                MemoryBudget::new(1 << 20),
                None,
            );
            let mut writes = Writes::default();
            writes.put(TableId::META, FORMAT_KEY, &format.to_be_bytes());
            files.open(false).unwrap().write(&writes).unwrap();

            let error = open().database("test").unwrap_err();
            let Error::OtherFormat {
                path,
                found,
                supported,
            } = error
            else {
                panic!("{error:?}");
            };
            assert_eq!(
                (path, found, supported),
                (files.data_path(), format, FORMAT)
            );
        }
    }
}
