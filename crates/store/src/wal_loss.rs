//! The check of a store's WAL against its database files, and the acceptance of a loss.
//!
//! A lost or damaged part of the WAL may have had records of any database that was not closed. Accepting the loss marks
//! all of them in the manifest, so that none opens later as if it were complete. An unreadable journal is given up in
//! the same way.

use std::sync::atomic::Ordering;

use bonsaidb_collections::sort;

use crate::error::{Error, Result};
use crate::fs::{WAL_FOLDER, check_name};
use crate::ids::WalTime;
use crate::journal_files::journal_path;
use crate::manifest::ManifestEntry;
use crate::registry::Registry;
use crate::sync::lock;
use crate::wal::Wal;

/// Fails if the WAL is damaged, or ends earlier than a file has seen it end, unless no file needs it or the options accept
/// the loss. Returns the databases for which they do. It reads the header of each file.
pub(crate) fn check_wal(registry: &Registry) -> Result<Vec<String>> {
    let mut databases = Vec::new();
    if let Some(wal) = registry.wal() {
        databases = check(registry, wal)?;
        databases.extend(discard_unreadable_journals(registry, wal)?);
    }
    registry.is_wal_checked.store(true, Ordering::Release);
    Ok(databases)
}

/// Returns the databases whose journals it has removed.
fn discard_unreadable_journals(registry: &Registry, wal: &Wal) -> Result<Vec<String>> {
    let (folder, paths) = (&registry.folder, &registry.journals.unreadable);
    if paths.is_empty() || registry.options.read_only {
        return Ok(Vec::new());
    }
    let mut databases = folder.database_names()?;
    databases.retain(|name| (0..2).any(|side| paths.contains(&journal_path(name, side))));
    mark(registry, wal, &databases)?;
    for path in paths {
        folder.remove_if_exists(path)?;
    }
    folder.sync_folder(WAL_FOLDER)?;
    Ok(databases)
}

fn check(registry: &Registry, wal: &Wal) -> Result<Vec<String>> {
    let (mut databases, mut unreadable) = (Vec::new(), Vec::new());
    let (mut reached, mut failure) = (WalTime::default(), None);
    for name in registry.folder.database_names()? {
        match registry.files(&name).wal_time() {
            Ok(None) => {}
            Ok(Some(time)) => {
                reached = reached.max(time);
                databases.push(name);
            }
            Err(Error::Corrupted { .. }) => unreadable.push(name),
            Err(error)
                if registry.options.accept_missing_log && !error.is_too_many_open_files() =>
            {
                unreadable.push(name);
            }
            // The file may need the WAL, and be readable later or with other keys.
            Err(error) => failure = Some(error),
        }
    }
    if wal.found_end >= Some(reached) && wal.damage().is_none() {
        return Ok(Vec::new());
    }
    failure.map_or(Ok(()), Err)?;
    sort(&mut databases);
    if !databases.is_empty() && !registry.options.accept_missing_log {
        let path = registry.folder.locate(WAL_FOLDER);
        return Err(wal
            .damage()
            .unwrap_or(Error::MissingLog { path, databases }));
    }
    if !registry.options.read_only {
        for name in wal.recovered_names() {
            if check_name(&name).is_ok() && !registry.files(&name).has_data_file()? {
                unreadable.push(name);
            }
        }
        accept(
            registry,
            wal,
            reached,
            &[&databases[..], &unreadable].concat(),
        )?;
    }
    Ok(databases)
}

fn accept(registry: &Registry, wal: &Wal, reached: WalTime, databases: &[String]) -> Result<()> {
    wal.accept_loss(reached);
    if databases.is_empty() {
        return Ok(());
    }
    mark(registry, wal, databases)?;
    wal.rotate()
        .map(drop)
        .map_err(|cause| Error::commit_failed(&databases.join(", "), &cause))
}

/// Records durably that databases may lack their last writes.
fn mark(registry: &Registry, wal: &Wal, databases: &[String]) -> Result<()> {
    let folder = &registry.folder;
    folder
        .create_folder(WAL_FOLDER)
        .map_err(|cause| folder.error("create", WAL_FOLDER, cause))?;
    let mut manifest = lock(&wal.manifest);
    for name in databases {
        let entry = ManifestEntry {
            lacks_wal: true,
            ..manifest.get(name).unwrap_or_default()
        };
        manifest.set(name, Some(entry));
    }
    manifest.sync()?;
    drop(manifest);
    folder.sync_folder(WAL_FOLDER)
}
