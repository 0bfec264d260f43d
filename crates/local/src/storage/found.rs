//! Checks of a storage's folder for files that are unlisted, foreign or unfinished.

use std::path::Path;
use std::sync::Arc;

use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_core::schema::{CollectionName, SchemaName, Schematic};
use bonsaidb_engine::tables::{META_TABLE, collection_of, has_rows};
use bonsaidb_store::{Database, Folder, Read, Scope, Store};

use crate::Error;
use crate::database::stored_schema;

/// Refuses a folder of the published BonsaiDb 0.5, which would look like one without databases.
pub(super) fn refuse_published(folder: &dyn Folder) -> Result<(), Error> {
    let path = folder.locate("");
    let at = |error| Error::io_at(&path, &error);
    let is_ours = folder.exists(&format!("{ADMIN_DATABASE_NAME}/data.redb"));
    if is_ours.map_err(at)? {
        return Ok(());
    }
    let is_published = |file: &String| file.ends_with(".nebari") || file == "_transactions";
    for name in folder.list("").map_err(at)? {
        // What cannot be listed is no folder of a database.
        let files = folder.list(&name).unwrap_or_default();
        if files.iter().any(is_published) {
            return Err(Error::PublishedFormat { path });
        }
    }
    Ok(())
}

/// Refuses a storage whose databases are there without the one that lists them: a new list would be
/// empty, and new databases would take the places of the old ones.
pub(super) fn refuse_without_list(store: &Store, path: &Path) -> Result<(), Error> {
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

/// The row of the meta table that a database has as long as it is filled for the first time.
const UNFINISHED_KEY: &[u8] = b"unfinished";

/// Takes note that a database is not whole, or that it is now.
pub(super) fn note_unfinished(database: &Database, is_unfinished: bool) -> Result<(), Error> {
    database.transact(|plan| {
        let meta = plan.table(META_TABLE, Scope::Replicated)?;
        if is_unfinished {
            plan.put(meta, UNFINISHED_KEY.to_vec(), Vec::new());
        } else {
            plan.delete(meta, UNFINISHED_KEY.to_vec());
        }
        Ok::<_, Error>(())
    })?;
    Ok(())
}

/// Whether a crash has left the database before it was whole.
pub(super) fn is_unfinished(database: &Database) -> Result<bool, Error> {
    let snapshot = database.snapshot()?;
    let Some(meta) = snapshot.find_table(META_TABLE, Scope::Replicated) else {
        return Ok(false);
    };
    Ok(snapshot.get(meta, UNFINISHED_KEY)?.is_some())
}

/// Whether there is anything in a database that a user has put there.
pub(super) fn holds_documents(database: &Database) -> Result<bool, Error> {
    let snapshot = database.snapshot()?;
    for (name, table) in snapshot.tables() {
        if collection_of(name).is_some() && has_rows(&snapshot, table)? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The schema of a database that is not on the list, as it says itself. Files of earlier versions do
/// not: theirs is the only one with all of their collections, if there is one.
pub(super) fn schema_of(
    database: &Database,
    schemas: &[Arc<Schematic>],
) -> Result<Option<SchemaName>, Error> {
    let snapshot = database.snapshot()?;
    if let Some(schema) = stored_schema(&snapshot, database.name())? {
        return Ok(Some(schema));
    }
    let collections = snapshot
        .tables()
        .filter_map(|(name, _)| collection_of(name))
        .collect::<Vec<CollectionName>>();
    if collections.is_empty() {
        return Ok(None);
    }
    let has_all = |schema: &&Arc<Schematic>| {
        let is_known = |name| schema.collections().any(|known| known == name);
        collections.iter().all(is_known)
    };
    let mut fitting = schemas.iter().filter(has_all);
    Ok(match (fitting.next(), fitting.next()) {
        (Some(schema), None) => Some(schema.name.clone()),
        _ => None,
    })
}
