//! A damaged file, and the one that is saved of it and takes its place. The damaged one is kept under another name.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::{DATA_FILE, Files, NEW_FILE};
use crate::encryption;
use crate::engine::Engine;
use crate::error::Error;
use crate::folder::{Backing, OpenMode};

/// What a damaged file is called once another one has taken its place; a number follows from the second on.
const DAMAGED_FILE: &str = "data.redb.damaged";

impl Files {
    /// Whether a damaged file was set aside, and the one that was saved of it did not take its place.
    pub(crate) fn is_being_salvaged(&self) -> Result<bool, Error> {
        Ok(!self.exists(DATA_FILE)? && self.exists(NEW_FILE)? && self.exists(DAMAGED_FILE)?)
    }

    /// The name that the next damaged file gets, and that of the last one.
    fn damaged_names(&self) -> Result<(String, Option<String>), Error> {
        let (mut name, mut last) = (DAMAGED_FILE.to_owned(), None);
        let mut number = 1;
        while self.exists(&name)? {
            number += 1;
            last = Some(std::mem::replace(
                &mut name,
                format!("{DAMAGED_FILE}-{number}"),
            ));
        }
        Ok((name, last))
    }

    /// Opens a file that may be damaged. One that was set aside gets its place back if no other one has taken it.
    pub(crate) fn open_damaged(&self) -> Result<Arc<dyn Backing>, Error> {
        if self.is_being_salvaged()?
            && let Some(last) = self.damaged_names()?.1
        {
            self.rename(&last, DATA_FILE)?;
        }
        if !self.exists(DATA_FILE)? {
            return Err(Error::DatabaseNotFound(self.database.clone()));
        }
        let path = self.path(DATA_FILE);
        let file = self.io("open", &path, self.folder.open(&path, OpenMode::Read))?;
        let keys = self.keys.as_ref();
        if let Some(file) = keys.and_then(|keys| keys.open_file(Arc::clone(&file)).ok()) {
            self.is_encrypted.store(true, Ordering::Release);
            return Ok(file);
        }
        // If the disk cannot read the beginning, the rest may be whole.
        match encryption::is_encrypted(&*file) {
            Ok(true) => self.decrypted(&path, file),
            _ => Ok(file),
        }
    }

    /// Makes the file that is to take the place of a damaged one.
    pub(crate) fn create_salvaged(&self) -> Result<Arc<Engine>, Error> {
        self.create_file(NEW_FILE, self.is_encrypted())
    }

    /// Removes that file, which was not finished. If that fails, opening does it.
    pub(crate) fn remove_salvaged(&self) {
        // Without the other one it says that this was set aside.
        if matches!(self.exists(DATA_FILE), Ok(true)) {
            let _ = self.remove_if_there(NEW_FILE);
        }
    }

    /// Puts that file in the place of the damaged one, which gets another name. Returns where that is now.
    pub(crate) fn adopt_salvaged(&self) -> Result<PathBuf, Error> {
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
