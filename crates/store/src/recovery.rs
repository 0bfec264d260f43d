//! Recovery of a database: reads the metadata in its file, and replays its WAL records into a memtable.
//!
//! Unless the store is read-only, recovery also writes. It removes temporary files, and makes durable what an
//! interrupted run may have left only in the page cache. If the options accept lost writes, it gives the file a new stream.

use std::collections::BTreeSet;
use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bonsaidb_collections::LiteMap;

use crate::btree::{BTreeFile, PackedTables};
use crate::catalog::{Catalog, NEXT_TABLE_KEY, Tables};
use crate::error::{Error, Result};
use crate::files::DatabaseFiles;
use crate::ids::{Progress, Scope, StreamId, TableId, WalTime};
use crate::manifest::ManifestEntry;
use crate::memtable::Memtable;
use crate::metadata::{
    CREATED_KEY, FORMAT_KEY, IMPORTS_KEY, LOST_KEY, NAME_KEY, PARTIAL_KEY, RAFT_LOG_KEY,
    SEQUENCE_KEY, WAL_POSITION_KEY, check_format, decode_wal_position, initial_rows,
};
use crate::mvcc::{FileVersion, Version};
use crate::options::Options;
use crate::raft_log::{RaftLogCache, last_entry};
use crate::rows::{ALL_KEYS, Direction};
use crate::spill::spill_tree;
use crate::sync::lock;
use crate::wal::{Record, Wal, for_each_write};

/// Up to this size, replayed rows stay in memory whatever the budget.
const SPILLED_BYTES_MIN: usize = 4 << 20;

/// A recovered database.
pub(crate) struct RecoveredDatabase {
    pub(crate) published: Version,
    /// The state of the file, without the replayed records.
    pub(crate) entry: ManifestEntry,
    /// The last record that is known to be durable in the file.
    pub(crate) checkpointed: u64,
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
    let load = || load(&btree, files, memtable_bytes);
    let (mut recovered, raft_log) = load()?;
    let Some(wal) = wal else {
        return Ok(recovered);
    };
    let is_lost = match recovered.replay(files, wal, options, raft_log) {
        Err(Error::MissingLog { .. } | Error::OutdatedFile { .. })
            if options.accept_missing_log =>
        {
            true
        }
        replayed => replayed.map(|()| false)?,
    };
    let published = &mut recovered.published;
    if read_number(published, PARTIAL_KEY)? > Some(published.progress.records) {
        return Err(btree
            .info
            .corrupted("it has a part of a checkpoint, whose rest the WAL has lost"));
    }
    if !published.is_checkpointed() {
        published.catalog = Arc::new(StoredMetadata::from_rows(published)?.catalog);
    }
    if options.read_only {
        return Ok(recovered);
    }
    if is_lost {
        let former = recovered.entry.stream;
        begin_stream(published, files, wal, options)?;
        recovered = load()?.0;
        let mut manifest = lock(&wal.manifest);
        manifest.set(&files.database, Some(recovered.entry));
        manifest.sync()?;
        drop(manifest);
        wal.forget(former);
    }
    match recovered.make_durable(files, wal) {
        // It can be read on a full disk, and the WAL keeps its records. A replica would acknowledge its entries.
        Err(error) if wal.space.record_error(&error) && recovered.raft_log.is_none() => {
            recovered.checkpointed = 0;
        }
        durable => durable?,
    }
    Ok(recovered)
}

/// The stream of a Raft log, and its initial hard state.
type RaftLogRow = (StreamId, Vec<u8>);

/// Reads the database as its file has it.
fn load(
    btree: &Arc<BTreeFile>,
    files: &DatabaseFiles,
    memtable_bytes: usize,
) -> Result<(RecoveredDatabase, Option<RaftLogRow>)> {
    let stored = |progress| {
        Ok::<_, Error>(Arc::new(FileVersion::new(
            btree.tree()?,
            Arc::clone(btree),
            progress,
        )))
    };
    // This version has no catalog yet. It serves to read the system rows.
    let bootstrap = Version {
        stored: stored(Progress::default())?,
        spilled: None,
        frozen: None,
        active: Arc::new(Memtable::new(memtable_bytes, &files.memory)),
        position: 0,
        progress: Progress::default(),
        catalog: Arc::default(),
    };
    let StoredMetadata {
        progress,
        stream,
        raft_log,
        catalog,
    } = StoredMetadata::from_rows(&bootstrap)?;
    check_name(&bootstrap, &files.database)?;
    let entry = ManifestEntry {
        created: created_at(&bootstrap, stream)?.unwrap_or_default(),
        stream,
        records: progress.records,
        imports: read_number(&bootstrap, IMPORTS_KEY)?.unwrap_or(0),
        lacks_wal: false,
    };
    let published = Version {
        stored: stored(progress)?,
        progress,
        catalog: Arc::new(catalog),
        ..bootstrap
    };
    Ok((
        RecoveredDatabase {
            published,
            entry,
            checkpointed: progress.records,
            raft_log: None,
        },
        raft_log,
    ))
}

impl RecoveredDatabase {
    /// Replays the WAL. If writes are lost, it fails after those before them.
    fn replay(
        &mut self,
        files: &DatabaseFiles,
        wal: &Wal,
        options: &Options,
        raft_log: Option<RaftLogRow>,
    ) -> Result<()> {
        let ManifestEntry {
            stream, created, ..
        } = self.entry;
        let info = Arc::clone(&self.published.stored.btree.info);
        // The WAL would mistake the writes of the later database for those of a deleted one, and drop them.
        // A replica keeps writing its old stream while a snapshot is completed, so only the manifest can tell.
        if raft_log.is_none()
            && created != WalTime::default()
            && wal.has_successor(&files.database, stream, created)
        {
            return Err(info.missing_wal());
        }
        let expected = lock(&wal.manifest).get(&files.database).unwrap_or_default();
        let check_current = |records| {
            if expected.is_ahead_of(&ManifestEntry {
                records,
                ..self.entry
            }) {
                return Err(Error::OutdatedFile {
                    path: info.path.clone(),
                });
            }
            Ok(())
        };
        // Records may depend on a bulk load that the file lacks.
        check_current(u64::MAX)?;

        let raft_log = raft_log.map(|(stream, hard_state)| {
            let cache = RaftLogCache::read(
                hard_state,
                &wal.recovered(stream).unwrap_or_default(),
                files,
            )?;
            let cache = cache.filter(|cache| !wal.has_lost_records(stream, cache.last_record));
            Ok::<_, Error>((stream, cache.ok_or_else(|| info.missing_wal())?))
        });
        let mut raft_log = raft_log.transpose()?;
        let (records, cache) = (
            wal.recovered(stream).unwrap_or_default(),
            raft_log.as_ref().map(|(_, cache)| cache),
        );
        let is_complete = replay(&mut self.published, files, options, &records, cache)?;
        let last = self.published.progress.records;
        check_current(last)?;
        if !is_complete || expected.lacks_wal || wal.has_lost_records(stream, last) {
            return Err(info.missing_wal());
        }
        if let Some((_, cache)) = &mut raft_log {
            cache.advance_start(last_entry(&self.published)?);
        }
        self.raft_log = raft_log;
        Ok(())
    }

    /// Makes the file durable as it was found, before the WAL drops the records in it. A clean one needs nothing before
    /// its first write.
    fn make_durable(&self, files: &DatabaseFiles, wal: &Wal) -> Result<()> {
        let (btree, name) = (&self.published.stored.btree, &files.database);
        let listed = lock(&wal.manifest)
            .get(name)
            .filter(|listed| listed.stream == self.entry.stream);
        files
            .has_unsynced_names
            .store(btree.is_dirty() || listed.is_none(), Ordering::Release);
        let is_replicated = self.raft_log.is_some();
        if is_replicated {
            wal.sync_recovered()?;
        }
        let is_needed = is_replicated || wal.recovered(self.entry.stream).is_some();
        if !btree.is_dirty() && (!is_needed || listed == Some(self.entry)) {
            return Ok(());
        }

        btree.distrust_header();
        files.sync_names()?;
        wal.sync_recovered()?;
        wal.begin_run()
            .map_err(|cause| Error::commit_failed(name, &cause))?;
        btree.set_wal_time(wal.durable_time(), is_replicated);
        btree.sync_header()?;
        lock(&wal.manifest).set(name, Some(self.entry));
        Ok(())
    }
}

/// Writes the replayed rows to the file under a new stream, so that no remaining record is applied to it later.
fn begin_stream(
    published: &Version,
    files: &DatabaseFiles,
    wal: &Wal,
    options: &Options,
) -> Result<()> {
    let btree = &published.stored.btree;
    let packed = &PackedTables::select(published.catalog.names(), options.is_packed);
    files.has_unsynced_names.store(true, Ordering::Release);
    files.sync_names()?;
    wal.begin_run()
        .map_err(|cause| Error::commit_failed(&files.database, &cause))?;
    btree.set_wal_time(wal.durable_time(), false);
    btree.distrust_header();
    // Bulk loads may have filled tables whose creation is lost. New tables get their numbers.
    let [replicated, node] = [Scope::Replicated, Scope::Node]
        .map(|scope| published.catalog.next_table(scope).to_bytes());
    let between = TableId::NODE_FIRST.to_bytes();
    let unassigned = [
        (
            Bound::Included(&replicated[..]),
            Bound::Excluded(&between[..]),
        ),
        (Bound::Included(&node[..]), Bound::Unbounded),
    ];
    btree.replace(unassigned, [], packed)?;

    let mut rows = initial_rows(
        &files.database,
        StreamId::random(),
        published.progress,
        wal.now(),
    );
    rows.put(
        TableId::NODE_META,
        LOST_KEY,
        &published.progress.index.as_u64().to_be_bytes(),
    );
    let replayed = published
        .active
        .range(u64::MAX, ALL_KEYS, Direction::Ascending);
    btree.write_rows(replayed, &rows, packed)?;
    btree.mark_clean()
}

/// Reads a number from the node-local meta table.
pub(crate) fn read_number(published: &Version, key: &[u8]) -> Result<Option<u64>> {
    let row = published.row(TableId::NODE_META, key)?;
    Ok(row
        .and_then(|row| row.try_into().ok())
        .map(u64::from_be_bytes))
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

/// Replays the records after the last checkpoint into the memtable, up to the first missing one. Returns whether none is.
fn replay(
    published: &mut Version,
    files: &DatabaseFiles,
    options: &Options,
    records: &[Record],
    raft_log: Option<&RaftLogCache>,
) -> Result<bool> {
    // The file of a database that has lost writes is completed from its memtable alone.
    let mut may_spill = raft_log.is_none() && !options.accept_missing_log;
    for record in records {
        if may_spill && published.active.bytes() > options.memtable_bytes_max.max(SPILLED_BYTES_MIN)
        {
            may_spill = spill_replayed(published, files, options).is_ok();
        }
        let active = Arc::clone(&published.active);
        let (before, after) = (published.progress, record.progress);
        if after.records <= before.records {
            continue;
        }
        let corrupted = |detail: &str| Err(published.info().corrupted(detail));
        if after.records != before.records + 1 {
            return Ok(false);
        }
        let mut position = published.position + 1;
        if let Some(raft_log) = raft_log {
            let Some(raft_log) = raft_log.all(before.index, after.index) else {
                return Ok(false);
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
    Ok(true)
}

/// Moves the replayed rows out of memory. The WAL has more than fit there if they had been spilled before.
fn spill_replayed(published: &mut Version, files: &DatabaseFiles, options: &Options) -> Result<()> {
    let packed = &PackedTables::select(published.catalog.names(), options.is_packed);
    let tree = spill_tree(
        published,
        files,
        options.read_only,
        options.memtable_bytes_max,
    )?;
    published.spilled = Some(Arc::new(tree.add(&published.active, packed)?));
    published.active = Arc::new(published.active.successor());
    Ok(())
}

/// The decoded system rows of a database.
pub(crate) struct StoredMetadata {
    pub(crate) progress: Progress,
    pub(crate) stream: StreamId,
    /// The stream of the Raft log and the initial hard state, if the database is replicated.
    pub(crate) raft_log: Option<RaftLogRow>,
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
            let mut names = LiteMap::new();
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
    use crate::write_set::Writes;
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
