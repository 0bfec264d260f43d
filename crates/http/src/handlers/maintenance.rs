//! Maintenance routes: compaction, verification, backups.

use std::path::PathBuf;

use bonsaidb_core::Error;
use bonsaidb_core::connection::AsyncConnection;
use bonsaidb_local as local;
use serde::Deserialize;

use super::{Asked, Problem, Query, Response};
use crate::lookup::short;
use crate::tasks::problem_json;

/// Compacts a database.
pub async fn compact(asked: Asked<'_>, _: &mut Query) -> Result<Response, Problem> {
    AsyncConnection::compact(&asked.database().await?).await?;
    Ok(Response::done())
}

/// Verifies all databases.
pub async fn verify(asked: Asked<'_>, _: &mut Query) -> Result<Response, Problem> {
    let problems = asked.storage.verify().await?;
    let problems = problems.iter().map(problem_json);
    Ok(Response::json(200, &problems.collect::<Vec<_>>())?)
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Place {
    path: PathBuf,
}

/// Fails if the client may not name folders.
pub fn check_folders(asked: &Asked<'_>) -> Result<(), Problem> {
    if asked.access.names_folders {
        return Ok(());
    }
    let detail = "folders are named on the machine of the server alone: run this there";
    Err(Problem::new(403, "not-on-this-machine", detail))
}

fn place(asked: &Asked<'_>) -> Result<local::BackupPlace, Problem> {
    check_folders(asked)?;
    let place = serde_json::from_slice::<Place>(&asked.request.body);
    Ok(local::BackupPlace::open(
        &place.map_err(Error::invalid_json)?.path,
    )?)
}

/// Backs up all databases.
pub async fn back_up(asked: Asked<'_>, _: &mut Query) -> Result<Response, Problem> {
    asked.storage.backup(place(&asked)?).await?;
    Ok(Response::done())
}

/// Restores a backup.
pub async fn restore(asked: Asked<'_>, _: &mut Query) -> Result<Response, Problem> {
    let restored = asked.storage.restore(place(&asked)?).await;
    restored.map_err(|error| match Error::from(error) {
        Error::DocumentConflict(collection, header) => {
            let (collection, id) = (short(&collection), &header.id);
            let detail = format!("there is document {id} of `{collection}` already: restore into a new folder, or delete the database before");
            Problem::new(409, "document-conflict", detail)
        }
        error => error.into(),
    })?;
    Ok(Response::done())
}
