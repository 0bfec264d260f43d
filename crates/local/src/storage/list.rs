//! The list of databases: one document for each in the administration database.

use std::collections::HashMap;
use std::sync::Arc;

use bonsaidb_core::admin::{self, ADMIN_DATABASE_NAME};
use bonsaidb_core::connection::{self, StorageConnection};
use bonsaidb_core::schema::{
    Collection, NamedCollection, SchemaName, Schematic, SerializedCollection,
};
use bonsaidb_core::transaction::{Operation, Transaction};

use bonsaidb_store::Database;

use crate::config::{ProgressListener, VerificationProgress};
use crate::shards::{self, Layout, Part, listed_shards};
use crate::storage::found;
use crate::{Error, Storage};

impl Storage {
    /// Whether there is a database of this name, by the list.
    pub(super) fn is_listed(&self, name: &str) -> Result<bool, Error> {
        Ok(admin::Database::load(name, &self.internal_admin())?.is_some())
    }

    /// Returns the files of a database, for readers that do not have its schema.
    pub(crate) fn stored_database(&self, name: &str) -> Result<Database, Error> {
        let is_listed = || Ok(name == ADMIN_DATABASE_NAME || self.is_listed(name)?);
        self.shared.stored(name, is_listed)
    }

    /// What verifying a database of this schema takes: the schema, if it is registered, and the listener for progress.
    pub(crate) fn verification(
        &self,
        schema: &SchemaName,
    ) -> (
        Option<Arc<Schematic>>,
        &ProgressListener<VerificationProgress>,
    ) {
        (self.shared.schema(schema).ok(), &self.shared.verification)
    }

    /// How many shards a database has by the list: 1 if it is not sharded.
    pub(crate) fn listed_shard_count(&self, name: &str) -> Result<u16, Error> {
        let layout = Layout::read(&self.shared.admin(), name)?;
        Ok(layout.map_or(1, |layout| layout.count))
    }

    /// Returns the parts of all databases, each by the name that `name` gives it, if the handle may list databases.
    pub(crate) fn list_parts(
        &self,
        name: fn(Part, &str) -> String,
    ) -> Result<Vec<connection::Database>, Error> {
        let mut parts = self.list_databases()?;
        // By the documents alone: verifying and backups go on where the view of the list is damaged.
        let listed = admin::Database::all(&self.internal_admin()).query()?;
        let counts = listed
            .iter()
            .filter_map(|one| shards::name::split(&one.contents.name));
        let counts = counts.collect::<HashMap<_, _>>();
        for database in std::mem::take(&mut parts) {
            let shards = counts.get(&*database.name).map_or(1, |part| part.shards);
            parts.extend(Part::all(shards).map(|part| connection::Database {
                name: name(part, &database.name),
                schema: database.schema.clone(),
            }));
        }
        Ok(parts)
    }

    /// Puts a database on the list, together with its shards.
    pub(super) fn list(&self, name: &str, schema: &SchemaName, shards: u16) -> Result<(), Error> {
        let parts = Part::all(shards).map(|part| admin::Database {
            name: part.name(name),
            schema: schema.clone(),
        });
        admin::Database::push_all(parts, &self.internal_admin())?;
        Ok(())
    }

    /// Takes a database off the list, together with its shards. Returns whether it was there.
    pub(crate) fn take_off_list(&self, name: &str) -> Result<bool, Error> {
        let admin = self.internal_admin();
        let Some(found) = admin::Database::load(name, &admin)? else {
            return Ok(false);
        };
        let list = admin::Database::collection_name();
        let mut transaction = Transaction::delete(list.clone(), found.header.try_into()?);
        for (_, header) in listed_shards(&self.shared.admin(), name)? {
            transaction.push(Operation::delete(list.clone(), header));
        }
        transaction.apply(&admin)?;
        Ok(true)
    }

    /// Puts every database on the list whose files are there, but for what is left of a creation, or of restoring one,
    /// that was cut short.
    pub(super) fn list_found(&self) -> Result<(), Error> {
        let store = &self.shared.store;
        let mut parts = Vec::new();
        for name in store.databases()? {
            if name == ADMIN_DATABASE_NAME || self.is_listed(&name)? {
                continue;
            }
            let database = store.database(&name)?;
            if !found::is_unfinished(&database)? {
                parts.push((name, found::holds_documents(&database)?));
            }
        }
        // The first part of a database says how many shards it has: one with documents, or else a shard.
        let order = |(name, holds_documents): &(String, bool)| {
            (
                shards::name::plain(name).to_owned(),
                !holds_documents,
                shards::name::shard(name).is_none(),
            )
        };
        crate::sort::sort_by(&mut parts, |a, b| order(a).cmp(&order(b)));
        for (name, holds_documents) in parts {
            if !self.is_listed(&name)? {
                self.list_by_part(&name, holds_documents)?;
            }
        }
        Ok(())
    }

    /// Lists the database of which a part was found. Other parts that are lost are listed as well, so that using them fails.
    fn list_by_part(&self, name: &str, holds_documents: bool) -> Result<(), Error> {
        let (store, path) = (&self.shared.store, self.shared.path.join(name));
        let skip = |error| if holds_documents { Err(error) } else { Ok(()) };
        let plain = shards::name::plain(name);
        if self.is_listed(plain)? {
            return skip(Error::UnlistedDatabase { path });
        }
        let Some(schema) = found::schema_of(&store.database(name)?, &self.shared.schemas())? else {
            return skip(Error::UnknownSchema { path });
        };
        let shards = shards::name::shard(name).map_or(1, |part| part.shards);
        for part in Part::all(shards).map(|part| part.name(plain)) {
            if store.database_exists(&part)? {
                // All parts are filled before the first one is finished.
                let part = store.database(&part)?;
                if found::is_unfinished(&part)? {
                    found::note_unfinished(&part, false)?;
                }
            } else if !holds_documents {
                return Ok(());
            }
        }
        self.list(plain, &schema, shards)
    }
}
