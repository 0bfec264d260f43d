//! The execution of `backup`, `restore` and `backups`: in this process, or by the server that has the storage open.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::Result;
use bonsaidb_http::internal::gateway::{Method, Request};
use bonsaidb_local::{DynLocation, run_blocking};
pub use bonsaidb_maintenance::BackupsCommand;
use bonsaidb_maintenance::BackupsReport;
use serde_json::{Value, json};

use crate::target::Target;

/// These commands take as long as the data needs. A lost connection ends them sooner.
const TIMEOUT: Duration = Duration::from_secs(30 * 24 * 60 * 60);

pub(crate) async fn execute(mut command: BackupsCommand, target: &Target) -> Result<()> {
    if let Target::Local(storage) = target {
        let storage = storage.to_blocking();
        return Ok(run_blocking(move || command.execute(&storage)).await?);
    }
    command
        .locations()
        .into_iter()
        .try_for_each(make_absolute)?;
    let report = post(target, "backups", serde_json::to_value(&command)?).await?;
    Ok(serde_json::from_value::<BackupsReport>(report)?.print(&command)?)
}

/// Makes or restores a full backup, as `route` says.
pub(crate) async fn execute_full(route: &str, mut path: PathBuf, target: &Target) -> Result<()> {
    make_absolute(&mut path)?;
    post(
        target,
        route,
        json!({ "path": serde_json::to_value(path)? }),
    )
    .await?;
    if let ("backup", Target::Local(storage)) = (route, target)
        && !storage.as_blocking().is_node()
    {
        for name in storage.as_blocking().databases_elsewhere()? {
            eprintln!("database `{name}` is skipped: it is stored on other nodes");
        }
    }
    Ok(())
}

/// The server has another working directory.
fn make_absolute(path: &mut PathBuf) -> Result<()> {
    if !DynLocation::is_url(path) {
        *path = std::path::absolute(&*path)?;
    }
    Ok(())
}

async fn post(target: &Target, route: &str, body: Value) -> Result<Value> {
    let mut target = target.clone();
    if let Target::Remote { client, .. } = &mut target {
        client.set_request_timeout(TIMEOUT);
    }
    target
        .request_json(Request::new(Method::Post, [route]).with_body(body.to_string()))
        .await
}
