//! Databases that are there as a whole or not at all, however long it takes to fill them.
//!
//! 1. A database that is being filled is not on the list, so others neither see it nor make one of its name.
//! 2. Its file says that it is unfinished. What a crash leaves of it makes way for the next one.
//! 3. It has no views. They are built when it is used: then they leave out what cannot be read, where a write would be refused.

use std::sync::Arc;

use bonsaidb_core::schema::SchemaName;

use crate::database::{Data, update_tables};
use crate::replication::{Call, deadline};
use crate::storage::found;
use crate::storage::shared::Place;
use crate::sync::lock;
use crate::{Database, Error, Storage};

/// A database that is being filled. Nothing stays of it unless it is [finished](Self::finish).
struct Filled<'a> {
    storage: &'a Storage,
    place: Place<'a>,
    data: Arc<Data>,
    is_finished: bool,
}

impl Storage {
    /// Makes a database with what `fill` writes to it. Returns false if there is one of the name.
    pub(crate) fn create_filled(
        &self,
        name: &str,
        schema: &SchemaName,
        fill: impl FnOnce(&Database) -> Result<(), Error>,
    ) -> Result<bool, Error> {
        let Some(filled) = Filled::begin(self, name, schema)? else {
            return Ok(false);
        };
        fill(&Database::new(
            Arc::clone(&filled.data),
            self.unrestricted(),
        ))?;
        filled.finish()?;
        Ok(true)
    }
}

impl<'a> Filled<'a> {
    fn begin(storage: &'a Storage, name: &str, schema: &SchemaName) -> Result<Option<Self>, Error> {
        storage.check_database_name(name)?;
        let shared = &storage.shared;
        let schematic = Arc::new(shared.schema(schema)?.without_views());
        let place = shared.place(name);
        let slot = lock(&place.slot);
        if storage.is_listed(name)? {
            return Ok(None);
        }
        shared.make_way(&place, name)?;
        let is_encrypted = shared.protection.is_for(&schematic);
        shared
            .store
            .database_or_create(name, is_encrypted, |store| {
                update_tables(store, &schematic)?;
                found::note_unfinished(store, true)
            })?;
        let data = shared.open_data(name, &schematic)?;
        lock(&shared.filled).insert(place.name.clone());
        drop(slot);
        Ok(Some(Self {
            storage,
            place,
            data,
            is_finished: false,
        }))
    }

    fn finish(mut self) -> Result<(), Error> {
        let slot = lock(&self.place.slot);
        self.data.key_value.close(&self.data)?;
        // A crash after this leaves a whole database, which `Storage::recover` puts on the list.
        found::note_unfinished(&self.data.store, false)?;
        let schema = self.data.schematic.name.clone();
        let name = &self.data.name;
        if let Some(cluster) = self.storage.cluster() {
            let origin = cluster.origin(true, self.data.store.is_encrypted())?;
            // It may get on the list even if that fails. The node takes it from here, or sets it aside.
            self.is_finished = true;
            drop(slot);
            if !self.storage.list_in_cluster(name, schema, origin)? {
                return Err(bonsaidb_core::Error::DatabaseNameAlreadyTaken(name.clone()).into());
            }
            // Until a quorum has a copy, however long that takes.
            loop {
                match cluster.catch_up(name, &Call::current(), deadline()) {
                    Err(error) if error.is_unavailable() && cluster.has_lease() => {}
                    copied => return Ok(copied?),
                }
            }
        }
        self.storage.list(name, schema)?;
        self.is_finished = true;
        Ok(())
    }
}

impl Drop for Filled<'_> {
    fn drop(&mut self) {
        let shared = &self.storage.shared;
        let _slot = lock(&self.place.slot);
        // In a cluster, another node may have created a database of the name meanwhile, whose replica is in this place.
        if !self.is_finished && !self.data.store.is_replicated() {
            if let Err(error) = shared.store.delete_database(&self.data.name) {
                tracing::warn!(db.namespace = %self.data.name, %error, "an unfinished database stays");
            }
            self.data.key_value.end();
        }
        self.data.close(); // Who uses the database opens it with its views.
        lock(&shared.filled).remove(&self.place.name);
    }
}
