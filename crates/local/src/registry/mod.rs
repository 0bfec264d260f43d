//! The in-memory registry of open databases and registered schemas. It opens each database once for all its handles,
//! and closes them all at shutdown.

mod layout;
mod open;
mod relays;
mod slots;

use std::collections::HashMap;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock};

use bonsaidb_collections::IteratorExt;
use bonsaidb_core as core;
use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::schema::{SchemaName, Schematic};
use bonsaidb_engine::{Engine, EngineOptions, described, update_tables};
use bonsaidb_store::Store;
pub use layout::{Layout, listed_shards};
pub use open::OpenDatabase;
use relays::{OpenRelay, Relays};
pub use slots::Slot;
use slots::Slots;

use crate::config::{ProgressListener, StorageConfiguration};
use crate::encryption_policy::EncryptionPolicy;
use crate::shards::{self, unsupported};
use crate::sync::lock;
use crate::{Error, Result};

/// The open databases of a storage. Dropping it stops their background work, and flushes them.
pub struct Registry {
    pub path: PathBuf,
    pub store: Store,
    pub encryption: EncryptionPolicy,
    /// The template for the options of each engine.
    pub options: EngineOptions,
    pub slots: Slots,
    pub relays: Relays,
    schemas: Mutex<HashMap<SchemaName, Arc<Schematic>>>,
    /// The admin database as it was opened with the storage.
    admin: OnceLock<Arc<OpenDatabase>>,
    /// Its successor, after replication has changed its tables.
    reopened_admin: Mutex<Option<Arc<OpenDatabase>>>,
    /// The number of such successors.
    admin_changes: AtomicU64,
    on_admin_change: Arc<dyn Fn() + Send + Sync>,
}

impl Registry {
    /// Opens or creates the admin database. `on_admin_change` runs whenever its contents may have changed.
    pub(crate) fn open(
        path: PathBuf,
        store: Store,
        encryption: EncryptionPolicy,
        options: EngineOptions,
        configuration: &StorageConfiguration,
        on_admin_change: Arc<dyn Fn() + Send + Sync>,
    ) -> Result<Self> {
        let (mut schemas, admin) = (configuration.schemas.clone(), configuration.admin_schema()?);
        schemas.insert(admin.name.clone(), Arc::clone(&admin));
        let registry = Self {
            path,
            store,
            encryption,
            options,
            slots: Slots::default(),
            relays: Relays::new(configuration.subscriber_bytes),
            schemas: Mutex::new(schemas),
            admin: OnceLock::new(),
            reopened_admin: Mutex::default(),
            admin_changes: AtomicU64::new(0),
            on_admin_change,
        };
        let admin = registry.open_database(None, ADMIN_DATABASE_NAME, &admin)?;
        registry.admin.get_or_init(|| admin);
        Ok(registry)
    }

    pub fn register_schema(&self, schematic: Arc<Schematic>) -> Result<()> {
        let mut schemas = lock(&self.schemas);
        if schemas.contains_key(&schematic.name) {
            return Err(core::Error::SchemaAlreadyRegistered(schematic.name.clone()).into());
        }
        schemas.insert(schematic.name.clone(), schematic);
        Ok(())
    }

    pub fn schema(&self, name: &SchemaName) -> Result<Arc<Schematic>> {
        lock(&self.schemas)
            .get(name)
            .cloned()
            .ok_or_else(|| core::Error::SchemaNotRegistered(name.clone()).into())
    }

    /// Returns the schema of a database. A read-only storage derives an unregistered one from the stored descriptions.
    pub fn schema_of(&self, database: &str, name: &SchemaName) -> Result<Arc<Schematic>> {
        match self.schema(name) {
            Err(_) if self.options.read_only && self.store.database_exists(database)? => {
                let snapshot = self.store.database(database)?.snapshot()?;
                let described = described::DescribedSchema::read(name.clone(), &snapshot)?;
                Ok(Arc::new(described.into_schematic()?))
            }
            registered => registered,
        }
    }

    /// Returns the folder of a database, for messages.
    pub fn database_path(&self, name: &str) -> PathBuf {
        self.path.join(bonsaidb_store::database_folder(name))
    }

    pub fn schemas(&self) -> Vec<Arc<Schematic>> {
        lock(&self.schemas).values().cloned().collect_vec()
    }

    /// Returns the admin database, reopening it if replication has changed its tables.
    pub fn admin(&self) -> Arc<OpenDatabase> {
        let first = self.first_admin();
        if !first.is_outdated() {
            return Arc::clone(first);
        }
        let mut reopened = lock(&self.reopened_admin);
        let current = reopened.as_ref().unwrap_or(first);
        if !current.is_outdated() {
            return Arc::clone(current);
        }
        match self.open_database(Some(current), ADMIN_DATABASE_NAME, &first.schematic) {
            Ok(open) => {
                self.admin_changes.fetch_add(1, Ordering::Relaxed);
                *reopened = Some(Arc::clone(&open));
                (self.on_admin_change)();
                open
            }
            Err(error) => {
                tracing::debug!(
                    %error,
                    "failed to reopen the admin database: keeping the current handle"
                );
                Arc::clone(current)
            }
        }
    }

    fn first_admin(&self) -> &Arc<OpenDatabase> {
        self.admin
            .get()
            .expect("the administration database is opened before any handle exists")
    }

    /// Returns a number that changes with each commit of the admin database.
    pub fn admin_commits(&self) -> u64 {
        let first = self.first_admin();
        if first.is_outdated() {
            let commits = self.admin().store.commits();
            // A successor may restart the count.
            commits.wrapping_add(self.admin_changes.load(Ordering::Relaxed) << 48)
        } else {
            first.store.commits()
        }
    }

    /// Opens or creates a database. As the successor of `outdated`, it inherits the subscribers and change feed
    /// readers.
    pub fn open_database(
        &self,
        outdated: Option<&Arc<OpenDatabase>>,
        name: &str,
        schematic: &Arc<Schematic>,
    ) -> Result<Arc<OpenDatabase>> {
        let open = Arc::new(if let Some(outdated) = outdated {
            OpenDatabase {
                engine: self.open_engine(Some(&outdated.engine), name, schematic)?,
                ..OpenDatabase::clone(outdated)
            }
        } else {
            let shards = self.layout(name, schematic)?;
            OpenDatabase::new(
                self.open_engine(None, name, schematic)?,
                shards,
                self.relays.open(name),
            )
        });
        #[cfg(feature = "async")]
        let scheduler = Arc::clone(&open.scheduler);
        let on_idle = move || {
            #[cfg(feature = "async")]
            scheduler.record_closed();
        };
        let on_commit = (name == ADMIN_DATABASE_NAME).then(|| Arc::clone(&self.on_admin_change));
        open.start(on_idle, move || {
            if let Some(notify) = &on_commit {
                notify();
            }
        })?;
        // After the replay of the journal, whose records are not encrypted.
        let store = &open.store;
        let is_encrypted = self.encryption.applies_to(schematic);
        if is_encrypted && !store.is_encrypted() && !self.options.read_only {
            tracing::info!(db.namespace = name, "encrypting");
            match self
                .options
                .compaction
                .track(name, |progress| store.encrypt_with(progress))
            {
                // Damage or a full disk must not block all other databases. The next opening retries.
                Err(error) if name == ADMIN_DATABASE_NAME => {
                    tracing::warn!(%error, "the admin database is not encrypted");
                }
                encrypted => encrypted?,
            }
        }
        open.waiters.wake_all(); // A Raft snapshot may have brought changes.
        open.housekeeper.start();
        Ok(open)
    }

    /// Opens a database for a restore to fill. Its next opening gets the subscribers and the events of the store.
    #[cfg(feature = "maintenance")]
    pub fn open_staged(&self, name: &str, schematic: &Arc<Schematic>) -> Result<Arc<OpenDatabase>> {
        let engine = self.open_engine(None, name, schematic)?;
        engine.key_value.start()?;
        engine.housekeeper.start();
        Ok(Arc::new(OpenDatabase::new(engine, None, Arc::default())))
    }

    fn open_engine(
        &self,
        outdated: Option<&Engine>,
        name: &str,
        schematic: &Arc<Schematic>,
    ) -> Result<Arc<Engine>> {
        let mut options = self.options.clone();
        options.id_filter = shards::name::shard(name)
            .map(|part| Arc::new(move |id: &DocumentId| id.shard(part.shards) == part.number) as _);
        if name == ADMIN_DATABASE_NAME {
            // Creating and deleting databases waits for the admin views, so a listener that opens one would deadlock.
            options.progress = ProgressListener::default();
        }
        let is_encrypted = self.encryption.applies_to(schematic);
        let update = |store: &_| update_tables(store, schematic);
        let store = self.store.database_or_create(name, is_encrypted, update)?;
        Engine::open(name, schematic, &store, &options, outdated).map(Arc::new)
    }

    /// Returns the shard layout of a database. Fails if the database is or has a shard, and its schema forbids that.
    fn layout(&self, name: &str, schematic: &Schematic) -> Result<Option<Arc<Layout>>> {
        if name == ADMIN_DATABASE_NAME {
            return Ok(None);
        }
        let base_name = shards::name::base_name(name);
        let Some(layout) = Layout::read(&self.admin(), base_name)? else {
            return Ok(None);
        };
        unsupported::check_schema(base_name, schematic, layout.count)?;
        Ok((name == base_name).then(|| Arc::new(layout)))
    }

    /// Stops background work, flushes all databases and closes the store.
    pub fn close(&self) -> Result<()> {
        let open = self.stop();
        let mut flushed = Ok(());
        for database in &open {
            // Index updates end soon, and their user code may still need a database.
            database.indexes.wait_until_idle();
            flushed = flushed.and(database.key_value.close());
            database.close();
        }
        for database in &open {
            database.housekeeper.finish();
        }
        let closed = self.store.close();
        for database in &open {
            // Only now, or readers of the change feed would wait again.
            database.waiters.wake_all();
        }
        flushed.and(closed.map_err(Error::from))
    }

    /// Stops the thread pools, and takes all open databases. After a fork, both belong to the parent process.
    fn stop(&self) -> Vec<Arc<OpenDatabase>> {
        if self.store.is_forked() {
            return Vec::new();
        }
        self.options.jobs.stop();
        self.options.kv_flusher.stop();
        self.options.timers.stop();
        self.options.live_jobs.stop();
        self.relays.close_retained();
        let mut open = self.slots.take_all();
        open.extend(
            lock(&self.reopened_admin)
                .as_ref()
                .or(self.admin.get())
                .cloned(),
        );
        open
    }
}

impl Drop for Registry {
    fn drop(&mut self) {
        let open = self.stop();
        for database in &open {
            if let Err(error) = database.key_value.close()
                && !error.is_closed()
            {
                tracing::warn!(
                    db.namespace = %database.name,
                    %error,
                    "failed to flush key-value entries"
                );
            }
            database.close();
        }
        for database in open.iter().filter(|_| !std::thread::panicking()) {
            database.housekeeper.finish();
        }
    }
}
