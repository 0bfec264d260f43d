//! The comparison that a database makes before it changes anything: when it opens, and when its node begins to lead.

use bonsaidb_core as core;
use bonsaidb_core::schema::Schematic;
use bonsaidb_store::Snapshot;

use super::steps::renamed;
use super::{changed_key, compare, refuse};
use crate::catalog::step_records::StepRecords;
use crate::catalog::stored_schema::StoredSchema;
use crate::schema_change::{Consequence, SchemaChange};
use crate::{Error, Result};

/// Fails if the schema is refused. The inner error is that of listing the indexes, which a later repair may rebuild.
pub(crate) fn at_opening(
    database: &str,
    snapshot: &Snapshot,
    schematic: &Schematic,
    steps: &StepRecords,
) -> Result<core::Result<Vec<SchemaChange>>> {
    steps.check_names(schematic)?;
    let mut stored = StoredSchema::read_collections(snapshot, Some(schematic))?;
    stored.steps.clone_from(steps);
    let listed = stored.read_indexes(snapshot);
    let mut changes = compare(&stored, schematic);
    // So an unchanged schema reads no page of documents.
    if !changes.is_empty() {
        stored.find_empty(snapshot);
        changes = compare(&stored, schematic);
    }
    for collection in &renamed(&stored, schematic).collections {
        if let Ok(definition) = schematic.collection(&collection.name)
            && let Some(former) = changed_key(collection, definition)
        {
            return Err(Error::ChangedPrimaryKey {
                database: database.to_owned(),
                collection: collection.name.clone(),
                former: Box::new(former.clone()),
                wanted: Box::new(definition.layout.clone()),
            });
        }
    }
    refuse(database, &changes)?;
    Ok(listed.map(|()| changes).map_err(Into::into))
}

pub(crate) fn log(database: &str, changes: &[SchemaChange]) {
    for change in changes {
        match change.consequence {
            // The build logs itself.
            Consequence::IndexBuilt => {}
            Consequence::Rewrite | Consequence::Information => {
                tracing::info!(db.namespace = database, "{change}");
            }
            _ => tracing::warn!(db.namespace = database, "{change}"),
        }
    }
}
