//! Routes that start, list and cancel background tasks.

use bonsaidb_core::Error;
use bonsaidb_core::connection::HasSession;
use bonsaidb_core::permissions::bonsai::{BonsaiAction, DatabaseAction, bonsaidb_resource_name};

use super::{Asked, Problem, Query, Response, maintenance};
use crate::tasks::{Kind, Order, Tasks};

/// Returns the tasks, if the caller may compact all databases.
fn allowed<'a>(asked: &Asked<'a>) -> Result<&'a Tasks, Problem> {
    let compact = BonsaiAction::Database(DatabaseAction::Compact);
    asked
        .storage
        .check_permission(bonsaidb_resource_name(), &compact)?;
    asked.access.tasks.ok_or_else(|| {
        let detail = "tasks are run by a server: run `serve` before, and then this";
        Problem::new(404, "no-tasks", detail)
    })
}

/// Lists the tasks.
#[allow(clippy::unused_async)] // as all routes are
pub async fn list(asked: Asked<'_>, _: &mut Query) -> Result<Response, Problem> {
    Ok(Response::json(200, &allowed(&asked)?.list())?)
}

/// Begins a task.
pub async fn begin(asked: Asked<'_>, _: &mut Query) -> Result<Response, Problem> {
    let tasks = allowed(&asked)?;
    let order = asked.body::<Order>()?;
    let backups = tasks.backups.get();
    match (order.name, &order.path) {
        (Kind::Backup, Some(_)) => maintenance::check_folders(&asked)?,
        (Kind::Backup, None) if backups.is_none() => {
            let detail = "this server has no folder for backups: name a `path`, or serve with `--backups FOLDER`";
            return Err(Problem::invalid(detail));
        }
        (_, None) => {}
        (_, Some(_)) => return Err(Problem::invalid("`path` is the place of a backup")),
    }
    if let Some(name) = &order.database {
        if order.name == Kind::Backup {
            return Err(Problem::invalid("a backup has all databases"));
        }
        if asked.access.hidden.contains(&&**name) {
            return Err(Error::DatabaseNotFound(name.clone()).into());
        }
        asked.storage.database_by_name(name).await?;
    }
    Ok(Response::json(202, &tasks.start(asked.storage, order)?)?)
}

/// Cancels a running task, or removes a finished one.
#[allow(clippy::unused_async)] // as all routes are
pub async fn cancel(asked: Asked<'_>, _: &mut Query) -> Result<Response, Problem> {
    allowed(&asked)?.cancel(asked.name(0))?;
    Ok(Response::done())
}
