//! Databases on a simulated disk, the control of their merges, and access to their segments.

use std::collections::BTreeSet;
use std::sync::{Arc, mpsc};
use std::time::Instant;

use bonsaidb_core::schema::Schema;
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_store::TableId;
use bonsaidb_testkit::disk::FaultyFolder;

/// The number of changed documents that cause a flush.
pub const FLUSH_DOCUMENTS: usize = 512;

/// With one worker, background jobs run in order.
pub fn on(disk: &FaultyFolder) -> StorageConfiguration {
    StorageConfiguration::default()
        .on_folder(Arc::new(disk.clone()))
        .tasks_worker_count(1)
}

pub fn open<S: Schema>(disk: &FaultyFolder) -> Database {
    Database::open::<S>(on(disk)).unwrap()
}

pub fn empty<S: Schema>() -> Database {
    open::<S>(&FaultyFolder::new(0))
}

/// Occupies the worker until the result is dropped.
pub fn pause_jobs(db: &Database) -> mpsc::SyncSender<()> {
    let (guard, released) = mpsc::sync_channel(0);
    db.access()
        .engine
        .options
        .jobs
        .spawn(move || while released.recv().is_ok() {});
    guard.send(()).unwrap();
    guard
}

/// Waits for the builds and merges that have been scheduled.
pub fn wait_for_jobs(db: &Database) {
    drop(pause_jobs(db));
    let (done, wait) = mpsc::channel();
    db.access()
        .engine
        .options
        .jobs
        .spawn_long(Instant::now(), move || done.send(()).unwrap());
    wait.recv().unwrap();
}

/// Returns the tables of the stored segments. Their ids are never reused.
pub fn segments(db: &Database) -> BTreeSet<TableId> {
    let snapshot = db.access().engine.store.snapshot().unwrap();
    let tables = snapshot.tables().filter(|(name, _)| {
        name.strip_prefix("search/")
            .is_some_and(|rest| rest.contains('/'))
    });
    tables.map(|(_, table)| table).collect()
}
