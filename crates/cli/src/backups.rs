//! The execution of `backup` and `restore`: in this process, or by the server that has the storage open.

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::Result;
use bonsaidb_http::internal::gateway::{Method, Request};
use bonsaidb_local::internal::{DynLocation, run_blocking};
pub use bonsaidb_maintenance::BackupCommand;
use bonsaidb_maintenance::BackupReport;

use crate::failure::{CONFLICT, exit_code};
use crate::target::Target;

/// These commands take as long as the data needs. A lost connection ends them sooner.
const TIMEOUT: Duration = Duration::from_secs(30 * 24 * 60 * 60);

pub(crate) async fn execute(command: BackupCommand, target: &Target) -> Result<()> {
    let is_restore = matches!(command, BackupCommand::Restore { .. });
    run(command, target).await.map_err(|error| {
        if is_restore && exit_code(&error) == ExitCode::from(CONFLICT) {
            return error.context(
                "the storage already has some of this data (restore into a new folder, choose \
                 a database and a new name with `backup restore --only --as`, or discard the \
                 present data with `--replace`)",
            );
        }
        error
    })
}

async fn run(mut command: BackupCommand, target: &Target) -> Result<()> {
    if let Target::Local(storage) = target {
        let storage = storage.to_blocking();
        return Ok(run_blocking(move || command.execute(&storage)).await?);
    }
    command
        .locations()
        .into_iter()
        .try_for_each(make_absolute)?;
    let mut target = target.clone();
    if let Target::Remote { client, .. } = &mut target {
        client.set_request_timeout(TIMEOUT);
    }
    let request =
        Request::new(Method::Post, ["backup"]).with_body(serde_json::to_string(&command)?);
    let report = target.request_json(request).await?;
    Ok(serde_json::from_value::<BackupReport>(report)?.print(&command)?)
}

/// The server has another working directory.
fn make_absolute(path: &mut PathBuf) -> Result<()> {
    if !DynLocation::is_url(path) {
        *path = std::path::absolute(&*path)?;
    }
    Ok(())
}
