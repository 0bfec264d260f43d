//! Overwrite protection for backups. The file `backup-lineage` records the backups that this data directory made or was
//! restored from, and a location with any other backup is refused.
//!
//! A storage writes to a backup location only if it descends from the last backup there. Otherwise a server on an empty volume would
//! replace or prune the good backups of the real one. The file belongs to the folder and not to a database, so that it is copied and
//! rolled back with the data, and is not replicated.

use std::collections::{BTreeMap, VecDeque};

use bonsaidb_core as core;
use serde::{Deserialize, Serialize};

use crate::database_name::LINEAGE_FILE as FILE;
use crate::sync::lock;
use crate::{Error, Result, Storage};

/// The contents of the file, as JSON.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Lineage {
    /// By repository id: the numbers and manifest ids of the last backups that this storage descends
    /// from.
    #[serde(rename = "series")]
    pub repositories: BTreeMap<String, BTreeMap<u32, String>>,
    /// The manifest ids of this storage's last replaceable backups, oldest first.
    pub replaceable: VecDeque<String>,
    /// Whether a backup of BonsaiDb 0.5 was restored. Those have no id.
    #[serde(rename = "has_published")]
    pub has_v05: bool,
}

impl Lineage {
    /// Reads the file. A missing or damaged file is an empty lineage.
    pub fn read(storage: &Storage) -> Result<Self> {
        let folder = storage.store().folder();
        let bytes = folder
            .read_file(FILE)
            .map_err(|error| Error::io_at(&folder.locate(FILE), &error))?;
        Ok(bytes
            .and_then(|bytes| serde_json::from_slice(&bytes).ok())
            .unwrap_or_default())
    }

    /// Changes the file, durably.
    pub fn update(storage: &Storage, change: impl FnOnce(&mut Self)) -> Result<()> {
        if storage.is_read_only() {
            return Err(bonsaidb_store::Error::ReadOnly.into());
        }
        let _writing = lock(&storage.state.backup_locks.lineage);
        let mut lineage = Self::read(storage)?;
        change(&mut lineage);
        let folder = storage.store().folder();
        let json = serde_json::to_vec(&lineage).map_err(std::io::Error::from)?;
        folder
            .replace_file(FILE, &json)
            .map_err(|error| Error::io_at(&folder.locate(FILE), &error))
    }

    /// Logs a failure to record a restore, which has already taken effect.
    pub fn warn_if_unrecorded(recorded: Result<()>) {
        if let Err(error) = recorded {
            tracing::warn!(
                %error,
                "the backup is restored, but the lineage was not recorded: choose another \
                 location for new backups"
            );
        }
    }
}

/// Returns the epoch of the admin database, which distinguishes this storage from a new one in the same folder.
pub fn epoch(storage: &Storage) -> u64 {
    storage.registry().admin().transaction_log.epoch
}

/// The error of a storage that does not descend from the last backup in a location.
pub fn foreign_backup(storage: &Storage) -> Error {
    if storage.is_node() {
        let text = "the last backup in this location is of another node or another storage, and \
                    is left unchanged: a location belongs to one node, so make the backup on that \
                    node, or choose another location";
        return core::Error::invalid_request(text).into();
    }
    let text = "the last backup in this location is of another storage, or of a later state of \
                this one, and is left unchanged: check that the right folder is open, restore \
                that backup first, or choose another location";
    core::Error::invalid_request(text).into()
}
