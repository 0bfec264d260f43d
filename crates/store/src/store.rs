//! A folder of databases: opening, creating, deleting and closing them.

use std::sync::Arc;

use crate::create::create;
use crate::database::Database;
use crate::error::Error;
use crate::files::DATA_FILE;
use crate::folder::Folder;
use crate::load::leave_log;
use crate::log::{LOG_FOLDER, Log};
use crate::maintenance::rekey;
use crate::options::Options;
use crate::pipeline::Stop;
use crate::shared::{Shared, check_name};
use crate::sync::lock;

/// Databases in one folder. Cloning a store is cheap, and clones are the same store.
///
/// It is closed when the last of the store, its databases and their snapshots is dropped; then
/// errors cannot be reported, so prefer [`close`](Self::close).
#[derive(Clone, Debug)]
pub struct Store {
    pub(crate) shared: Arc<Shared>,
}

impl Store {
    /// Opens the store in `folder`. Databases are opened when they are asked for, except after a
    /// crash: then those that are in the log are, which takes time for what is in it.
    ///
    /// Nothing here keeps others from opening the same folder: put a [`Lock`](crate::Lock) into the options.
    ///
    /// # Errors
    ///
    /// [`Error::Io`] when the folder cannot be created or the log cannot be read,
    /// [`Error::MissingLog`], [`Error::NewerFormat`] or [`Error::Corrupted`].
    pub fn open(folder: Arc<dyn Folder>, options: Options) -> Result<Self, Error> {
        let shared = Arc::new(Shared::open(folder, options)?);
        let store = Self { shared };
        store.check_log_is_there()?;
        store.recover()?;
        Ok(store)
    }

    /// Refuses a folder that has lost its log or the end of it, if that had something that no file has;
    /// or goes on without.
    fn check_log_is_there(&self) -> Result<(), Error> {
        let Some(log) = &self.shared.log else {
            return Ok(());
        };
        if self.has_log() {
            return Ok(());
        }
        let mut databases = Vec::new();
        for name in self.databases()? {
            match self.shared.files(&name).needs_log() {
                Ok(true) => databases.push(name),
                // Another program may know what it lacks.
                Err(error @ (Error::Io { .. } | Error::Encrypted { .. })) => return Err(error),
                // What is wrong with the file is reported when it is asked for.
                Ok(false) | Err(_) => {}
            }
        }
        if databases.is_empty() {
            return Ok(());
        }
        if self.shared.options.accept_missing_log {
            if log.is_begun() {
                let is_writing = !self.shared.options.read_only;
                let accepted = is_writing.then(|| log.begin_anew()).transpose();
                return accepted.map(drop).map_err(|cause| Error::CommitFailed {
                    database: databases.join(", "),
                    cause,
                });
            }
            for name in databases.iter().filter(|_| !self.shared.options.read_only) {
                let engine = self.shared.files(name).open(false)?;
                leave_log(&engine)?;
                engine.close(false, true)?;
            }
            return Ok(());
        }
        Err(Error::MissingLog {
            path: self.shared.folder.locate(LOG_FOLDER),
            databases,
        })
    }

    /// Whether there is a log, with its end.
    pub(crate) fn has_log(&self) -> bool {
        let log = self.shared.log.as_ref();
        log.is_some_and(|log| log.is_begun() && !log.lacks_end())
    }

    /// After a crash, opens the databases that are in the log, so that it does not wait for ever
    /// for one that is not asked for. What goes wrong with one is reported when it is asked for.
    fn recover(&self) -> Result<(), Error> {
        if let Some(log) = self.open_logged()?
            && !self.shared.options.has_list
        {
            log.all_are_open(&[]);
        }
        Ok(())
    }

    /// Drops what the log has of deleted databases, and keeps that of those without a file for which `is_lost` is true. Returns their
    /// names. Until they are put back or [given up](Self::give_up_lost), no segment of the log is removed.
    ///
    /// # Errors
    ///
    /// [`Error::Closed`] or [`Error::Io`], and those of `is_lost`.
    pub fn release_log<E: From<Error>>(
        &self,
        mut is_lost: impl FnMut(&str) -> Result<bool, E>,
    ) -> Result<Vec<String>, E> {
        let mut lost = Vec::new();
        if let Some(log) = self.open_logged()? {
            for name in log.found_names() {
                if check_name(&name).is_ok() && !self.database_exists(&name)? && is_lost(&name)? {
                    lost.push(name);
                }
            }
            lost.sort_unstable();
            lost.dedup();
            log.all_are_open(&lost);
        }
        Ok(lost)
    }

    /// Drops what the log has of a database without a file, which the caller has taken off its list.
    pub fn give_up_lost(&self, name: &str) {
        if let Some(log) = self.shared.log() {
            log.forget_found(|found| found == Some(name));
        }
        // One that stays is not applied to the next database of the name, whose salt differs.
        let _ = crate::journal::remove(&self.shared, name);
    }

    /// Opens the databases that are in the log. Returns the log if all are open and it still has records, which no file needs.
    fn open_logged(&self) -> Result<Option<&Log>, Error> {
        let Some(log) = self.shared.log() else {
            return Ok(None);
        };
        if self.shared.options.read_only || !log.has_found() {
            return Ok(None);
        }
        for name in log.found_names() {
            if check_name(&name).is_ok() && self.database_exists(&name)? {
                let _ = self.database(&name);
            }
        }
        if !log.has_found() {
            return Ok(None);
        }
        // What is left is of databases that were deleted or lost, or whose folders have other names now.
        let mut all_are_open = true;
        for name in self.shared.folder_names()? {
            all_are_open &= match self.database_exists(&name) {
                Ok(true) => self.database(&name).is_ok(),
                // Its deletion may be taken back, and what is saved of it may need the log.
                Ok(false) => {
                    let files = self.shared.files(&name);
                    matches!(files.is_being_deleted(), Ok(false))
                        && matches!(files.is_being_salvaged(), Ok(false))
                }
                Err(_) => false,
            };
        }
        Ok(all_are_open.then_some(log))
    }

    /// Opens the database of this name, or creates it. Opening one that is open already costs
    /// nothing; opening one after a crash takes time for reading what is alive in it.
    ///
    /// # Errors
    ///
    /// [`Error::Closed`], [`Error::InvalidName`], [`Error::DatabaseNotFound`] in a read-only
    /// store, [`Error::NewerFormat`], [`Error::Corrupted`] or [`Error::Io`].
    pub fn database(&self, name: &str) -> Result<Database, Error> {
        self.database_or_create(name, false, |_| Ok(()))
    }

    /// Opens the database of this name, or creates it with what `fill` writes to it: a crash, or an error,
    /// leaves all of that or no database. A new one is encrypted if `is_encrypted` says so, or the options.
    ///
    /// # Errors
    ///
    /// Those of [`database`](Self::database), and of `fill`.
    pub fn database_or_create<E: From<Error>>(
        &self,
        name: &str,
        is_encrypted: bool,
        fill: impl FnOnce(&Database) -> Result<(), E>,
    ) -> Result<Database, E> {
        let slot = self.shared.slot(name)?;
        let mut slot = lock(&slot);
        // Close waits for this slot, so either it sees what is opened here or this sees it.
        self.shared.check_open()?;
        if slot.is_none() {
            if !self.shared.options.read_only && !self.database_exists(name)? {
                let is_encrypted = is_encrypted || self.shared.options.encrypts_all;
                create(&self.shared, name, is_encrypted, fill)?;
            }
            *slot = Some(self.shared.open_database(name)?);
        }
        match &*slot {
            Some(inner) => Ok(Database::new(Arc::clone(inner), Arc::clone(&self.shared))),
            None => unreachable!("it was just filled"),
        }
    }

    /// Returns whether there is a database of this name.
    ///
    /// # Errors
    ///
    /// [`Error::Closed`], [`Error::InvalidName`] or [`Error::Io`].
    pub fn database_exists(&self, name: &str) -> Result<bool, Error> {
        self.shared.check_open()?;
        check_name(name)?;
        self.shared.exists(&format!("{name}/{DATA_FILE}"))
    }

    /// Returns whether a database has a file that is not encrypted. Reads its first bytes, without opening the database.
    ///
    /// # Errors
    ///
    /// Those of [`database_exists`](Self::database_exists).
    #[cfg(feature = "encryption")]
    pub fn is_plain_database(&self, name: &str) -> Result<bool, Error> {
        Ok(self.database_exists(name)?
            && !crate::encryption::has_encrypted_file(&*self.shared.folder, name)?)
    }

    /// Returns the names of all databases, sorted. Takes a look at every folder.
    ///
    /// # Errors
    ///
    /// [`Error::Closed`] or [`Error::Io`].
    pub fn databases(&self) -> Result<Vec<String>, Error> {
        self.shared.check_open()?;
        let mut databases = self.shared.database_names()?;
        databases.sort_unstable();
        Ok(databases)
    }

    /// Has everything that is encrypted need the last of the master keys alone: the others can be given up then. Data is
    /// not written again for it, but for what the log has.
    ///
    /// # Errors
    ///
    /// [`Error::Closed`], [`Error::ReadOnly`], [`Error::Encrypted`] or [`Error::Io`]. What was done so far stays so; try again.
    pub fn renew_keys(&self) -> Result<(), Error> {
        self.shared.check_open()?;
        if self.shared.options.read_only {
            return Err(Error::ReadOnly);
        }
        if let Some(log) = &self.shared.log {
            for name in log.found_names() {
                // What the log has of it needs its key until it is opened.
                if self.database_exists(&name)? {
                    self.database(&name)?;
                }
            }
        }
        rekey::renew_keys(&self.shared)
    }

    /// Returns the name of the database that differs from `name` in upper and lower case alone, if there
    /// is one. Where the file system ignores case, both would be in one folder.
    ///
    /// # Errors
    ///
    /// [`Error::Closed`] or [`Error::Io`].
    pub fn namesake(&self, name: &str) -> Result<Option<String>, Error> {
        self.shared.check_open()?;
        let lower = name.to_lowercase();
        for other in self.shared.folder_names()? {
            let is_alike = other != name && other.to_lowercase() == lower;
            if is_alike && self.database_exists(&other)? {
                return Ok(Some(other));
            }
        }
        Ok(None)
    }

    /// Deletes a database. Handles that are open answer with [`Error::DatabaseDeleted`] from here on.
    /// Files in its folder that this crate has not made stay there.
    ///
    /// # Errors
    ///
    /// [`Error::Closed`], [`Error::ReadOnly`], [`Error::InvalidName`], [`Error::DatabaseNotFound`]
    /// or [`Error::Io`].
    pub fn delete_database(&self, name: &str) -> Result<(), Error> {
        self.delete_listed_database(name, || Ok(()))
    }

    /// Deletes a database that is on a list of the caller's. `forget` takes it off that list, durably,
    /// and decides: when it fails, the database is as it was. After a crash
    /// [`finish_deletions`](Self::finish_deletions) asks the list.
    ///
    /// `forget` must not write to the database.
    ///
    /// # Errors
    ///
    /// Those of [`delete_database`](Self::delete_database), and of `forget`.
    pub fn delete_listed_database<E: From<Error>>(
        &self,
        name: &str,
        forget: impl FnOnce() -> Result<(), E>,
    ) -> Result<(), E> {
        let slot = self.shared.slot(name)?;
        let mut slot = lock(&slot);
        self.shared.check_open()?;
        if self.shared.options.read_only {
            return Err(Error::ReadOnly.into());
        }
        if !self.database_exists(name)? {
            return Err(Error::DatabaseNotFound(name.to_owned()).into());
        }
        let log = self.shared.log.as_ref();
        let is_undecided = || log.is_some_and(|log| log.has_failed());
        let closed = self.shared.files(name);
        let files = slot.as_ref().map_or(&closed, |inner| &inner.files);
        files.delete(forget, is_undecided)?;
        if let Some(inner) = slot.take() {
            // Whatever goes wrong in a database that is deleted is of no interest.
            let _ = inner.close(Stop::Deleted);
            if let Some(log) = log {
                log.forget(inner.stream);
                if let Some(entries) = inner.entries.get() {
                    entries.forget();
                }
            }
        }
        // One that could not be opened has not taken its records.
        self.give_up_lost(name);
        // If this fails, the next opening does it.
        let _ = closed.remove();
        Ok(())
    }

    /// Finishes the deletions that a crash cut short: a database that `is_listed` still is there
    /// again, and of others the files are removed.
    ///
    /// # Errors
    ///
    /// [`Error::Closed`], [`Error::ReadOnly`] or [`Error::Io`], and those of `is_listed`.
    pub fn finish_deletions<E: From<Error>>(
        &self,
        mut is_listed: impl FnMut(&str) -> Result<bool, E>,
    ) -> Result<(), E> {
        self.shared.check_open()?;
        if self.shared.options.read_only {
            return Err(Error::ReadOnly.into());
        }
        let mut was_any = false;
        for name in self.shared.folder_names()? {
            let files = self.shared.files(&name);
            if !files.is_being_deleted()? {
                continue;
            }
            was_any = true;
            if !self.database_exists(&name)? && is_listed(&name)? {
                files.restore()?;
            } else {
                files.remove()?;
            }
        }
        if was_any {
            self.recover()?;
        }
        Ok(())
    }

    /// Whether the caller is a child of `fork`, in which everything fails with [`Error::Forked`].
    pub fn is_forked(&self) -> bool {
        self.shared.process.is_forked()
    }

    /// Returns the names of the databases that have a [`Journal`](crate::Journal) on the disk.
    pub fn journaled(&self) -> Vec<String> {
        lock(&self.shared.journaled).iter().cloned().collect()
    }

    /// Returns the folder that the store is in.
    pub fn folder(&self) -> &dyn Folder {
        &*self.shared.folder
    }

    pub(crate) fn shared(&self) -> &Shared {
        &self.shared
    }

    /// Waits for the writes on their way, makes them durable and closes all files. Everything
    /// asked of the store or its databases and snapshots afterwards fails with [`Error::Closed`].
    /// Closing twice is no error.
    ///
    /// # Errors
    ///
    /// The first error met. Everything is closed all the same.
    pub fn close(&self) -> Result<(), Error> {
        self.shared.close()
    }
}
