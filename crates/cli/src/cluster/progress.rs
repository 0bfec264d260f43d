//! Progress reports for placement changes: the command submits a change, then polls the status until the cluster
//! converges.

use std::path::Path;
use std::time::{Duration, Instant};

use bonsaidb_server::Error;
use bonsaidb_server::cluster::Status;
use bonsaidb_server::internal::cluster_admin::{AdminRequest, call};
use clap::Args;
use tokio::time::sleep;

use super::{print, refuse, status};

const POLL_INTERVAL: Duration = Duration::from_millis(250);
const REPORT_INTERVAL: Duration = Duration::from_secs(2);
/// After this time without progress, the command ends.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);

/// Whether a command waits until databases have moved.
#[derive(Args, Clone, Copy, Debug, Default)]
pub struct WaitOption {
    /// Return at once. The databases move in the background
    #[arg(long)]
    no_wait: bool,
}

impl WaitOption {
    /// Submits a change, prints the progress of the selected databases, and returns the final status.
    pub(super) async fn submit(
        self,
        folder: &Path,
        request: AdminRequest,
        is_selected: impl Fn(&str) -> bool,
    ) -> Result<Option<Status>, Error> {
        call::<()>(folder, &request).await?;
        if self.no_wait {
            return print("The change has started. `cluster status` shows its progress.")
                .map(|()| None);
        }
        let (mut last, mut changed, mut reported_at) = (Vec::new(), Instant::now(), Instant::now());
        loop {
            let status = status(folder).await;
            let mut status = status.or_else(|error| {
                refuse(format!(
                    "{error}. The change is stored, and the other nodes continue to apply it"
                ))
            })?;
            let count = status.placements.len();
            status.placements.retain(|name, _| is_selected(name));
            if status.placements.len() < count {
                status
                    .nodes
                    .values_mut()
                    .for_each(|node| node.is_leaving = false);
            }
            let pending = pending_steps(&status);
            let Some(first) = pending.first() else {
                return Ok(Some(status));
            };
            if pending != last {
                changed = Instant::now();
            } else if changed.elapsed() > STALL_TIMEOUT {
                return refuse(format!(
                    "no progress for a minute ({first}). The cluster keeps trying: see `cluster \
                     status`"
                ));
            }
            if changed > reported_at && reported_at.elapsed() > REPORT_INTERVAL {
                reported_at = Instant::now();
                print(&if pending.len() == 1 {
                    first.clone()
                } else {
                    format!("{first}; {} more to do", pending.len() - 1)
                })?;
            }
            last = pending;
            sleep(POLL_INTERVAL).await;
        }
    }
}

fn pending_steps(status: &Status) -> Vec<String> {
    let mut pending = status.steps();
    let blocked = status
        .databases()
        .filter(|name| !status.is_placed(name) && status.step(name).is_none());
    pending.extend(blocked.map(|name| format!("database `{name}`: waiting for a missing node")));
    pending
}
