//! Graceful and forced shutdown of listeners and connections.

use std::time::Duration;

use bonsaidb_core::internal::boxed;
use tokio::sync::watch;
use tokio::time::timeout;

/// The time that connections get to close after a forced shutdown.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

/// The shutdown phase and the number of open connections.
#[derive(Debug, Default)]
pub struct Shutdown {
    phase: watch::Sender<Phase>,
    connections: watch::Sender<usize>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Phase {
    #[default]
    Serving,
    /// New clients are refused. Requests in flight complete.
    Draining,
    /// All connections end.
    Closed,
}

/// A guard for a connection that a graceful shutdown waits for.
#[derive(Debug)]
pub struct ConnectionGuard<'a>(&'a watch::Sender<usize>);

impl Drop for ConnectionGuard<'_> {
    fn drop(&mut self) {
        self.0.send_modify(|connections| *connections -= 1);
    }
}

impl Shutdown {
    pub fn track_connection(&self) -> ConnectionGuard<'_> {
        self.connections
            .send_modify(|connections| *connections += 1);
        ConnectionGuard(&self.connections)
    }

    async fn reached(&self, wanted: Phase) {
        let mut phase = self.phase.subscribe();
        // This cannot fail, since `self` holds the sender.
        let _ = phase.wait_for(|phase| *phase >= wanted).await;
    }

    /// Whether new clients are refused.
    pub fn has_begun(&self) -> bool {
        *self.phase.borrow() > Phase::Serving
    }

    /// Waits until new clients are refused.
    pub async fn begun(&self) {
        self.reached(Phase::Draining).await;
    }

    /// Waits until connections must close.
    pub async fn closed(&self) {
        self.reached(Phase::Closed).await;
    }

    /// Closes all connections, after they have drained or `grace_period` has passed.
    #[boxed]
    pub async fn end(&self, grace_period: Option<Duration>) {
        if let Some(grace_period) = grace_period {
            self.advance(Phase::Draining);
            let _ = timeout(grace_period, self.idle()).await; // The remaining ones are closed.
        }
        self.advance(Phase::Closed);
        let _ = timeout(CLOSE_TIMEOUT, self.idle()).await;
    }

    /// Closes all connections, without waiting.
    pub fn force(&self) {
        self.advance(Phase::Closed);
    }

    /// Waits until there is no connection.
    pub async fn idle(&self) {
        let mut connections = self.connections.subscribe();
        let _ = connections.wait_for(|connections| *connections == 0).await;
    }

    fn advance(&self, to: Phase) {
        self.phase.send_modify(|phase| *phase = to.max(*phase));
    }
}
