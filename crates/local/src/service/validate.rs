//! The validation of documents that untrusted clients write, before their transaction is planned.

use bonsaidb_core::Result;
use bonsaidb_core::transaction::{Command, Operation};
use bonsaidb_engine::Access;

/// Fails unless the document of an operation decodes, and can be indexed.
pub(super) fn validate(
    access: &Access<'_>,
    Operation {
        collection,
        command,
    }: &Operation,
) -> Result<()> {
    let is_foreign = access.caller.is_some_and(|caller| !caller.is_this_program);
    let (id, contents) = match command {
        Command::Insert { id, contents } => (id.as_ref(), contents),
        Command::Update { header, contents } => (Some(&header.id), contents),
        Command::Upsert(upsert) => (upsert.id.as_ref(), &upsert.contents),
        // The engine checks it after its merge with the stored document.
        Command::Save { .. } if is_foreign || access.engine.store.is_replicated() => {
            return Ok(());
        }
        Command::Overwrite { id, contents } | Command::Save { id, contents, .. } => {
            (Some(id), contents)
        }
        // The engine checks the result of a field update.
        Command::Modify(_) | Command::Delete { .. } | Command::Check { .. } => return Ok(()),
    };
    access
        .engine
        .writer
        .check_contents(collection, id, contents)
}
