//! Encryption of a database's files: opening, creating and key rotation.

use std::borrow::Cow;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::{DELETED_FILE, DatabaseFiles};
use crate::encryption;
use crate::encryption::MasterKeys;
use crate::error::{Error, Result, WRITE};
use crate::fs::{Backing, DATA_FILE, NEXT_FILE, OpenMode};
use crate::sync::write;
use crate::wal::Record;

impl DatabaseFiles {
    /// Wraps a file for decryption if it is encrypted.
    pub(super) fn decrypted(&self, path: &str, file: Arc<dyn Backing>) -> Result<Arc<dyn Backing>> {
        if !self.io("read", path, encryption::is_encrypted(&*file))? {
            return Ok(file);
        }
        self.is_encrypted.store(true, Ordering::Release);
        let opened = self.keys()?.open_file(file);
        opened.map_err(|source| self.key_error("read", path, source))
    }

    fn key_error(&self, action: &'static str, path: &str, source: io::Error) -> Error {
        if source.kind() == io::ErrorKind::InvalidData {
            return self.decrypt_error(source.to_string());
        }
        self.folder.error(action, path, source)
    }

    /// Initializes encryption on a new file, if `is_encrypted`.
    pub(super) fn init_encryption(
        &self,
        path: &str,
        file: Arc<dyn Backing>,
        is_encrypted: bool,
    ) -> Result<Arc<dyn Backing>> {
        if !is_encrypted {
            return Ok(file);
        }
        self.io(WRITE, path, self.keys()?.create_file(file))
    }

    /// Returns the master keys, or an error if the store has none.
    pub(crate) fn keys(&self) -> Result<&MasterKeys> {
        let keys = self.keys.as_ref();
        keys.ok_or_else(|| {
            self.decrypt_error(
                "the vault, which has the keys, is not open: it requires the feature `encryption`"
                    .to_owned(),
            )
        })
    }

    fn decrypt_error(&self, detail: String) -> Error {
        Error::Encrypted {
            path: self.data_path(),
            detail,
        }
    }

    /// Decrypts a WAL or journal record.
    pub(crate) fn decrypt(&self, associated: &[u8], encrypted: &[u8]) -> Result<Vec<u8>> {
        let decrypted = self.keys()?.decrypt(associated, encrypted);
        decrypted.map_err(|reason| self.decrypt_error(format!("a WAL record: {reason}")))
    }

    /// Returns whether the file of the database is encrypted.
    pub(crate) fn is_encrypted(&self) -> bool {
        self.is_encrypted.load(Ordering::Acquire)
    }

    /// Rewraps the data keys with the current master key. The caller holds the `file_lock` of an open database, or the
    /// registry slot of a closed one.
    pub(crate) fn renew_keys(&self) -> Result<()> {
        let _is_deleted = write(&self.is_deleted);
        // A pending swap may still be completed, and a pending deletion rolled back.
        for name in [DATA_FILE, NEXT_FILE, DELETED_FILE] {
            if self.exists(name)? {
                // After an interrupted swap, a loss of power could bring back a file with the old key.
                self.folder.sync_folder(&self.subfolder)?;
                self.rewrap_key_of(name)?;
            }
        }
        Ok(())
    }

    pub(crate) fn rewrap_key_of(&self, name: &str) -> Result<()> {
        let path = self.path(name);
        if let Some(file) = self.open_if_exists(name, OpenMode::Write)?
            && self.io("read", &path, encryption::is_encrypted(&*file))?
        {
            let renewed = self.keys()?.rewrap_file_key(&*file);
            renewed.map_err(|source| self.key_error(WRITE, &path, source))?;
        }
        Ok(())
    }

    /// Returns whether the database has a file that is not encrypted.
    #[cfg(feature = "encryption")]
    pub(crate) fn has_plain_file(&self) -> Result<bool> {
        let Some(file) = self.open_data_file(OpenMode::Read)? else {
            return Ok(false);
        };
        Ok(!self.io(
            "read",
            &self.path(DATA_FILE),
            encryption::is_encrypted(&*file),
        )?)
    }

    /// Returns false if one of the two copies of the data key is damaged.
    pub(crate) fn has_intact_key(&self) -> Result<bool> {
        if !self.is_encrypted() {
            return Ok(true);
        }
        let path = self.path(DATA_FILE);
        let file = self.open_data_file(OpenMode::Read)?;
        let file = file.ok_or_else(|| Error::DatabaseNotFound(self.database.clone()))?;
        let is_intact = self.keys()?.has_intact_key(&*file);
        is_intact.map_err(|source| self.key_error("read", &path, source))
    }

    /// Returns the plaintext of a WAL record. An encrypted database accepts only encrypted records.
    pub(crate) fn decrypt_record<'r>(&self, record: &'r Record) -> Result<Cow<'r, [u8]>> {
        match &record.associated {
            None if self.is_encrypted() => {
                Err(self.decrypt_error("a WAL record is not encrypted".to_owned()))
            }
            None => Ok(Cow::Borrowed(&record.content)),
            Some(associated) => self.decrypt(associated, &record.content).map(Cow::Owned),
        }
    }
}
