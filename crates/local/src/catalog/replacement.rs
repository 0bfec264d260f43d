//! The distinction between a deleted database and one that a restore replaces, which any node can make.

use bonsaidb_core::connection::Connection;
use bonsaidb_core::schema::NamedCollection;
use bonsaidb_core::{Error, admin, serialization};
use bonsaidb_engine::kv::{KEYS_TABLE, row_key_of};
use bonsaidb_engine::tables::read_row;

use super::{Catalog, CatalogEntry};
use crate::Result;
use crate::host::{Host, REPLICATION};

/// The namespace of `_admin` that has a key for each database of an unfinished restore.
pub const JOURNAL_NAMESPACE: &str = "_restore";

impl<H: Host> Catalog<'_, H> {
    /// Whether a restore supplies the next database of this name. In doubt, none does.
    pub(crate) fn has_replacement(&self, name: &str) -> bool {
        // A node may learn of the deletion only after the restore has finished.
        self.is_restoring(name).unwrap_or(false) || self.is_restored(name).unwrap_or(false)
    }

    /// Calls `open`. A database that is missing because a restore replaces it is reported as unavailable.
    pub(crate) fn unless_restoring<T>(
        &self,
        name: &str,
        open: &dyn Fn() -> Result<T>,
    ) -> Result<T> {
        match open() {
            Err(crate::Error::Core(Error::DatabaseNotFound(_))) => {
                if self.has_replacement(name) {
                    return Err(being_restored(name).into());
                }
                open() // A restore may have just finished.
            }
            opened => opened,
        }
    }

    fn is_restoring(&self, name: &str) -> Result<bool> {
        let key = row_key_of(Some(JOURNAL_NAMESPACE), name)?;
        let admin = self.registry.admin().store.snapshot()?;
        Ok(read_row(&admin, KEYS_TABLE, &key)?.is_some())
    }

    fn is_restored(&self, name: &str) -> Result<bool> {
        if !REPLICATION {
            return Ok(false);
        }
        let admin = self.host.internal_admin();
        let Some(listed) = admin::Database::load(name, &admin)? else {
            return Ok(false);
        };
        let Some(entry) = admin
            .collection::<admin::Database>()
            .get(&listed.header.id)?
        else {
            return Ok(false);
        };
        Ok(serialization::from_slice::<CatalogEntry>(&entry.contents)?.is_restored)
    }
}

/// The error of a request between the deletion of a database and the end of its restore.
pub fn being_restored(name: &str) -> Error {
    Error::unavailable(format!(
        "database `{name}` is being restored: try again later, or repeat the restore if it was \
         interrupted"
    ))
}
