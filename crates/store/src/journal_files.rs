//! Discovery, naming and deletion of [journal](crate::Journal) files: the unsynced redo logs that databases keep beside
//! the WAL.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use crate::error::Result;
use crate::fs::{Folder, OpenMode, WAL_FOLDER};
use crate::options::Options;
use crate::sync::lock;

/// The limit on the start of a file: the length of a name, and the name.
const NAME_BYTES_MAX: u64 = 256;

/// The journal files in the WAL's folder.
pub(crate) struct JournalFiles {
    folder: Arc<dyn Folder>,
    read_only: bool,
    /// The names of the databases that have journal files.
    pub(crate) databases: Mutex<BTreeSet<String>>,
    /// The paths of the files with an unreadable sector, if the options accept their loss.
    pub(crate) unreadable: Vec<String>,
}

impl JournalFiles {
    /// Finds the journals that an earlier run has left.
    pub(crate) fn find(folder: &Arc<dyn Folder>, options: &Options) -> Result<Self> {
        let (files, mut names) = (folder.names(WAL_FOLDER)?, BTreeSet::new());
        let (accepts_loss, mut unreadable) = (options.accept_missing_log, Vec::new());
        let limit = if accepts_loss {
            u64::MAX
        } else {
            NAME_BYTES_MAX
        };
        for file in files.iter().filter(|file| file.starts_with("keys-")) {
            let path = format!("{WAL_FOLDER}/{file}");
            let read = || folder.read_start(&path, limit);
            let bytes = match read().or_else(|_| read()) {
                // A lack of file descriptors or permissions is no damage.
                Err(_) if accepts_loss && folder.open(&path, OpenMode::Read).is_ok() => {
                    unreadable.push(path);
                    continue;
                }
                bytes => bytes.map_err(|source| folder.error("read", &path, source))?,
            };
            if let Some([length, rest @ ..]) = bytes.as_deref()
                && let Some(Ok(name)) = rest.get(..usize::from(*length)).map(str::from_utf8)
                && (0..2).any(|side| journal_path(name, side) == path)
            {
                names.insert(name.to_owned());
            }
        }
        Ok(Self {
            folder: Arc::clone(folder),
            read_only: options.read_only,
            databases: Mutex::new(names),
            unreadable,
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
