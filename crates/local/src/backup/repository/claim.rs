//! Writer fencing for a repository of incremental backups. Only the instance that made the last backup, or was restored
//! from it, may add the next, and only one at a time.
//!
//! Locations have no atomic creation, so concurrent storages are fenced by what they list after writing:
//!
//! 1. Before anything else, a storage stores a *claim* on a number that is greater than all backups and all claims of others.
//! 2. It proceeds, and later commits, only while no other storage has a claim on that number or a greater one, and no
//!    backup was added.
//!
//! So of two storages at least one sees the other. A claim that a crash leaves only makes another storage skip a number.

use bonsaidb_core as core;
use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_store::environment;

use super::archive::{Archive, CLAIMS, Damage, ObjectId, at, format_number};
use super::dedup::DedupWriter;
use super::manifest::Manifest;
use super::marks;
use crate::backup::compat_v05;
use crate::backup::lineage::{Lineage, foreign_backup};
use crate::backup::location::ObjectStore;
use crate::backup::source::local_snapshot::read_marks;
use crate::{Error, Result, Storage};

/// The number of repositories in the lineage. A program may use a new folder for each backup.
const REPOSITORIES_MAX: usize = 1024;

/// The number of replaceable backups in the lineage.
const REPLACEABLE_MAX: usize = 256;

/// A claim on the number of the next backup: an empty object named `NUMBER-CLAIMANT`.
pub(super) struct Claim<'a> {
    storage: &'a Storage,
    /// The id of the storage. Several processes may share a read-only one, so each of its claims adds a random suffix.
    claimant: String,
    pub number: u32,
    /// The last backup when the claim was made.
    last: Option<u32>,
}

impl<'a> Claim<'a> {
    /// Claims the next number, if the storage descends from the last backup.
    pub fn take(storage: &'a Storage, archive: Archive<'_>) -> Result<Self> {
        let backups = archive.backups()?;
        check_descendant(storage, archive, &backups)?;
        let (id, last) = (storage.unique_id(), backups.last().copied());
        let id = if storage.is_read_only() {
            format!("{id}-{:016x}", environment::random())
        } else {
            id.to_string()
        };
        let mut number = last.unwrap_or(0).max(latest_foreign_claim(archive, &id)?.0);
        loop {
            number = number.checked_add(1).ok_or_else(concurrent_backup)?;
            archive
                .objects
                .store(at(CLAIMS), &format!("{}-{id}", format_number(number)), &[])?;
            // In a tie, the greater id claims again, so that one of the two succeeds.
            if !matches!(
                latest_foreign_claim(archive, &id)?,
                (other, rival) if other == number && rival < id
            ) {
                break;
            }
        }
        let claim = Self {
            storage,
            claimant: id,
            number,
            last,
        };
        claim.check(archive).map(|()| claim)
    }

    /// Fails if another storage has claimed or added a backup meanwhile.
    fn check(&self, archive: Archive<'_>) -> Result<()> {
        // Claims first: a storage removes its own only after it has added the backup.
        let (rival, _) = latest_foreign_claim(archive, &self.claimant)?;
        if rival >= self.number || archive.backups()?.last().copied() > self.last {
            return Err(concurrent_backup());
        }
        Ok(())
    }

    /// Commits the backup, whose objects are all stored.
    pub fn commit(
        self,
        archive: Archive<'_>,
        manifest: &mut Manifest,
        dedup: &mut DedupWriter<'_>,
    ) -> Result<()> {
        manifest.is_recorded = true;
        let mut name = manifest.store(dedup)?;
        self.check(archive)?;
        // Record it before the commit, so that no crash leaves a backup that its storage does not know.
        let recorded = Lineage::update(self.storage, |lineage| {
            record(lineage, &manifest.repository, self.number, name);
            if manifest.is_replaceable {
                if lineage.replaceable.len() >= REPLACEABLE_MAX {
                    lineage.replaceable.pop_front();
                }
                lineage.replaceable.push_back(name.to_string());
            }
        });
        if recorded.is_err() {
            manifest.is_recorded = false;
            name = manifest.store(dedup)?;
        }
        archive.add(self.number, name)?;
        // Copies of one folder have the same id, and do not see each other's claims.
        match archive.manifest(self.number) {
            Ok(stored) if stored == name => {}
            Ok(_) => return Err(concurrent_backup()),
            Err(error) if Damage::is_permanent_error(&error) => return Err(error),
            Err(error) => tracing::warn!(%error, "the backup is added, but was not read back"),
        }
        let is_later = |claim: &str| parse(claim).is_none_or(|(number, _)| number > self.number);
        if let Err(error) = archive.objects.retain(at(CLAIMS), &is_later) {
            tracing::warn!(%error, "failed to remove the claims of earlier backups");
        }
        Ok(())
    }
}

/// Records that the storage descends from a backup. The previous one is retained, in case this one is never committed.
fn record(lineage: &mut Lineage, repository: &str, number: u32, name: ObjectId) {
    if lineage.repositories.len() >= REPOSITORIES_MAX
        && !lineage.repositories.contains_key(repository)
    {
        lineage.repositories.pop_first(); // The marks still identify its last backup.
    }
    let known = lineage
        .repositories
        .entry(repository.to_owned())
        .or_default();
    known.retain(|other, _| *other < number);
    while known.len() > 1 {
        known.pop_first();
    }
    known.insert(number, name.to_string());
}

/// Lets a restored storage continue the repository, even if it was restored from an older backup.
pub(super) fn record_restore(
    storage: &Storage,
    archive: Archive<'_>,
    repository: &str,
) -> Result<()> {
    let mut backups = archive.backups()?.into_iter().rev();
    match backups.find_map(|number| Some((number, archive.manifest(number).ok()?))) {
        Some((number, name)) => {
            Lineage::update(storage, |lineage| record(lineage, repository, number, name))
        }
        None => Ok(()),
    }
}

/// Fails unless the storage made the last of `backups`, or was restored while that was the last.
pub(super) fn check_descendant(
    storage: &Storage,
    archive: Archive<'_>,
    backups: &[u32],
) -> Result<()> {
    let lineage = Lineage::read(storage)?;
    // A first backup would hide one of 0.5 from restores.
    if backups.is_empty() && !lineage.has_v05 && has_v05_backup(archive)? {
        return Err(foreign_backup(storage));
    }
    let mut has_unknown = false;
    for &number in backups.iter().rev() {
        let is_recorded = |name: ObjectId| {
            lineage
                .repositories
                .values()
                .any(|known| known.get(&number) == Some(&name.to_string()))
        };
        if let Ok(name) = archive.manifest(number) {
            if is_recorded(name) {
                return Ok(());
            }
            has_unknown = true;
        }
        let manifest = match Manifest::load(archive, number) {
            // The previous backup identifies the owner.
            Err(error) if Damage::is_permanent_error(&error) => continue,
            Err(error) if Damage::of(&error) == Some(&Damage::NoKey) => {
                return Err(foreign_backup(storage));
            }
            manifest => manifest?,
        };
        // The folder is a stale copy if it knows only earlier backups, or a different one with this number.
        let is_stale = manifest.is_recorded
            && match lineage.repositories.get(&manifest.repository) {
                Some(known) => known.keys().all(|known| *known <= number),
                // It also is if it predates the repository, unless only the lineage file was lost.
                None => !has_mark(storage, &manifest)?,
            };
        return if manifest.is_made_by(storage) && !is_stale {
            Ok(())
        } else {
            Err(foreign_backup(storage))
        };
    }
    // No manifest is readable. A storage that can record its backups would know its own.
    if has_unknown && !storage.is_read_only() {
        return Err(foreign_backup(storage));
    }
    Ok(())
}

fn has_v05_backup(archive: Archive<'_>) -> Result<bool> {
    match compat_v05::exists(archive.objects) {
        Err(_) if archive.was_probed()? => Ok(false),
        exists => exists,
    }
}

/// Returns the numbers that are claimed. A commit removes its claim, if the location can.
pub(super) fn claimed(objects: &dyn ObjectStore) -> Result<Vec<u32>> {
    let claims = objects.stored(at(CLAIMS))?;
    let parsed = claims.iter().filter_map(|claim| parse(claim));
    Ok(parsed.map(|(number, _)| number).collect())
}

/// Whether the administration database has the mark of a backup.
fn has_mark(storage: &Storage, manifest: &Manifest) -> Result<bool> {
    let mut databases = manifest.databases.iter();
    let Some(admin) = databases.find(|database| database.name == ADMIN_DATABASE_NAME) else {
        return Ok(false);
    };
    let snapshot = storage.store().database(ADMIN_DATABASE_NAME)?.snapshot()?;
    Ok(marks::is_descendant(
        &read_marks(&snapshot, &manifest.repository)?,
        admin,
    ))
}

/// Returns the greatest claim of any storage but `id`, or the number 0.
fn latest_foreign_claim(archive: Archive<'_>, id: &str) -> Result<(u32, String)> {
    let claims = archive.objects.stored(at(CLAIMS))?;
    let foreign = claims
        .iter()
        .filter_map(|claim| parse(claim))
        .filter(|(_, other)| *other != id);
    Ok(foreign
        .max()
        .map(|(number, rival)| (number, rival.to_owned()))
        .unwrap_or_default())
}

fn parse(claim: &str) -> Option<(u32, &str)> {
    let (number, id) = claim.split_once('-')?;
    Some((number.parse().ok()?, id))
}

fn concurrent_backup() -> Error {
    let text = "another storage adds backups to this location, too: give each storage its own";
    core::Error::invalid_request(text).into()
}
