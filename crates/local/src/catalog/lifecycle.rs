//! The creation and deletion of databases, and their crash recovery. A database's name stays locked while its files and
//! its catalog entry change.

use bonsaidb_collections::IteratorExt;
use bonsaidb_core as core;
use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_core::schema::SchemaName;
use bonsaidb_engine::update_tables;

use super::rebuild::holds_documents;
use super::unfinished::is_unfinished;
use super::{Catalog, CatalogEntry};
use crate::database_name::check_new_name;
use crate::host::{Host, REPLICATION};
use crate::shards::{self, Part, unsupported};
use crate::{Error, Result};

/// The result of [`Catalog::create`].
pub enum Creation {
    /// The database was created.
    Done,
    /// The catalog has the name already.
    Exists,
    /// The cluster has placed the database. The caller has to [insert](super::replicated::insert) these entries.
    Placed(Vec<CatalogEntry>),
}

impl<H: Host> Catalog<'_, H> {
    /// Fails if `shards` is given, and an existing database has another number.
    pub fn check_shards(&self, name: &str, shards: Option<u16>) -> Result<()> {
        if let Some(shards) = shards
            && let stored = self.shard_count(name)?
            && stored != shards
        {
            return Err(unsupported::count_mismatch(name, stored, shards).into());
        }
        Ok(())
    }

    /// Creates the files of all parts, and then their entries. In a cluster, it only places them.
    pub fn create(&self, name: &str, schema: &SchemaName, shards: u16) -> Result<Creation> {
        let (registry, store) = (self.registry, &self.registry.store);
        let schematic = registry.schema(schema)?;
        let is_encrypted = registry.encryption.applies_to(&schematic);
        unsupported::check_schema(name, &schematic, shards)?;
        for part in Part::all(shards) {
            store.database_exists(&part.name(name))?; // Fails for an invalid folder name.
        }
        if name == ADMIN_DATABASE_NAME {
            return Ok(Creation::Exists);
        }
        if REPLICATION && let Some(cluster) = self.host.placement() {
            if self.contains(name)? {
                return Ok(Creation::Exists);
            }
            check_new_name(name)?;
            let parts = CatalogEntry::parts(&*cluster, name, schema, shards, None, is_encrypted)?;
            return Ok(Creation::Placed(parts));
        }
        let slot = registry.slots.get(name);
        let mut state = slot.lock();
        if self.contains(name)? {
            return Ok(Creation::Exists);
        }
        check_new_name(name)?;
        // A restore stages part 0 first, and releases it last.
        if state.is_staged {
            return Err(name_taken(name));
        }
        for part in Part::all(shards).map(|part| part.name(name)) {
            self.remove_leftovers(&part)?;
            store.database_or_create(&part, is_encrypted, |store| {
                update_tables(store, &schematic)
            })?;
        }
        // A sharded database opens only after its shards are in the catalog.
        let open = (shards == 1)
            .then(|| registry.open_database(None, name, &schematic))
            .transpose()?;
        self.insert(name, schema, shards)?;
        state.database = open;
        Ok(Creation::Done)
    }

    /// Deletes the files that an interrupted creation left under `name` and its shards. Fails if they hold documents.
    pub(super) fn remove_leftovers(&self, name: &str) -> Result<()> {
        let store = &self.registry.store;
        if store.find_case_variant(name)?.is_some() {
            return Err(name_taken(name));
        }
        if !store.database_exists(name)? {
            return Ok(());
        }
        let mut parts = store.databases()?;
        parts.retain(|part| part != name && shards::name::base_name(part) == name);
        parts.push(name.to_owned());
        for part in &parts {
            let database = store.database(part)?;
            if !is_unfinished(&database)? && holds_documents(&database)? {
                let path = self.registry.database_path(part);
                return Err(Error::UnlistedDatabase { path });
            }
        }
        Ok(parts
            .iter()
            .try_for_each(|part| store.delete_database(part))?)
    }

    /// Deletes a database and its shards, outside of a cluster.
    pub(crate) fn delete(&self, name: &str) -> Result<()> {
        self.delete_files(name, true, &|| {
            let shards = Part::all(self.shard_count(name)?).skip(1);
            self.delete_shards(name, &shards.collect_vec())
        })
    }

    /// Nests the deletions, so that all files are marked when one transaction removes all entries.
    fn delete_shards(&self, name: &str, shards: &[Part]) -> Result<()> {
        match shards.split_first() {
            Some((first, rest)) => {
                self.delete_files(&first.name(name), false, &|| self.delete_shards(name, rest))
            }
            None => self.remove(name),
        }
    }

    /// Deletes this node's files of a database, whatever the catalog says.
    pub fn delete_replica(&self, name: &str) -> Result<()> {
        self.delete_files(name, false, &|| Ok(()))
    }

    /// Marks the files of a database, calls `commit`, and then deletes them.
    fn delete_files(
        &self,
        name: &str,
        must_be_listed: bool,
        commit: &dyn Fn() -> Result<()>,
    ) -> Result<()> {
        let (store, slot) = (&self.registry.store, self.registry.slots.get(name));
        let mut state = slot.lock();
        if must_be_listed {
            self.schema_name(name)?;
        }
        if store.database_exists(name)? {
            store.delete_listed_database(name, commit)?;
        } else {
            commit()?;
            store.discard_lost(name);
        }
        let is_superseded = shards::name::shard(name).is_none() && self.has_replacement(name);
        if !is_superseded {
            self.registry.relays.remove(name);
        }
        if let Some(open) = state.database.take() {
            if is_superseded {
                self.registry.relays.retain(name, &open.relay);
                open.supersede();
            }
            open.key_value.abandon();
            open.release_snapshots();
            open.waiters.wake_all(); // Change feeds and live queries end, or wait for the restore.
        }
        Ok(())
    }

    /// Completes interrupted deletions, releases the WAL of deleted databases, and replays key-value journals.
    pub(crate) fn recover_from_crash(&self) -> Result<()> {
        let store = &self.registry.store;
        store.finish_deletions(|name| self.contains(name))?;
        // A node has no files of databases that have moved, and gets lost ones from its peers.
        let is_node = self.registry.admin().store.is_replicated();
        let is_lost = |name: &str| Ok::<_, Error>(!is_node && self.contains(name)?);
        for name in store.release_log(is_lost)? {
            tracing::warn!(
                db.namespace = name,
                "the file of a database is missing: the WAL retains its last writes until the \
                 file is put back or the database is deleted"
            );
        }
        for name in store.journaled() {
            // Opening replays the journal. The first request reports a failure.
            let _ = self.open(&name, None);
        }
        Ok(())
    }
}

pub(super) fn name_taken(name: &str) -> Error {
    core::Error::DatabaseNameAlreadyTaken(name.to_owned()).into()
}
