//! Writes that have their place and are not durable yet.

use std::sync::Arc;
use std::time::Instant;

use crate::chain::Node;
use crate::database::Inner;
use crate::error::Error;
use crate::pipeline::Ticket;

/// The answer of a transaction that was [submitted](crate::Database::submit): what its plan returned.
///
/// Later transactions are planned on it already, and readers do not see it yet. Neither the answer nor an
/// error may be told before everything it rests on is durable, so it comes out of [`wait`](Self::wait)
/// alone.
#[must_use = "the transaction is answered when it was waited for"]
pub struct Pending<T, E> {
    pub(crate) answer: Result<T, E>,
    pub(crate) database: Arc<Inner>,
    pub(crate) awaited: Awaited,
    /// When it was planned, if it is a transaction that writes something.
    pub(crate) since: Option<Instant>,
}

/// What has to be durable first.
pub(crate) enum Awaited {
    /// The writes of the transaction.
    Writes(Ticket),
    /// What the plan has read.
    State(Arc<Node>),
}

impl<T, E: From<Error>> Pending<T, E> {
    /// Waits until the answer may be told, writing to the log if no other thread does. The writes of all
    /// transactions that were submitted until then become durable together.
    ///
    /// # Errors
    ///
    /// Those of the plan, [`Error::CommitFailed`] and [`Error::Poisoned`]. In a replicated database also
    /// [`Error::Displaced`] and [`Error::Undecided`].
    pub fn wait(self) -> Result<T, E> {
        self.settle()?
    }

    /// Waits likewise, and tells what has become of the writes from what the plan had to answer.
    pub(crate) fn settle(self) -> Result<Result<T, E>, Error> {
        let Self {
            answer,
            database,
            awaited,
            since,
        } = self;
        let durable = match &awaited {
            Awaited::Writes(ticket) => database.finish(ticket),
            Awaited::State(node) => database.pipeline.wait_for(node),
        };
        durable?;
        if let Some(since) = since {
            database.counters.add_commit(since.elapsed());
        }
        Ok(answer)
    }

    /// Whether [`wait`](Self::wait) returns at once in a replicated database: its group has decided, or the transaction was
    /// [abandoned](crate::Replica::abandon).
    pub fn is_ready(&self) -> bool {
        let Some(group) = self.database.pipeline.group() else {
            return false;
        };
        group.is_ready(match &self.awaited {
            Awaited::Writes(ticket) => ticket.node(),
            Awaited::State(node) => node,
        })
    }

    /// Changes the answer before it is told.
    pub fn map<U, F>(self, change: impl FnOnce(Result<T, E>) -> Result<U, F>) -> Pending<U, F> {
        Pending {
            answer: change(self.answer),
            database: self.database,
            awaited: self.awaited,
            since: self.since,
        }
    }
}

impl<T, E> std::fmt::Debug for Pending<T, E> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Pending")
            .field("database", &self.database.name)
            .finish_non_exhaustive()
    }
}
