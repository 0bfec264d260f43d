//! Test helpers: seeds, a model, and short forms of reading and writing.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;

use bonsaidb_testkit::disk::Random;
pub use bonsaidb_testkit::seeds::with_seeds;

use bonsaidb_store::{
    Database, Direction, Error, Folder, LogIndex, MemoryFolder, Options, Read, Scope, Store,
    TableId,
};

pub type KeyRange<'a> = (Bound<&'a [u8]>, Bound<&'a [u8]>);
pub type Content = BTreeMap<Vec<u8>, Vec<u8>>;

pub const ALL: KeyRange<'_> = (Bound::Unbounded, Bound::Unbounded);

pub fn small() -> Options {
    let options = Options::default()
        .memory_bytes(1 << 20)
        .log_segment_bytes(64 << 10);
    with_keys(options, false)
}

/// Sets the encryption keys. With `encrypts_all`, all new databases are encrypted.
#[cfg(feature = "encryption")]
pub fn with_keys(options: Options, encrypts_all: bool) -> Options {
    let keys = bonsaidb_store::MasterKeys::new().unwrap();
    keys.add(1, &[1; 32]);
    options.master_keys(keys, encrypts_all)
}

#[cfg(not(feature = "encryption"))]
pub fn with_keys(options: Options, _encrypts_all: bool) -> Options {
    options
}

/// Limits so small that memtables are frozen and segments are full all the time. Half of the databases are encrypted.
pub fn tiny(random: &mut Random) -> Options {
    let is_encrypted = random.chance(50);
    with_keys(small(), is_encrypted)
        .memtable_bytes_max([500, 3_000, 20_000, 1 << 20][random.below(4)])
        .log_segment_bytes([1_024, 4_000, 30_000, 1 << 20][random.below(4)])
}

pub fn open_with(folder: &Arc<impl Folder>, options: Options) -> Result<(Store, Database), Error> {
    let store = Store::open(Arc::clone(folder) as Arc<dyn Folder>, options)?;
    let database = store.database("test")?;
    Ok((store, database))
}

pub fn open_in(folder: &Arc<impl Folder>) -> Result<(Store, Database), Error> {
    open_with(folder, small())
}

pub fn open() -> (Store, Database, TableId) {
    let (store, database) = open_in(&Arc::new(MemoryFolder::new())).unwrap();
    let table = database.table("things").unwrap();
    (store, database, table)
}

pub fn find_table(database: &Database, name: &str) -> Option<TableId> {
    let snapshot = database.snapshot().unwrap();
    let mut tables = snapshot.tables();
    tables.find_map(|(found, table)| (found == name).then_some(table))
}

/// A node-local table, which derived writes go to.
pub fn node_table(database: &Database, name: &str) -> Result<TableId, Error> {
    database.derive(|plan| plan.table(name, Scope::Node))
}

pub fn count_tables(database: &Database) -> usize {
    database.snapshot().unwrap().tables().count()
}

pub fn index(database: &Database) -> LogIndex {
    database.snapshot().unwrap().index()
}

pub fn try_put(
    database: &Database,
    table: TableId,
    key: &[u8],
    value: &[u8],
) -> Result<LogIndex, Error> {
    let ((), index) = database.transact(|plan| {
        plan.put(table, key.to_vec(), value.to_vec());
        Ok::<_, Error>(())
    })?;
    Ok(index.expect("something was written"))
}

pub fn put(database: &Database, table: TableId, key: &[u8], value: &[u8]) -> LogIndex {
    try_put(database, table, key, value).unwrap()
}

pub fn get(database: &Database, table: TableId, key: &[u8]) -> Option<Vec<u8>> {
    let snapshot = database.snapshot().unwrap();
    snapshot.get(table, key).unwrap()
}

pub fn entries(
    read: &impl Read,
    table: TableId,
    range: KeyRange<'_>,
    direction: Direction,
) -> Vec<(Vec<u8>, Vec<u8>)> {
    read.range(table, range, direction)
        .unwrap()
        .map(Result::unwrap)
        .collect()
}

pub fn content(database: &Database, table: TableId) -> Content {
    let snapshot = database.snapshot().unwrap();
    entries(&snapshot, table, ALL, Direction::Ascending)
        .into_iter()
        .collect()
}

/// Whether `error` says that an earlier or this commit failed.
pub fn is_failed_commit(error: &Error) -> bool {
    matches!(error, Error::CommitFailed { .. } | Error::Poisoned { .. })
}
