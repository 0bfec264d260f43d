//! Tests of backing up a whole cluster through a node that lacks some of its databases.

#![allow(clippy::many_single_char_names)] // the names of nodes

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

use bonsaidb_cluster::{Mode, PlacementPolicy};
use bonsaidb_core::connection::{Connection, StorageConnection};
use bonsaidb_core::document::KeyId;
use bonsaidb_core::keyvalue::KeyValue;
use bonsaidb_core::schema::{Collection, SchemaName, SerializedCollection};
use bonsaidb_local::config::Builder;
use bonsaidb_local::internal::StorageFiles;
use bonsaidb_local::vault::LocalVaultKeyStorage;
use bonsaidb_local::{BackupLocation, Database, Error, IncrementalBackups, ProgressTracker};
use serde::{Deserialize, Serialize};
use tempfile::tempdir;

use crate::machines::{Machine, Note, cluster, note, run, until};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "readings")]
pub struct Reading(pub u64);

type Hook<'a> = Box<dyn FnOnce() -> io::Result<()> + Send + 'a>;

/// A folder that runs a hook once, before an object is stored or loaded.
pub struct Hooked<'a> {
    folder: &'a Path,
    /// The number of stores before the hook.
    stores: Option<AtomicUsize>,
    /// The object whose load runs the hook.
    loaded: Option<String>,
    hook: Mutex<Option<Hook<'a>>>,
}

impl<'a> Hooked<'a> {
    /// Runs the hook when `count` objects are stored. All snapshots exist by then, and a small database has two objects.
    fn after(
        folder: &'a Path,
        count: usize,
        hook: impl FnOnce() -> io::Result<()> + Send + 'a,
    ) -> Self {
        Self {
            folder,
            stores: Some(count.into()),
            loaded: None,
            hook: Mutex::new(Some(Box::new(hook))),
        }
    }

    /// Runs the hook when a restore begins to read a database.
    pub fn new(
        folder: &'a Path,
        database: &str,
        hook: impl FnOnce() -> io::Result<()> + Send + 'a,
    ) -> Self {
        let manifest = crate::backup_manifest::read(folder);
        let mut databases = manifest["databases"].as_array().unwrap().iter();
        let database = databases.find(|one| one["name"] == database).unwrap();
        Self {
            folder,
            stores: None,
            loaded: database["runs"][0]["list"].as_str().map(str::to_owned),
            hook: Mutex::new(Some(Box::new(hook))),
        }
    }

    fn folder(&self, is_due: bool) -> io::Result<&Path> {
        let hook = self.hook.lock().unwrap().take_if(|_| is_due);
        hook.map_or(Ok(()), |hook| hook()).map(|()| self.folder)
    }
}

impl Drop for Hooked<'_> {
    fn drop(&mut self) {
        assert!(std::thread::panicking() || self.hook.lock().unwrap().is_none());
    }
}

impl BackupLocation for Hooked<'_> {
    type Error = io::Error;

    fn store(
        &self,
        schema: &SchemaName,
        db: &str,
        at: &str,
        name: &str,
        object: &[u8],
    ) -> io::Result<()> {
        let left = self.stores.as_ref().filter(|_| at == "objects");
        let is_due = left.is_some_and(|left| left.fetch_sub(1, Ordering::Relaxed) == 0);
        self.folder(is_due)?.store(schema, db, at, name, object)
    }

    fn load(&self, schema: &SchemaName, db: &str, at: &str, name: &str) -> io::Result<Vec<u8>> {
        let is_due = self.loaded.as_deref() == Some(name);
        self.folder(is_due)?.load(schema, db, at, name)
    }

    fn list_schemas(&self) -> io::Result<Vec<SchemaName>> {
        self.folder.list_schemas()
    }

    fn list_databases(&self, schema: &SchemaName) -> io::Result<Vec<String>> {
        self.folder.list_databases(schema)
    }

    fn list_stored(&self, schema: &SchemaName, db: &str, at: &str) -> io::Result<Vec<String>> {
        self.folder.list_stored(schema, db, at)
    }
}

pub fn register_readings(machines: &[&Machine]) {
    for machine in machines {
        machine.storage.register_schema::<Reading>().unwrap();
    }
}

impl Machine {
    pub fn series(&self, folder: impl AsRef<Path>) -> IncrementalBackups<PathBuf> {
        IncrementalBackups::new(&self.storage, folder.as_ref().to_owned())
    }

    /// Creates `readings`, with two shards, twenty documents and a key.
    pub fn create_readings(&self) -> Database {
        let readings = self
            .storage
            .create_sharded_database::<Reading>("readings", 2, false)
            .unwrap();
        for id in 0..20 {
            Reading(id).insert_into(&id, &readings).unwrap();
        }
        readings.set_key("unit", &"kelvin").execute().unwrap();
        readings
    }

    /// Restarts the node with a bit flipped in each occurrence of these texts in `notes`.
    fn damage(&mut self, texts: &[&str]) {
        self.kill();
        let file = self.path().join("notes/data.btree");
        let mut bytes = std::fs::read(&file).unwrap();
        for at in 0..bytes.len() {
            if texts
                .iter()
                .any(|text| bytes[at..].starts_with(text.as_bytes()))
            {
                bytes[at] ^= 1;
            }
        }
        std::fs::write(file, bytes).unwrap();
        self.start().unwrap();
        self.wait_converged();
        assert_ne!(self.storage.verify().unwrap(), []);
    }

    fn move_away(&self, to: &[&Self]) {
        self.move_notes(to);
        until(|| !self.has("notes"));
    }
}

fn restored(folder: &Path) -> Machine {
    let machine = Machine::new();
    register_readings(&[&machine]);
    machine.storage.restore(folder).unwrap();
    machine
}

#[test]
fn a_series_copies_the_changes_and_the_history_of_a_remote_database() {
    let machine = || Machine::with(|configuration| configuration.keep_history(true));
    let a = &machine().bootstrap();
    let b = &machine().join(a);
    a.wait_converged();
    a.move_away(&[b]);
    let (notes, folder) = (b.notes(), tempdir().unwrap());
    let mut all = Note::push_all((0..100).map(note), &notes).unwrap();
    for key in 0..12 {
        // More than the window of one call.
        notes
            .set_binary_key(key.to_string(), &vec![key; 400 << 10])
            .execute()
            .unwrap();
    }
    a.series(&folder).add().unwrap();

    b.push([100]);
    let before = notes.last_transaction_id().unwrap().unwrap();
    all.remove(0).delete(&notes).unwrap();
    notes.delete_key("0").unwrap();
    let tracker = ProgressTracker::default();
    tracker.during(|| a.series(&folder).add()).unwrap();
    assert_eq!(
        (&*tracker.position().database, tracker.position().count),
        ("notes", 3)
    );
    assert_eq!(a.series(&folder).verify().unwrap(), []);
    let snapshot = StorageFiles(&b.storage)
        .store()
        .database("notes")
        .unwrap()
        .snapshot()
        .unwrap();
    let history = notes
        .access()
        .engine
        .newest()
        .transaction_log
        .history
        .unwrap();
    assert!(!bonsaidb_engine::tables::has_rows(&snapshot, history).unwrap());

    let [last, earlier] = [Machine::new(), Machine::new()];
    last.series(&folder).restore().unwrap();
    last.expect(1..101);
    for key in (0..12).map(|key| key.to_string()) {
        let [copy, original] = [&last.notes(), &notes].map(|db| db.get_key(&key).query().unwrap());
        assert!(copy == original, "{key}");
    }
    earlier
        .series(&folder)
        .restore_until("notes", before, "notes")
        .unwrap();
    earlier.expect(0..101);
}

#[test]
fn a_backup_survives_the_loss_of_the_leader_that_it_reads() {
    let [a, mut others @ ..] = cluster::<4>(Mode::Quorum);
    others.sort_by_key(Machine::id);
    a.move_away(&others.each_ref());
    a.push(0..5);
    let folder = tempdir().unwrap();
    let crash = || {
        a.push([5]);
        others[0].kill();
        Ok(())
    };
    a.storage
        .backup(&Hooked::after(folder.path(), 0, crash))
        .unwrap();
    // The copy has restarted from a later snapshot.
    restored(folder.path()).expect(0..6);

    // The next one, with that node down, replaces the first.
    let notes = a.notes();
    Note::all(&notes).query().unwrap()[0]
        .delete(&notes)
        .unwrap();
    a.storage.backup(folder.path()).unwrap();
    restored(folder.path()).expect(1..6);
    assert_eq!(a.series(&folder).list().unwrap().len(), 1);
}

#[test]
fn a_backup_keeps_a_database_that_moves_and_drops_one_that_is_deleted() {
    let [a, b] = &cluster(Mode::Leader);
    a.move_away(&[b]);
    b.push(0..5);
    let folder = tempdir().unwrap();
    let move_back = || {
        a.begin_move(&[a]);
        until(|| a.status().is_placed("notes"));
        a.push([5]);
        Ok(())
    };
    a.storage
        .backup(&Hooked::after(folder.path(), 0, move_back))
        .unwrap();
    restored(folder.path()).expect(0..5);
    until(|| !b.has("notes")); // The snapshot is released.

    register_readings(&[a, b]);
    a.create_readings();
    run(a
        .node()
        .place("readings", PlacementPolicy::default().with_nodes([b.id()])))
    .unwrap();
    a.wait_converged();
    let folder = tempdir().unwrap();
    let recreate = || {
        b.storage.delete_database("readings").unwrap();
        b.create_readings();
        Ok(())
    };
    a.storage
        .backup(&Hooked::after(folder.path(), 6, recreate))
        .unwrap();
    let restored = restored(folder.path());
    restored.expect(0..6);
    restored
        .storage
        .database::<Reading>("readings")
        .unwrap_err();
}

#[test]
#[ignore = "slow: waits for the timeouts of a real cluster"]
fn databases_without_a_quorum_are_named_by_the_backup_and_by_its_restore() {
    let [a, mut b] = cluster(Mode::Leader);
    a.move_away(&[&b]);
    a.push(0..3);
    let [series, full] = [(); 2].map(|()| tempdir().unwrap());
    a.series(&series).add().unwrap();
    a.storage.backup(full.path()).unwrap();
    for (name, nodes) in [("lost", vec![b.id()]), ("leaderless", vec![b.id(), a.id()])] {
        note(1)
            .push_into(&a.storage.create_database::<Note>(name, false).unwrap())
            .unwrap();
        run(a
            .node()
            .place(name, PlacementPolicy::default().with_nodes(nodes)))
        .unwrap();
    }
    a.wait_converged();
    until(|| !a.has("lost"));
    b.kill();
    let errors = std::thread::scope(|scope| {
        let added = scope.spawn(|| a.series(&series).add().unwrap_err());
        [
            a.storage.backup(full.path()).unwrap_err(),
            added.join().unwrap(),
        ]
    });
    for error in errors {
        assert!(
            error.to_string().contains("`notes`, `lost`, `leaderless`"),
            "{error}"
        );
    }
    // The last complete backup has stayed.
    let (earlier, all) = (Machine::new(), bonsaidb_local::RestoreOptions::default());
    earlier.series(&full).restore_backup(1, &all).unwrap();
    earlier.expect(0..3);

    a.series(&series).keep_last(1).unwrap();
    let last = a.series(&series).list().unwrap().remove(0).unwrap();
    assert_eq!(last.missing, ["notes", "leaderless", "lost"]);
    let restored = Machine::new();
    let error = restored.series(&series).restore().unwrap_err();
    assert!(
        matches!(error, Error::IncompleteBackup { count: 3, .. }),
        "{error}"
    );
    restored.push([3]);
    let replace = bonsaidb_local::RestoreOptions::default().replace();
    let error = restored
        .series(&series)
        .restore_backup(last.number, &replace)
        .unwrap_err()
        .to_string();
    assert!(error.contains("delete the database first"), "{error}");
    restored.expect(0..4);
    let leaderless = restored.storage.database::<Note>("leaderless").unwrap();
    assert_eq!(Note::all(&leaderless).count().unwrap(), 1);
}

#[test]
fn what_another_node_encrypts_is_encrypted_in_a_series_or_refused() {
    let [keys, folder, refused] = [(); 3].map(|()| tempdir().unwrap());
    let with_key = || {
        Machine::with(|it| it.vault_key_storage(LocalVaultKeyStorage::new(keys.path()).unwrap()))
    };
    let a = &Machine::with(|it| it.default_encryption_key(KeyId::Master)).bootstrap();
    a.move_notes(&[a]);
    a.push(0..3);
    let (keyless, b) = (Machine::new().join(a), with_key().join(a));
    a.wait_converged();
    let error = keyless.series(&refused).add().unwrap_err().to_string();
    assert!(error.contains("`notes` is encrypted"), "{error}");

    b.series(&folder).add().unwrap();
    Machine::new().series(&folder).restore().unwrap_err();
    let c = &with_key().bootstrap();
    let d = &Machine::new().join(c);
    let options = bonsaidb_local::RestoreOptions::default().ignore_placement();
    c.series(&folder).restore_backup(1, &options).unwrap();
    until(|| d.has("notes"));
    for machine in [c, d] {
        machine.expect(0..3);
        assert!(
            StorageFiles(&machine.storage)
                .store()
                .database("notes")
                .unwrap()
                .is_encrypted()
        );
    }
}

#[test]
fn a_backup_reads_the_replica_with_the_least_damage() {
    let [mut a, mut b] = cluster(Mode::Leader);
    let values = ["the first value", "the second value"];
    let in_own_page = |value| format!("{value:20000}");
    for (key, value) in ["1", "2"].iter().zip(values) {
        a.notes()
            .set_key(*key, &in_own_page(value))
            .execute()
            .unwrap();
    }
    b.expect([]);
    b.damage(&values);
    let [series, full] = [(); 2].map(|()| tempdir().unwrap());
    b.series(&series).add().unwrap();
    b.storage.backup(full.path()).unwrap();
    let error = a.series(&series).add().unwrap_err().to_string();
    assert!(error.contains("belongs to one node"), "{error}");
    let copy = Machine::new();
    copy.series(&series).restore().unwrap();
    for copy in [copy, restored(full.path())] {
        assert_eq!(
            copy.notes().get_key("1").into().unwrap(),
            Some(in_own_page(values[0]))
        );
    }

    a.damage(&values[..1]);
    b.wait_converged();
    for machine in [a, b].each_ref() {
        let folder = tempdir().unwrap();
        let error = machine.storage.backup(folder.path()).unwrap_err();
        assert!(
            matches!(error, Error::IncompleteBackup { count: 1, .. }),
            "{error}"
        );
        assert_eq!(
            restored(folder.path())
                .notes()
                .list_keys("")
                .query()
                .unwrap(),
            ["2"]
        );
    }
}
