//! Tests of the renewal and the loss of a node's lease.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use bonsaidb_core::connection::StorageConnection;
use bonsaidb_local::internal::StorageFiles;
use bonsaidb_store::Scope;
use bonsaidb_testkit::disk::FaultyFolder;
use bonsaidb_testkit::hooked::{FolderHooks, HookedFolder};

use crate::machines::{Machine, Note, until};

#[test]
fn a_node_that_cannot_read_the_layout_has_no_lease() {
    let machine = Machine::new().bootstrap();
    let admin = StorageFiles(&machine.storage)
        .store()
        .database("_admin")
        .unwrap();
    let damaged = admin.transact(|plan| {
        let table = plan.table("cluster", Scope::Replicated)?;
        plan.put(table, b"settings".to_vec(), b"damaged".to_vec());
        plan.put(table, b"version".to_vec(), vec![100]); // So the table is read again.
        Ok::<_, bonsaidb_store::Error>(())
    });
    damaged.unwrap();
    until(|| !machine.status().nodes[&machine.id()].is_eligible);
}

/// Removes no folder while `gate` is locked.
#[derive(Debug, Default)]
struct SlowRemoval {
    gate: Mutex<()>,
    is_removing: AtomicBool,
}

impl FolderHooks for SlowRemoval {
    fn before_remove_folder(&self) {
        self.is_removing.store(true, Ordering::Release);
        let _open = self.gate.lock();
    }
}

#[test]
fn the_lease_is_renewed_while_the_files_of_a_database_are_deleted() {
    let disk = Arc::new(HookedFolder {
        inner: FaultyFolder::new(1),
        hooks: SlowRemoval::default(),
    });
    let machine =
        Machine::with(|configuration| configuration.on_folder(Arc::clone(&disk) as _)).bootstrap();
    machine
        .storage
        .create_database::<Note>("large", false)
        .unwrap();
    machine.push([0]);
    std::thread::scope(|scope| {
        let _closed = disk.hooks.gate.lock().unwrap();
        scope.spawn(|| machine.storage.delete_database("large").unwrap());
        until(|| disk.hooks.is_removing.load(Ordering::Acquire));
        // The status renews the lease, and names no leader if that fails.
        assert_eq!(machine.status().leader, Some(machine.id()));
        machine.push([1]);
    });
}
