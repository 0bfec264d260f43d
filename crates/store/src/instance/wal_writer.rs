//! The WAL writer thread, which leads group commits for async callers and wakes their tasks.
//!
//! To the group-commit queue it is one more blocking waiter, so it shares syncs with blocking callers and handles
//! failures as they do. It never waits for a quorum. It starts with the first request and ends with the store.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::mpsc::{self, Receiver, Sender};
use std::sync::{Arc, Mutex};
use std::task::Waker;
use std::thread;

use bonsaidb_collections::sort_by_key;

use super::Instance;
use crate::sync::lock;
use crate::txn::CommitQueueEntry;

/// The handle of a store's WAL writer thread.
#[derive(Default)]
pub(crate) struct WalWriter(Mutex<Option<Sender<SyncRequest>>>);

/// A commit to make durable and publish, and the task to wake afterwards.
pub(super) struct SyncRequest {
    pub database: Arc<Instance>,
    pub entry: Arc<CommitQueueEntry>,
    pub changes_tables: bool,
    pub waker: Waker,
}

impl WalWriter {
    /// Passes a request to the thread. If the system cannot start a thread, the caller does the sync.
    pub(super) fn send(&self, request: SyncRequest) {
        let sender = lock(&self.0).get_or_insert_with(start).clone();
        if let Err(mpsc::SendError(request)) = sender.send(request) {
            self.stop();
            request.serve();
        }
    }

    /// Lets the thread end after the requests that it has.
    pub(crate) fn stop(&self) {
        lock(&self.0).take();
    }
}

impl SyncRequest {
    fn serve(self) {
        // The task finds an error itself. A panicking callback must not strand the other tasks.
        let finish = || self.database.finish(&self.entry, self.changes_tables);
        let _ = catch_unwind(AssertUnwindSafe(finish));
        // The task's thread allocated the write set, and should be the one to free it.
        drop((self.entry, self.database));
        let _ = catch_unwind(|| self.waker.wake());
    }
}

fn start() -> Sender<SyncRequest> {
    let (sender, receiver) = mpsc::channel();
    let thread = thread::Builder::new().name("bonsaidb-wal".to_owned());
    // A failure drops the receiver, which `send` notices.
    let _ = thread.spawn(move || run(&receiver));
    sender
}

fn run(requests: &Receiver<SyncRequest>) {
    let mut batch = Vec::new();
    for first in requests {
        batch.push(first);
        batch.extend(requests.try_iter());
        // Commits that are already durable must not wait for the next sync.
        sort_by_key(&mut batch, |request| request.entry.commit_point);
        batch.drain(..).for_each(SyncRequest::serve);
    }
}
