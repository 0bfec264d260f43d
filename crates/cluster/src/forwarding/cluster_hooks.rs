//! The cluster's implementation of the hooks that a leader's engine calls: for its share of ids, and before a step.

use bonsaidb_core::schema::{Collection, CollectionName, SchemaName};
use bonsaidb_core::{Result, admin};
use bonsaidb_engine::{ClusterHooks, IdShare};

use super::Forwarder;
use crate::catalog::ADMIN_GROUP;

impl ClusterHooks for Forwarder {
    fn id_share(&self, database: &str, collection: &CollectionName) -> Result<IdShare> {
        let catalog = self.groups.catalog();
        let id = catalog
            .id(database)
            .ok_or_else(|| self.unavailable(database))?;
        // The ids of databases are those of their groups, which have 32 bits. Epochs already keep them apart.
        if id == ADMIN_GROUP && *collection == admin::Database::collection_name() {
            return Ok(IdShare::All);
        }
        // The catalog may name a generation that the running group is not part of.
        let running = self.groups.group(id);
        let term = running.map_or_else(
            |_| self.node.first_term(&catalog, id),
            |running| running.floor.term,
        );
        let share = self.node.file().state.lineage.id_share(term);
        share.ok_or_else(|| self.unavailable(database))
    }

    fn confirm_step(&self, schema: &SchemaName, step: &str) -> Result<()> {
        self.ask_for_step(schema, step)
    }
}
