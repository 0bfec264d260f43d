//! Requests that the connection's own task polls: short transactions, which only wait for their commit.
//!
//! Compared to a task for each, a group commit then wakes one task, its responses leave in one write, and memory is freed by the
//! thread that allocated it.

use std::collections::HashMap;
use std::pin::Pin;
use std::task::{Context, Poll, Waker};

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
    /// Starts a request at once, so that no later one overtakes it. The task must call [`poll`](Self::poll) before it sleeps.
    pub fn start(&mut self, id: u32, work: Work<'a>) {
        let (handle, registration) = AbortHandle::new_pair();
        self.running.push(Abortable::new(work, registration));
        self.handles.insert(id, handle);
        self.poll(&mut Context::from_waker(Waker::noop()));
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

#[cfg(test)]
mod tests {
    use tokio::sync::oneshot;

    use super::*;

    #[test]
    fn a_request_starts_at_once_and_is_dropped_when_cancelled() {
        let ((started, mut has_started), (commit, committed)) =
            (oneshot::channel(), oneshot::channel());
        let work = async {
            started.send(()).unwrap();
            committed.await.unwrap()
        };
        let mut requests = InlineRequests::default();
        requests.start(1, Box::pin(work));
        has_started.try_recv().unwrap();
        assert!(!commit.is_closed());
        requests.cancel(1);
        requests.poll(&mut Context::from_waker(Waker::noop()));
        assert!(commit.is_closed());
    }
}
