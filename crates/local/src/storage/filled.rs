//! Databases that are there as a whole or not at all, however long it takes to fill them.
//!
//! 1. A database that is being filled is not on the list, so others neither see it nor make one of its name.
//! 2. Its file says that it is unfinished. What a crash leaves of it makes way for the next one.
//! 3. It has no views. They are built when it is used: then they leave out what cannot be read, where a write would be refused.

use std::sync::Arc;

use bonsaidb_core::schema::SchemaName;

use crate::database::{OpenDatabase, update_tables};
use crate::replication::{Listed, REPLICATION};
use crate::shards::Part;
use crate::storage::found;
use crate::storage::shared::Place;
use crate::sync::lock;
use crate::{Database, Error, Storage};

/// A database that is being filled. Nothing stays of it unless it is finished.
struct Filled<'a> {
    storage: &'a Storage,
    place: Place<'a>,
    data: Arc<OpenDatabase>,
    is_finished: bool,
}

impl Storage {
    /// Makes a database with what `fill` writes to each of its parts. Returns false if there is one of the name.
    pub(crate) fn create_filled(
        &self,
        name: &str,
        schema: &SchemaName,
        shards: u16,
        is_encrypted: bool,
        mut fill: impl FnMut(Part, &Database) -> Result<(), Error>,
    ) -> Result<bool, Error> {
        self.check_database_name(name)?;
        let mut parts = Vec::new();
        for part in Part::all(shards) {
            let Some(filled) = Filled::begin(self, &part.name(name), schema, is_encrypted)? else {
                return Ok(false);
            };
            fill(
                part,
                &Database::new(Arc::clone(&filled.data), self.unrestricted()),
            )?;
            filled.data.key_value.close()?;
            parts.push(filled);
        }
        self.finish_filled(name, schema, shards, &mut parts)?;
        Ok(true)
    }

    fn finish_filled(
        &self,
        name: &str,
        schema: &SchemaName,
        shards: u16,
        parts: &mut [Filled<'_>],
    ) -> Result<(), Error> {
        let place = self.shared.place(name);
        let slot = lock(&place.slot);
        // A crash after the first of these leaves a whole database, which `Storage::recover` puts on the list. Shards come first,
        // because they say that there are other parts.
        for part in parts.iter().rev() {
            found::note_unfinished(&part.data.store, false)?;
        }
        let is_encrypted = parts.iter().any(|part| part.data.store.is_encrypted());
        let mut keep = || parts.iter_mut().for_each(|part| part.is_finished = true);
        let (true, Some(cluster)) = (REPLICATION, self.cluster()) else {
            return self.list(name, schema, shards).map(|()| keep());
        };
        let listed = Listed::parts(&*cluster, name, schema, shards, true, is_encrypted)?;
        // It may get on the list even if that fails. The node takes it from here, or sets it aside.
        keep();
        drop(slot);
        if !self.list_in_cluster(name, &listed)? {
            return Err(bonsaidb_core::Error::DatabaseNameAlreadyTaken(name.to_owned()).into());
        }
        for part in listed {
            // Until a quorum has a copy, however long that takes.
            let database = self.named(&part.name)?;
            while let Err(error) = cluster.await_leader(&database) {
                if !(error.is_unavailable() && cluster.has_lease()) {
                    return Err(error.into());
                }
            }
        }
        Ok(())
    }
}

impl<'a> Filled<'a> {
    fn begin(
        storage: &'a Storage,
        name: &str,
        schema: &SchemaName,
        is_encrypted: bool,
    ) -> Result<Option<Self>, Error> {
        let shared = &storage.shared;
        let schematic = Arc::new(shared.schema(schema)?.without_views());
        let place = shared.place(name);
        let slot = lock(&place.slot);
        if storage.is_listed(name)? {
            return Ok(None);
        }
        shared.make_way(&place, name)?;
        let is_encrypted = is_encrypted || shared.protection.is_for(&schematic);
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
