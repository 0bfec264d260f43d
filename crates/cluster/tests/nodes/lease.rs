//! What ends the lease of a node, and what does not.

use std::io;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use bonsaidb_core::connection::StorageConnection;
use bonsaidb_store::{Backing, Folder, OpenMode, Scope};
use bonsaidb_testkit::disk::FaultyFolder;

use crate::machines::{Machine, Note, until};

#[test]
fn a_node_that_cannot_read_the_layout_has_no_lease() {
    let machine = Machine::new().found();
    let admin = machine.storage.store().database("_admin").unwrap();
    let damaged = admin.transact(|plan| {
        let table = plan.table("cluster", Scope::Replicated)?;
        plan.put(table, b"settings".to_vec(), b"damaged".to_vec());
        Ok::<_, bonsaidb_store::Error>(())
    });
    damaged.unwrap();
    until(|| !machine.status().nodes[&machine.id()].is_fit);
}

/// Removes no folder while `gate` is locked.
#[derive(Debug)]
struct SlowDisk {
    disk: FaultyFolder,
    gate: Mutex<()>,
    is_removing: AtomicBool,
}

impl Folder for SlowDisk {
    fn remove_folder(&self, path: &str) -> io::Result<()> {
        self.is_removing.store(true, Ordering::Release);
        let _open = self.gate.lock();
        self.disk.remove_folder(path)
    }

    fn open(&self, path: &str, mode: OpenMode) -> io::Result<Arc<dyn Backing>> {
        self.disk.open(path, mode)
    }

    fn exists(&self, path: &str) -> io::Result<bool> {
        self.disk.exists(path)
    }

    fn list(&self, path: &str) -> io::Result<Vec<String>> {
        self.disk.list(path)
    }

    fn create_folder(&self, path: &str) -> io::Result<()> {
        self.disk.create_folder(path)
    }

    fn remove(&self, path: &str) -> io::Result<()> {
        self.disk.remove(path)
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.disk.rename(from, to)
    }

    fn sync(&self, path: &str) -> io::Result<()> {
        self.disk.sync(path)
    }

    fn locate(&self, path: &str) -> PathBuf {
        self.disk.locate(path)
    }
}

#[test]
fn the_lease_is_renewed_while_the_files_of_a_database_are_deleted() {
    let disk = Arc::new(SlowDisk {
        disk: FaultyFolder::new(1),
        gate: Mutex::default(),
        is_removing: AtomicBool::new(false),
    });
    let machine =
        Machine::with(|configuration| configuration.on_folder(Arc::clone(&disk) as _)).found();
    machine
        .storage
        .create_database::<Note>("large", false)
        .unwrap();
    machine.push([0]);
    std::thread::scope(|scope| {
        let _closed = disk.gate.lock().unwrap();
        scope.spawn(|| machine.storage.delete_database("large").unwrap());
        until(|| disk.is_removing.load(Ordering::Acquire));
        // The status renews the lease, and names no leader if that fails.
        assert_eq!(machine.status().leader, Some(machine.id()));
        machine.push([1]);
    });
}
