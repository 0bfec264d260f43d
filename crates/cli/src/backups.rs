//! The `backups` commands: add, list, verify and restore incremental backups.

use std::collections::BTreeSet;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use bonsaidb_local::{DynLocation, Error, RestoreOptions, Storage};
use bonsaidb_maintenance::IncrementalBackups;
use clap::Subcommand;

/// Commands for [`IncrementalBackups`].
#[derive(Subcommand, Debug)]
pub enum BackupsCommand {
    /// Add a backup of the changes since the last one
    Add {
        /// The backup folder, which is created if needed, or `s3://BUCKET/PREFIX`
        folder: PathBuf,
        /// Retain only this many backups
        #[arg(long, value_name = "NUMBER")]
        keep: Option<NonZeroUsize>,
    },
    /// List the backups
    List {
        /// The folder of the backups, or `s3://BUCKET/PREFIX`
        folder: PathBuf,
    },
    /// Read all backups, and list those that cannot be restored
    Verify {
        /// The folder of the backups, or `s3://BUCKET/PREFIX`
        folder: PathBuf,
    },
    /// Restore the databases of an incremental or full backup
    Restore {
        /// The folder of the backups, or `s3://BUCKET/PREFIX`
        folder: PathBuf,
        /// The number of the backup; defaults to the last
        #[arg(long, value_name = "NUMBER")]
        backup: Option<u32>,
        /// The backups of other nodes of a cluster. Each database comes from the newest one that has it
        #[arg(long, value_name = "FOLDER", num_args = 1.., conflicts_with_all = ["backup", "until"])]
        with: Vec<PathBuf>,
        /// Restore only this database
        #[arg(long, value_name = "DATABASE")]
        only: Option<String>,
        /// Restore the state after this transaction; requires history
        #[arg(
            long,
            value_name = "TRANSACTION",
            requires = "only",
            requires = "name",
            conflicts_with = "backup"
        )]
        until: Option<u64>,
        /// The name of the restored database
        #[arg(long = "as", value_name = "NAME", requires = "only")]
        name: Option<String>,
        /// Leave out the collections that this program's schema lacks
        #[arg(long, conflicts_with = "until")]
        skip_unknown_collections: bool,
    },
}

impl BackupsCommand {
    /// Runs the command, and prints its result.
    ///
    /// # Errors
    ///
    /// Those of [`IncrementalBackups`], and [`Error::Backup`] if some of the backups cannot be read.
    pub fn execute(self, storage: &Storage) -> Result<(), Error> {
        let open = |folder: &Path| {
            Ok::<_, Error>(IncrementalBackups::new(storage, open_existing(folder)?))
        };
        match self {
            Self::Add { folder, keep } => {
                warn_of_skipped(storage.databases_elsewhere()?);
                add(
                    &IncrementalBackups::new(storage, DynLocation::open(&folder)?),
                    keep,
                )
            }
            Self::List { folder } => {
                let backups = open(&folder)?.list()?;
                if backups.is_empty() {
                    return Err(Error::NoBackup);
                }
                for backup in backups {
                    match backup {
                        Ok(backup) => {
                            let age = age(backup.made_at);
                            let databases = backup.databases.join(", ");
                            println!("{}  {age} ago  {databases}", backup.number);
                        }
                        Err(unreadable) => println!("{unreadable}"),
                    }
                }
                Ok(())
            }
            Self::Verify { folder } => {
                let repository = open(&folder)?;
                let count = repository.list()?.len();
                if count == 0 {
                    return Err(Error::NoBackup);
                }
                let unreadable = repository.verify()?;
                for backup in &unreadable {
                    println!("{backup}");
                }
                if let count @ 1.. = unreadable.len() {
                    return Err(failed(format!("{count} backups cannot be restored")));
                }
                println!("all {count} backups can be restored");
                Ok(())
            }
            Self::Restore {
                folder,
                backup,
                with,
                only,
                until,
                name,
                skip_unknown_collections,
            } => {
                let repository = open(&folder)?;
                if let (Some(database), Some(until), Some(name)) = (&only, until, &name) {
                    return repository.restore_until(database, until, name);
                }
                let mut options = RestoreOptions::default();
                if skip_unknown_collections {
                    options = options.skip_unknown_collections();
                }
                if let Some(database) = &only {
                    options = options.only(database);
                    if let Some(name) = &name {
                        options = options.rename(database, name);
                    }
                }
                if !with.is_empty() {
                    let others: Result<Vec<_>, _> = with.iter().map(|path| open(path)).collect();
                    return repository.restore_together(&others?, &options);
                }
                let restored = if let Some(number) = backup {
                    repository.restore_backup(number, &options)
                } else if let Some(last) = repository.list()?.pop() {
                    // Never fall back to an older backup silently.
                    let last = last.map_err(|unreadable| {
                        failed(format!("{unreadable}. Choose another one with --backup"))
                    });
                    repository.restore_backup(last?.number, &options)
                } else {
                    storage.restore_with(&open_existing(&folder)?, &options)
                };
                restored.map_err(|error| match error {
                    Error::Core(bonsaidb_core::Error::DocumentConflict(..)) => failed(
                        "some of these documents already exist: restore into a new folder, or choose a database with --only and a new name with --as",
                    ),
                    error => error,
                })
            }
        }
    }
}

/// Names the databases that a backup of this cluster node lacks.
pub(crate) fn warn_of_skipped(databases: BTreeSet<String>) {
    for name in databases {
        eprintln!("database `{name}` is skipped: it is stored on other nodes");
    }
}

/// Adds a backup and prunes old ones. Damage in the storage is reported afterwards.
fn add(
    repository: &IncrementalBackups<DynLocation>,
    keep: Option<NonZeroUsize>,
) -> Result<(), Error> {
    let added = repository.add();
    let was_added = matches!(added, Ok(_) | Err(Error::IncompleteBackup { .. }));
    if let Some(count) = keep.filter(|_| was_added) {
        for unreadable in repository.keep_last(count.get())? {
            eprintln!("{unreadable}");
        }
    }
    println!("added backup {}", added?.number);
    Ok(())
}

/// Opens a location, but refuses a missing folder.
fn open_existing(folder: &Path) -> Result<DynLocation, Error> {
    if folder.is_dir() || DynLocation::is_url(folder) {
        return DynLocation::open(folder);
    }
    Err(failed(format!("there is no folder {}", folder.display())))
}

fn failed(text: impl std::fmt::Display) -> Error {
    bonsaidb_core::Error::invalid_request(text).into()
}

/// Formats an age in a suitable unit.
fn age(moment: SystemTime) -> String {
    let seconds = moment.elapsed().unwrap_or_default().as_secs();
    let (count, unit) = match seconds {
        0..120 => (seconds, "seconds"),
        120..7_200 => (seconds / 60, "minutes"),
        7_200..172_800 => (seconds / 3_600, "hours"),
        _ => (seconds / 86_400, "days"),
    };
    format!("{count} {unit}")
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn ages_are_short() {
        for (seconds, expected) in [
            (90, "90 seconds"),
            (600, "10 minutes"),
            (10_000, "2 hours"),
            (300_000, "3 days"),
        ] {
            // The margin keeps the result stable while the clock advances.
            let moment = SystemTime::now() - Duration::from_millis(seconds * 1_000 + 100);
            assert_eq!(age(moment), expected);
        }
    }
}
