//! Verification of incremental backups: reads all their data, and reports the backups that cannot be restored.

use std::collections::HashMap;

use super::archive::{Archive, Damage, ObjectId};
use super::manifest::Manifest;
use super::run::{Run, RunReader};
use crate::{Error, Result};

/// A backup that is partly or wholly unreadable.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("backup {number}: {detail}")]
#[cfg_attr(feature = "shared", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub struct UnreadableBackup {
    /// The number of the backup.
    pub number: u32,
    /// Whether objects are permanently damaged or missing. Otherwise the location has failed or the key is missing, and
    /// a retry may succeed.
    pub is_damaged: bool,
    /// The first error, as text.
    pub detail: String,
}

impl UnreadableBackup {
    pub(super) fn new(number: u32, error: &Error) -> Self {
        Self {
            number,
            is_damaged: Damage::is_permanent_error(error),
            detail: error.to_string(),
        }
    }
}

/// The result for each run, by its list object. Backups share most runs.
type RunResults = HashMap<ObjectId, Result<(), UnreadableBackup>>;

/// Reads all backups.
pub(super) fn verify(archive: Archive<'_>) -> Result<Vec<UnreadableBackup>> {
    let mut known = RunResults::new();
    let backups = archive.backups()?;
    if backups.is_empty() {
        return Err(Error::NoBackup);
    }
    Ok(backups
        .into_iter()
        .filter_map(|number| verify_one(archive, number, &mut known).err())
        .collect())
}

fn verify_one(
    archive: Archive<'_>,
    number: u32,
    known: &mut RunResults,
) -> Result<(), UnreadableBackup> {
    let unreadable = |error| UnreadableBackup::new(number, &error);
    let manifest = Manifest::load(archive, number).map_err(unreadable)?;
    for database in &manifest.databases {
        for run in database.all_runs() {
            let read = || read(archive, run).map_err(unreadable);
            let found = known.entry(run.list).or_insert_with(read).clone();
            found.map_err(|former| UnreadableBackup {
                number,
                detail: format!("database `{}`: {}", database.name, former.detail),
                ..former
            })?;
        }
    }
    Ok(())
}

fn read(archive: Archive<'_>, run: &Run) -> Result<()> {
    let mut changes = RunReader::new(archive, run)?;
    while changes.next()?.is_some() {}
    Ok(())
}
