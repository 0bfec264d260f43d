//! The background deletion of expired documents and the rest of [deferred cascades](crate::cascades), on the node that takes writes.
//!
//! A run deletes one batch from each collection, and returns the next expiry time to its [alarm](crate::alarm). Transactions
//! report earlier times. An idle database is therefore never polled.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core as core;
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::schema::ViewName;
use bonsaidb_store as store;

use super::Engine;
use crate::alarm::now;
use crate::catalog::step_records::StepRecords;
use crate::tables::{has_rows, stored_collections};
use crate::views::Expired;
use crate::write::EVICTION_BATCH;
use crate::{Error, Result, cascades};

/// The number of queued targets in one transaction.
const TARGETS_MAX: usize = 100;

/// The interval at which a follower tests whether it leads.
const LEADERSHIP_INTERVAL: Duration = Duration::from_secs(1);
/// The pause after a failure.
const BACKOFF: Duration = Duration::from_secs(60);

/// Starts the deletions, unless the database is read-only or cannot have any.
pub(super) fn start(engine: &Arc<Engine>) {
    let indexes = engine
        .collections
        .values()
        .filter_map(|collection| collection.expiry.get());
    let sweepers = indexes
        .map(|index| Sweeper {
            index: index.name.clone(),
            skipped: None,
        })
        .collect_vec();
    let has_cascades = engine.was_governed() && !engine.schematic.foreign_keys().is_empty();
    if (has_cascades || !sweepers.is_empty()) && !engine.options.read_only {
        let (weak, sweepers) = (Arc::downgrade(engine), Mutex::new(sweepers));
        // Runs never overlap, so the lock is always free.
        let task = move || run(&*weak.upgrade()?, &mut sweepers.lock().ok()?);
        engine.writer.expiry_alarm.start(Arc::new(task));
    }
}

/// Returns the time of the next run.
fn run(engine: &Engine, sweepers: &mut [Sweeper]) -> Option<Duration> {
    if engine.is_outdated() {
        return None; // Its successor has its own sweepers.
    }
    if engine.is_follower() || (engine.store.is_replicated() && !engine.is_migrated()) {
        return Some(now() + LEADERSHIP_INTERVAL);
    }
    let next = sweepers
        .iter_mut()
        .map(|sweeper| sweeper.sweep(engine))
        .chain(engine.was_governed().then(|| finish_cascades(engine)))
        .filter_map(|swept| match swept {
            Ok(next) => next,
            Err(error) if error.is_closed() => None,
            Err(error) if error.is_not_leader() || engine.is_follower() => {
                Some(now() + LEADERSHIP_INTERVAL)
            }
            Err(error) => {
                engine.warn_if_failed("deleting expired documents", Err(error));
                Some(now() + BACKOFF)
            }
        });
    next.min()
}

/// Continues each queued cascade. A batch that leaves some requests the next run itself.
fn finish_cascades(engine: &Engine) -> Result<Option<Duration>> {
    engine.store.transact(|_| Ok::<_, Error>(()))?; // As in `sweep`.
    if !engine.schematic.is_governed() && lacks_collections(engine)? {
        return Ok(None); // The release that has queued them may know more referrers.
    }
    let (mut after, mut outcome) = (None, Ok(None));
    loop {
        let mut targets = cascades::read(&engine.store.snapshot()?, after.as_ref(), TARGETS_MAX)?;
        if targets.is_empty() {
            return outcome;
        }
        engine.check_open()?;
        match engine.writer.continue_cascades(&targets) {
            // One that fails must not hold up the others.
            Err(error) if is_of_document(&error) => {
                for one in targets.chunks(1) {
                    outcome = engine.writer.continue_cascades(one).and(outcome);
                }
            }
            continued => continued?,
        }
        after = targets.pop();
    }
}

/// Whether a collection that the schema lacks has documents.
fn lacks_collections(engine: &Engine) -> Result<bool> {
    let snapshot = engine.store.snapshot()?;
    for (name, documents) in stored_collections(&snapshot) {
        if !engine.collections.contains_key(&name) && has_rows(&snapshot, documents)? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The deletions of one collection.
struct Sweeper {
    index: ViewName,
    /// The index row after the documents that could not be deleted, and the time of their retry.
    skipped: Option<(Vec<u8>, Duration)>,
}

impl Sweeper {
    /// Deletes one batch, and returns the time of the next.
    fn sweep(&mut self, engine: &Engine) -> Result<Option<Duration>> {
        engine.view(&self.index)?.build(engine)?;
        // A transaction reports its time when it is admitted, so wait until it is visible.
        engine.store.transact(|_| Ok::<_, Error>(()))?;
        let snapshot = engine.store.snapshot()?;
        let schematic = &engine.schematic;
        if !schematic.steps().is_empty()
            && StepRecords::read(&snapshot)?
                .pending(schematic)
                .next()
                .is_some()
        {
            return Ok(None); // The end of the steps requests the next run.
        }
        let Some(expired) = Expired::now(engine.collection(&self.index.collection)?, &snapshot)?
        else {
            return Ok(None);
        };
        self.skipped.take_if(|(_, retry)| *retry <= now());
        let (from, retry) = self.skipped.clone().unzip();
        let (entries, next) =
            expired.entries(&snapshot, &from.unwrap_or_default(), EVICTION_BATCH)?;
        drop(snapshot);
        let (Some(first), Some(last)) = (entries.first(), entries.last()) else {
            return Ok(next.into_iter().chain(retry).min());
        };
        let ids = entries.iter().map(|entry| entry.id.clone()).collect_vec();
        match self.delete_some(engine, &ids) {
            Err(error) if is_of_document(&error) => {
                if self.skipped.is_none() {
                    engine.warn_if_failed("deleting an expired document", Err(error));
                }
                self.skipped = Some(([&first.row[..], &[0]].concat(), now() + BACKOFF));
                Ok(Some(now()))
            }
            deleted => deleted.map(|()| Some(last.time)),
        }
    }

    /// Deletes a prefix of `ids`. Fails only if the first one cannot be deleted.
    fn delete_some(&self, engine: &Engine, mut ids: &[DocumentId]) -> Result<()> {
        let (writer, collection) = (&engine.writer, &self.index.collection);
        loop {
            engine.check_open()?;
            match (writer.evict(collection, ids), ids) {
                (Err(error), [id]) if is_too_large(&error) => {
                    while writer.prune(collection, id)? {
                        engine.check_open()?;
                    }
                    return writer.evict(collection, ids);
                }
                (Err(error), [_, _, ..])
                    if is_of_document(&error)
                        || matches!(&error, Error::Store(error) if error.is_disk_full()) =>
                {
                    ids = &ids[..ids.len().div_ceil(8)];
                }
                (evicted, _) => return evicted,
            }
        }
    }
}

/// Whether other documents may be deleted in spite of this error.
fn is_of_document(error: &Error) -> bool {
    matches!(error, Error::Core(_)) || error.is_damaged_data() || is_too_large(error)
}

/// Whether a deletion exceeds the memory budget, or the size limit of a transaction.
const fn is_too_large(error: &Error) -> bool {
    matches!(
        error,
        Error::Core(core::Error::LimitExceeded(_))
            | Error::Store(store::Error::TransactionTooLarge { .. })
    )
}

#[cfg(test)]
mod tests {
    use std::time::{Instant, SystemTime};

    use bonsaidb_core::schema::{Collection, Schema};
    use bonsaidb_store::{MemoryFolder, Options, Store};
    use serde::{Deserialize, Serialize};

    use super::*;
    use crate::testing::TestDatabase;

    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "tickets")]
    struct Ticket {
        #[expires]
        until: SystemTime,
    }

    /// Regression: it woke the sweeper of its own engine, which had stopped.
    #[test]
    fn a_late_write_of_a_predecessor_wakes_the_sweeper_of_its_successor() {
        // Like an outdated engine, one that is not started does not sweep.
        let predecessor = TestDatabase::open::<Ticket>().successor::<Ticket>();
        let db = predecessor.successor::<Ticket>();
        db.start(|| {}, || {}).unwrap();
        let documents = db.collection(&Ticket::collection_name()).unwrap().documents;
        // The first run needs no request.
        for _ in 0..3 {
            let (until, deadline) = (SystemTime::now(), Instant::now() + BACKOFF);
            predecessor.push([Ticket { until }]);
            while has_rows(&db.store.snapshot().unwrap(), documents).unwrap() {
                assert!(Instant::now() < deadline, "the ticket is still stored");
                std::thread::sleep(Duration::from_millis(10));
            }
        }
    }

    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "scans")]
    struct Scan {
        #[references(Ticket, on_delete = cascade)]
        ticket: u64,
        image: String,
    }

    #[derive(Schema)]
    #[schema(name = "desk", collections = [Ticket, Scan])]
    struct Desk;

    /// Regression: the cascade fitted in memory, and the store refused it each time.
    #[test]
    fn a_cascade_whose_before_images_exceed_a_transaction_is_split() {
        let options = Options::default().transaction_bytes_max(8 << 20);
        let store = Store::open(Arc::new(MemoryFolder::default()), options).unwrap();
        let db = TestDatabase::open_in::<Desk>(store, |options| options.keeps_history = Some(true));
        let until = SystemTime::now() + Duration::from_secs(3_600);
        db.overwrite([(1, Ticket { until })]);
        for _ in 0..12 {
            let image = "x".repeat(1 << 20);
            db.push([Scan { ticket: 1, image }]);
        }
        let (until, deadline) = (SystemTime::now(), Instant::now() + BACKOFF / 2);
        db.overwrite([(1, Ticket { until })]);
        let scans = db.collection(&Scan::collection_name()).unwrap().documents;
        while has_rows(&db.store.snapshot().unwrap(), scans).unwrap() {
            assert!(Instant::now() < deadline, "the scans are still stored");
            std::thread::sleep(Duration::from_millis(10));
        }
    }
}
