//! The file `backup-lineage`: the backups that this storage has made or was restored from.
//!
//! A storage writes to a backup location only if it descends from the last backup there. Otherwise a server on an empty volume would
//! replace or prune the good backups of the real one. The file belongs to the folder and not to a database, so that it is copied and
//! rolled back with the data, and is not replicated.

use std::collections::{BTreeMap, BTreeSet};

use bonsaidb_core as core;
use serde::{Deserialize, Serialize};

use crate::sync::lock;
use crate::{Error, Storage};

const FILE: &str = "backup-lineage";

/// The contents of the file, as JSON.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Lineage {
    /// For each series, by its id: the numbers and manifest names of the last backups that this storage descends from.
    pub series: BTreeMap<String, BTreeMap<u32, String>>,
    /// The [epochs](Storage::epoch) of the storages whose plain backups were restored into this one.
    pub ancestors: BTreeSet<u64>,
}

impl Lineage {
    /// Reads the file. A missing or damaged one knows no backup.
    pub fn read(storage: &Storage) -> Result<Self, Error> {
        let folder = storage.store().folder();
        let bytes = folder
            .read_file(FILE)
            .map_err(|error| Error::io_at(&folder.locate(FILE), &error))?;
        Ok(bytes
            .and_then(|bytes| serde_json::from_slice(&bytes).ok())
            .unwrap_or_default())
    }

    /// Changes the file, durably.
    pub fn update(storage: &Storage, change: impl FnOnce(&mut Self)) -> Result<(), Error> {
        if storage.is_read_only() {
            return Err(bonsaidb_store::Error::ReadOnly.into());
        }
        let _writing = lock(&storage.backup_turns().lineage);
        let mut lineage = Self::read(storage)?;
        change(&mut lineage);
        let (folder, json) = (
            storage.store().folder(),
            serde_json::to_vec(&lineage).map_err(std::io::Error::from)?,
        );
        folder
            .replace_file(FILE, &json)
            .map_err(|error| Error::io_at(&folder.locate(FILE), &error))
    }
}

impl Storage {
    /// The epoch of the administration database: it tells this storage from a new one in the same folder.
    pub(super) fn epoch(&self) -> u64 {
        self.internal_admin().data.epoch
    }
}

/// The error of a storage that does not descend from the last backup in a location.
pub(super) fn foreign_backup() -> Error {
    let text = "the last backup in this place is of another storage, or of a later state of this one, and is left as it is: check that the \
        right folder is open, restore that backup first, or choose another place";
    core::Error::other("backup", text).into()
}
