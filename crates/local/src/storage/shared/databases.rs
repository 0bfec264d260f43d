//! Opens the databases of a storage when they are asked for. The place of a database is locked meanwhile, so it is
//! opened once.

use std::sync::Arc;

use bonsaidb_core as core;
use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_core::circulate::Relay;
use bonsaidb_core::schema::{SchemaName, Schematic};
use bonsaidb_engine::{Engine, IdPartition};
use bonsaidb_store as store;

use super::Shared;
use crate::Error;
use crate::config::ProgressListener;
use crate::database::{EngineOptions, OpenDatabase, OpenRelay, update_tables};
use crate::replication::ELSEWHERE_FILE;
use crate::shards::{self, Layout, refusals};
use crate::sync::lock;

impl Shared {
    /// Returns the database `name`, opening it if needed. `schema` is asked for its schema, as
    /// long as no other database of the name can come or go.
    pub fn data(
        &self,
        name: &str,
        schema: impl Fn() -> Result<SchemaName, Error>,
    ) -> Result<Arc<OpenDatabase>, Error> {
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
    pub fn opened(&self, name: &str) -> Option<Arc<OpenDatabase>> {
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

    pub fn open_data(
        &self,
        name: &str,
        schematic: &Arc<Schematic>,
    ) -> Result<Arc<OpenDatabase>, Error> {
        self.open_data_after(None, name, schematic)
    }

    /// Opens a database in the place of what is outdated. Those who follow its changes go on.
    pub(super) fn open_data_after(
        &self,
        outdated: Option<&Arc<OpenDatabase>>,
        name: &str,
        schematic: &Arc<Schematic>,
    ) -> Result<Arc<OpenDatabase>, Error> {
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
        let relay = outdated.map_or_else(|| self.open_relay(name), |data| Arc::clone(&data.relay));
        let engine = Arc::new(Engine::open(
            name,
            Arc::clone(schematic),
            store,
            EngineOptions {
                id_partition: shards::name::shard(name).map(|part| IdPartition {
                    number: part.number,
                    count: part.shards,
                }),
                jobs: Arc::clone(&self.jobs),
                key_writer: Arc::clone(&self.key_writer),
                key_value_persistence: self.key_value_persistence.clone(),
                parallelization: self.workers.parallelization.max(1),
                transactions_kept: self.transactions_kept,
                keeps_history: self.keeps_history,
                progress,
                verification: self.verification.clone(),
                compaction: self.compaction.clone(),
                read_only: self.read_only,
                compression: self.compression,
            },
            outdated.map(|data| &*data.engine),
        )?);
        let data = Arc::new(OpenDatabase {
            engine,
            shards,
            relay,
            #[cfg(feature = "async")]
            scheduler: outdated
                .map(|data| Arc::clone(&data.scheduler))
                .unwrap_or_default(),
        });
        #[cfg(feature = "async")]
        let scheduler = Arc::clone(&data.scheduler);
        let on_idle = move || {
            #[cfg(feature = "async")]
            scheduler.note_closed();
        };
        // Users, groups and roles are there.
        let sessions = (name == ADMIN_DATABASE_NAME).then(|| self.sessions.clone());
        let jobs = Arc::clone(&self.jobs);
        data.start(on_idle, move || {
            if let Some(sessions) = &sessions {
                sessions.changed(&jobs);
            }
        })?;
        // After the journal, whose records are plain.
        let store = &data.store;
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
        data.transaction_log.commits.notify(); // A copy may have brought changes.
        data.housekeeper.start();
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
    pub fn check_views(&self, data: &Arc<OpenDatabase>) {
        if !self.check_views_on_open {
            return;
        }
        for view in data.indexes.iter() {
            let (data, view) = (Arc::clone(data), Arc::clone(view));
            self.jobs
                .spawn(move || data.warn_if_failed("checking a view", view.catch_up(&data)));
        }
    }
}
