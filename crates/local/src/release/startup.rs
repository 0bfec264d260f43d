//! The report of a server at its start: the databases that it cannot open, and the collections that it cannot read.

use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::schema::{CollectionName, Schematic};
use bonsaidb_engine::tables::table_name;
use bonsaidb_store::{self as store, Direction, Read, Scope, Snapshot};

use super::RecordedDatabase;
use crate::description::format_ids;
use crate::documents::{Packing, packed};
use crate::{Consequence, Error, Result, Storage, user_code};

/// The number of documents that are tried at each end of a collection. With growing ids, those are the oldest and the newest.
const SAMPLE_DOCUMENTS: usize = 4;

/// Logs the problems of each database on this node. It reads a few pages of each collection, so call it in the background.
pub fn log_problems(storage: &Storage, is_stopping: impl Fn() -> bool) {
    let databases = storage.catalog().databases().into_iter().flatten();
    for database in databases.filter(|database| database.name != ADMIN_DATABASE_NAME) {
        match log_database(storage, &database.name) {
            _ if is_stopping() => return,
            // A node is still getting this replica.
            Err(Error::MissingDatabase { .. }) if storage.is_node() => {}
            Err(error) => {
                let name = database.name;
                tracing::error!(db.namespace = name, %error, "the database cannot be read");
            }
            Ok(()) => {}
        }
    }
}

fn log_database(storage: &Storage, name: &str) -> Result<()> {
    let recorded = RecordedDatabase::read(storage, name)?;
    let schematic = storage.registry().schema(&recorded.schema).ok();
    let preview = recorded.preview(schematic.as_deref());
    // An opening logs its own changes.
    let is_open = storage.registry().slots.try_database(name).is_some();
    for finding in &preview.changes {
        let message = &finding.message;
        match finding.consequence {
            Consequence::Refused => {
                tracing::error!(db.namespace = name, "the database is refused: {message}");
            }
            Consequence::Unreadable if !is_open => tracing::warn!(db.namespace = name, "{message}"),
            _ => {}
        }
    }
    for step in preview.steps.iter().filter(|step| step.error.is_some()) {
        tracing::error!(
            db.namespace = name,
            "step `{}` has failed, and `schema check` shows why: mend it, or start with \
             `defer_steps()` and repair the data",
            step.name
        );
    }
    let Some(schematic) = schematic.filter(|_| preview.opens) else {
        return Ok(());
    };
    let mut unread = schematic.collections().collect::<Vec<_>>();
    // A pending step may be the repair.
    let parts = recorded.parts.iter();
    for (part, _) in parts.filter(|(_, part)| part.steps.pending(&schematic).next().is_none()) {
        let snapshot = storage.catalog().stored(part)?.snapshot()?;
        for collection in std::mem::take(&mut unread) {
            let Some(id) = find_unreadable(&snapshot, &schematic, collection)? else {
                unread.push(collection);
                continue;
            };
            // The error itself may quote the document.
            tracing::warn!(
                db.namespace = name,
                db.collection.name = %collection,
                "this program cannot read document {} of collection `{collection}`, and perhaps \
                 others. `verify` counts them and shows why. Give a new field a default, or \
                 convert the documents with `previous`",
                format_ids(&snapshot, collection, &id, 1)
            );
        }
    }
    Ok(())
}

/// Tries a few documents, since descriptions do not show every change of a type. Returns the id of one that fails.
fn find_unreadable(
    snapshot: &Snapshot,
    schematic: &Schematic,
    collection: &CollectionName,
) -> Result<Option<DocumentId>> {
    let Some(table) = snapshot.find_table(&table_name(collection), Scope::Replicated) else {
        return Ok(None);
    };
    let packing = Packing::for_reading(snapshot, collection);
    for direction in [Direction::Ascending, Direction::Descending] {
        let rows = snapshot.range(table, store::ALL_KEYS, direction)?;
        for row in rows.take(SAMPLE_DOCUMENTS) {
            let (id, row) = row?;
            let document = packed::document(snapshot, &packing, &row, (&*id).try_into()?)?;
            let decode = || schematic.check_document(collection, None, &document.contents);
            if user_code::call("deserialization", decode).is_err() {
                return Ok(Some(document.header.id));
            }
        }
    }
    Ok(None)
}
