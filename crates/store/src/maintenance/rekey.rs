//! Encryption of an existing database, and master key rotation.
//!
//! Both must remove the old bytes from the database files and from the WAL.

use std::sync::Arc;

use super::{OnProgress, compact};
use crate::error::{Error, Result};
use crate::fs::WAL_FOLDER;
use crate::instance::Instance;
use crate::registry::Registry;
use crate::sync::lock;
use crate::wal::Wal;

/// Encrypts a database. A crash leaves it as it was, or encrypted.
///
/// The WAL comes first, because a retry is triggered only by a plaintext file. Segments that busy or unopenable
/// databases retain are removed after their next checkpoint.
pub(crate) fn encrypt(inner: &Instance, store: &Registry, progress: OnProgress<'_>) -> Result<()> {
    if inner.files.is_encrypted() {
        // An earlier attempt may have failed to remove the plaintext file.
        store.folder.empty_trash(&inner.files.subfolder)?;
        store.folder.sync_folder(&inner.files.subfolder)?;
    }
    inner.encrypt_streams()?;
    rotate_wal(store, |other| {
        let file_lock = &other.checkpointer.file_lock;
        // Its own checkpoint may be running, as after a recovery. Another database may be busy for hours.
        let file_lock = if other.name == inner.name {
            Some(lock(file_lock))
        } else {
            file_lock.try_lock().ok()
        };
        if file_lock.is_some() {
            return flush(other);
        }
        other.checkpointer.request_checkpoint();
        Ok(())
    })?;
    if let Some(raft_log) = inner.raft_log() {
        raft_log.discard_interrupted_snapshot(&inner.files, None);
    }
    compact::compact(inner, true, progress)?;
    // Busy databases may have released their segments meanwhile.
    store.wal().map_or(Ok(()), Wal::remove_obsolete_durably)
}

/// Rotates all encrypted files and the WAL to the current master key.
pub(crate) fn renew_keys(store: &Registry) -> Result<()> {
    // This includes databases that are being created or deleted: their folders exist, and their slots are locked.
    for name in store.folder.database_names()? {
        let slot = store.slot(&name)?;
        let slot = lock(&slot);
        let Some(inner) = slot.clone() else {
            store.files(&name).renew_keys()?;
            continue;
        };
        drop(slot);
        let _file_lock = lock(&inner.checkpointer.file_lock);
        inner.files.renew_keys()?;
    }
    let is_renewed = rotate_wal(store, |inner| {
        let _file_lock = lock(&inner.checkpointer.file_lock);
        flush(inner)
    })?;
    if is_renewed {
        return Ok(());
    }
    Err(Error::Encrypted {
        path: store.folder.locate(WAL_FOLDER),
        detail: "it has records that need a former master key, of databases that could not be \
                 opened"
            .to_owned(),
    })
}

fn flush(inner: &Instance) -> Result<()> {
    // A suspended database has everything in its file.
    if !inner.pipeline.is_suspended() {
        inner.checkpointer.flush_locked()?;
    }
    match inner.raft_log() {
        Some(raft_log) => raft_log.release(inner.pipeline.stored_index(), u64::MAX),
        None => Ok(()),
    }
}

/// Rotates the WAL, and checkpoints each database with `flush`. Returns whether the old segments were removed.
fn rotate_wal(store: &Registry, flush: impl Fn(&Arc<Instance>) -> Result<()>) -> Result<bool> {
    let Some(wal) = store.wal() else {
        return Ok(true);
    };
    for inner in store.open_databases() {
        // Records with the old key may be in admission or unflushed. They must not reach the new segment.
        drop(inner.pipeline.admission_lock());
        inner.pipeline.sync()?;
    }
    let segment = wal
        .rotate()
        .map_err(|cause| Error::commit_failed(WAL_FOLDER, &cause))?;
    for inner in store.open_databases() {
        flush(&inner)?;
    }
    wal.remove_before(segment)
}
