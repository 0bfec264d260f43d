//! Maintenance routes: compaction, verification, backup and restore.

use std::path::PathBuf;

use bonsaidb_core::Error;
use bonsaidb_core::connection::AsyncConnection;
use bonsaidb_local as local;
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
    context.storage.backup(location(&context)?).await?;
    Ok(Response::no_content())
}

/// Restores a backup.
pub async fn restore(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let restored = context.storage.restore(location(&context)?).await;
    restored.map_err(|error| match Error::from(error) {
        Error::DocumentConflict(collection, header) => {
            let (collection, id) = (short_name(&collection), &header.id);
            let detail = format!("there is document {id} of `{collection}` already: restore into a new folder, or delete the database before");
            Problem::new(409, "document-conflict", detail)
        }
        error => error.into(),
    })?;
    Ok(Response::no_content())
}
