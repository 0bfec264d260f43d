//! Backup retention: prunes old backups, and collects unreferenced objects.

use std::collections::HashSet;

use super::archive::{Archive, Damage, ObjectId, object_error};
use super::manifest::Manifest;
use super::{UnreadableBackup, claim};
use crate::backup::lineage::Lineage;
use crate::{Result, Storage};

/// Retains backups from the newest on, until `count` are readable and not replaceable. Returns the unreadable ones among them.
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
            Ok(backup) => readable += usize::from(!backup.is_replaceable),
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

/// Removes the [replaceable](Manifest::is_replaceable) backups before `newest`. If that is incomplete, the last complete
/// one stays. So does an unreadable one, unless the lineage shows that it is replaceable.
pub(super) fn remove_replaced(
    storage: &Storage,
    archive: Archive<'_>,
    newest: &Manifest,
) -> Result<()> {
    if !archive.can_remove()? {
        return Ok(());
    }
    // In this order, each listed object of another process belongs to a listed claim or backup.
    let stored = archive.object_ids()?;
    let claimed = claim::claimed(archive.objects)?;
    let backups = archive.backups()?;

    let (mut replaced, mut needed) = (HashSet::new(), HashSet::new());
    add_needed(archive, newest.number, &mut needed)?;
    if let Some(missing) = needed.difference(&stored).next() {
        return Err(object_error(*missing, Damage::Missing));
    }
    let own = Lineage::read(storage)?.replaceable;
    let is_own = |name: ObjectId| own.contains(&name.to_string());
    let mut has_complete = newest.is_complete();
    let mut knows_all_needs = claimed.iter().all(|number| *number <= newest.number);
    for number in backups.into_iter().rev() {
        let is_replaced = number < newest.number
            && match Manifest::load(archive, number) {
                Ok(backup) if !has_complete && backup.is_complete() => {
                    has_complete = true;
                    false
                }
                Ok(backup) => backup.is_replaceable,
                Err(error) => {
                    Damage::is_permanent_error(&error) && archive.manifest(number).is_ok_and(is_own)
                }
            };
        if is_replaced {
            replaced.insert(number);
        } else if let Err(error) = add_needed(archive, number, &mut needed) {
            tracing::warn!(number, %error, "no object is removed while a backup is unreadable");
            knows_all_needs = false;
        }
    }
    archive.retain_backups(&|number| !replaced.contains(&number))?;
    if knows_all_needs {
        archive.retain_objects(&|name| needed.contains(&name) || !stored.contains(&name))?;
    }
    Ok(())
}

/// Adds the ids of all objects that a backup references, and returns its manifest.
pub(super) fn add_needed(
    archive: Archive<'_>,
    number: u32,
    needed: &mut HashSet<ObjectId>,
) -> Result<Manifest> {
    needed.insert(archive.manifest(number)?);
    let manifest = Manifest::load(archive, number)?;
    for run in manifest.runs() {
        if !needed.contains(&run.list) {
            needed.extend(run.objects(archive)?);
            needed.insert(run.list);
        }
    }
    Ok(manifest)
}
