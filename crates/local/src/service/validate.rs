//! The validation of documents that untrusted clients write: they must deserialize as the collection's type, and be
//! indexable. One bad document would make lists and views fail for every user.

use bonsaidb_core::document::{BorrowedDocument, DocumentId};
use bonsaidb_core::schema::CollectionName;
use bonsaidb_core::transaction::{Command, Operation};
use bonsaidb_core::{Error, Result};
use bonsaidb_engine::{Engine, user_code, views};

/// Fails unless the document of an operation decodes, and can be indexed.
pub(super) fn validate(
    engine: &Engine,
    Operation {
        collection,
        command,
    }: &Operation,
) -> Result<()> {
    let (id, contents) = match command {
        Command::Insert { id, contents } => (id.as_ref(), contents),
        Command::Update { header, contents } => (Some(&header.id), contents),
        Command::Overwrite { id, contents } => (Some(id), contents),
        Command::Delete { .. } | Command::Check { .. } => return Ok(()),
    };
    let checked = user_code::call("deserialization", || {
        engine.schematic.check_document(collection, id, contents)
    });
    let checked = checked
        .map_err(|error| error.to_string())
        .and_then(|()| check_indexable(engine, collection, id, contents));
    checked.map_err(|reason| Error::InvalidDocument {
        collection: collection.clone(),
        reason,
    })
}

/// Maps a long document at once: a key that is too long would make a lazy view incomplete.
fn check_indexable(
    engine: &Engine,
    collection: &CollectionName,
    id: Option<&DocumentId>,
    contents: &[u8],
) -> Result<(), String> {
    const LONG_BYTES: usize = 64 << 10;
    if contents.len() < LONG_BYTES {
        return Ok(());
    }
    let first = || engine.schematic.next_id_for_collection(collection, None);
    let id = id
        .cloned()
        .map_or_else(|| user_code::call("finding the first id", first), Ok);
    let document = BorrowedDocument::new(id.map_err(|error| error.to_string())?, contents);
    let mut views = engine
        .views()
        .filter(|view| view.name.collection == *collection && !view.policy.is_eager());
    // A map function that fails is the fault of the program, and is reported by queries.
    let excess = views.find_map(|view| {
        let serialized = engine.schematic.view_by_name(&view.name).ok()?;
        let emissions = views::map(serialized, &view.name, &document).ok()?;
        let reason = emissions.key_limit_error(view.layout, &document.header.id)?;
        Some(format!("view `{}`: {reason}", view.name))
    });
    excess.map_or(Ok(()), Err)
}
