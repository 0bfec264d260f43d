//! The catalog of databases: one document in the admin database for each database and shard.
//!
//! This file has the lookups; [`lifecycle`] creates and deletes databases. The catalog authorizes nothing.

#[cfg(feature = "encryption")]
pub mod encryption;
mod lifecycle;
pub mod rebuild;
pub mod replacement;
pub mod replicated;
#[cfg(feature = "maintenance")]
mod staging;
mod unfinished;

use std::collections::HashMap;
use std::sync::Arc;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core as core;
use bonsaidb_core::admin::{self, ADMIN_DATABASE_NAME};
use bonsaidb_core::connection;
use bonsaidb_core::schema::{Collection, NamedCollection, SchemaName, SerializedCollection};
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_store as store;
pub use lifecycle::Creation;
pub use replicated::CatalogEntry;
#[cfg(feature = "maintenance")]
pub use staging::StagedDatabase;
#[cfg(feature = "shared")]
pub use unfinished::is_from_restore;

use crate::database_name::ELSEWHERE_FILE;
use crate::host::Host;
use crate::registry::{Layout, OpenDatabase, Registry, listed_shards};
use crate::shards::{self, Part};
use crate::{Error, Result};

/// The catalog of a storage, and the registry that holds its open databases.
pub struct Catalog<'a, H> {
    pub(crate) registry: &'a Registry,
    pub(crate) host: &'a H,
}

impl<H: Host> Catalog<'_, H> {
    /// Returns a database, opening it if needed. With `wanted`, it must have that schema.
    pub fn open(&self, name: &str, wanted: Option<&SchemaName>) -> Result<Arc<OpenDatabase>> {
        let (registry, store) = (self.registry, &self.registry.store);
        let check =
            |stored: &_| wanted.map_or(Ok(()), |wanted| check_schema_name(name, wanted, stored));
        let checked = |open: Arc<OpenDatabase>| Ok(check(&open.schematic.name).map(|()| open)?);
        if name == ADMIN_DATABASE_NAME {
            return checked(registry.admin());
        }
        let slot = registry.slots.get(name);
        let mut state = slot.lock();
        let previous = state.database.as_ref().filter(|open| open.name == name);
        if let Some(open) = previous.filter(|open| !open.is_outdated()) {
            return checked(Arc::clone(open));
        }
        let schema = self.schema_name(name)?;
        check(&schema)?;
        let schematic = registry.schema_of(name, &schema)?;
        match self.host.placement() {
            Some(cluster)
                if !(store.database_exists(name)? && store.database(name)?.is_replicated()) =>
            {
                drop(state);
                if let Err(error) = cluster.provide(name) {
                    // A concurrent deletion is the better explanation.
                    check(&self.schema_name(name)?)?;
                    return Err(error.into());
                }
                return self.open(name, wanted);
            }
            Some(_) => {}
            None => self.check_local(name)?,
        }
        self.check_files(name)?;
        let open = registry.open_database(previous, name, &schematic)?;
        state.database = Some(Arc::clone(&open));
        Ok(open)
    }

    /// Returns the tables of a database, for readers without its schema.
    pub fn stored(&self, name: &str) -> Result<store::Database> {
        let slot = self.registry.slots.get(name);
        let _state = slot.lock();
        if name != ADMIN_DATABASE_NAME {
            self.schema_name(name)?;
        }
        self.check_local(name)?;
        self.check_files(name)?;
        Ok(self.registry.store.database(name)?)
    }

    /// Fails if the files of a listed database are lost. They are created before its entry, and never recreated.
    fn check_files(&self, name: &str) -> Result<()> {
        if self.registry.store.database_exists(name)? {
            return Ok(());
        }
        let path = self.registry.database_path(name);
        Err(Error::MissingDatabase { path })
    }

    /// Fails if only other nodes have a replica of the database. A stopped node decides by its files.
    pub fn check_local(&self, name: &str) -> Result<()> {
        let store = &self.registry.store;
        let is_elsewhere = match self.host.placement() {
            Some(cluster) => cluster.is_elsewhere(name),
            None if name == ADMIN_DATABASE_NAME || !self.registry.admin().store.is_replicated() => {
                false
            }
            None if store.database_exists(name)? => {
                store.database(name)?.snapshot()?.index().as_u64() == 0
            }
            None => {
                let names = store.folder().read_start(ELSEWHERE_FILE, u64::MAX);
                let names = names.ok().flatten().unwrap_or_default();
                names
                    .split(|byte| *byte == b'\n')
                    .any(|line| line == name.as_bytes())
            }
        };
        if is_elsewhere {
            return Err(Error::Elsewhere(name.to_owned()));
        }
        Ok(())
    }

    pub(crate) fn schema_name(&self, name: &str) -> Result<SchemaName> {
        schema_name(self.host, name)
    }

    /// Returns the entries of all databases and shards. It uses no view, so it works even if that is damaged.
    pub fn entries(&self) -> Result<Vec<admin::Database>> {
        let documents = admin::Database::all(&self.host.internal_admin()).query()?;
        Ok(documents
            .into_iter()
            .map(|entry| entry.contents)
            .collect_vec())
    }

    /// Lists the databases that users see: the admin database first, and no shards.
    pub fn databases(&self) -> Result<Vec<connection::Database>> {
        let mut databases = vec![connection::Database {
            name: ADMIN_DATABASE_NAME.to_owned(),
            schema: self.registry.admin().schematic.name.clone(),
        }];
        for admin::Database { name, schema } in self.entries()? {
            if shards::name::shard(&name).is_none() {
                databases.push(connection::Database { name, schema });
            }
        }
        Ok(databases)
    }

    /// Whether the registered schema of any database, except the admin database, requires encryption.
    #[cfg(all(feature = "encryption", feature = "maintenance"))]
    pub fn requires_encryption(&self) -> Result<bool> {
        let entries = self.entries()?.into_iter();
        let mut schemas = entries.filter_map(|entry| self.registry.schema(&entry.schema).ok());
        Ok(schemas.any(|schema| self.registry.encryption.applies_to(&schema)))
    }

    /// Expands `databases` into their parts, each named by `name`.
    pub fn list_parts(
        &self,
        databases: Vec<connection::Database>,
        name: fn(Part, &str) -> String,
    ) -> Result<Vec<connection::Database>> {
        let (entries, mut parts) = (self.entries()?, Vec::new());
        let counts = entries
            .iter()
            .filter_map(|entry| shards::name::split(&entry.name));
        let counts = counts.collect::<HashMap<_, _>>();
        for database in databases {
            let shards = counts.get(&*database.name).map_or(1, |part| part.shards);
            parts.extend(Part::all(shards).map(|part| connection::Database {
                name: name(part, &database.name),
                schema: database.schema.clone(),
            }));
        }
        Ok(parts)
    }

    /// Whether the catalog has an entry with this name.
    pub fn contains(&self, name: &str) -> Result<bool> {
        Ok(admin::Database::load(name, &self.host.internal_admin())?.is_some())
    }

    /// Returns the number of shards of a database: 1 if it is not sharded.
    pub fn shard_count(&self, name: &str) -> Result<u16> {
        let layout = Layout::read(&self.registry.admin(), name)?;
        Ok(layout.map_or(1, |layout| layout.count))
    }

    /// Inserts the entries of a database and its shards.
    fn insert(&self, name: &str, schema: &SchemaName, shards: u16) -> Result<()> {
        let parts = Part::all(shards).map(|part| admin::Database {
            name: part.name(name),
            schema: schema.clone(),
        });
        admin::Database::push_all(parts, &self.host.internal_admin())?;
        Ok(())
    }

    /// Removes the entries of a database and its shards.
    fn remove(&self, name: &str) -> Result<()> {
        let admin = self.host.internal_admin();
        let Some(found) = admin::Database::load(name, &admin)? else {
            return Ok(());
        };
        let list = admin::Database::collection_name();
        let mut transaction = Transaction::delete(list.clone(), found.header.try_into()?);
        for (_, header) in listed_shards(&self.registry.admin(), name)? {
            transaction.push(Operation::delete(list.clone(), header));
        }
        transaction.apply(&admin)?;
        Ok(())
    }
}

/// Returns the name of the schema that a database was created with.
pub(crate) fn schema_name(host: &impl Host, name: &str) -> Result<SchemaName> {
    let found = admin::Database::load(name, &host.internal_admin())?;
    let found = found.ok_or_else(|| core::Error::DatabaseNotFound(name.to_owned()))?;
    Ok(found.contents.schema)
}

pub(crate) fn check_schema_name(
    name: &str,
    wanted: &SchemaName,
    stored: &SchemaName,
) -> core::Result<()> {
    if wanted == stored {
        return Ok(());
    }
    Err(core::Error::SchemaMismatch {
        database_name: name.to_owned(),
        schema: wanted.clone(),
        stored_schema: stored.clone(),
    })
}
