//! The detection of changes that replication makes under an open database. Created or dropped tables invalidate its
//! cached table ids, and remote writes are counted for background maintenance.
//!
//! An engine holds table ids. It is *outdated* once the leader creates or drops a table, or a Raft snapshot replaces
//! the file.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use bonsaidb_store::{Database, Scope, Snapshot, TableId};

/// The last observed state of a replicated database.
pub struct ReplicaState {
    tables: TableSetVersion,
    is_outdated: AtomicBool,
    /// The commit count at the last comparison of the tables.
    compared_at: AtomicU64,
    /// The number of remote writes at the last schema migration, and at the last count.
    migrated_at: AtomicU64,
    counted_at: AtomicU64,
    /// The version of the recorded types that has last accepted the schema.
    accepted_at: AtomicU64,
}

/// The number of replicated tables, and the greatest id. Ids are never reused, so every change shows.
type TableSetVersion = (usize, Option<TableId>);

const NEVER: u64 = u64::MAX;

fn tables(snapshot: &Snapshot) -> TableSetVersion {
    let tables = snapshot.tables().map(|(_, table)| table);
    let replicated = tables.filter(|table| table.scope() == Scope::Replicated);
    replicated.fold((0, None), |(count, newest), table| {
        (count + 1, newest.max(Some(table)))
    })
}

impl ReplicaState {
    pub fn new(snapshot: &Snapshot) -> Self {
        Self {
            tables: tables(snapshot),
            is_outdated: AtomicBool::new(false),
            compared_at: AtomicU64::new(NEVER),
            migrated_at: AtomicU64::new(NEVER),
            counted_at: AtomicU64::new(0),
            accepted_at: AtomicU64::new(0),
        }
    }

    /// Whether the engine must be reopened.
    #[inline]
    pub fn is_outdated(&self, store: &Database) -> bool {
        store.is_replicated() && (store.is_replaced() || self.have_tables_changed(store))
    }

    fn have_tables_changed(&self, store: &Database) -> bool {
        let commits = store.commits();
        if self.compared_at.load(Ordering::Acquire) != commits
            && let Ok(snapshot) = store.snapshot()
        {
            if tables(&snapshot) != self.tables {
                self.is_outdated.store(true, Ordering::Release);
            }
            self.compared_at.store(commits, Ordering::Release);
        }
        self.is_outdated.load(Ordering::Acquire)
    }

    /// Whether no other node has written since [`set_migrated`](Self::set_migrated).
    pub fn is_migrated(&self, store: &Database) -> bool {
        self.migrated_at.load(Ordering::Acquire) == store.foreign_writes()
    }

    /// Records that the tables matched the schema of this node after `remote_writes` writes of other nodes. Returns whether
    /// that is new.
    pub fn set_migrated(&self, remote_writes: u64) -> bool {
        self.migrated_at.swap(remote_writes, Ordering::AcqRel) != remote_writes
    }

    /// Whether this version of the recorded types is known to accept the schema.
    pub fn is_accepted(&self, version: u64) -> bool {
        self.accepted_at.load(Ordering::Acquire) == version
    }

    /// Records the version that has accepted the schema, or `None` after a refusal.
    pub fn set_accepted(&self, version: Option<u64>) {
        self.accepted_at
            .store(version.unwrap_or(NEVER), Ordering::Release);
    }

    /// Returns the number of writes by other nodes since the last call.
    pub fn take_remote_writes(&self, store: &Database) -> u64 {
        let now = store.foreign_writes();
        now.saturating_sub(self.counted_at.swap(now, Ordering::Relaxed))
    }
}
