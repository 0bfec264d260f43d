//! [`Task`]: the maintenance that an owner does for a guest, because it needs the files.

use std::path::PathBuf;

use bonsaidb_core as core;
use serde::{Deserialize, Serialize};

use crate::Result;

/// Each is the method of the same name. A text is the name of a database.
#[derive(Serialize, Deserialize)]
pub enum Task {
    /// Reads the stored descriptions, for a guest without types.
    Describe(String),
    /// Reads what `schema check` compares.
    RecordedSchema(String),
    SchemaChanges(String),
    WaitForSteps(String),
    Verify(Option<String>),
    Backup(PathBuf, BackupTask),
    EncryptsBackups,
    DatabasesElsewhere,
}

/// An operation on a folder of backups.
#[derive(Serialize, Deserialize)]
pub enum BackupTask {
    Replace,
    Add { is_plain: bool },
    CheckLineage,
    List,
    Verify,
    KeepLast(usize),
}

impl Task {
    /// Returns the task on a location, if that is a folder. Any other is code of the guest's program.
    pub fn backup(folder: Option<PathBuf>, task: BackupTask) -> Result<Self> {
        let text = "while another process owns a shared storage, its backups must be in a folder";
        let folder = folder.ok_or_else(|| core::Error::unsupported(text))?;
        Ok(Self::Backup(std::path::absolute(folder)?, task))
    }
}
