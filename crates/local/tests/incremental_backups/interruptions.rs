//! Tests that an interrupted backup leaves earlier ones intact, and that the next one is complete.

use std::collections::BTreeSet;
use std::io;
use std::path::PathBuf;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::keyvalue::KeyValue;
use bonsaidb_core::schema::{SchemaName, SerializedCollection};
use bonsaidb_local::config::{Builder, KeyValuePersistence};
use bonsaidb_local::{BackupLocation, Error, IncrementalBackups, RestoreOptions, Storage};
use bonsaidb_testkit::disk::copy_folder;
use bonsaidb_testkit::seeds::effort;

use super::contents::everything;
use super::fixtures::{Office, configuration, note, open, push_long};
use crate::memory_location::MemoryLocation;

#[test]
fn a_retry_replaces_partial_objects() {
    let folder = tempfile::tempdir().unwrap();
    let storage = open(&folder.path().join("one"));
    let db = storage.create_database::<Office>("work", false).unwrap();
    push_long(&db, 1, 20);
    let backups = MemoryLocation::default();
    let repository = IncrementalBackups::new(&storage, backups.clone());
    let stored = Arc::new(AtomicUsize::new(0));
    let count = Arc::clone(&stored);
    backups.set_hook(move |_| match count.fetch_add(1, Ordering::Relaxed) {
        0..8 => Ok(()),
        _ => Err(io::Error::other("the cable was pulled")),
    });
    let error = repository.add().unwrap_err();
    assert!(matches!(error, Error::Backup(_)), "{error}");
    assert!(
        error.to_string().contains("the cable was pulled"),
        "{error}"
    );
    assert_eq!(repository.list().unwrap(), []);
    // The last one was half written, and one was overwritten by zeros.
    let before = {
        let mut objects = backups.objects.lock().unwrap();
        let mut long = objects.values_mut().filter(|object| object.len() > 100_000);
        let half = long.next().unwrap();
        half.truncate(half.len() / 2);
        long.next().unwrap().fill(0);
        let whole = long.count();
        assert!(whole >= 3, "{whole}");
        objects.clone()
    };

    let loaded = Arc::new(Mutex::new(BTreeSet::new()));
    let names = Arc::clone(&loaded);
    backups.set_hook(move |name| {
        names.lock().unwrap().insert(name.to_owned());
        Ok(())
    });
    repository.add().unwrap();
    backups.clear_hook();
    let after = backups.objects.lock().unwrap().clone();
    let changed = before
        .iter()
        .filter(|(path, object)| after[path] != **object);
    assert_eq!(changed.count(), 2);
    assert_eq!(repository.verify().unwrap(), []);
    let restored = open(&folder.path().join("restored"));
    IncrementalBackups::new(&restored, backups)
        .restore()
        .unwrap();
    assert_eq!(everything(&restored), everything(&storage));
}

#[test]
fn the_backup_after_a_crash_has_the_recovered_kv_state() {
    let folder = tempfile::tempdir().unwrap();
    let [path, crashed, restored] =
        ["one", "crashed", "restored"].map(|name| folder.path().join(name));
    let lazily = configuration(&path).key_value_persistence(KeyValuePersistence::lazy([]));
    let storage = Storage::open(lazily).unwrap();
    let db = storage.create_database::<Office>("work", false).unwrap();
    note("text").push_into(&db).unwrap();
    db.set_key("key", &1).execute().unwrap();
    // The program is killed when everything is stored but the last object.
    let place = MemoryLocation::default();
    let copied = crashed.clone();
    place.set_hook(move |name| {
        if name == "000001" {
            copy_folder(&path, &copied)?;
        }
        Ok(())
    });
    IncrementalBackups::new(&storage, place.clone())
        .add()
        .unwrap();
    place.clear_hook();

    let storage = open(&crashed);
    IncrementalBackups::new(&storage, place.clone())
        .add()
        .unwrap();
    let restored = open(&restored);
    IncrementalBackups::new(&restored, place).restore().unwrap();
    assert_eq!(everything(&restored), everything(&storage));
}

/// A backup location that fails one call, before, during or after its effect.
#[derive(Clone)]
struct Failing {
    folder: PathBuf,
    calls_left: Arc<AtomicUsize>,
    done: Done,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Done {
    Nothing,
    Half,
    All,
}

impl Failing {
    fn fails(&self) -> bool {
        self.calls_left.fetch_sub(1, Ordering::Relaxed) == 0
    }

    fn call<T>(&self, act: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
        if self.fails() {
            if self.done == Done::All {
                act()?;
            }
            return Err(io::Error::other("the cable was pulled"));
        }
        act()
    }
}

impl BackupLocation for Failing {
    type Error = io::Error;

    fn store(
        &self,
        schema: &SchemaName,
        database: &str,
        container: &str,
        name: &str,
        object: &[u8],
    ) -> io::Result<()> {
        let store = |object| self.folder.store(schema, database, container, name, object);
        if self.done == Done::Half && self.calls_left.load(Ordering::Relaxed) == 0 {
            store(&object[..object.len() / 2])?;
        }
        self.call(|| store(object))
    }

    fn store_durably(
        &self,
        schema: &SchemaName,
        database: &str,
        container: &str,
        name: &str,
        object: &[u8],
    ) -> io::Result<()> {
        self.call(|| {
            self.folder
                .store_durably(schema, database, container, name, object)
        })
    }

    fn retain(
        &self,
        schema: &SchemaName,
        database: &str,
        container: &str,
        is_kept: &dyn Fn(&str) -> bool,
    ) -> io::Result<()> {
        self.call(|| self.folder.retain(schema, database, container, is_kept))
    }

    fn list_schemas(&self) -> io::Result<Vec<SchemaName>> {
        self.call(|| self.folder.list_schemas())
    }

    fn list_databases(&self, schema: &SchemaName) -> io::Result<Vec<String>> {
        self.call(|| self.folder.list_databases(schema))
    }

    fn list_stored(
        &self,
        schema: &SchemaName,
        database: &str,
        container: &str,
    ) -> io::Result<Vec<String>> {
        self.call(|| self.folder.list_stored(schema, database, container))
    }

    fn load(
        &self,
        schema: &SchemaName,
        database: &str,
        container: &str,
        name: &str,
    ) -> io::Result<Vec<u8>> {
        self.call(|| self.folder.load(schema, database, container, name))
    }
}

#[test]
fn listed_backups_are_complete_after_any_failure() {
    let folder = tempfile::tempdir().unwrap();
    let storage = Storage::open(configuration(&folder.path().join("one")).keep_history(true));
    let storage = storage.unwrap();
    let db = storage.create_database::<Office>("work", false).unwrap();
    for done in [Done::Nothing, Done::Half, Done::All] {
        let backups = folder.path().join(format!("{done:?}"));
        let whole = IncrementalBackups::new(&storage, backups.clone());
        let mut failures = 0;
        loop {
            note("before").push_into(&db).unwrap();
            let number = whole.add().unwrap().number;
            note("after").push_into(&db).unwrap();
            let calls_left = Arc::new(AtomicUsize::new(failures));
            let failing = IncrementalBackups::new(
                &storage,
                Failing {
                    folder: backups.clone(),
                    calls_left: Arc::clone(&calls_left),
                    done,
                },
            );
            // Some failures are harmless, such as one after the commit.
            let _ = failing.add().and_then(|_| failing.keep_last(2));
            assert_eq!(whole.verify().unwrap(), [], "{done:?}, {failures}");
            let backups = whole.list().unwrap();
            let mut backups = backups.iter().flatten();
            assert!(backups.any(|backup| backup.number == number));
            if calls_left.load(Ordering::Relaxed) <= failures {
                break; // None has failed.
            }
            failures += effort(3, 1);
        }
        assert!(failures > 10, "{failures}");
        let number = whole.add().unwrap().number;
        let restored = open(&folder.path().join(format!("restored-{done:?}")));
        let repository = IncrementalBackups::new(&restored, backups);
        let options = RestoreOptions::default();
        repository.restore_backup(number, &options).unwrap();
        assert_eq!(everything(&restored), everything(&storage));
    }
}
