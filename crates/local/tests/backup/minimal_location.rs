//! Tests of a location that a program for BonsaiDb 0.5 may have: it removes nothing, does not write atomically, and
//! cannot list a missing folder.

use std::fs;
use std::path::PathBuf;
use std::sync::atomic::AtomicUsize;

use bonsaidb_core::schema::{Qualified, SchemaName};

use super::*;

struct Minimal {
    folder: tempfile::TempDir,
    /// The number of writes before the one that stops halfway.
    writes_left: AtomicUsize,
    written_bytes: AtomicUsize,
}

impl Minimal {
    fn new() -> Self {
        Self {
            folder: tempfile::tempdir().unwrap(),
            writes_left: usize::MAX.into(),
            written_bytes: 0.into(),
        }
    }

    fn path(&self, schema: &SchemaName, names: &[&str]) -> PathBuf {
        let mut path = self.folder.path().join(schema.encoded());
        path.extend(names);
        path
    }
}

fn list(folder: &Path) -> io::Result<Vec<String>> {
    let entries = fs::read_dir(folder)?;
    entries
        .map(|entry| Ok(entry?.file_name().into_string().unwrap()))
        .collect()
}

impl BackupLocation for Minimal {
    type Error = io::Error;

    fn store(
        &self,
        schema: &SchemaName,
        db: &str,
        at: &str,
        name: &str,
        object: &[u8],
    ) -> io::Result<()> {
        let folder = self.path(schema, &[db, at]);
        fs::create_dir_all(&folder)?;
        if self.writes_left.fetch_sub(1, Ordering::Relaxed) == 0 {
            fs::write(folder.join(name), &object[..object.len() / 2])?;
            return Err(io::ErrorKind::StorageFull.into());
        }
        self.written_bytes
            .fetch_add(object.len(), Ordering::Relaxed);
        fs::write(folder.join(name), object)
    }

    fn list_schemas(&self) -> io::Result<Vec<SchemaName>> {
        let names = list(self.folder.path())?;
        Ok(names.iter().map(|name| name.parse().unwrap()).collect())
    }

    fn list_databases(&self, schema: &SchemaName) -> io::Result<Vec<String>> {
        list(&self.path(schema, &[]))
    }

    fn list_stored(&self, schema: &SchemaName, db: &str, at: &str) -> io::Result<Vec<String>> {
        list(&self.path(schema, &[db, at]))
    }

    fn load(&self, schema: &SchemaName, db: &str, at: &str, name: &str) -> io::Result<Vec<u8>> {
        fs::read(self.path(schema, &[db, at, name]))
    }
}

#[test]
fn a_backup_that_stops_within_any_write_leaves_its_predecessor() {
    for writes in 0.. {
        let (storage, location) = (in_memory(), Minimal::new());
        let db = storage.create_database::<Office>("work", false).unwrap();
        note("first").push_into(&db).unwrap();
        storage.backup(&location).unwrap();
        note("second").push_into(&db).unwrap();
        location.writes_left.store(writes, Ordering::Relaxed);
        if storage.backup(&location).is_ok() {
            assert!(writes > 4, "{writes}");
            break;
        }
        assert_eq!(restored_texts(&location), ["first"], "{writes}");
        storage.backup(&location).unwrap();
        assert_eq!(restored_texts(&location), ["first", "second"], "{writes}");
    }
}

#[test]
fn later_backups_store_only_the_changes() {
    let (storage, location) = (in_memory(), Minimal::new());
    let db = storage.create_database::<Office>("work", false).unwrap();
    let notes = Note::push_all((0..5_000).map(|id| note(&id.to_string())), &db).unwrap();
    storage.backup(&location).unwrap();
    assert!(location.written_bytes.swap(0, Ordering::Relaxed) > 20_000);
    notes[7].delete(&db).unwrap();
    storage.backup(&location).unwrap();
    assert!(location.written_bytes.load(Ordering::Relaxed) < 5_000);
    assert_eq!(restored_texts(&location).len(), 4_999);
}
