//! The list of databases: one document for each in the administration database.

use std::sync::Arc;

use bonsaidb_core::admin::{self, ADMIN_DATABASE_NAME};
use bonsaidb_core::schema::{NamedCollection, SchemaName, Schematic, SerializedCollection};

use bonsaidb_store::Database;

use crate::config::{ProgressListener, VerificationProgress};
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

    /// Puts a database on the list.
    pub(super) fn list(&self, name: &str, schema: SchemaName) -> Result<(), Error> {
        let name = name.to_owned();
        admin::Database { name, schema }.push_into(&self.internal_admin())?;
        Ok(())
    }

    /// Takes a database off the list.
    pub(super) fn take_off_list(&self, name: &str) -> Result<(), Error> {
        let admin = self.internal_admin();
        if let Some(found) = admin::Database::load(name, &admin)? {
            found.delete(&admin)?;
        }
        Ok(())
    }

    /// Puts every database on the list whose files are there, but for what is left of a creation, or of restoring one,
    /// that was cut short.
    pub(super) fn list_found(&self) -> Result<(), Error> {
        let store = &self.shared.store;
        for name in store.databases()? {
            if name == ADMIN_DATABASE_NAME || self.is_listed(&name)? {
                continue;
            }
            let database = store.database(&name)?;
            if found::is_unfinished(&database)? {
                continue;
            }
            if let Some(schema) = found::schema_of(&database, &self.shared.schemas())? {
                self.list(&name, schema)?;
            } else if found::holds_documents(&database)? {
                let path = self.shared.path.join(&name);
                return Err(Error::UnknownSchema { path });
            }
        }
        Ok(())
    }
}
