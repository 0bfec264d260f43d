//! The supervision of an application's background tasks, which run on a single server or on the leader of a cluster.
//!
//! Invariant: a process runs one instance of a task at a time. A cancelled one has been dropped before the next starts.
//! Across nodes, a fencing token keeps an instance from writing once its successor has started.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, anyhow};
use bonsaidb_local::{AsyncDatabase, AsyncStorage};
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
    let spawn = |Task { name, start }, leadership: Leadership| {
        let (storage, database) = (server.state().storage.clone(), database.to_owned());
        async move {
            let attempt = || async { start(leadership.open(&storage, &database).await?).await };
            retry(&name, attempt).await;
        }
    };
    let start = |leadership| {
        tasks
            .iter()
            .map(|task| spawn(task.clone(), leadership))
            .collect()
    };
    while_leading(
        || Leadership::of(server),
        server.state().shutdown.begun(),
        start,
    )
    .await;
}

/// One period in which a server runs the tasks.
#[derive(Clone, Copy, Default, PartialEq)]
struct Leadership {
    #[cfg(feature = "cluster")]
    token: bonsaidb_local::internal::FencingToken,
}

impl Leadership {
    #[cfg_attr(
        not(feature = "cluster"),
        allow(unused_variables, clippy::unnecessary_wraps)
    )]
    fn of(server: &Server) -> Option<Self> {
        #[cfg(feature = "cluster")]
        if let Some(node) = server.state().cluster.node() {
            return node.fencing_token().map(|token| Self { token });
        }
        Some(Self::default())
    }

    /// Opens the database of a task, and fences off the instances of earlier leaders.
    async fn open(self, storage: &AsyncStorage, name: &str) -> Result<AsyncDatabase> {
        let database = storage.database_by_name(name).await?;
        #[cfg(feature = "cluster")]
        let database =
            tokio::task::spawn_blocking(move || database.into_blocking().fenced(self.token))
                .await??
                .into_async();
        Ok(database.as_blocking().with_validators().into_async())
    }
}

async fn while_leading<L: Copy + PartialEq>(
    leadership: impl Fn() -> Option<L>,
    shutdown: impl Future<Output = ()>,
    start: impl Fn(L) -> JoinSet<()>,
) {
    let mut running = JoinSet::new();
    let follow_role = async {
        loop {
            let Some(current) = leadership() else {
                sleep(POLL_INTERVAL).await;
                continue;
            };
            tracing::info!("starting the background tasks");
            running = start(current);
            while leadership() == Some(current) {
                sleep(POLL_INTERVAL).await;
            }
            tracing::info!("cancelling the background tasks: the leadership has changed");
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
        let (leads, instances, starts) = (Cell::new(None), Arc::new(()), RefCell::new(Vec::new()));
        let start = |term| {
            starts.borrow_mut().push(term);
            let instance = Arc::clone(&instances);
            JoinSet::from_iter([std::future::pending().map(|()| drop(instance))])
        };
        let history = async {
            for role in [None, Some(1), Some(1), None, Some(2), Some(4)] {
                leads.set(role);
                sleep(2 * POLL_INTERVAL).await;
                assert_eq!(
                    Arc::strong_count(&instances) - 1,
                    usize::from(role.is_some())
                );
            }
        };
        while_leading(|| leads.get(), history, start).await;
        assert_eq!(Arc::strong_count(&instances), 1);
        assert_eq!(starts.take(), [1, 2, 4]);
    }
}
