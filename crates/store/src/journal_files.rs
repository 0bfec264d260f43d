//! Discovery, naming and deletion of [journal](crate::Journal) files: the unsynced redo logs that databases keep beside
//! the WAL.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use crate::error::Result;
use crate::fs::{Folder, WAL_FOLDER};
use crate::sync::lock;

/// The journal files in the WAL's folder.
pub(crate) struct JournalFiles {
    folder: Arc<dyn Folder>,
    read_only: bool,
    /// The names of the databases that have journal files.
    pub(crate) databases: Mutex<BTreeSet<String>>,
}

impl JournalFiles {
    /// Finds the journals that an earlier run has left.
    pub(crate) fn find(folder: &Arc<dyn Folder>, read_only: bool) -> Result<Self> {
        let (files, mut names) = (folder.names(WAL_FOLDER)?, BTreeSet::new());
        for file in files.iter().filter(|file| file.starts_with("keys-")) {
            let path = format!("{WAL_FOLDER}/{file}");
            let failed = |source| folder.error("read", &path, source);
            if let Some([length, rest @ ..]) = folder.read_file(&path).map_err(failed)?.as_deref()
                && let Some(Ok(name)) = rest.get(..usize::from(*length)).map(str::from_utf8)
                && (0..2).any(|side| journal_path(name, side) == path)
            {
                names.insert(name.to_owned());
            }
        }
        Ok(Self {
            folder: Arc::clone(folder),
            read_only,
            databases: Mutex::new(names),
        })
    }

    /// Removes a database's journal files durably.
    pub(crate) fn remove(&self, name: &str) -> Result<()> {
        if !self.read_only && lock(&self.databases).contains(name) {
            (0..2).try_for_each(|side| self.folder.remove_if_exists(&journal_path(name, side)))?;
            self.folder.sync_folder(WAL_FOLDER)?;
            lock(&self.databases).remove(name);
        }
        Ok(())
    }
}

pub(crate) fn journal_path(database: &str, side: usize) -> String {
    format!(
        "{WAL_FOLDER}/keys-{:032x}-{side}.journal",
        twox_hash::XxHash3_128::oneshot(database.as_bytes())
    )
}
