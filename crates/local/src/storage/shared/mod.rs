//! The state that all handles of a storage share: the store, the schemas and the open databases.

mod creation;
mod databases;
mod remains;

use std::collections::{HashMap, HashSet};
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock, Weak};

use bonsaidb_core as core;
use bonsaidb_core::admin::{ADMIN_DATABASE_NAME, Admin};
use bonsaidb_core::permissions::Permissions;
use bonsaidb_core::schema::{Schema, SchemaName, Schematic};
use bonsaidb_store::Store;

use crate::Error;
#[cfg(feature = "backup")]
use crate::backup::Turns;
use crate::config::{
    BackupProgress, CompactionProgress, Compression, IndexingProgress, KeyValuePersistence,
    ProgressListener, StorageConfiguration, Tasks, VerificationProgress,
};
use crate::database::{OpenDatabase, Relays, described};
use crate::jobs::Jobs;
#[cfg(feature = "password-hashing")]
use crate::passwords::Passwords;
use crate::protection::Protection;
use crate::replication::Cluster;
use crate::statistics::Counters;
use crate::storage::StorageId;
use crate::storage::sessions::Sessions;
use crate::storage::{Opening, found};
use crate::sync::lock;
use crate::transactions::retention::Retention;
#[cfg(feature = "encryption")]
use crate::vault::Vault;

#[allow(clippy::struct_excessive_bools)] // independent settings
pub(super) struct Shared {
    pub path: PathBuf,
    pub id: StorageId,
    pub read_only: bool,
    pub memory_only: bool,
    pub authenticated_permissions: Permissions,
    pub sessions: Sessions,
    #[cfg(feature = "password-hashing")]
    pub passwords: Arc<Passwords>,
    pub store: Store,
    /// The keys, unless the storage is read-only and has none.
    #[cfg(feature = "encryption")]
    pub vault: Option<Vault>,
    pub protection: Protection,
    jobs: Arc<Jobs>,
    workers: Tasks,
    transactions_kept: Retention,
    keeps_history: bool,
    progress: ProgressListener<IndexingProgress>,
    pub verification: ProgressListener<VerificationProgress>,
    pub compaction: ProgressListener<CompactionProgress>,
    pub backups: ProgressListener<BackupProgress>,
    #[cfg(feature = "backup")]
    pub backup_turns: Turns,
    key_writer: Arc<Jobs>,
    subscriber_bytes: usize,
    pub counters: Counters,
    key_value_persistence: KeyValuePersistence,
    compression: Option<Compression>,
    check_views_on_open: bool,
    pub open_databases_max: usize,
    schemas: Mutex<HashMap<SchemaName, Arc<Schematic>>>,
    /// By names in lower case: there is one database at most for all that differ in case alone.
    databases: Mutex<HashMap<String, Arc<Slot>>>,
    /// The names, in lower case, of databases that are being [filled](super::filled).
    pub filled: Mutex<HashSet<String>>,
    /// Opened with the storage.
    admin: OnceLock<Arc<OpenDatabase>>,
    /// What took its place, in a cluster.
    admin_anew: Mutex<Option<Arc<OpenDatabase>>>,
    /// How often that has happened.
    admin_changes: AtomicU64,
    /// The other nodes, while this storage is one of a cluster that runs.
    pub cluster: Mutex<Option<Weak<dyn Cluster>>>,
    pub relays: Relays,
    /// Dropped last, when another thread is to close the storage: that waits until it has the last handle.
    #[cfg(feature = "async")]
    alive: Option<std::sync::mpsc::Sender<()>>,
}

/// The place of one database, locked while it is opened, created or deleted.
pub(super) type Slot = Mutex<Option<Arc<OpenDatabase>>>;

/// The place of a database that was asked for. One that stays empty is removed, since programs may ask
/// for any name.
pub(super) struct Place<'a> {
    shared: &'a Shared,
    pub name: String,
    pub slot: Arc<Slot>,
}

impl Drop for Place<'_> {
    fn drop(&mut self) {
        let mut databases = lock(&self.shared.databases);
        // No other thread has it, and none can get it now.
        if Arc::strong_count(&self.slot) == 2 && lock(&self.slot).is_none() {
            databases.remove(&self.name);
        }
    }
}

impl Shared {
    /// Opens the storage. `may_lack_list` is said by who makes the list of databases anew.
    pub fn open(
        mut configuration: StorageConfiguration,
        may_lack_list: bool,
    ) -> Result<Arc<Self>, Error> {
        let transactions_kept = Retention {
            count: configuration.transactions_kept,
            bytes: configuration.transactions_kept_bytes,
            recent: configuration.transactions_recent,
            recent_bytes: configuration.transactions_recent_bytes,
        };
        let compression = configuration.compression();
        let opening = Opening::new(&mut configuration)?;
        let mut schemas = configuration.schemas;
        let admin = Arc::new(Admin::schematic()?);
        schemas.insert(admin.name.clone(), Arc::clone(&admin));
        let shared = Arc::new(Self {
            path: opening.path,
            id: opening.id,
            read_only: configuration.read_only,
            memory_only: configuration.memory_only,
            authenticated_permissions: configuration.authenticated_permissions,
            sessions: Sessions::default(),
            #[cfg(feature = "password-hashing")]
            passwords: Arc::new(Passwords::new(configuration.argon)),
            #[cfg(feature = "encryption")]
            vault: opening.vault,
            protection: opening.protection,
            store: Store::open(opening.folder, opening.options)?,
            jobs: Arc::new(Jobs::new(configuration.workers.worker_count)),
            workers: configuration.workers,
            transactions_kept,
            keeps_history: configuration.keep_history,
            progress: configuration.progress,
            verification: configuration.verification,
            compaction: configuration.compaction,
            backups: configuration.backups,
            #[cfg(feature = "backup")]
            backup_turns: Turns::default(),
            key_writer: Arc::new(Jobs::new(1)),
            subscriber_bytes: configuration.subscriber_bytes,
            counters: Counters::default(),
            key_value_persistence: configuration.key_value_persistence,
            compression,
            open_databases_max: configuration.open_databases_max,
            check_views_on_open: configuration.views.check_integrity_on_open,
            schemas: Mutex::new(schemas),
            databases: Mutex::default(),
            filled: Mutex::default(),
            admin: OnceLock::new(),
            admin_anew: Mutex::default(),
            admin_changes: AtomicU64::new(0),
            cluster: Mutex::default(),
            relays: Relays::default(),
            #[cfg(feature = "async")]
            alive: None,
        });
        if !may_lack_list {
            found::refuse_without_list(&shared.store, &shared.path)?;
        }
        let data = shared.open_data(ADMIN_DATABASE_NAME, &admin)?;
        shared.admin.get_or_init(|| data);
        Ok(shared)
    }

    pub fn close(&self) -> Result<(), Error> {
        if self.store.is_forked() {
            // The threads are those of the parent.
            return Ok(self.store.close()?);
        }
        self.jobs.stop();
        self.key_writer.stop();
        #[cfg(feature = "password-hashing")]
        self.passwords.stop();
        let slots = std::mem::take(&mut *lock(&self.databases));
        let open = slots.values().filter_map(|slot| lock(slot).take());
        let open = open.collect::<Vec<_>>();
        let admin = lock(&self.admin_anew)
            .clone()
            .or_else(|| self.admin.get().cloned());
        let mut written = Ok(());
        for data in open.iter().chain(&admin) {
            data.indexes.wait_until_idle(); // They end soon, and call code that may want a database.
            written = written.and(data.key_value.close());
            data.close();
        }
        for data in open.iter().chain(&admin) {
            data.housekeeper.tidy_at_close();
        }
        let closed = self.store.close();
        for data in open.iter().chain(&admin) {
            // Those who follow changes learn of it now: before, they would have waited for the next one.
            data.transaction_log.commits.notify();
        }
        written.and(closed.map_err(Error::from))
    }

    pub fn register_schema(&self, schematic: Schematic) -> Result<(), Error> {
        let mut schemas = lock(&self.schemas);
        if schemas.contains_key(&schematic.name) {
            return Err(core::Error::SchemaAlreadyRegistered(schematic.name).into());
        }
        schemas.insert(schematic.name.clone(), Arc::new(schematic));
        Ok(())
    }

    pub fn schema(&self, name: &SchemaName) -> Result<Arc<Schematic>, Error> {
        lock(&self.schemas)
            .get(name)
            .cloned()
            .ok_or_else(|| core::Error::SchemaNotRegistered(name.clone()).into())
    }

    /// The schema of a database. One that is only read, and whose schema is not registered, describes itself.
    pub fn schema_of(&self, database: &str, name: &SchemaName) -> Result<Arc<Schematic>, Error> {
        match self.schema(name) {
            Err(_) if self.read_only && self.store.database_exists(database)? => {
                let snapshot = self.store.database(database)?.snapshot()?;
                Ok(Arc::new(described::schematic(name.clone(), &snapshot)?))
            }
            registered => registered,
        }
    }

    pub fn schemas(&self) -> Vec<Arc<Schematic>> {
        lock(&self.schemas).values().cloned().collect()
    }

    /// The administration database. It is opened with the storage, and in a cluster again when it is outdated.
    pub fn admin(&self) -> Arc<OpenDatabase> {
        let first = self.first_admin();
        if !first.is_outdated() {
            return Arc::clone(first);
        }
        let mut anew = lock(&self.admin_anew);
        let present = anew.as_ref().unwrap_or(first);
        if !present.is_outdated() {
            return Arc::clone(present);
        }
        match self.open_data_after(Some(present), ADMIN_DATABASE_NAME, &first.schematic) {
            Ok(data) => {
                self.admin_changes.fetch_add(1, Ordering::Relaxed);
                *anew = Some(Arc::clone(&data));
                self.sessions.changed(&self.jobs);
                data
            }
            Err(error) => {
                tracing::debug!(%error, "the administration database stays as it was");
                Arc::clone(present)
            }
        }
    }

    fn first_admin(&self) -> &Arc<OpenDatabase> {
        self.admin
            .get()
            .expect("the administration database is opened before any handle exists")
    }

    /// Changes whenever users, groups and roles may have changed.
    pub fn admin_commits(&self) -> u64 {
        let first = self.first_admin();
        if first.is_outdated() {
            let commits = self.admin().store.commits();
            // Each of them counts for itself.
            commits.wrapping_add(self.admin_changes.load(Ordering::Relaxed) << 48)
        } else {
            first.store.commits()
        }
    }

    pub fn place(&self, name: &str) -> Place<'_> {
        let name = name.to_lowercase();
        let slot = Arc::clone(lock(&self.databases).entry(name.clone()).or_default());
        Place {
            shared: self,
            name,
            slot,
        }
    }

    pub fn cluster(&self) -> Option<Arc<dyn Cluster>> {
        lock(&self.cluster).as_ref()?.upgrade()
    }
}

#[cfg(test)]
mod tests {
    use bonsaidb_core::connection::StorageConnection;

    use super::*;
    use crate::Storage;
    use crate::config::Builder;

    /// Each name that was ever asked for took memory, however long it was.
    #[test]
    fn names_of_databases_that_are_not_there_are_not_kept() {
        let folder = tempfile::tempdir().unwrap();
        let configuration = StorageConfiguration::new(folder.path()).memory_only();
        let storage = Storage::open(configuration.with_schema::<Admin>().unwrap()).unwrap();
        storage.database::<Admin>("missing").unwrap_err();
        storage.delete_database("missing").unwrap_err();
        storage.create_database::<Admin>("There", false).unwrap();
        storage.database::<Admin>("There").unwrap();
        storage.database::<Admin>("there").unwrap_err();
        let databases = lock(&storage.shared.databases);
        assert!(databases.keys().eq(["there"]));
    }
}
