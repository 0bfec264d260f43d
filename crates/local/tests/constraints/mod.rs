//! Tests of document expiry and of foreign keys, and their fixtures.

mod expired_reads;
mod expired_writes;
mod expiring_targets;
mod expiry;
mod expiry_races;
mod foreign_keys;
mod queries;
mod recreated;
mod shared_indexes;
mod upserts;

use std::fmt::{Debug, Display};
use std::path::Path;
use std::sync::mpsc;
use std::thread::sleep;
use std::time::{Duration, Instant, SystemTime};

use bonsaidb_core::Error;
use bonsaidb_core::find::Findable;
use bonsaidb_core::schema::{Collection, Schema, SerializedCollection};
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_engine::tables::count_rows;
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};

const HOUR: Duration = Duration::from_secs(3_600);

fn past() -> SystemTime {
    SystemTime::now() - HOUR
}

fn future() -> SystemTime {
    SystemTime::now() + HOUR
}

fn on_disk(folder: impl AsRef<Path>) -> StorageConfiguration {
    StorageConfiguration::new(folder).tasks_worker_count(1)
}

fn in_memory() -> StorageConfiguration {
    StorageConfiguration::default()
        .memory_only()
        .tasks_worker_count(1)
}

fn open<S: Schema>(configuration: StorageConfiguration) -> Database {
    Database::open::<S>(configuration).unwrap()
}

/// Occupies the only background thread, so that nothing is deleted until the result is dropped.
fn pause_deletions(db: &Database) -> mpsc::SyncSender<()> {
    let (guard, released) = mpsc::sync_channel(0);
    db.access()
        .engine
        .options
        .jobs
        .spawn(move || while released.recv().is_ok() {});
    guard.send(()).unwrap();
    guard
}

/// Counts the stored documents, including expired ones.
fn stored<C: Collection>(db: &Database) -> usize {
    let engine = db.access().engine;
    let table = engine.collection(&C::collection_name()).unwrap().documents;
    count_rows(&engine.store.snapshot().unwrap(), table, usize::MAX).unwrap()
}

fn ids<C: SerializedCollection<PrimaryKey = u64>>(db: &Database) -> Vec<u64> {
    C::all(db)
        .query()
        .unwrap()
        .iter()
        .map(|one| one.header.id)
        .collect()
}

fn put<C: SerializedCollection<PrimaryKey = u64, Contents = C>>(
    id: u64,
    contents: &C,
) -> Operation {
    Operation::overwrite_serialized::<C, _>(&id, contents).unwrap()
}

fn delete<C: SerializedCollection<PrimaryKey = u64>>(id: u64, db: &Database) -> Operation {
    let header = C::get(&id, db).unwrap().unwrap().header;
    Operation::delete(C::collection_name(), header.try_into().unwrap())
}

fn apply(db: &Database, operations: impl IntoIterator<Item = Operation>) -> Result<(), Error> {
    Transaction {
        operations: operations.into_iter().collect(),
    }
    .apply(db)
    .map(drop)
}

#[track_caller]
fn refused<T: Debug>(result: Result<T, impl Display>, words: &str) {
    let error = result.map_err(|error| error.to_string()).unwrap_err();
    assert!(error.contains(words), "{error}");
}

#[track_caller]
fn wait_until(mut is_done: impl FnMut() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(120);
    while !is_done() {
        assert!(Instant::now() < deadline, "timed out");
        sleep(Duration::from_millis(20));
    }
}
