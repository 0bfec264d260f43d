//! Routes that start, list and cancel background tasks.

use bonsaidb_core::Error;
use bonsaidb_core::connection::HasSession;
use bonsaidb_core::permissions::bonsai::{BonsaiAction, DatabaseAction, bonsaidb_resource_name};

use super::{Problem, Query, RequestContext, Response, Result, maintenance};
use crate::tasks::{Kind, TaskRequest, Tasks};

/// Returns the tasks, if the caller may compact all databases.
pub(super) fn authorized_tasks<'a>(context: &RequestContext<'a>) -> Result<&'a Tasks> {
    let compact = BonsaiAction::Database(DatabaseAction::Compact);
    context
        .storage
        .check_permission(bonsaidb_resource_name(), &compact)?;
    context.access.tasks.ok_or_else(|| {
        let detail = "tasks need a server: start `serve` first, then repeat this command";
        Problem::new(404, "no-tasks", detail)
    })
}

/// Lists the tasks.
#[allow(clippy::unused_async)] // the signature of all handlers
pub async fn list(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    Ok(Response::json(200, &authorized_tasks(&context)?.list())?)
}

/// Begins a task.
pub async fn begin(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let tasks = authorized_tasks(&context)?;
    let request = context.body::<TaskRequest>()?;
    let backups = tasks.backups.get();
    match (request.name, &request.path) {
        (Kind::Backup, Some(_)) => maintenance::require_local(&context)?,
        (Kind::Backup, None) if backups.is_none() => {
            let detail = "this server has no folder for backups: name a `path`, or serve with \
                          `--backups FOLDER`";
            return Err(Problem::invalid(detail));
        }
        (_, None) => {}
        (_, Some(_)) => return Err(Problem::invalid("`path` applies only to backups")),
    }
    if let Some(name) = &request.database {
        if request.name == Kind::Backup {
            return Err(Problem::invalid("a backup always includes all databases"));
        }
        if context.access.hidden.contains(&&**name) {
            return Err(Error::DatabaseNotFound(name.clone()).into());
        }
        context.storage.database_by_name(name).await?;
    }
    Ok(Response::json(
        202,
        &tasks.start(context.storage, request)?,
    )?)
}

/// Cancels a running task, or removes a finished one.
#[allow(clippy::unused_async)] // the signature of all handlers
pub async fn cancel(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    authorized_tasks(&context)?.cancel(context.param(0))?;
    Ok(Response::no_content())
}
