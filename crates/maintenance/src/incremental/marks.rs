//! Rollback detection for incremental backups. Each backup writes a random token (*mark*) into the database. If the
//! next backup does not find it, the files were replaced, and it copies everything.
//!
//! Changes are found by transaction id. If the folder is replaced by an older copy, other transactions reuse these ids.
//! Such a database lacks the mark, which is written after the snapshot.
//!
//! Each repository has a row with two marks: that of its last backup, and that of the backup in progress, which may be
//! interrupted.

use std::io;

use bonsaidb_core::hex;
use bonsaidb_engine::Engine;
use bonsaidb_local::Error;
use bonsaidb_store::{Read, Scope, Snapshot};

use super::manifest::StoredDatabase;
use crate::Result;

/// Maps a repository id to its marks, separated by a space.
const MARKS_TABLE: &str = "backups";

/// Returns a random mark or repository id.
pub(super) fn random() -> Result<String> {
    let mut random = [0; 16];
    getrandom::fill(&mut random).map_err(|error| Error::Io(io::Error::other(error)))?;
    Ok(hex::encode(&random))
}

/// Whether the snapshot descends from a backed-up state.
pub(super) fn is_descendant(
    snapshot: &Snapshot,
    repository: &str,
    state: &StoredDatabase,
) -> Result<bool> {
    let (Some(table), Some(mark)) = (snapshot.find_table(MARKS_TABLE, Scope::Node), &state.mark)
    else {
        return Ok(false);
    };
    match snapshot
        .get(table, repository.as_bytes())
        .map_err(Error::from)
    {
        Err(error) if error.is_damaged_value() => Ok(false),
        marks => Ok(marks?.is_some_and(|marks| {
            let mut marks = marks.split(|byte| *byte == b' ');
            marks.any(|found| found == mark.as_bytes())
        })),
    }
}

/// Writes and returns the mark of a snapshot, and makes both durable. `last` is the database in the last backup, if
/// that is an ancestor.
pub(super) fn write(
    engine: &Engine,
    snapshot: &Snapshot,
    repository: &str,
    last: Option<&StoredDatabase>,
) -> Result<String> {
    // The backup includes buffered entries. After a crash without the mark, the next backup reads all entries.
    engine.key_value.flush()?;
    let former = last.and_then(|last| Some((last.mark.clone()?, last.transaction)));
    let mark = match &former {
        Some((mark, transaction)) if *transaction == snapshot.sequence().as_u64() => {
            return Ok(mark.clone());
        }
        _ => random()?,
    };
    let marks = former.map_or_else(|| mark.clone(), |(former, _)| format!("{former} {mark}"));
    let marks = marks.into_bytes();
    engine.store.derive(|plan| {
        let table = plan.table(MARKS_TABLE, Scope::Node)?;
        plan.put(table, repository.as_bytes().to_vec(), marks.clone());
        Ok::<_, Error>(())
    })?;
    engine.store.flush()?;
    Ok(mark)
}
