//! The supervision of an application's background tasks, which run on a single server or on the leader of a cluster.
//!
//! Invariant: a process runs one instance of a task at a time. A cancelled one has been dropped before the next starts.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, anyhow};
use bonsaidb_local::AsyncDatabase;
use bonsaidb_server::Server;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

/// The interval at which a server checks whether it leads. A single server may become a node at any time.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
const BACKOFF_MIN: Duration = Duration::from_secs(1);
/// The longest pause before a restart. A run of this length resets the backoff.
const BACKOFF_MAX: Duration = Duration::from_secs(60);

#[derive(Clone)]
pub(super) struct Task {
    pub name: String,
    pub start: Arc<dyn Fn(AsyncDatabase) -> BoxFuture<'static, Result<()>> + Send + Sync>,
}

/// Runs the tasks whenever this server leads, until its shutdown.
pub(super) async fn run(tasks: &[Task], server: &Server, database: &str) {
    if tasks.is_empty() {
        return;
    }
    let spawn = |Task { name, start }| {
        let (storage, database) = (server.state().storage.clone(), database.to_owned());
        async move {
            let attempt = || async { start(storage.database_by_name(&database).await?).await };
            retry(&name, attempt).await;
        }
    };
    let start = || tasks.iter().cloned().map(spawn).collect();
    while_leading(
        || is_leading(server),
        server.state().shutdown.begun(),
        start,
    )
    .await;
}

#[cfg_attr(not(feature = "cluster"), allow(unused_variables))]
fn is_leading(server: &Server) -> bool {
    #[cfg(feature = "cluster")]
    if let Some(node) = server.state().cluster.node() {
        // A node that cannot renew its lease with a quorum knows no leader.
        return node.is_leading() && node.leader() == Some(node.id());
    }
    true
}

async fn while_leading(
    is_leading: impl Fn() -> bool,
    shutdown: impl Future<Output = ()>,
    start: impl Fn() -> JoinSet<()>,
) {
    let mut running = JoinSet::new();
    let follow_role = async {
        loop {
            while !is_leading() {
                sleep(POLL_INTERVAL).await;
            }
            tracing::info!("starting the background tasks");
            running = start();
            while is_leading() {
                sleep(POLL_INTERVAL).await;
            }
            tracing::info!("cancelling the background tasks: this node no longer leads");
            running.shutdown().await;
        }
    };
    tokio::select! {
        biased;
        () = shutdown => {}
        () = follow_role => {}
    }
    running.shutdown().await;
}

/// Repeats `attempt` with exponential backoff, until it succeeds.
async fn retry<F: Future<Output = Result<()>>>(task: &str, attempt: impl Fn() -> F) {
    let mut backoff = BACKOFF_MIN;
    loop {
        let started_at = Instant::now();
        let ended = AssertUnwindSafe(attempt()).catch_unwind().await;
        let Err(error) = ended.unwrap_or_else(|_| Err(anyhow!("it has panicked"))) else {
            return;
        };
        if started_at.elapsed() >= BACKOFF_MAX {
            backoff = BACKOFF_MIN;
        }
        let error = format!("{error:#}");
        tracing::error!(task, error, again_in = ?backoff, "a background task has failed");
        sleep(backoff).await;
        backoff = BACKOFF_MAX.min(2 * backoff);
    }
}

#[cfg(test)]
mod tests {
    use std::cell::{Cell, RefCell};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_backoff_doubles_up_to_its_limit_and_a_long_run_resets_it() {
        let (begin, starts) = (Instant::now(), RefCell::new(Vec::new()));
        let attempt = || async {
            starts.borrow_mut().push(begin.elapsed().as_secs());
            let count = starts.borrow().len();
            match count {
                2 => panic!("on purpose"),
                8 => sleep(Duration::from_secs(100)).await,
                9 => return Ok(()),
                _ => {}
            }
            Err(anyhow!("on purpose"))
        };
        retry("test", attempt).await;
        assert_eq!(starts.take(), [0, 1, 3, 7, 15, 31, 63, 123, 224]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_task_exists_only_while_the_node_leads() {
        let (leads, instances) = (Cell::new(false), Arc::new(()));
        let start = || {
            let instance = Arc::clone(&instances);
            JoinSet::from_iter([std::future::pending().map(|()| drop(instance))])
        };
        let history = async {
            for role in [false, true, true, false, true] {
                leads.set(role);
                sleep(2 * POLL_INTERVAL).await;
                assert_eq!(Arc::strong_count(&instances) - 1, usize::from(role));
            }
        };
        while_leading(|| leads.get(), history, start).await;
        assert_eq!(Arc::strong_count(&instances), 1);
    }
}
