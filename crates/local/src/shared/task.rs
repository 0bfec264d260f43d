//! [`Task`]: the maintenance that an owner does for a guest, because it needs the files.

use std::path::PathBuf;

use bonsaidb_core as core;
use serde::{Deserialize, Serialize};

use crate::{Result, Storage};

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

    /// Returns the result as JSON.
    pub fn run(self, storage: &Storage) -> Result<Vec<u8>> {
        use bonsaidb_engine::described::DescribedSchema;

        match self {
            Self::Describe(name) => {
                let snapshot = storage.catalog().stored(&name)?.snapshot()?;
                json(DescribedSchema::read(
                    storage.catalog().schema_name(&name)?,
                    &snapshot,
                ))
            }
            Self::RecordedSchema(name) => {
                json(crate::release::RecordedDatabase::read(storage, &name))
            }
            Self::SchemaChanges(name) => json(storage.open_by_name(&name)?.schema_changes()),
            Self::WaitForSteps(name) => json(storage.open_by_name(&name)?.wait_for_steps()),
            Self::Verify(Some(name)) => json(storage.open_by_name(&name)?.verify()),
            Self::Verify(None) => json(storage.verify()),
            Self::EncryptsBackups => json(crate::backup::encrypts_backups(storage)),
            Self::Backup(folder, task) => {
                let backups = crate::IncrementalBackups::new(storage, folder.clone());
                match task {
                    BackupTask::Replace => json(storage.backup(&folder)),
                    BackupTask::Add { is_plain: true } => json(backups.plain().add()),
                    BackupTask::Add { is_plain: false } => json(backups.add()),
                    BackupTask::CheckLineage => json(backups.check_lineage()),
                    BackupTask::List => json(backups.list()),
                    BackupTask::Verify => json(backups.verify()),
                    BackupTask::KeepLast(count) => json(backups.keep_last(count)),
                }
            }
        }
    }
}

fn json(result: Result<impl Serialize>) -> Result<Vec<u8>> {
    Ok(serde_json::to_vec(&result?).map_err(core::Error::internal)?)
}
