//! Maintenance routes: compaction, verification, backup and restore.

use std::path::{PathBuf, absolute};
use std::sync::atomic::Ordering;

use bonsaidb_core::connection::AsyncConnection;
use bonsaidb_local as local;
use bonsaidb_local::internal::check_backup_permissions;
use bonsaidb_maintenance::BackupCommand;

use super::{Problem, Query, RequestContext, Response, Result};
use crate::tasks::problem_json;

/// Compacts a database.
pub async fn compact(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    AsyncConnection::compact(&context.database().await?).await?;
    Ok(Response::no_content())
}

/// Verifies all databases.
pub async fn verify(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let problems = context.storage.verify().await?;
    let problems = problems.iter().map(problem_json);
    Ok(Response::json(200, &problems.collect::<Vec<_>>())?)
}

/// Fails unless the client is on the server's machine. Only such a client may pass file system paths.
pub fn require_local(context: &RequestContext<'_>) -> Result<()> {
    if context.access.is_local {
        return Ok(());
    }
    let detail = "folder paths are accepted only locally: run this command on the server's machine";
    Err(Problem::new(403, "not-on-this-machine", detail))
}

/// Executes the command `backup`.
///
/// A remote client may only name the location of the scheduled backups, and may neither prune it nor add a plain backup.
/// It must be allowed to read all data, since it could restore any database under a name of its own.
pub async fn backup(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let mut command = context.body::<BackupCommand>()?;
    let is_remote = !context.access.is_local;
    if is_remote {
        if context.access.tasks.is_none() {
            require_local(&context)?; // Without a server, there are no scheduled backups.
        }
        let tasks = super::tasks::authorized_tasks(&context)?;
        let is_scheduled = |path: &PathBuf| {
            tasks
                .backups
                .get()
                .is_some_and(|own| own == path || absolute(own).is_ok_and(|own| own == *path))
        };
        let changes_series = match command {
            BackupCommand::Add {
                keep, this_node, ..
            } => keep.is_some() || this_node != tasks.is_this_node_only.load(Ordering::Relaxed),
            BackupCommand::Path { .. } => true,
            _ => false,
        };
        if changes_series || !command.locations().iter().all(|path| is_scheduled(path)) {
            let detail = "a remote client may only use the location and scope of `serve \
                          --backups`, without `keep` or `path`: run this command on the server's \
                          machine";
            return Err(Problem::new(403, "not-on-this-machine", detail));
        }
    }
    let storage = context.storage.to_blocking();
    let report = local::internal::run_blocking(move || {
        if is_remote {
            check_backup_permissions(&storage)?;
        }
        command.run(&storage)
    });
    Ok(Response::json(200, &report.await?)?)
}
