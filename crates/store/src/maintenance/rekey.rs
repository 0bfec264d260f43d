//! Encrypting a database that was not, and giving up master keys.
//!
//! Either way what was written before must not be needed any more, nor be there: neither in files of databases nor in
//! the log.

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
/// The log comes first: as long as the file is not encrypted, all of this is done again. What the log keeps for other databases,
/// which are busy or cannot be opened, goes when these have written it to their files.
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

/// Has everything that is encrypted need the current master key alone.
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

/// Begins another segment, and has `flush` write what each database has in the former ones to its file. Returns whether these are
/// removed.
fn renew_log(
    store: &Shared,
    flush: impl Fn(&Arc<Inner>) -> Result<(), Error>,
) -> Result<bool, Error> {
    let Some(log) = store.log() else {
        return Ok(true);
    };
    for inner in store.open_databases() {
        // A record that is just being made may have the former key; and what no thread waits for would be written to
        // the next segment.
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
