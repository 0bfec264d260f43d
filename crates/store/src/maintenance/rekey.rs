//! Encryption of an existing database, and master key rotation.
//!
//! Both must remove the old bytes from the database files and from the WAL.

use std::sync::Arc;

use super::{OnProgress, compact};
use crate::error::Error;
use crate::fs::LOG_FOLDER;
use crate::instance::Inner;
use crate::registry::Shared;
use crate::sync::lock;
use crate::wal::Client;

/// Encrypts a database. A crash leaves it as it was, or encrypted.
///
/// The WAL comes first, because a retry is triggered only by a plaintext file. Segments that busy or unopenable
/// databases retain are removed after their next checkpoint.
pub(crate) fn encrypt(
    inner: &Inner,
    store: &Shared,
    progress: OnProgress<'_>,
) -> Result<(), Error> {
    inner.encrypt_streams()?;
    renew_log(store, |inner| {
        if let Ok(_maintenance) = inner.checkpointer.maintenance.try_lock() {
            return flush(inner);
        }
        inner.checkpointer.request_checkpoint();
        Ok(())
    })?;
    if let Some(entries) = inner.raft_log() {
        entries.discard_interrupted_copy(&inner.files, None);
    }
    compact::compact(inner, true, progress)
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
        let _maintenance = lock(&inner.checkpointer.maintenance);
        inner.files.renew_keys()?;
    }
    let is_renewed = renew_log(store, |inner| {
        let _maintenance = lock(&inner.checkpointer.maintenance);
        flush(inner)
    })?;
    if is_renewed {
        return Ok(());
    }
    Err(Error::Encrypted {
        path: store.folder.locate(LOG_FOLDER),
        detail:
            "it has records that need a former master key, of databases that could not be opened"
                .to_owned(),
    })
}

fn flush(inner: &Inner) -> Result<(), Error> {
    // A suspended database has everything in its file.
    if !inner.pipeline.is_suspended() {
        inner.checkpointer.flush_locked()?;
    }
    match inner.raft_log() {
        Some(entries) => entries.release(inner.pipeline.stored_index(), u64::MAX),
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
