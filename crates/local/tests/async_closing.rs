//! Tests of the background shutdown after an async program drops its last handle.
#![cfg(feature = "async")]

use std::sync::Mutex;
use std::sync::mpsc::{self, Receiver, Sender};
use std::time::Duration;

use bonsaidb_core::connection::{AccessPolicy, AsyncConnection};
use bonsaidb_core::document::{CollectionDocument, Emit};
use bonsaidb_core::schema::{
    Collection, CollectionMapReduce, SerializedCollection, View, ViewMapResult, ViewSchema,
};
use bonsaidb_local::AsyncDatabase;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use serde::{Deserialize, Serialize};
use tokio::runtime::Runtime;

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "items", views = [Held])]
struct Item;

#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Item, key = u64)]
struct Held;

/// Blocks the first thread that maps a document.
static GATE: Mutex<Option<(Sender<()>, Receiver<()>)>> = Mutex::new(None);

impl CollectionMapReduce for Held {
    fn map<'doc>(&self, document: CollectionDocument<Item>) -> ViewMapResult<'doc, Self> {
        let gate = GATE.lock().unwrap().take();
        if let Some((arrived, open)) = gate {
            arrived.send(()).unwrap();
            let _ = open.recv();
        }
        document.header.emit_key(document.header.id)
    }
}

#[test]
fn runtime_shutdown_closes_a_storage_held_by_a_task() {
    let folder = tempfile::tempdir().unwrap();
    for count in 0..5 {
        let runtime = Runtime::new().unwrap();
        let db = runtime.block_on(async {
            let configuration = StorageConfiguration::new(folder.path());
            let db = AsyncDatabase::open::<Item>(configuration).await.unwrap();
            assert_eq!(Item::all_async(&db).count().await.unwrap(), count);
            Item.push_into_async(&db).await.unwrap();
            db
        });
        runtime.spawn(async move {
            std::future::pending::<()>().await;
            drop(db);
        });
    }
}

/// Regression: closing ran on the runtime's thread, and blocked all other tasks while it waited for the disk.
#[tokio::test]
async fn the_last_drop_does_not_block_and_reopening_waits_for_the_close() {
    let folder = tempfile::tempdir().unwrap();
    let open = || {
        let configuration = StorageConfiguration::new(folder.path()).lock_wait(Duration::ZERO);
        AsyncDatabase::open::<Item>(configuration)
    };
    let db = open().await.unwrap();
    Item.push_into_async(&db).await.unwrap();
    let (arrived, has_arrived) = mpsc::channel();
    let (release, held) = mpsc::channel::<()>();
    *GATE.lock().unwrap() = Some((arrived, held));
    let view = db
        .view::<Held>()
        .with_access_policy(AccessPolicy::UpdateAfter);
    view.query().await.unwrap();
    has_arrived.recv().unwrap();
    drop(db);
    // Background work is still running, so the storage cannot close yet.
    drop(release);
    for _ in 0..10 {
        let db = open().await.unwrap();
        Item.push_into_async(&db).await.unwrap();
    }
    let db = open().await.unwrap();
    assert_eq!(Item::all_async(&db).count().await.unwrap(), 11);
}
