//! Encryption of an existing database, and master key rotation.
//!
//! Both must remove the old bytes from the database files and from the WAL.

use std::sync::Arc;

use crate::checkpoint;
use crate::database::{Inner, Progress};
use crate::error::Error;
use crate::log::{Client, LOG_FOLDER};
use crate::maintenance::compact;
use crate::shared::Shared;
use crate::sync::lock;

/// Encrypts a database. A crash leaves it as it was, or encrypted.
///
/// The WAL comes first, because a retry is triggered only by a plaintext file. Segments that busy or unopenable
/// databases retain are removed after their next checkpoint.
pub(crate) fn encrypt(inner: &Inner, store: &Shared, progress: Progress<'_>) -> Result<(), Error> {
    inner.pipeline.encrypt(inner.files.keys()?);
    if let Some(entries) = inner.entries.get() {
        entries.encrypt(inner.files.keys()?);
    }
    renew_log(store, |inner| {
        if let Ok(_maintenance) = inner.maintenance.try_lock() {
            return flush(inner);
        }
        inner.request_checkpoint();
        Ok(())
    })?;
    inner.discard_interrupted_copy(None);
    compact::encrypt(inner, progress)
}

/// Rotates all encrypted files and the WAL to the current master key.
pub(crate) fn renew_keys(store: &Shared) -> Result<(), Error> {
    // Also those that are just being made or deleted: their folders are there, and their slots are locked.
    for name in store.folder_names()? {
        let slot = store.slot(&name)?;
        let slot = lock(&slot);
        let Some(inner) = slot.clone() else {
            store.files(&name).renew_keys()?;
            continue;
        };
        drop(slot);
        let _maintenance = lock(&inner.maintenance);
        inner.files.renew_keys()?;
    }
    let is_renewed = renew_log(store, |inner| {
        let _maintenance = lock(&inner.maintenance);
        flush(inner)
    })?;
    if is_renewed {
        return Ok(());
    }
    Err(Error::Encrypted {
        path: store.locate(LOG_FOLDER),
        detail:
            "it has records that need a former master key, of databases that could not be opened"
                .to_owned(),
    })
}

fn flush(inner: &Inner) -> Result<(), Error> {
    // A suspended database has everything in its file.
    if !inner.pipeline.is_suspended() {
        checkpoint::flush_locked(inner)?;
    }
    match inner.entries.get() {
        Some(entries) => entries.release(inner.stored_index(), u64::MAX),
        None => Ok(()),
    }
}

/// Rotates the WAL, and checkpoints each database with `flush`. Returns whether the old segments are gone.
fn renew_log(
    store: &Shared,
    flush: impl Fn(&Arc<Inner>) -> Result<(), Error>,
) -> Result<bool, Error> {
    let Some(log) = store.log() else {
        return Ok(true);
    };
    for inner in store.open_databases() {
        // Records with the old key may be in admission or unflushed. They must not reach the new segment.
        drop(inner.pipeline.section());
        inner.pipeline.sync()?;
    }
    let segment = log.begin_anew().map_err(|cause| Error::CommitFailed {
        database: LOG_FOLDER.to_owned(),
        cause,
    })?;
    for inner in store.open_databases() {
        flush(&inner)?;
    }
    log.remove_before(segment)
}
