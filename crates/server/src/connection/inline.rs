//! Requests that the connection's own task polls: short transactions, which only wait for their commit.
//!
//! Compared to a task for each, a group commit then wakes one task, its responses leave in one write, and memory is freed by the
//! thread that allocated it.

use std::collections::HashMap;
use std::pin::Pin;
use std::task::{Context, Poll};

use futures_util::StreamExt;
use futures_util::future::{AbortHandle, Abortable};
use futures_util::stream::FuturesUnordered;

/// A request that sends its response, and returns its id.
type Work<'a> = Pin<Box<dyn Future<Output = u32> + Send + 'a>>;

/// The inline requests of one connection. Dropping the set cancels them.
#[derive(Default)]
pub(super) struct InlineRequests<'a> {
    running: FuturesUnordered<Abortable<Work<'a>>>,
    handles: HashMap<u32, AbortHandle>,
}

impl<'a> InlineRequests<'a> {
    /// Adds a request, which the next [`poll`](Self::poll) starts.
    pub fn push(&mut self, id: u32, work: Work<'a>) {
        let (handle, registration) = AbortHandle::new_pair();
        self.running.push(Abortable::new(work, registration));
        self.handles.insert(id, handle);
    }

    /// Whether another request fits. Cancelled ones count until the next poll.
    pub fn has_capacity(&self) -> bool {
        self.running.len() < 1_024
    }

    pub fn cancel(&mut self, id: u32) {
        self.handles.remove(&id).inspect(AbortHandle::abort);
    }

    /// Polls the requests that are new, or were woken.
    pub fn poll(&mut self, context: &mut Context<'_>) {
        while let Poll::Ready(Some(ended)) = self.running.poll_next_unpin(context) {
            if let Ok(id) = ended {
                self.handles.remove(&id);
            }
        }
    }
}
