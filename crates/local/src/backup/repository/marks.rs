//! Rollback detection for incremental backups. Each backup writes a random token (*mark*) into the database. If the
//! next backup does not find it, the files were replaced, and it copies everything.
//!
//! Changes are found by transaction id, but a backup also has buffered key-value changes, which have no id yet. An
//! older copy of the database lacks the mark, which is written after the snapshot and those changes.
//!
//! Each repository has a row with two marks: that of its last backup, and that of the backup in progress, which may be
//! interrupted.

use std::io;

use bonsaidb_core::internal::support::hex;

use super::manifest::StoredDatabase;
use crate::backup::source::Source;
use crate::{Error, Result};

/// Returns a random mark or repository id.
pub(super) fn random() -> Result<String> {
    let mut random = [0; 16];
    getrandom::fill(&mut random).map_err(|error| Error::Io(io::Error::other(error)))?;
    Ok(hex::encode(&random))
}

/// Whether a snapshot with these marks, which spaces separate, descends from a backed-up state.
pub(super) fn is_descendant(marks: &[u8], state: &StoredDatabase) -> bool {
    let mut marks = marks.split(|byte| *byte == b' ');
    state
        .mark
        .as_ref()
        .is_some_and(|mark| marks.any(|found| found == mark.as_bytes()))
}

/// Writes and returns the mark of a snapshot, and makes both durable. `last` is the database in the last backup, if
/// that is an ancestor.
pub(super) fn write(
    source: &Source,
    repository: &str,
    last: Option<&StoredDatabase>,
) -> Result<String> {
    // The backup includes buffered entries. After a crash without the mark, the next backup reads all entries.
    source.flush_keys()?;
    let former = last.and_then(|last| Some((last.mark.clone()?, last.transaction)));
    let mark = match &former {
        Some((mark, transaction))
            if *transaction == source.info().transaction
                && source.dirty_keys().next().is_none() =>
        {
            return Ok(mark.clone());
        }
        _ => random()?,
    };
    let marks = former.map_or_else(|| mark.clone(), |(former, _)| format!("{former} {mark}"));
    source.write_marks(repository, marks.as_bytes())?;
    Ok(mark)
}
