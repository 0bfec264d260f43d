//! Tests that async writes hold no thread while they wait for a sync. The runtime has one blocking thread, and the
//! disk holds its syncs.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use bonsaidb_core::Error;
use bonsaidb_core::admin::{PermissionGroup, User};
use bonsaidb_core::connection::{
    AsyncConnection, AsyncStorageConnection, IdentityReference, StorageConnection,
};
use bonsaidb_core::keyvalue::{AsyncKeyValue, KeyTransaction, KeyValue};
use bonsaidb_core::permissions::Statement;
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_core::transaction::Transaction;
use bonsaidb_local::argon2::ParamsBuilder;
use bonsaidb_local::config::{ArgonParams, Builder, StorageConfiguration};
use bonsaidb_local::{AsyncDatabase, AsyncStorage, Storage};
use bonsaidb_testkit::disk::{Faults, FaultyFolder};
use serde::{Deserialize, Serialize};
use tokio::runtime::Runtime;
use tokio::task::{JoinHandle, spawn_blocking};
use tokio::time::{sleep, timeout};

const TIMEOUT: Duration = Duration::from_secs(10);
const STEP: Duration = Duration::from_millis(5);

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
struct Note;

struct Fixture {
    storage: AsyncStorage,
    notes: AsyncDatabase,
    disk: FaultyFolder,
    runtime: Runtime,
    _folder: tempfile::TempDir,
}

impl Fixture {
    fn new() -> Self {
        let (folder, disk) = (tempfile::tempdir().unwrap(), FaultyFolder::new(0));
        let mut configuration = StorageConfiguration::new(folder.path())
            .memory_bytes(64 << 20)
            .on_folder(Arc::new(disk.clone()));
        let mut params = ParamsBuilder::new();
        params.m_cost(8).t_cost(1).p_cost(1);
        configuration.argon.params = ArgonParams::Params(params);
        let storage = Storage::open(configuration.with_schema::<Note>().unwrap()).unwrap();
        let notes = storage.create_database::<Note>("notes", false).unwrap();
        // The first writes prepare files.
        Note.push_into(&notes).unwrap();
        notes.set_numeric_key("hot", 0_u64).execute().unwrap();
        let runtime = tokio::runtime::Builder::new_current_thread()
            .max_blocking_threads(1)
            .enable_time()
            .build()
            .unwrap();
        Self {
            storage: storage.into_async_with_runtime(runtime.handle().clone()),
            notes: notes.into_async_with_runtime(runtime.handle().clone()),
            disk,
            runtime,
            _folder: folder,
        }
    }

    fn run<T>(&self, future: impl Future<Output = T>) -> T {
        self.runtime
            .block_on(async { timeout(TIMEOUT, future).await })
            .expect("a thread or a key is held")
    }

    /// Lets the tasks advance, and checks that the blocking thread stays available.
    fn expect_free_thread(&self) {
        self.run(async {
            for _ in 0..40 {
                sleep(STEP).await;
                spawn_blocking(|| ()).await.unwrap();
            }
        });
    }

    /// Checks that a write waits for a sync without a thread, and returns its result.
    fn awaits_sync<T: Send + 'static>(&self, write: impl Future<Output = T> + Send + 'static) -> T {
        let held = self.disk.hold_syncs();
        let write = self.runtime.spawn(write);
        self.expect_free_thread();
        assert!(!write.is_finished());
        drop(held);
        self.run(write).unwrap()
    }

    fn counter(&self, key: &str) -> Option<u64> {
        self.run(self.notes.get_key(key).into_u64()).unwrap()
    }

    fn note_count(&self) -> u64 {
        Note::all(self.notes.as_blocking()).count().unwrap()
    }
}

/// Pushes a note and increments the keys, in one transaction.
async fn push_and_count(notes: AsyncDatabase, keys: &[&str]) -> Result<(), Error> {
    let mut documents = Transaction::new();
    Note.push_in_transaction(&mut documents)?;
    let kv = keys
        .iter()
        .fold(KeyTransaction::new(), |kv, key| kv.increment(*key, 1_u64));
    assert!(
        notes
            .apply_transaction_with_keys(documents, kv)
            .await?
            .is_some()
    );
    Ok(())
}

#[test]
fn transactions_with_keys_and_operations_on_their_keys_hold_no_thread() {
    let test = Fixture::new();
    let held = test.disk.hold_syncs();
    let mut tasks = Vec::new();
    for keys in [&["hot"][..], &["other"], &["hot", "other"]].repeat(20) {
        tasks.push(test.runtime.spawn(push_and_count(test.notes.clone(), keys)));
    }
    test.expect_free_thread();
    for number in 0..30 {
        let notes = test.notes.clone();
        tasks.push(test.runtime.spawn(async move {
            let increment = KeyTransaction::new().increment("hot", 1_u64);
            match number % 3 {
                0 => notes.get_key("hot").await.map(drop),
                1 => notes.increment_key_by("hot", 1_u64).await.map(drop),
                _ => notes.execute_key_transaction(increment).await.map(drop),
            }
        }));
    }
    test.expect_free_thread();
    assert_eq!(test.counter("unlocked"), None);
    assert!(!tasks.iter().any(JoinHandle::is_finished));
    drop(held);
    for task in tasks {
        test.run(task).unwrap().unwrap();
    }
    assert_eq!(
        (
            test.counter("hot"),
            test.counter("other"),
            test.note_count()
        ),
        (Some(60), Some(40), 61)
    );
}

#[test]
fn dropped_and_unpolled_transactions_commit_and_unlock_their_keys() {
    let test = Fixture::new();
    let held = test.disk.hold_syncs();
    let mut writes = [(); 4].map(|()| Box::pin(push_and_count(test.notes.clone(), &["hot"])));
    for _ in 0..2 {
        for write in &mut writes {
            test.run(async { timeout(STEP, write).await }).unwrap_err();
        }
        test.expect_free_thread();
    }
    let [submitted, _unpolled, queued, _also_unpolled] = writes;
    drop((submitted, queued, held));
    test.run(push_and_count(test.notes.clone(), &["hot"]))
        .unwrap();
    assert_eq!((test.counter("hot"), test.note_count()), (Some(5), 6));
}

/// Regression: a request for a locked key was queued as a task of the handle's runtime, which no thread was driving.
#[test]
fn a_locked_key_is_awaited_while_the_runtime_of_the_handle_is_idle() {
    let test = Fixture::new();
    let held = test.disk.hold_syncs();
    test.runtime
        .spawn(push_and_count(test.notes.clone(), &["hot"]));
    test.expect_free_thread();
    Runtime::new().unwrap().block_on(async {
        let mut get = pin!(test.notes.get_key("hot").into_u64());
        timeout(20 * STEP, &mut get).await.unwrap_err();
        drop(held);
        assert_eq!(timeout(TIMEOUT, get).await.unwrap().unwrap(), Some(1));
    });
}

#[test]
fn a_locked_key_is_awaited_outside_of_tokio() {
    let test = Fixture::new();
    let held = test.disk.hold_syncs();
    test.runtime
        .spawn(push_and_count(test.notes.clone(), &["hot"]));
    test.expect_free_thread();
    let (notes, (sender, receiver)) = (test.notes.clone(), std::sync::mpsc::channel());
    let get = async move { notes.get_key("hot").into_u64().await.unwrap() };
    std::thread::spawn(move || sender.send(bonsaidb_core::internal::request::block_on(get)));
    receiver.recv_timeout(20 * STEP).unwrap_err();
    drop(held);
    assert_eq!(receiver.recv_timeout(TIMEOUT), Ok(Some(1)));
}

#[test]
fn a_failed_sync_unlocks_the_keys_unchanged() {
    let test = Fixture::new();
    let held = test.disk.hold_syncs();
    let writes = [(); 3].map(|()| {
        test.runtime
            .spawn(push_and_count(test.notes.clone(), &["hot"]))
    });
    test.expect_free_thread();
    test.disk.power_off();
    drop(held);
    for write in writes {
        test.run(write).unwrap().unwrap_err();
    }
    assert_eq!(test.counter("hot"), Some(0));
}

#[test]
fn a_transaction_on_two_hot_keys_does_not_starve() {
    static IS_DONE: AtomicBool = AtomicBool::new(false);
    let test = Fixture::new();
    for key in ["a", "b"].repeat(4) {
        let notes = test.notes.clone();
        test.runtime.spawn(async move {
            while !IS_DONE.load(Relaxed) {
                push_and_count(notes.clone(), &[key]).await.unwrap();
            }
        });
    }
    for _ in 0..20 {
        test.run(push_and_count(test.notes.clone(), &["a", "b"]))
            .unwrap();
    }
    IS_DONE.store(true, Relaxed);
}

async fn fill(notes: AsyncDatabase) -> Result<(), Error> {
    for key in 0..24 {
        notes
            .set_binary_key(key.to_string(), &vec![1; 1 << 20])
            .await?;
    }
    Ok(())
}

#[test]
fn key_value_back_pressure_holds_no_thread_and_reports_a_failed_flush() {
    let test = Fixture::new();
    test.awaits_sync(fill(test.notes.clone())).unwrap();
    test.disk.set_faults(Faults {
        power_off_at_sync: Some(1),
        ..Faults::default()
    });
    test.run(fill(test.notes.clone())).unwrap_err();
}

/// Regression: a flush that was refused before its admission was retried without a pause, ahead of the one that a write awaited.
#[test]
fn key_value_back_pressure_reports_a_refused_flush() {
    let test = Fixture::new();
    test.run(test.notes.compact_key_value_store()).unwrap();
    test.disk.set_faults(Faults {
        error_at: Some(("sync", 1)),
        ..Faults::default()
    });
    test.run(Note.push_into_async(&test.notes)).unwrap_err();
    test.run(fill(test.notes.clone())).unwrap_err();
}

#[test]
fn account_changes_hold_no_thread() {
    let test = Fixture::new();
    // The first writes build the views.
    let storage = test.storage.as_blocking();
    storage
        .delete_user(storage.create_user("first").unwrap())
        .unwrap();
    PermissionGroup::named("readers")
        .push_into(&storage.admin())
        .unwrap();
    for step in 0..5 {
        let storage = test.storage.clone();
        let change = async move {
            match step {
                0 => Ok(storage
                    .create_first_administrator("root", "secret".into())
                    .await
                    .map(drop)?),
                1 => storage.create_user("ada").await.map(drop),
                2 => storage.set_user_password("ada", "secret".into()).await,
                3 => storage.add_permission_group_to_user("ada", "readers").await,
                _ => storage.delete_user("ada").await,
            }
        };
        test.awaits_sync(change).unwrap();
    }
    assert_eq!(User::all(&storage.admin()).count().unwrap(), 1);
}

/// Regression: a routed read was authorized once, although it may wait for seconds and then see later writes.
#[test]
fn a_distributed_read_is_refused_if_its_permission_is_revoked_while_it_waits() {
    let test = Fixture::new();
    let storage = test.storage.as_blocking();
    storage
        .create_sharded_database::<Note>("sharded", 2, false)
        .unwrap();
    let group =
        PermissionGroup::named("all").with_group_ids([Statement::allow_all_for_any_resource()]);
    group.push_into(&storage.admin()).unwrap();
    storage.create_user("ada").unwrap();
    storage.add_permission_group_to_user("ada", "all").unwrap();
    let ada = test
        .run(
            test.storage
                .assume_identity(IdentityReference::user("ada").unwrap()),
        )
        .unwrap();
    let notes = test.run(ada.database::<Note>("sharded")).unwrap();

    let (release, released) = std::sync::mpsc::channel::<()>();
    test.runtime.spawn_blocking(move || released.recv());
    let mut count = pin!(Note::all_async(&notes).count());
    test.run(async { timeout(STEP, &mut count).await })
        .unwrap_err();
    storage
        .remove_permission_group_from_user("ada", "all")
        .unwrap();
    drop(release);
    assert!(matches!(test.run(count), Err(Error::PermissionDenied(_))));
}
