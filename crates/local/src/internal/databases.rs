//! [`Databases`]: the databases of a storage, by name.

use std::sync::Arc;

use bonsaidb_core::schema::{SchemaName, Schematic};

use crate::catalog::CatalogEntry;
use crate::{Database, Result, Storage};

/// The databases of a storage, as this node's catalog lists them. Servers know them by name, and not by type.
#[derive(Clone, Copy, Debug)]
pub struct Databases<'a>(pub &'a Storage);

impl Databases<'_> {
    /// Returns the catalog entries in the order of their ids. No id is used twice.
    pub fn catalog_entries(self) -> Result<Vec<(u64, CatalogEntry)>> {
        self.0.catalog_entries()
    }

    /// Returns whether the catalog has a database or shard.
    pub fn contains(self, name: &str) -> Result<bool> {
        self.0.catalog().contains(name)
    }

    /// Returns a schema of this program.
    pub fn registered_schema(self, name: &SchemaName) -> Option<Arc<Schematic>> {
        self.0.schema(name).ok()
    }

    /// Opens a database or shard, without waiting for the lease.
    pub fn open_local(self, name: &str) -> Result<Database> {
        self.0.open_local(name)
    }

    /// Whether this storage lets the leader of a cluster run a step. It has no say in a schema that it lacks.
    pub fn declares_step(self, schema: &SchemaName, step: &str) -> bool {
        self.registered_schema(schema).is_none_or(|schema| {
            !self.0.state.configuration.defer_steps
                && schema.steps().iter().any(|known| known.name == step)
        })
    }

    /// Returns a database, if it is open already and has run its steps. It never blocks.
    #[cfg(feature = "async")]
    pub fn if_open(self, name: &str) -> Option<Database> {
        crate::shards::unsupported::check_not_shard(name).ok()?;
        self.0
            .try_database(name)
            .filter(|database| !database.state.has_due_steps())
    }

    /// Opens up to `open_databases_max` databases, so that their steps run and their indexes are built before the first request.
    pub fn open_all(self, is_stopping: impl Fn() -> bool) {
        let count_max = self.0.state.configuration.open_databases_max;
        for entry in self.0.catalog().entries().iter().flatten().take(count_max) {
            // The first request reports a failure, and so does `serve`.
            drop(
                self.0
                    .open_by_name(&entry.name)
                    .map(|open| open.run_due_steps()),
            );
            if is_stopping() {
                return;
            }
        }
    }

    /// Encrypts the plaintext databases that require encryption, and logs failures.
    #[cfg(feature = "encryption")]
    pub fn encrypt_all(self) {
        crate::catalog::encryption::encrypt_all(&self.0.catalog());
    }
}
