//! Background deletion of old rows from the change logs, the transaction log, the undo log and the idempotency records.

use std::ops::Bound;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, TryLockError};

use bonsaidb_store::{Plan, Scope, TableId};

use crate::changes::gaps;
use crate::changes::retention::{self, HISTORY_SEGMENTS, SEGMENTS, Segment};
use crate::context::Context;
use crate::documents::change_log::ChangePosition;
use crate::idempotency;
use crate::index::Indexes;
use crate::sync::lock;
use crate::tables::{ABSENT, intact_keys};
use crate::{Error, Result};

/// The most rows that one transaction deletes. Small batches cause many checkpoints; large ones delay the syncs of
/// other transactions.
const TRIM_BATCH: usize = 65_536;

/// The size of the history that triggers the first warning. Each doubling triggers another.
const HISTORY_WARNING_BYTES: u64 = 1 << 30;

/// The garbage collector of a database's logs and auxiliary rows.
pub struct Trimmer {
    context: Arc<Context>,
    indexes: Indexes,
    /// Held while trimming.
    trimming: Mutex<()>,
    /// Set once another engine may use the database.
    is_retired: AtomicBool,
    /// The size of the history at the last warning.
    history_warned_bytes: AtomicU64,
}

impl Trimmer {
    pub(super) fn new(context: Arc<Context>, indexes: Indexes) -> Self {
        Self {
            context,
            indexes,
            trimming: Mutex::default(),
            is_retired: AtomicBool::new(false),
            history_warned_bytes: AtomicU64::new(0),
        }
    }

    pub(super) fn is_running(&self) -> bool {
        matches!(self.trimming.try_lock(), Err(TryLockError::WouldBlock))
    }

    /// Leaves the change logs to the next engine, whose indexes this one does not know. Queued trims may still run.
    pub fn retire(&self) {
        self.is_retired.store(true, Ordering::SeqCst);
    }

    /// Deletes changes that no index needs, obsolete auxiliary rows of indexes, and records past their retention.
    pub fn trim(&self) -> Result<()> {
        let _trimming = lock(&self.trimming);
        self.trim_change_logs()?;
        for index in self.indexes.iter() {
            index.trim(&self.context)?;
        }
        if self.context.is_follower() {
            return Ok(()); // The leader trims the replicated tables.
        }
        self.trim_transactions()?;
        self.trim_idempotency_records(retention::now_ms())?;
        self.warn_of_large_history()
    }

    /// Deletes the changes and the replaced rows that no index needs.
    pub(super) fn trim_change_logs(&self) -> Result<()> {
        let end = ChangePosition::after(self.context.store.snapshot()?.index());
        // In this order, the new indexes of the next engine begin at `end` or later.
        if self.is_retired.load(Ordering::SeqCst) {
            return Ok(());
        }
        for collection in self.context.collections.values() {
            let (mut changes, mut replaced) = (end, end);
            for index in self.indexes.iter() {
                if index.name().collection == collection.name
                    && let Some(first) = index.first_change_needed(&self.context)?
                {
                    changes = changes.min(first);
                    if index.reads_replaced_rows() {
                        replaced = replaced.min(first);
                    }
                }
            }
            self.trim_range(collection.changes, &[], &changes.row())?;
            if collection.replaced != ABSENT {
                self.trim_range(collection.replaced, &[], &replaced.row())?;
            }
        }
        Ok(())
    }

    /// Deletes expired idempotency records.
    fn trim_idempotency_records(&self, now_ms: u64) -> Result<()> {
        let (store, outcomes) = (&self.context.store, self.context.idempotency_table);
        let (mut after, batch) = (Vec::new(), self.trim_batch());
        loop {
            self.context.check_open()?;
            let expired =
                idempotency::expired(&store.snapshot()?, outcomes, &after, now_ms, batch)?;
            let Some(last) = expired.last().cloned() else {
                return Ok(());
            };
            store.transact(|plan| {
                let mut keys = expired.iter();
                keys.try_for_each(|key| idempotency::remove_expired(plan, outcomes, key, now_ms))
            })?;
            after = last;
        }
    }

    /// Returns the rows per batch. A removal takes some 400 bytes until it is checkpointed, so a batch takes a
    /// twentieth of the memory budget.
    fn trim_batch(&self) -> usize {
        (self.context.store.memory().bytes() >> 13).clamp(1_024, TRIM_BATCH)
    }

    fn trim_transactions(&self) -> Result<()> {
        let now_ms = retention::now_ms();
        let (log, meta) = (self.context.transaction_log.table, self.context.meta);
        let (segments, tail_bytes) = self.measure(log, SEGMENTS, now_ms)?;
        let retention = self.context.options.transactions_kept;
        let first = gaps::start_of_last(&self.context.store.snapshot()?, meta, retention.count)?;
        let first = first.max(retention.first(&segments, tail_bytes, now_ms));
        self.trim_range(log, &[], &first.to_be_bytes())?;
        // The segments are deleted last, so that the next trim finishes the work after a crash.
        self.trim_range(meta, SEGMENTS, &Segment::key_of(SEGMENTS, first))
    }

    /// Measures a log. Returns its segments, which are stored under `prefix`, and the bytes after the last one.
    fn measure(&self, records: TableId, prefix: &[u8], now_ms: u64) -> Result<(Vec<Segment>, u64)> {
        let snapshot = self.context.store.snapshot()?;
        let mut segments = Segment::read_all(&snapshot, self.context.meta, prefix)?;
        let last = segments.last().map_or(0, |segment| segment.last);
        let (added, tail_bytes) = Segment::measure(&snapshot, records, last, now_ms)?;
        drop(snapshot);
        if !added.is_empty() {
            self.context.store.transact(|plan| {
                for segment in &added {
                    let key = Segment::key_of(prefix, segment.last);
                    plan.put(self.context.meta, key, segment.value());
                }
                Ok::<_, Error>(())
            })?;
            segments.extend(added);
        }
        Ok((segments, tail_bytes))
    }

    /// Deletes the history up to and including transaction `last`, once a backup holds it.
    pub fn trim_history(&self, last: u64) -> Result<()> {
        let history = self.context.transaction_log.history;
        let Some(history) = history.filter(|_| !self.context.is_follower()) else {
            return Ok(());
        };
        self.history_warned_bytes.store(0, Ordering::Relaxed);
        self.trim_range(history, &[], &(last + 1).to_be_bytes())?;
        let end = Segment::key_of(HISTORY_SEGMENTS, last + 1);
        self.trim_range(self.context.meta, HISTORY_SEGMENTS, &end)
    }

    /// Warns if the history grows because no backup consumes it.
    fn warn_of_large_history(&self) -> Result<()> {
        let bytes = self.history_bytes()?;
        let warned_bytes = self.history_warned_bytes.load(Ordering::Relaxed);
        if bytes >= HISTORY_WARNING_BYTES.max(warned_bytes * 2) {
            self.history_warned_bytes.store(bytes, Ordering::Relaxed);
            tracing::warn!(
                db.namespace = %self.context.name,
                bytes,
                "history is kept until an incremental backup (feature `maintenance`) has it: add a \
                 backup, or open the storage with `keep_history(false)`"
            );
        }
        Ok(())
    }

    /// Returns the size of the history that is not backed up.
    fn history_bytes(&self) -> Result<u64> {
        let Some(history) = self.context.transaction_log.history else {
            return Ok(0);
        };
        let (segments, tail_bytes) =
            self.measure(history, HISTORY_SEGMENTS, retention::now_ms())?;
        Ok(tail_bytes + segments.iter().map(|segment| segment.bytes).sum::<u64>())
    }

    fn trim_range(&self, table: TableId, start: &[u8], end: &[u8]) -> Result<()> {
        let mut start = Bound::Included(start.to_vec());
        loop {
            self.context.check_open()?;
            let snapshot = self.context.store.snapshot()?;
            let range = (start.as_ref().map(Vec::as_slice), Bound::Excluded(end));
            let keys = intact_keys(&snapshot, table, range, self.trim_batch())?;
            drop(snapshot);
            let Some(last) = keys.last().cloned() else {
                return Ok(());
            };
            let trim = |plan: &mut Plan<'_>| {
                if table.scope() == Scope::Replicated {
                    plan.use_reserve();
                }
                for key in &keys {
                    plan.delete(table, key.clone());
                }
                Ok::<_, Error>(())
            };
            match table.scope() {
                Scope::Replicated => self.context.store.transact(trim).map(drop)?,
                Scope::Node => self.context.store.derive(trim)?,
            }
            // Resume after the last key, to skip the tombstones.
            start = Bound::Excluded(last);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, mpsc};

    use bonsaidb_core::internal::request::write::WriteToken;
    use bonsaidb_core::schema::Collection;
    use bonsaidb_core::transaction::{Operation, Transaction};
    use bonsaidb_store::{Direction, Read};
    use serde::{Deserialize, Serialize};

    use super::*;
    use crate::jobs::Jobs;
    use crate::testing::TestDatabase;
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "items")]
    struct Item;

    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "texts")]
    struct Text(String);

    /// Regression: all pool threads queued behind a running trim, so no view was updated.
    #[test]
    fn pool_threads_do_not_queue_behind_a_running_trim() {
        let db = TestDatabase::open_with::<Item>(|options| options.jobs = Arc::new(Jobs::new(1)));
        let _trimming = lock(&db.housekeeper.trimmer.trimming);
        db.push([Item]); // The first write triggers a trim.
        let (sender, receiver) = mpsc::channel();
        db.options.jobs.spawn(move || sender.send(()).unwrap());
        receiver.recv().unwrap();
    }

    #[test]
    fn history_is_measured_until_a_backup_has_it() {
        let db = TestDatabase::open_with::<Text>(|options| options.keeps_history = Some(true));
        db.overwrite([(1, Text("t".repeat(900_000)))]);
        for length in 1..=5 {
            db.overwrite([(1, Text("t".repeat(800_000 - length)))]);
        }
        // Twice, because the first call stores the segments.
        for _ in 0..2 {
            let bytes = db.housekeeper.trimmer.history_bytes().unwrap();
            assert!((4_050_000..4_200_000).contains(&bytes), "{bytes}");
        }
        let last = db.store.snapshot().unwrap().sequence().as_u64();
        db.housekeeper.trimmer.trim_history(last).unwrap();
        assert_eq!(db.housekeeper.trimmer.history_bytes().unwrap(), 0);
        db.apply(db.deletion::<Text>(&1));
        let bytes = db.housekeeper.trimmer.history_bytes().unwrap();
        assert!((790_000..810_000).contains(&bytes), "{bytes}");
    }

    /// Records stay while a client may retry, and their overflow rows are deleted with them.
    #[test]
    fn expired_idempotency_records_are_trimmed() {
        let db = TestDatabase::open::<Item>();
        let push = |slot, number, count| {
            let operation = || Operation::push_serialized::<Item>(&Item).unwrap();
            let operations = std::iter::repeat_with(operation).take(count).collect();
            let client = [1; 16];
            let token = WriteToken {
                client,
                slot,
                number,
            };
            let access = crate::Access {
                token: Some(&token),
                ..db.access()
            };
            access
                .submit(&Transaction { operations }.into())
                .unwrap()
                .wait()
                .unwrap();
        };
        let rows = || {
            let snapshot = db.store.snapshot().unwrap();
            let all = (Bound::Unbounded, Bound::Unbounded);
            let rows = snapshot.range(db.idempotency_table, all, Direction::Ascending);
            rows.unwrap().count()
        };
        push(0, 1, 10_000);
        assert_eq!(rows(), 3);
        push(0, 2, 1);
        assert_eq!(rows(), 1);
        push(0, 3, 10_000);
        push(1, 1, 1);
        assert_eq!(rows(), 4);
        db.housekeeper.trimmer.trim().unwrap();
        let kept_ms = u64::try_from(WriteToken::RETENTION.as_millis()).unwrap();
        db.housekeeper
            .trimmer
            .trim_idempotency_records(retention::now_ms() + kept_ms - 60_000)
            .unwrap();
        assert_eq!(rows(), 4);
        db.housekeeper
            .trimmer
            .trim_idempotency_records(retention::now_ms() + kept_ms)
            .unwrap();
        assert_eq!(rows(), 0);
        push(0, 1, 1);
        assert_eq!(rows(), 1);
    }
}
