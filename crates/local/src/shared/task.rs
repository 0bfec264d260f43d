//! The execution of a guest's [`Task`] in the owner.

use bonsaidb_core as core;
use serde::Serialize;

use crate::sharing::{BackupTask, Task};
use crate::{Result, Storage};

impl Task {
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
            Self::DatabasesElsewhere => json(storage.databases_elsewhere()),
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
