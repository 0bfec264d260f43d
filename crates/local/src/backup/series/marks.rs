//! Marks: random texts by which a database is recognized as the successor of a state that was backed up.
//!
//! What has changed since is known by the ids of transactions. But if the folder is replaced by an older copy and goes on from there, other
//! transactions get the same ids. Such a database lacks the mark, which is written after the state was read.
//!
//! Each series has a row with two marks: that of its last backup, and that of the one that is being added, which may be interrupted.

use std::io;
use std::sync::Arc;

use bonsaidb_core::hex;
use bonsaidb_store::{Read, Scope, Snapshot};

use super::manifest::StoredDatabase;
use crate::Error;
use crate::registry::OpenDatabase;

/// The table of the marks: what a series is called in its manifests -> its marks, with a space between them.
const MARKS_TABLE: &str = "backups";

/// Returns a new text, for a mark or a series.
pub(super) fn random() -> Result<String, Error> {
    let mut random = [0; 16];
    getrandom::fill(&mut random).map_err(|error| Error::Io(io::Error::other(error)))?;
    Ok(hex::encode(&random))
}

/// Whether a database has been in a state that a backup of the series has.
pub(super) fn is_successor(
    snapshot: &Snapshot,
    series: &str,
    state: &StoredDatabase,
) -> Result<bool, Error> {
    let (Some(table), Some(mark)) = (snapshot.find_table(MARKS_TABLE, Scope::Node), &state.mark)
    else {
        return Ok(false);
    };
    match snapshot.get(table, series.as_bytes()).map_err(Error::from) {
        Err(error) if error.is_damaged_value() => Ok(false),
        marks => Ok(marks?.is_some_and(|marks| {
            let mut marks = marks.split(|byte| *byte == b' ');
            marks.any(|found| found == mark.as_bytes())
        })),
    }
}

/// Returns the mark of the state of a snapshot. The next backup finds it after a crash as well, and then everything that the state had. `last`
/// is what the last backup has, if that is a former state.
pub(super) fn make(
    data: &Arc<OpenDatabase>,
    snapshot: &Snapshot,
    series: &str,
    last: Option<&StoredDatabase>,
) -> Result<String, Error> {
    // A backup has keys that are in memory alone. After a crash without the mark, the next one looks at all of them.
    data.key_value.write_all()?;
    let former = last.and_then(|last| Some((last.mark.clone()?, last.transaction)));
    let mark = match &former {
        Some((mark, transaction)) if *transaction == snapshot.sequence().as_u64() => {
            return Ok(mark.clone());
        }
        _ => random()?,
    };
    let marks = former
        .map(|(mark, _)| mark)
        .into_iter()
        .chain([mark.clone()]);
    let marks = marks.collect::<Vec<_>>().join(" ").into_bytes();
    data.store.derive(|plan| {
        let table = plan.table(MARKS_TABLE, Scope::Node)?;
        plan.put(table, series.as_bytes().to_vec(), marks.clone());
        Ok::<_, Error>(())
    })?;
    data.store.flush()?;
    Ok(mark)
}
