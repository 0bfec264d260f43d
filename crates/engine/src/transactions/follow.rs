//! Following the executed transactions: what is new after an id, and being told when there is more.

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

use bonsaidb_core::circulate::flume::{self, Receiver, Sender};
use bonsaidb_core::connection::TransactionsAfter;
use bonsaidb_core::limits::LIST_TRANSACTIONS_MAX_RESULTS;
use bonsaidb_core::schema::CollectionName;
use bonsaidb_core::transaction::{Changes, Executed};
use bonsaidb_store::Snapshot;

use super::list;
use crate::Error;
use crate::database::Engine;
use crate::sync::lock;

/// Wakes those who wait for the next commit.
#[derive(Debug, Default)]
pub struct Commits {
    has_waiting: AtomicBool,
    waiting: Mutex<Vec<Sender<()>>>,
}

impl Commits {
    /// Returns what receives something after the next commit. A reader that looks for changes after this call misses none.
    pub fn next(&self) -> Receiver<()> {
        let (sender, receiver) = flume::bounded(1);
        let mut waiting = lock(&self.waiting);
        if waiting.len().is_power_of_two() {
            waiting.retain(|sender: &Sender<()>| !sender.is_disconnected());
        }
        waiting.push(sender);
        // A commit takes a lock of the store after it and before looking here, as reading does.
        self.has_waiting.store(true, Ordering::Release);
        receiver
    }

    /// Takes note of a commit that readers see.
    pub fn notify(&self) {
        if !self.has_waiting.load(Ordering::Acquire) {
            return;
        }
        let waiting = {
            let mut waiting = lock(&self.waiting);
            self.has_waiting.store(false, Ordering::Release);
            std::mem::take(&mut *waiting)
        };
        for sender in waiting {
            let _ = sender.try_send(()); // It may have gone.
        }
    }
}

/// Lists the transactions after `id`, or from the beginning of the database if it is 0.
pub fn after(
    snapshot: &Snapshot,
    data: &Engine,
    id: u64,
    collection: Option<&CollectionName>,
) -> Result<TransactionsAfter, Error> {
    let (newest, epoch) = (snapshot.sequence().as_u64(), data.epoch);
    let id = if id == 0 { epoch } else { id };
    let mut page = TransactionsAfter {
        executed: Vec::new(),
        last_id: id,
        oldest_kept: 0,
        newest,
        epoch,
    };
    if !(epoch..=newest).contains(&id) {
        return Ok(page);
    }
    while page.last_id < newest && page.executed.is_empty() {
        let next = page.last_id + 1;
        let limit = Some(LIST_TRANSACTIONS_MAX_RESULTS);
        let mut executed = list(snapshot, data.transactions, Some(next), limit)?;
        let first = executed.first().map_or(newest + 1, |first| first.id);
        page.oldest_kept = page.oldest_kept.max(first);
        if first != next {
            return Ok(page);
        }
        page.last_id = executed.last().map_or(newest, |last| last.id);
        executed.retain(|executed| collection.is_none_or(|wanted| has_changed(executed, wanted)));
        page.executed = executed;
    }
    page.oldest_kept = page.oldest_kept.min(id + 1);
    Ok(page)
}

fn has_changed(executed: &Executed, collection: &CollectionName) -> bool {
    match &executed.changes {
        Changes::Documents(changes) => changes.collections.contains(collection),
        Changes::Keys(_) => false,
    }
}
