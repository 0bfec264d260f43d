//! The command-line argument that names a backup location, and the backup and restore that use it.

use std::path::PathBuf;

use clap::Subcommand;

use crate::AsyncStorage;
use crate::backup::location::DynLocation;
use crate::{Result, Storage};

/// The location of a backup.
#[derive(Subcommand, Debug)]
pub enum Location {
    /// In a folder or a bucket
    Path {
        /// The folder, or `s3://BUCKET/PREFIX`
        path: PathBuf,
    },
}

impl Location {
    /// Copies all databases to the location.
    ///
    /// # Errors
    ///
    /// Those of [`Storage::backup`].
    pub fn backup(&self, storage: &Storage) -> Result<()> {
        let Self::Path { path } = self;
        storage.backup(&DynLocation::open(path)?)
    }

    /// Restores the databases of a backup.
    ///
    /// # Errors
    ///
    /// Those of [`Storage::restore`].
    pub fn restore(&self, storage: &Storage) -> Result<()> {
        let Self::Path { path } = self;
        storage.restore(&DynLocation::open(path)?)
    }

    /// Copies all databases to the location.
    ///
    /// # Errors
    ///
    /// Those of [`Storage::backup`].
    pub async fn backup_async(&self, storage: &AsyncStorage) -> Result<()> {
        let Self::Path { path } = self;
        storage.backup(DynLocation::open(path)?).await
    }

    /// Restores the databases of a backup.
    ///
    /// # Errors
    ///
    /// Those of [`Storage::restore`].
    pub async fn restore_async(&self, storage: &AsyncStorage) -> Result<()> {
        let Self::Path { path } = self;
        storage.restore(DynLocation::open(path)?).await
    }
}
