//! Backup retention: prunes old backups, and collects unreferenced objects.

use std::collections::HashSet;

use super::UnreadableBackup;
use super::archive::{Archive, ObjectId};
use super::manifest::Manifest;
use crate::Result;

/// Retains backups from the newest on, until `count` are readable. Returns the unreadable ones among them.
pub(super) fn keep_last(archive: Archive<'_>, count: usize) -> Result<Vec<UnreadableBackup>> {
    let mut first_kept = u32::MAX;
    let mut readable = 0;
    let mut unreadable = Vec::new();
    let mut needed = HashSet::new();
    for number in archive.backups()?.into_iter().rev() {
        if readable == count {
            break;
        }
        first_kept = number;
        match add_needed(archive, number, &mut needed) {
            Ok(()) => readable += 1,
            Err(error) => unreadable.push(UnreadableBackup::new(number, &error)),
        }
    }
    // References go first, so that no backup outlives its objects.
    archive.retain_backups(&|number| number >= first_kept)?;
    // An unreadable backup may reference any object.
    if unreadable.is_empty() {
        archive.retain_objects(&|name| needed.contains(&name))?;
    }
    unreadable.reverse();
    Ok(unreadable)
}

/// Adds the ids of all objects that a backup references.
pub(super) fn add_needed(
    archive: Archive<'_>,
    number: u32,
    needed: &mut HashSet<ObjectId>,
) -> Result<()> {
    needed.insert(archive.manifest(number)?);
    for run in Manifest::load(archive, number)?.runs() {
        if !needed.contains(&run.list) {
            needed.extend(run.objects(archive)?);
            needed.insert(run.list);
        }
    }
    Ok(())
}
