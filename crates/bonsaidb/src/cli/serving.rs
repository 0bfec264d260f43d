//! Serving, unless a server has the folder open already.

use bonsaidb_server::cli::serve::Serve;

use super::CommandLine;
use super::failure::{Failure, UNREACHABLE, inner};
use super::target::Target;

/// Serves clients until the process is told to end.
pub(super) async fn serve<Cli: CommandLine>(
    command: &Serve<Cli::Backend>,
    mut cli: Cli,
) -> anyhow::Result<()> {
    // Opening may take a while in a cluster, and says so.
    command.log.begin();
    match cli.open_server().await {
        Ok(server) => {
            let done = command.execute(&server).await.map_err(inner);
            // Dropping it would not say what could not be written.
            let closed = server.close().await;
            done.and(closed.map_err(Into::into))
        }
        Err(error) => {
            Target::running(error)?;
            Err(served_already().into())
        }
    }
}

pub(super) fn served_already() -> Failure {
    Failure::new(UNREACHABLE, "there is a server for this storage already")
}
