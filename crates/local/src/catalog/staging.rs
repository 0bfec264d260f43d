//! The staging of a restored database: it is created and filled while invisible, and then added to the catalog
//! atomically.
//!
//! 1. A staged database is not in the catalog. Others can neither see it nor create one of its name.
//! 2. Its file is marked as unfinished, so the next creation removes what a crash leaves.
//! 3. It has no views. They are built on first use, and then skip unreadable documents, where a write would fail.

use std::sync::Arc;

use bonsaidb_core::schema::{SchemaName, Schematic};
use bonsaidb_engine::update_tables;

use super::lifecycle::name_taken;
use super::unfinished::set_unfinished;
use super::{Catalog, CatalogEntry, replicated};
use crate::Result;
use crate::database_name::check_new_name;
use crate::host::{Host, Policy, REPLICATION};
use crate::registry::{OpenDatabase, Slot};

/// A new database and its shards. Dropping it deletes them, unless they are published.
pub struct StagedDatabase<'a, H> {
    catalog: Catalog<'a, H>,
    parts: Vec<(Slot<'a>, Arc<OpenDatabase>)>,
    is_published: bool,
}

impl<'a, H: Host> StagedDatabase<'a, H> {
    pub const fn new(catalog: Catalog<'a, H>) -> Self {
        Self {
            catalog,
            parts: Vec::new(),
            is_published: false,
        }
    }

    /// Creates the next part, starting with part 0. Returns `None` if the catalog has the name.
    pub fn add(
        &mut self,
        name: &str,
        schematic: &Schematic,
        is_encrypted: bool,
    ) -> Result<Option<Arc<OpenDatabase>>> {
        let (registry, store) = (self.catalog.registry, &self.catalog.registry.store);
        let schematic = Arc::new(schematic.without_views());
        let slot = registry.slots.get(name);
        let mut state = slot.lock();
        if self.catalog.contains(name)? {
            return Ok(None);
        }
        check_new_name(name)?;
        if state.is_staged {
            return Err(name_taken(name));
        }
        self.catalog.remove_leftovers(name)?;
        let is_encrypted = is_encrypted || registry.encryption.applies_to(&schematic);
        store.database_or_create(name, is_encrypted, |store| {
            update_tables(store, &schematic)?;
            set_unfinished(store, true)
        })?;
        let open = registry.open_staged(name, &schematic)?;
        state.is_staged = true;
        drop(state);
        self.parts.push((slot, Arc::clone(&open)));
        Ok(Some(open))
    }

    /// Adds all parts to the catalog. The caller has flushed their key-value stores.
    pub fn publish(
        &mut self,
        name: &str,
        schema: &SchemaName,
        shards: u16,
        policies: &[Policy],
    ) -> Result<()> {
        let slot = self.catalog.registry.slots.get(name);
        let state = slot.lock();
        // A crash after the first of these leaves a complete database, which `Storage::recover` lists. Shards go first,
        // because their names reveal the other parts.
        for (_, part) in self.parts.iter().rev() {
            part.housekeeper.trimmer.retire();
            set_unfinished(&part.store, false)?;
        }
        let (true, Some(cluster)) = (REPLICATION, self.catalog.host.placement()) else {
            self.catalog.insert(name, schema, shards)?;
            self.is_published = true;
            return Ok(());
        };
        let is_encrypted = self.parts.iter().any(|(_, part)| part.store.is_encrypted());
        let entries = CatalogEntry::parts(
            &*cluster,
            name,
            schema,
            shards,
            Some(policies),
            is_encrypted,
        )?;
        // The insertion may commit even if it reports a failure. The node then adopts the files, or quarantines them.
        self.is_published = true;
        drop(state);
        let is_new = replicated::insert(&self.catalog.host.internal_admin(), name, &entries)?;
        is_new.then_some(()).ok_or_else(|| name_taken(name))
    }
}

impl<H> Drop for StagedDatabase<'_, H> {
    fn drop(&mut self) {
        for (slot, part) in self.parts.iter().rev() {
            let mut state = slot.lock();
            // Another node may have created a database of this name meanwhile, whose replica has replaced these files.
            if !self.is_published && !part.store.is_replicated() {
                if let Err(error) = self.catalog.registry.store.delete_database(&part.name) {
                    tracing::warn!(
                        db.namespace = %part.name,
                        %error,
                        "deleting a staged database failed"
                    );
                }
                part.key_value.abandon();
            }
            part.close(); // The first use reopens it with its views.
            state.is_staged = false;
        }
    }
}

#[cfg(test)]
mod tests {
    use bonsaidb_core::connection::StorageConnection;
    use bonsaidb_core::schema::{Collection, Schema, SerializedCollection};
    use serde::{Deserialize, Serialize};

    use super::*;
    use crate::Storage;
    use crate::config::{Builder, StorageConfiguration};

    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "notes")]
    #[index(day)]
    struct Note {
        day: u32,
    }

    /// Regression: a trim that the restore had queued ran late, and the indexes never saw the writes before it.
    #[test]
    fn a_late_trim_of_the_staged_engine_keeps_the_changes_of_the_published_one() {
        let configuration = StorageConfiguration::default().memory_only();
        let storage = Storage::open(configuration.with_schema::<Note>().unwrap()).unwrap();
        let schematic = Note::schematic().unwrap();
        let mut staged = StagedDatabase::new(storage.catalog());
        let part = staged.add("notes", &schematic, false).unwrap().unwrap();
        staged.publish("notes", &schematic.name, 1, &[]).unwrap();
        drop(staged);

        let db = storage.database::<Note>("notes").unwrap();
        for day in 1..=3 {
            Note { day }.push_into(&db).unwrap();
            part.housekeeper.trimmer.trim().unwrap();
            assert_eq!(Note::by_day(&db).query().unwrap().len(), day as usize);
        }
    }
}
