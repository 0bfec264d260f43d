//! Disaster recovery for the list of databases: it rebuilds a lost system catalog by scanning the database files in the
//! data directory.

use std::path::Path;
use std::sync::Arc;

use bonsaidb_collections::{IteratorExt, sort_by};
use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_core::schema::{SchemaName, Schematic};
use bonsaidb_engine::stored_schema;
use bonsaidb_engine::tables::{has_rows, stored_collections};
use bonsaidb_store::{Database, Store};

use super::Catalog;
use super::unfinished::{is_unfinished, set_unfinished};
use crate::host::Host;
use crate::shards::{self, Part};
use crate::{Error, Result};

/// Adds every database on disk to the catalog, except the leftovers of an interrupted creation or restore.
pub fn rebuild(catalog: &Catalog<'_, impl Host>) -> Result<()> {
    let store = &catalog.registry.store;
    let mut parts = Vec::new();
    for name in store.databases()? {
        if name == ADMIN_DATABASE_NAME || catalog.contains(&name)? {
            continue;
        }
        let database = store.database(&name)?;
        if !is_unfinished(&database)? {
            parts.push((name, holds_documents(&database)?));
        }
    }
    // The first part decides the shard count. Parts with documents sort first, then shards.
    let order = |(name, holds_documents): &(String, bool)| {
        (
            shards::name::base_name(name).to_owned(),
            !holds_documents,
            shards::name::shard(name).is_none(),
        )
    };
    sort_by(&mut parts, |a, b| order(a).cmp(&order(b)));
    for (name, holds_documents) in parts {
        if !catalog.contains(&name)? {
            insert_by_part(catalog, &name, holds_documents)?;
        }
    }
    Ok(())
}

/// Inserts the database that a part belongs to. Lost parts get entries too, so that using them fails.
fn insert_by_part(
    catalog: &Catalog<'_, impl Host>,
    name: &str,
    holds_documents: bool,
) -> Result<()> {
    let (store, path) = (
        &catalog.registry.store,
        catalog.registry.database_path(name),
    );
    let skip = |error| if holds_documents { Err(error) } else { Ok(()) };
    let base_name = shards::name::base_name(name);
    if catalog.contains(base_name)? {
        return skip(Error::UnlistedDatabase { path });
    }
    let Some(schema) = schema_of(&store.database(name)?, &catalog.registry.schemas())? else {
        return skip(Error::UnknownSchema { path });
    };
    let shards = shards::name::shard(name).map_or(1, |part| part.shards);
    for part in Part::all(shards).map(|part| part.name(base_name)) {
        if store.database_exists(&part)? {
            // All parts are filled before the first one is finished.
            let part = store.database(&part)?;
            if is_unfinished(&part)? {
                set_unfinished(&part, false)?;
            }
        } else if !holds_documents {
            return Ok(());
        }
    }
    catalog.insert(base_name, &schema, shards)
}

/// Refuses a storage with databases but no admin database. With an empty catalog, new databases would replace the old
/// ones.
pub fn check_admin_exists(store: &Store, path: &Path) -> Result<()> {
    if store.database_exists(ADMIN_DATABASE_NAME)? {
        return Ok(());
    }
    let databases = store.databases()?;
    if databases.is_empty() {
        return Ok(());
    }
    Err(Error::MissingList {
        path: path.join(ADMIN_DATABASE_NAME),
        databases,
    })
}

/// Whether a database has any document.
pub(super) fn holds_documents(database: &Database) -> Result<bool> {
    let snapshot = database.snapshot()?;
    for (_, table) in stored_collections(&snapshot) {
        if has_rows(&snapshot, table)? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns the stored schema name of a database. For a salvaged file without one, returns the only schema that has
/// all its collections, if any.
pub(super) fn schema_of(
    database: &Database,
    schemas: &[Arc<Schematic>],
) -> Result<Option<SchemaName>> {
    let snapshot = database.snapshot()?;
    if let Some(schema) = stored_schema(&snapshot, database.name())? {
        return Ok(Some(schema));
    }
    let collections = stored_collections(&snapshot).collect_vec();
    if collections.is_empty() {
        return Ok(None);
    }
    let has_all = |schema: &&Arc<Schematic>| {
        let is_known = |name| schema.collections().any(|known| known == name);
        collections.iter().all(|(name, _)| is_known(name))
    };
    let mut candidates = schemas.iter().filter(has_all);
    Ok(match (candidates.next(), candidates.next()) {
        (Some(schema), None) => Some(schema.name.clone()),
        _ => None,
    })
}
