//! Scheduled incremental backups of a running server.

use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::thread;
use std::time::Duration;

use bonsaidb_http::HttpExt;
use bonsaidb_local::internal::{parse_time, record_backup};
use bonsaidb_local::{self as local, IncrementalBackups, Storage};
use bonsaidb_server::{Error, Server};
use clap::Args;
use tokio::sync::oneshot;
use tokio::time::sleep;

/// The longest sleep between checks, since the clock may jump or the machine suspend. Also the retry delay.
const CHECK_INTERVAL: Duration = Duration::from_secs(600);

/// The backup schedule.
#[derive(Args, Clone, Debug)]
pub struct Backups {
    /// The folder or `s3://BUCKET/PREFIX` for scheduled backups; `backup restore` restores them
    #[arg(long = "backups", env = "BONSAIDB_BACKUPS", value_name = "FOLDER")]
    folder: Option<PathBuf>,
    /// The interval between backups, such as 1d, 6h or 30m
    #[arg(
        long = "backup-every",
        value_name = "TIME",
        default_value = "1d",
        value_parser = parse_time,
        requires = "folder"
    )]
    every: Duration,
    /// The number of backups to retain
    #[arg(
        long = "backup-keep",
        value_name = "NUMBER",
        default_value = "14",
        requires = "folder"
    )]
    keep: NonZeroUsize,
    /// In a cluster, back up only the databases that this node has
    #[arg(long = "backup-this-node", requires = "folder")]
    this_node: bool,
}

impl Backups {
    /// Makes backups until shutdown.
    pub(super) async fn run(&self, server: &Server) -> Result<(), Error> {
        let Some(folder) = &self.folder else {
            return Ok(());
        };
        let location = local::internal::DynLocation::open(folder)?;
        server.http().set_backup_location(folder.clone());
        if self.this_node {
            server.http().limit_backups_to_this_node();
        }
        loop {
            let storage = Storage::from(server);
            let mut repository = IncrementalBackups::new(&storage, location.clone());
            if self.this_node {
                repository = repository.this_node_only();
            }
            let (sender, done) = oneshot::channel();
            let (every, keep, this_node) = (self.every, self.keep.get(), self.this_node);
            // A dedicated thread, because a blocking task would delay the exit of the process.
            let thread = thread::Builder::new().name("backup".to_owned());
            let spawned = thread.spawn(move || {
                sender.send(back_up_if_due(
                    &storage,
                    &repository,
                    every,
                    keep,
                    this_node,
                ))
            });
            if let Err(error) = spawned {
                tracing::error!(
                    %error,
                    again_in = ?CHECK_INTERVAL,
                    "failed to spawn the backup's thread"
                );
            }
            let shutdown = server.state().shutdown.begun();
            let next = async {
                let pause = match done.await {
                    Ok(Ok(pause)) => pause,
                    Ok(Err(error)) => {
                        tracing::error!(
                            folder = %folder.display(),
                            %error,
                            again_in = ?CHECK_INTERVAL,
                            "the backup has failed"
                        );
                        CHECK_INTERVAL
                    }
                    Err(_) => CHECK_INTERVAL, // The thread has not started, or has panicked. Both were reported.
                };
                sleep(pause.min(CHECK_INTERVAL)).await;
            };
            tokio::select! {
                () = shutdown => return Ok(()),
                () = next => {}
            }
        }
    }
}

/// Makes a backup if one is due. Returns the time until the next one.
fn back_up_if_due(
    storage: &Storage,
    repository: &IncrementalBackups<local::internal::DynLocation>,
    every: Duration,
    keep: usize,
    this_node: bool,
) -> Result<Duration, local::Error> {
    // Another storage's backups must not postpone ours, or count as a success.
    repository.check_lineage()?;
    // Nor does one of `backup path`, which keeps no generations and takes no history.
    let mut backups = repository.list()?.into_iter().flatten();
    let last = backups.rfind(|backup| !backup.is_replaceable);
    if let Some(last) = &last
        && (this_node || last.missing.is_empty())
    {
        record_backup(storage, last.made_at);
    }
    // A backup from the future predates a clock change.
    let age = last.and_then(|last| last.made_at.elapsed().ok());
    if let Some(left) = age.and_then(|age| every.checked_sub(age))
        && !left.is_zero()
    {
        return Ok(left);
    }
    match repository.add() {
        Ok(backup) => tracing::info!(number = backup.number, "backup completed"),
        Err(error @ local::Error::IncompleteBackup { .. }) => {
            tracing::error!(
                %error,
                "backup completed, but damaged or unavailable data was skipped"
            );
        }
        Err(error) => return Err(error),
    }
    for unreadable in repository.keep_last(keep)? {
        tracing::error!("{unreadable}");
    }
    Ok(every)
}
