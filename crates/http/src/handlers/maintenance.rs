//! Maintenance routes: compaction, verification, backup and restore.

use std::path::{PathBuf, absolute};
use std::sync::atomic::Ordering;
use std::sync::mpsc;

use bonsaidb_core::Error;
use bonsaidb_core::connection::AsyncConnection;
use bonsaidb_local as local;
use bonsaidb_local::internal::{Source, encrypts_backups};
use bonsaidb_maintenance::BackupsCommand;
use serde::Deserialize;

use super::{Problem, Query, RequestContext, Response, Result};
use crate::lookup::short_name;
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

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct BackupRequest {
    path: PathBuf,
}

/// Fails unless the client is on the server's machine. Only such a client may pass file system paths.
pub fn require_local(context: &RequestContext<'_>) -> Result<()> {
    if context.access.is_local {
        return Ok(());
    }
    let detail = "folder paths are accepted only locally: run this command on the server's machine";
    Err(Problem::new(403, "not-on-this-machine", detail))
}

fn location(context: &RequestContext<'_>) -> Result<local::DynLocation> {
    require_local(context)?;
    let location = serde_json::from_slice::<BackupRequest>(&context.request.body);
    Ok(local::DynLocation::open(
        &location.map_err(Error::invalid_json)?.path,
    )?)
}

/// Backs up all databases.
pub async fn back_up(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let (storage, location) = (context.storage.to_blocking(), location(&context)?);
    let is_encrypted = local::run_blocking(move || {
        storage.backup(&location)?;
        Ok::<_, local::Error>(encrypts_backups(&storage).unwrap_or(true))
    });
    let warning = "a full backup is not encrypted, although the storage is: `backups add` makes \
                   encrypted ones";
    Ok(Response::no_content()
        .with_warnings(is_encrypted.await?.then(|| warning.to_owned()).as_slice()))
}

/// Restores a backup.
pub async fn restore(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let (storage, location) = (context.storage.to_blocking(), location(&context)?);
    let (sender, notes) = mpsc::channel();
    let options = local::RestoreOptions::default().send_notes(sender);
    let restored = local::run_blocking(move || storage.restore_with(&location, &options)).await;
    restored.map_err(|error| match Error::from(error) {
        Error::DocumentConflict(collection, header) => {
            let (collection, id) = (short_name(&collection), &header.id);
            let detail = format!(
                "there is document {id} of `{collection}` already: restore into a new folder, or \
                 delete the database before"
            );
            Problem::new(409, "document-conflict", detail)
        }
        error => error.into(),
    })?;
    let warnings = notes
        .try_iter()
        .filter(|note| !note.ends_with(": restored"));
    Ok(Response::no_content().with_warnings(&warnings.collect::<Vec<_>>()))
}

/// Adds, lists, verifies or restores incremental backups.
///
/// A remote client may only name the location of the scheduled backups, and may not prune it. It must be allowed to
/// read all data, since it could restore any database under a name of its own.
pub async fn backups(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let mut command = context.body::<BackupsCommand>()?;
    let is_remote = !context.access.is_local;
    if is_remote {
        let tasks = super::tasks::authorized_tasks(&context)?;
        let is_scheduled = |path: &PathBuf| {
            tasks
                .backups
                .get()
                .is_some_and(|own| own == path || absolute(own).is_ok_and(|own| own == *path))
        };
        let changes_series = matches!(command, BackupsCommand::Add { keep, this_node, .. } if keep.is_some() || this_node != tasks.is_this_node_only.load(Ordering::Relaxed));
        if changes_series || !command.locations().iter().all(|path| is_scheduled(path)) {
            let detail = "a remote client may only use the location and scope of `serve \
                          --backups`, without `keep`: run this command on the server's machine";
            return Err(Problem::new(403, "not-on-this-machine", detail));
        }
    }
    let storage = context.storage.to_blocking();
    let report = local::run_blocking(move || {
        if is_remote {
            Source::list(&storage, false)?;
        }
        command.run(&storage)
    });
    Ok(Response::json(200, &report.await?)?)
}
