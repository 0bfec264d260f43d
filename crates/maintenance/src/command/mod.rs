//! The subcommands of `backup`. They are values, so that a running server can execute them.

mod report;

use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::sync::mpsc;

use bonsaidb_local::internal::{DynLocation, Replication, encrypts_backups};
use bonsaidb_local::{Error, IncrementalBackups, RestoreOptions, Storage};
use bonsaidb_store::{DiskFolder, EntryKind, Folder};
use serde::{Deserialize, Serialize};

pub use self::report::BackupReport;

/// The subcommands of `backup`.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "cli", derive(clap::Subcommand))]
#[serde(tag = "command", rename_all = "lowercase", deny_unknown_fields)]
pub enum BackupCommand {
    /// Add a backup of the changes since the last one. On a node, it has the whole cluster
    Add {
        /// The backup folder, which is created if needed, or `s3://BUCKET/PREFIX`
        folder: PathBuf,
        /// Retain only this many backups
        #[cfg_attr(feature = "cli", arg(long, value_name = "NUMBER"))]
        keep: Option<NonZeroUsize>,
        /// In a cluster, copy only the databases that this node has
        #[cfg_attr(feature = "cli", arg(long))]
        #[serde(default)]
        this_node: bool,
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
    /// Restore the databases of a backup, also one of BonsaiDb 0.5. The program must have their schemas
    Restore {
        /// The folder of the backups, or `s3://BUCKET/PREFIX`
        folder: PathBuf,
        /// The number of the backup; defaults to the last
        #[cfg_attr(feature = "cli", arg(long, value_name = "NUMBER"))]
        backup: Option<u32>,
        /// The backups that other nodes made with `--this-node`. Each database comes from the newest one that has it
        #[cfg_attr(
            feature = "cli",
            arg(
                long,
                value_name = "FOLDER",
                num_args = 1..,
                conflicts_with_all = ["backup", "until"]
            )
        )]
        #[serde(default)]
        with: Vec<PathBuf>,
        /// Restore only this database
        #[cfg_attr(feature = "cli", arg(long, value_name = "DATABASE"))]
        only: Option<String>,
        /// Restore the state after this transaction; requires `keep_history`, `--only` and `--as`
        #[cfg_attr(
            feature = "cli",
            arg(
                long,
                value_name = "TRANSACTION",
                requires = "only",
                requires = "name",
                conflicts_with = "backup"
            )
        )]
        until: Option<u64>,
        /// The name of the restored database
        #[cfg_attr(
            feature = "cli",
            arg(long = "as", value_name = "NAME", requires = "only")
        )]
        name: Option<String>,
        /// Leave out the collections that this program's schema lacks
        #[cfg_attr(feature = "cli", arg(long, conflicts_with = "until"))]
        #[serde(default)]
        skip_unknown_collections: bool,
        /// Replace existing databases, accounts and certificates. Their present data is lost
        #[cfg_attr(feature = "cli", arg(long, conflicts_with = "until"))]
        #[serde(default)]
        replace: bool,
        /// In a cluster, place the databases like new ones, and not by the policies in the backup
        #[cfg_attr(feature = "cli", arg(long, conflicts_with = "until"))]
        #[serde(default)]
        ignore_placement: bool,
    },
    /// Abandon an interrupted restore. The databases that it has restored stay
    Abandon {},
    /// Make an unencrypted backup that replaces the last such one
    Path {
        /// The backup folder, which is created if needed, or `s3://BUCKET/PREFIX`
        folder: PathBuf,
    },
}

impl BackupCommand {
    /// Returns the command that restores all of the last backup in `folder`.
    pub const fn restore(folder: PathBuf) -> Self {
        Self::Restore {
            folder,
            backup: None,
            with: Vec::new(),
            only: None,
            until: None,
            name: None,
            skip_unknown_collections: false,
            replace: false,
            ignore_placement: false,
        }
    }

    /// Runs the command, and prints its result.
    ///
    /// # Errors
    ///
    /// Those of [`IncrementalBackups`], and [`core::Error::InvalidRequest`](bonsaidb_core::Error) if some of the backups cannot be read.
    pub fn execute(self, storage: &Storage) -> Result<(), Error> {
        self.run(storage)?.print(&self)
    }

    /// Returns the locations that the command names.
    pub fn locations(&mut self) -> Vec<&mut PathBuf> {
        match self {
            Self::Add { folder, .. }
            | Self::List { folder }
            | Self::Verify { folder }
            | Self::Path { folder } => vec![folder],
            Self::Restore { folder, with, .. } => with.iter_mut().chain([folder]).collect(),
            Self::Abandon {} => Vec::new(),
        }
    }

    /// Runs the command, and returns its result.
    ///
    /// # Errors
    ///
    /// Those of [`IncrementalBackups`].
    pub fn run(&self, storage: &Storage) -> Result<BackupReport, Error> {
        let open = |folder: &Path| {
            Ok::<_, Error>(IncrementalBackups::new(storage, open_existing(folder)?))
        };
        let mut report = BackupReport::default();
        match self {
            Self::Add {
                folder,
                keep,
                this_node,
            } => {
                let mut repository = IncrementalBackups::new(storage, DynLocation::open(folder)?);
                if *this_node {
                    repository = repository.this_node_only();
                }
                // Damage in the storage is reported after the pruning.
                let added = repository.add();
                if let (Some(count), Ok(_) | Err(Error::IncompleteBackup { .. })) = (keep, &added) {
                    report.extend(repository.keep_last(count.get())?.into_iter().map(Err));
                }
                report.extend([Ok(added?)]);
            }
            Self::List { folder } | Self::Verify { folder } => {
                let repository = open(folder)?;
                let mut backups = repository.list()?;
                if backups.is_empty() {
                    return Err(Error::NoBackup);
                }
                if matches!(self, Self::Verify { .. }) {
                    backups.retain(Result::is_ok);
                    backups.extend(repository.verify()?.into_iter().map(Err));
                }
                report.extend(backups);
            }
            Self::Restore {
                folder,
                backup: None,
                with,
                only: Some(database),
                until: Some(until),
                name: Some(name),
                skip_unknown_collections: false,
                replace: false,
                ignore_placement: false,
            } if with.is_empty() => open(folder)?.restore_until(database, *until, name)?,
            Self::Restore { until: Some(_), .. } => {
                return Err(failed(
                    "`until` needs `only` and `name`, and takes no other option",
                ));
            }
            Self::Restore {
                folder,
                backup,
                with,
                only,
                until: None,
                name,
                skip_unknown_collections,
                replace,
                ignore_placement,
            } => {
                let (sender, notes) = mpsc::channel();
                let mut options = RestoreOptions::default().send_notes(sender);
                options = match (only, name) {
                    (Some(database), Some(name)) => options.only(database).rename(database, name),
                    (Some(database), None) => options.only(database),
                    (None, Some(_)) => return Err(failed("`name` needs `only`")),
                    (None, None) => options,
                };
                if *skip_unknown_collections {
                    options = options.skip_unknown_collections();
                }
                if *replace {
                    options = options.replace();
                }
                if *ignore_placement {
                    options = options.ignore_placement();
                }
                restore(storage, folder, *backup, with, &options)?;
                report.notes.extend(notes.try_iter());
            }
            Self::Path { folder } => report.notes = back_up(storage, folder)?,
            Self::Abandon {} => {
                report
                    .notes
                    .push(match &*storage.abandon_restores()?.join("`, `") {
                        "" => "no restore is unfinished".to_owned(),
                        names => format!("abandoned the restore of `{names}`"),
                    });
            }
        }
        Ok(report)
    }
}

/// Makes a plain backup, and returns notes on what an operator may not expect of it.
fn back_up(storage: &Storage, folder: &Path) -> Result<Vec<String>, Error> {
    storage.backup(&DynLocation::open(folder)?)?;
    let mut notes = Vec::new();
    if !Replication(storage).is_running() {
        for name in storage.databases_elsewhere()? {
            notes.push(format!(
                "database `{name}` is skipped: it is stored on other nodes"
            ));
        }
    }
    if encrypts_backups(storage).unwrap_or(true) {
        let text = "the backup is not encrypted, although the storage is: `backup add` makes \
                    encrypted ones";
        notes.push(text.to_owned());
    }
    Ok(notes)
}

fn restore(
    storage: &Storage,
    folder: &Path,
    backup: Option<u32>,
    with: &[PathBuf],
    options: &RestoreOptions,
) -> Result<(), Error> {
    let location = open_existing(folder)?;
    let repository = IncrementalBackups::new(storage, location.clone());
    match (backup, with) {
        (Some(number), []) => repository.restore_backup(number, options),
        (Some(_), _) => Err(failed(
            "`with` restores the last backups, and takes no number",
        )),
        (None, []) => storage.restore_with(&location, options),
        (None, _) => {
            let others = with
                .iter()
                .map(|path| Ok(IncrementalBackups::new(storage, open_existing(path)?)));
            repository.restore_together(&others.collect::<Result<Vec<_>, Error>>()?, options)
        }
    }
}

/// Opens a location, but refuses a missing folder.
fn open_existing(folder: &Path) -> Result<DynLocation, Error> {
    if DynLocation::is_url(folder)
        || matches!(
            DiskFolder::new(folder).kind(""),
            Ok(Some(EntryKind::Folder))
        )
    {
        return DynLocation::open(folder);
    }
    Err(failed(format!("there is no folder {}", folder.display())))
}

fn failed(text: impl std::fmt::Display) -> Error {
    bonsaidb_core::Error::invalid_request(text).into()
}
