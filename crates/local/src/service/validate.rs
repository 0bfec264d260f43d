//! The validation of documents that untrusted clients write: they must deserialize as the collection's type, and be
//! indexable. One bad document would make lists and views fail for every user.

use bonsaidb_core::transaction::{Command, Operation};
use bonsaidb_core::{Error, Result};
use bonsaidb_engine::{Engine, user_code};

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
        // The engine checks the result of a field update.
        Command::Modify(_)
        | Command::Validate(_)
        | Command::Read(_)
        | Command::Delete { .. }
        | Command::Check { .. } => return Ok(()),
    };
    let checked = user_code::call("deserialization", || {
        engine.schematic.check_document(collection, id, contents)
    });
    checked.map_err(|error| Error::InvalidDocument {
        collection: collection.clone(),
        reason: error.to_string(),
    })?;
    engine.writer.check_indexable(collection, id, contents)
}
