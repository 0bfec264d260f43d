//! Backup retention: prunes old backups, and collects unreferenced objects.

use std::collections::HashSet;

use super::UnreadableBackup;
use super::archive::{Archive, Damage, ObjectId};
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

/// Removes the [replaceable](Manifest::is_replaceable) backups before `newest`, and those with a damaged manifest. If
/// `newest` is incomplete, the last complete one stays.
pub(super) fn remove_replaced(archive: Archive<'_>, newest: &Manifest) -> Result<()> {
    if !archive.can_remove()? {
        return Ok(());
    }
    let (mut replaced, mut needed) = (HashSet::new(), HashSet::new());
    add_needed(archive, newest.number, &mut needed)?;
    let (mut has_complete, mut are_readable) = (newest.is_complete(), true);
    for number in archive.backups()?.into_iter().rev() {
        let is_replaced = number < newest.number
            && match Manifest::load(archive, number) {
                Ok(backup) if !has_complete && backup.is_complete() => {
                    has_complete = true;
                    false
                }
                Ok(backup) => backup.is_replaceable,
                Err(error) => Damage::is_permanent_error(&error),
            };
        if is_replaced {
            replaced.insert(number);
        } else {
            are_readable &= add_needed(archive, number, &mut needed).is_ok();
        }
    }
    archive.retain_backups(&|number| !replaced.contains(&number))?;
    if are_readable {
        archive.retain_objects(&|name| needed.contains(&name))?;
    }
    Ok(())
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
