//! What all handles of a storage share: the store, the schemas and the open databases.

use std::collections::{HashMap, HashSet};
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock, Weak};

use bonsaidb_core as core;
use bonsaidb_core::admin::{ADMIN_DATABASE_NAME, Admin};
use bonsaidb_core::circulate::Relay;
use bonsaidb_core::permissions::Permissions;
use bonsaidb_core::schema::{Schema, SchemaName, Schematic};
use bonsaidb_store::{self as store, Store};

use crate::backup::Turns;
use crate::config::{
    BackupProgress, CompactionProgress, Compression, IndexingProgress, KeyValuePersistence,
    ProgressListener, StorageConfiguration, Tasks, VerificationProgress,
};
use crate::database::{Data, DataOptions, OpenRelay, Relays, described, update_tables};
#[cfg(feature = "async")]
use crate::dispatch::Committers;
use crate::jobs::Jobs;
#[cfg(feature = "password-hashing")]
use crate::passwords::Passwords;
use crate::protection::Protection;
use crate::replication::{Cluster, ELSEWHERE_FILE, Tokens};
use crate::shards::{self, Layout, Part, refusals};
use crate::statistics::Counters;
use crate::storage::StorageId;
#[cfg(feature = "async")]
use crate::storage::closing;
use crate::storage::sessions::Sessions;
use crate::storage::{Opening, found};
use crate::sync::lock;
use crate::transactions::kept::Kept;
#[cfg(feature = "encryption")]
use crate::vault::Vault;
use crate::{Error, views::ViewIndex};

pub(super) struct Shared {
    pub path: PathBuf,
    pub id: StorageId,
    pub read_only: bool,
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
    transactions_kept: Kept,
    keeps_history: bool,
    progress: ProgressListener<IndexingProgress>,
    pub verification: ProgressListener<VerificationProgress>,
    pub compaction: ProgressListener<CompactionProgress>,
    pub backups: ProgressListener<BackupProgress>,
    pub backup_turns: Turns,
    key_writer: Arc<Jobs>,
    subscriber_bytes: usize,
    pub counters: Counters,
    key_value_persistence: KeyValuePersistence,
    compression: Option<Compression>,
    check_views_on_open: bool,
    schemas: Mutex<HashMap<SchemaName, Arc<Schematic>>>,
    /// By names in lower case: there is one database at most for all that differ in case alone.
    databases: Mutex<HashMap<String, Arc<Slot>>>,
    /// The names, in lower case, of databases that are being [filled](super::filled).
    pub filled: Mutex<HashSet<String>>,
    /// Opened with the storage.
    admin: OnceLock<Arc<Data>>,
    /// What took its place, in a cluster.
    admin_anew: Mutex<Option<Arc<Data>>>,
    /// How often that has happened.
    admin_changes: AtomicU64,
    /// The other nodes, while this storage is one of a cluster that runs.
    pub cluster: Mutex<Option<Weak<dyn Cluster>>>,
    pub tokens: Tokens,
    pub relays: Relays,
    #[cfg(feature = "async")]
    pub committers: Committers,
    /// Dropped last, when another thread is to close the storage: that waits until it has the last handle.
    #[cfg(feature = "async")]
    alive: Option<std::sync::mpsc::Sender<()>>,
}

/// The place of one database, locked while it is opened, created or deleted.
pub(super) type Slot = Mutex<Option<Arc<Data>>>;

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
        let transactions_kept = Kept::new(&configuration);
        let compression = configuration.compression();
        let opening = Opening::new(&mut configuration)?;
        let mut schemas = configuration.schemas;
        let admin = Arc::new(Admin::schematic()?);
        schemas.insert(admin.name.clone(), Arc::clone(&admin));
        let shared = Arc::new(Self {
            path: opening.path,
            id: opening.id,
            read_only: configuration.read_only,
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
            backup_turns: Turns::default(),
            key_writer: Arc::new(Jobs::new(1)),
            subscriber_bytes: configuration.subscriber_bytes,
            counters: Counters::default(),
            key_value_persistence: configuration.key_value_persistence,
            compression,
            check_views_on_open: configuration.views.check_integrity_on_open,
            schemas: Mutex::new(schemas),
            databases: Mutex::default(),
            filled: Mutex::default(),
            admin: OnceLock::new(),
            admin_anew: Mutex::default(),
            admin_changes: AtomicU64::new(0),
            cluster: Mutex::default(),
            tokens: Tokens::default(),
            relays: Relays::default(),
            #[cfg(feature = "async")]
            committers: Committers::default(),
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
            data.wait_for_runs(); // They end soon, and call code that may want a database.
            written = written.and(data.key_value.close(data));
            data.close();
        }
        let closed = self.store.close();
        for data in open.iter().chain(&admin) {
            // Those who follow changes learn of it now: before, they would have waited for the next one.
            data.commits.notify();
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
    pub fn admin(&self) -> Arc<Data> {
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

    fn first_admin(&self) -> &Arc<Data> {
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

    /// Returns the database `name`, opening it if needed. `schema` is asked for its schema, as
    /// long as no other database of the name can come or go.
    pub fn data(
        &self,
        name: &str,
        schema: impl Fn() -> Result<SchemaName, Error>,
    ) -> Result<Arc<Data>, Error> {
        let place = self.place(name);
        let mut slot = lock(&place.slot);
        if let Some(data) = slot.as_ref().filter(|data| data.name == name)
            && !data.is_outdated()
        {
            return Ok(Arc::clone(data));
        }
        let schematic = self.schema_of(name, &schema()?)?;
        match self.cluster() {
            Some(cluster)
                if !(self.store.database_exists(name)?
                    && self.store.database(name)?.is_replicated()) =>
            {
                drop(slot);
                cluster
                    .provide(name)
                    .or_else(|error| schema().and(Err(error.into())))?;
                return self.data(name, schema);
            }
            Some(_) => {}
            None => self.check_here(name)?,
        }
        // Its files were there before it was noted, so they are lost and not to be made anew.
        if !self.store.database_exists(name)? {
            let path = self.path.join(name);
            return Err(Error::MissingDatabase { path });
        }
        let outdated = slot.as_ref().filter(|data| data.name == name);
        let data = self.open_data_after(outdated, name, &schematic)?;
        *slot = Some(Arc::clone(&data));
        Ok(data)
    }

    /// Returns the database `name` if it is open and none of that name is being created or deleted.
    pub fn opened(&self, name: &str) -> Option<Arc<Data>> {
        let slot = lock(&self.databases).get(&name.to_lowercase()).cloned()?;
        let data = slot.try_lock().ok()?;
        data.as_ref().filter(|data| data.name == name).cloned()
    }

    /// Returns the files of a database, whatever its schema. `is_listed` is asked as long as no other
    /// database of the name can come or go.
    pub fn stored(
        &self,
        name: &str,
        is_listed: impl FnOnce() -> Result<bool, Error>,
    ) -> Result<store::Database, Error> {
        let place = self.place(name);
        let _slot = lock(&place.slot);
        if !is_listed()? {
            return Err(core::Error::DatabaseNotFound(name.to_owned()).into());
        }
        self.check_here(name)?;
        if !self.store.database_exists(name)? {
            let path = self.path.join(name);
            return Err(Error::MissingDatabase { path });
        }
        Ok(self.store.database(name)?)
    }

    pub fn open_data(&self, name: &str, schematic: &Arc<Schematic>) -> Result<Arc<Data>, Error> {
        self.open_data_after(None, name, schematic)
    }

    /// Opens a database in the place of what is outdated. Those who follow its changes go on.
    fn open_data_after(
        &self,
        outdated: Option<&Arc<Data>>,
        name: &str,
        schematic: &Arc<Schematic>,
    ) -> Result<Arc<Data>, Error> {
        // Databases are created and deleted in the administration database, and a listener that uses
        // another one would wait for that.
        let progress = match name {
            ADMIN_DATABASE_NAME => ProgressListener::default(),
            _ => self.progress.clone(),
        };
        let shards = match outdated {
            Some(outdated) => outdated.shards.clone(),
            None => self.layout(name, schematic)?,
        };
        let is_encrypted = self.protection.is_for(schematic);
        let update = |store: &_| update_tables(store, schematic);
        let store = self.store.database_or_create(name, is_encrypted, update)?;
        if is_encrypted && !store.is_encrypted() && !self.read_only {
            tracing::info!(db.namespace = name, "encrypting");
            match self
                .compaction
                .follow(name, |progress| store.encrypt_with(progress))
            {
                // A damaged row or a full disk must not keep all other databases from being opened. It is tried again next time.
                Err(error) if name == ADMIN_DATABASE_NAME => {
                    tracing::warn!(%error, "users and the list of databases are not encrypted");
                }
                encrypted => encrypted?,
            }
        }
        let relay = outdated.map_or_else(|| self.open_relay(name), |data| Arc::clone(&data.relay));
        let data = Arc::new(Data::open(
            name,
            Arc::clone(schematic),
            store,
            DataOptions {
                shards,
                jobs: Arc::clone(&self.jobs),
                key_writer: Arc::clone(&self.key_writer),
                relay,
                key_value_persistence: self.key_value_persistence.clone(),
                parallelization: self.workers.parallelization,
                transactions_kept: self.transactions_kept,
                keeps_history: self.keeps_history,
                progress,
                verification: self.verification.clone(),
                compaction: self.compaction.clone(),
                read_only: self.read_only,
                compression: self.compression,
            },
            outdated.map(|data| &**data),
        )?);
        *lock(&data.in_use) = Arc::downgrade(&data);
        // Only the first of these counts for the files, so both have to serve what comes after it.
        let in_use = Arc::clone(&data.in_use);
        data.store.on_idle(move || {
            let data = lock(&in_use).upgrade();
            if let Some(data) = data {
                data.release_snapshots();
                data.key_value.release();
                #[cfg(feature = "async")]
                data.pace.note_closed();
            }
        });
        let commits = Arc::clone(&data.commits);
        // Users, groups and roles are there.
        let sessions = (name == ADMIN_DATABASE_NAME).then(|| self.sessions.clone());
        let jobs = Arc::clone(&self.jobs);
        data.store.on_commit(move || {
            commits.notify();
            if let Some(sessions) = &sessions {
                sessions.changed(&jobs);
            }
        });
        data.key_value.begin(&data)?;
        data.commits.notify(); // A copy may have brought changes.
        Ok(data)
    }

    /// The shards of a database that is being opened. Fails if it has or is one, and its schema does not allow that.
    fn layout(&self, name: &str, schematic: &Schematic) -> Result<Option<Arc<Layout>>, Error> {
        if name == ADMIN_DATABASE_NAME {
            return Ok(None);
        }
        let plain = shards::name::plain(name);
        let Some(layout) = Layout::read(&self.admin(), plain)? else {
            return Ok(None);
        };
        refusals::check_schema(plain, schematic, layout.count)?;
        Ok((name == plain).then(|| Arc::new(layout)))
    }

    fn open_relay(&self, name: &str) -> Arc<OpenRelay> {
        let lost = Arc::clone(&self.counters.messages_lost);
        self.relays.add(
            name,
            Relay::with_queue_bytes_max(self.subscriber_bytes, lost),
        )
    }

    pub fn cluster(&self) -> Option<Arc<dyn Cluster>> {
        lock(&self.cluster).as_ref()?.upgrade()
    }

    /// Fails if other nodes have a database instead of this one. A node that does not run goes by its files.
    pub fn check_here(&self, name: &str) -> Result<(), Error> {
        let is_elsewhere = match self.cluster() {
            Some(cluster) => cluster.is_elsewhere(name),
            None if name == ADMIN_DATABASE_NAME || !self.first_admin().store.is_replicated() => {
                false
            }
            None if self.store.database_exists(name)? => {
                self.store.database(name)?.snapshot()?.index().as_u64() == 0
            }
            None => std::fs::read_to_string(self.path.join(ELSEWHERE_FILE))
                .is_ok_and(|names| names.lines().any(|line| line == name)),
        };
        if is_elsewhere {
            Err(Error::Elsewhere(name.to_owned()))
        } else {
            Ok(())
        }
    }

    /// Checks all views of `data` in the background, if the configuration asks for it.
    pub fn check_views(&self, data: &Arc<Data>) {
        if !self.check_views_on_open {
            return;
        }
        for view in data.views() {
            let (data, view) = (Arc::clone(data), Arc::clone(view));
            self.jobs.spawn(move || check_view(&data, &view));
        }
    }

    /// Makes a new database, complete, then runs `list` to put it on the list of databases, while no other
    /// thread creates or deletes one of the name. Returns whether it is new.
    ///
    /// What a creation that was cut short has left under the name is removed first.
    pub fn create(
        &self,
        name: &str,
        schematic: &Arc<Schematic>,
        shards: u16,
        is_listed: impl FnOnce() -> Result<bool, Error>,
        list: impl FnOnce() -> Result<(), Error>,
    ) -> Result<bool, Error> {
        let place = self.place(name);
        let mut slot = lock(&place.slot);
        if is_listed()? {
            return Ok(false);
        }
        for part in Part::all(shards) {
            let name = part.name(name);
            self.make_way(&self.place(&name), &name)?;
            let update = |store: &_| update_tables(store, schematic);
            self.store
                .database_or_create(&name, self.protection.is_for(schematic), update)?;
        }
        // A sharded one can be opened only when the list has its shards.
        let data = (shards == 1)
            .then(|| self.open_data(name, schematic))
            .transpose()?;
        list()?;
        *slot = data;
        Ok(true)
    }

    /// Sees to it that there are no files under the name of a database that is to be created, nor shards of these.
    pub fn make_way(&self, place: &Place<'_>, name: &str) -> Result<(), Error> {
        if self.store.namesake(name)?.is_some() || lock(&self.filled).contains(&place.name) {
            return Err(core::Error::DatabaseNameAlreadyTaken(name.to_owned()).into());
        }
        if !self.store.database_exists(name)? {
            return Ok(());
        }
        let mut parts = self.store.databases()?;
        parts.retain(|part| part != name && shards::name::plain(part) == name);
        parts.push(name.to_owned());
        for part in &parts {
            let database = self.store.database(part)?;
            if !found::is_unfinished(&database)? && found::holds_documents(&database)? {
                let path = self.path.join(part);
                return Err(Error::UnlistedDatabase { path });
            }
        }
        Ok(parts
            .iter()
            .try_for_each(|part| self.store.delete_database(part))?)
    }

    /// Deletes a database that is on the list; `forget` takes it off. One that is not is left alone.
    pub fn delete(
        &self,
        name: &str,
        is_listed: impl FnOnce() -> Result<bool, Error>,
        forget: impl FnOnce() -> Result<(), Error>,
    ) -> Result<(), Error> {
        let place = self.place(name);
        let mut slot = lock(&place.slot);
        if !is_listed()? {
            return Err(core::Error::DatabaseNotFound(name.to_owned()).into());
        }
        if self.store.database_exists(name)? {
            self.store.delete_listed_database(name, forget)?;
        } else {
            forget()?;
        }
        if let Some(data) = slot.take() {
            data.key_value.end();
            data.close();
            // Those who follow changes learn that there are no more.
            data.commits.notify();
        }
        Ok(())
    }
}

fn check_view(data: &Data, view: &ViewIndex) {
    if let Err(error) = view.check(data) {
        tracing::warn!(view = %view.name, %error, "checking a view failed");
    }
}

/// What has to be done when a storage is dropped that was not closed.
struct Remains {
    jobs: Arc<Jobs>,
    key_writer: Arc<Jobs>,
    #[cfg(feature = "password-hashing")]
    passwords: Arc<Passwords>,
    databases: Vec<Arc<Data>>,
    /// Closed with its last handle.
    _store: Store,
}

impl Drop for Remains {
    fn drop(&mut self) {
        self.jobs.stop();
        self.key_writer.stop();
        #[cfg(feature = "password-hashing")]
        self.passwords.stop();
        for data in &self.databases {
            // There is no caller left to get an error.
            if let Err(error) = data.key_value.close(data)
                && !error.is_final()
            {
                tracing::warn!(db.namespace = %data.name, %error, "keys were not written");
            }
        }
    }
}

impl Drop for Shared {
    fn drop(&mut self) {
        let slots = std::mem::take(&mut *lock(&self.databases));
        let open = slots.values().filter_map(|slot| lock(slot).take());
        let remains = Remains {
            jobs: Arc::clone(&self.jobs),
            key_writer: Arc::clone(&self.key_writer),
            #[cfg(feature = "password-hashing")]
            passwords: Arc::clone(&self.passwords),
            databases: open.chain(self.admin.take()).collect(),
            _store: self.store.clone(),
        };
        #[cfg(feature = "async")]
        if self.jobs.check_open().is_ok() {
            self.alive = closing::drop_where_it_may_block(&self.path, remains);
            return;
        }
        drop(remains);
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
