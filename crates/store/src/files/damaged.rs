//! The crash-safe replacement of a corrupt database file by its repaired copy. The corrupt file is kept under another
//! name.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::{DatabaseFiles, NEW_FILE};
use crate::encryption;
use crate::error::{Error, Result};
use crate::fs::{Backing, DATA_FILE, OpenMode};

/// The name of a replaced damaged file. Later ones get a numeric suffix.
const DAMAGED_FILE: &str = "data.btree.damaged";

impl DatabaseFiles {
    /// Returns whether a crash interrupted the swap between its two renames.
    pub(crate) fn is_being_salvaged(&self) -> Result<bool> {
        Ok(!self.exists(DATA_FILE)? && self.exists(NEW_FILE)? && self.exists(DAMAGED_FILE)?)
    }

    /// Returns the name that the next damaged file gets, and that of the last one.
    fn damaged_names(&self) -> Result<(String, Option<String>)> {
        let (mut name, mut last) = (DAMAGED_FILE.to_owned(), None);
        let mut number = 1;
        while self.exists(&name)? {
            number += 1;
            last = Some(name);
            name = format!("{DAMAGED_FILE}-{number}");
        }
        Ok((name, last))
    }

    /// Opens a file that may be damaged. Rolls back an interrupted swap first.
    pub(crate) fn open_damaged(&self) -> Result<Arc<dyn Backing>> {
        self.settle_swap()?;
        if self.is_being_salvaged()?
            && let Some(last) = self.damaged_names()?.1
        {
            self.rename(&last, DATA_FILE)?;
        }
        if !self.exists(DATA_FILE)? {
            return Err(Error::DatabaseNotFound(self.database.clone()));
        }
        let path = self.path(DATA_FILE);
        let file = self.open_file(DATA_FILE, OpenMode::Read)?;
        let keys = self.keys.as_ref();
        if let Some(file) = keys.and_then(|keys| keys.open_file(Arc::clone(&file)).ok()) {
            self.is_encrypted.store(true, Ordering::Release);
            return Ok(file);
        }
        // If the disk cannot read the beginning, the rest may be intact.
        match encryption::is_encrypted(&*file) {
            Ok(true) => self.decrypted(&path, file),
            _ => Ok(file),
        }
    }

    /// Removes an unfinished replacement. If that fails, the next opening does it.
    pub(crate) fn remove_salvaged(&self) {
        // Without a database file, it is the evidence of an interrupted swap.
        if matches!(self.exists(DATA_FILE), Ok(true)) {
            let _ = self.remove_if_exists(NEW_FILE);
        }
    }

    /// Swaps in the replacement, and returns the new path of the damaged file.
    pub(crate) fn install_salvaged(&self) -> Result<PathBuf> {
        let (name, _) = self.damaged_names()?;
        self.rename(DATA_FILE, &name)?;
        if let Err(error) = self.rename(NEW_FILE, DATA_FILE) {
            if matches!(self.exists(DATA_FILE), Ok(false)) {
                // If this fails as well, the next call does it.
                let _ = self.rename(&name, DATA_FILE);
            }
            return Err(error);
        }
        Ok(self.folder.locate(&self.path(&name)))
    }
}
