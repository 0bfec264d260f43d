//! Leader-based group commit: enqueueing records, waiting for them, and writing their groups.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::Ordering;
use std::sync::{Arc, OnceLock, Weak};

use super::queue::{QueuedRecord, Waiter};
use super::record::EncodedRecord;
use super::{Wal, WalError};
use crate::disk_space::LoanKind;
use crate::error::Error;
use crate::ids::StreamId;
use crate::sync::lock;

/// The limit on queued bytes above which even derived writes wait for a flush.
const UNWRITTEN_BYTES_MAX: usize = 512 << 10;

impl Wal {
    /// Enqueues the next record of a stream. Returns its LSN if it must be durable before readers see it; otherwise it
    /// is flushed with the next group.
    pub(crate) fn enqueue(
        &self,
        stream: StreamId,
        record: u64,
        content: EncodedRecord,
        is_synced: bool,
    ) -> Result<Option<u64>, WalError> {
        let mut queue = lock(&self.queue);
        if let Some(cause) = &queue.failure {
            return Err(WalError::fatal(cause, false));
        }
        if let Some(cause) = queue.stopped(stream) {
            return Err(WalError::transient(cause));
        }
        Ok(queue.enqueue(
            stream,
            record,
            content,
            is_synced,
            self.unwritten_bytes_max(),
        ))
    }

    /// Enqueues a record for the next group, without back-pressure, and returns its LSN. It is never rejected: on a
    /// full disk it stays queued.
    pub(crate) fn enqueue_unsynced(
        &self,
        stream: StreamId,
        record: u64,
        content: EncodedRecord,
    ) -> Result<u64, WalError> {
        let mut queue = lock(&self.queue);
        if let Some(cause) = &queue.failure {
            return Err(WalError::fatal(cause, false));
        }
        queue.enqueue(stream, record, content, false, usize::MAX);
        Ok(queue.enqueued)
    }

    /// Queued records join the group of the next deletion, which has to fit into the reserve.
    fn unwritten_bytes_max(&self) -> usize {
        if !self.space.is_full() {
            return UNWRITTEN_BYTES_MAX;
        }
        usize::try_from(self.space.reserve_bytes() / 4)
            .unwrap_or(usize::MAX)
            .min(UNWRITTEN_BYTES_MAX)
    }

    /// Returns the LSN up to which all records are durable or rolled back.
    pub(crate) fn durable(&self) -> u64 {
        self.durable.load(Ordering::Acquire)
    }

    /// Waits until `lsn` is durable or `rollback_cause` is set. Leads the group commit if no other thread does.
    ///
    /// The leader calls `publish` after each sync, before it wakes the waiters.
    pub(crate) fn wait(
        &self,
        lsn: u64,
        rollback_cause: &OnceLock<Arc<Error>>,
        publish: &dyn Fn(),
    ) -> Result<(), WalError> {
        loop {
            // A rollback precedes the advance of `durable`, so read them in the opposite order.
            let is_passed = lsn <= self.durable();
            if let Some(cause) = rollback_cause.get() {
                return Err(WalError::transient(cause));
            }
            if is_passed {
                return Ok(());
            }
            self.advance_to(lsn, publish)?;
        }
    }

    /// Makes all enqueued records durable.
    pub(crate) fn sync(&self, publish: &dyn Fn()) -> Result<(), WalError> {
        let (end, rejected) = {
            let queue = lock(&self.queue);
            (queue.enqueued, queue.rejected.0)
        };
        while self.durable() < end {
            self.advance_to(end, publish)?;
            if let (now, Some(cause)) = &lock(&self.queue).rejected
                && *now != rejected
            {
                return Err(WalError::transient(cause));
            }
        }
        Ok(())
    }

    /// Leads or waits for one group commit, unless `lsn` is already durable.
    fn advance_to(&self, lsn: u64, publish: &dyn Fn()) -> Result<(), WalError> {
        let mut queue = lock(&self.queue);
        if lsn <= queue.durable {
            return Ok(());
        }
        if let Some(cause) = &queue.failure {
            return Err(WalError::fatal(cause, lsn <= queue.taken));
        }
        if lsn > queue.taken && queue.may_write() {
            let group = queue.take(self.group_bytes);
            drop(queue);
            self.lead(group, publish);
        } else {
            let waiter = queue.register_waiter(lsn);
            drop(queue);
            self.yielding.wait(&waiter);
        }
        Ok(())
    }

    /// Writes a group and wakes its waiters. A panic poisons the WAL like a failed sync, or they would wait for ever.
    fn lead(&self, group: Vec<QueuedRecord>, publish: &dyn Fn()) {
        let mut completed = Vec::new();
        let write = AssertUnwindSafe(|| self.write_group(group, publish, &mut completed));
        if catch_unwind(write).is_err() {
            self.fail(&Arc::new(Error::Panicked));
        }
        notify(completed);
    }

    /// Writes a group and records the outcome in the queue. On success, `completed` receives its waiters.
    fn write_group(
        &self,
        group: Vec<QueuedRecord>,
        publish: &dyn Fn(),
        completed: &mut Vec<Arc<Waiter>>,
    ) {
        let write = || lock(&self.writer).write_group(&group);
        let written = if group.iter().any(|queued| queued.content.uses_reserve) {
            self.space.with_reserve(LoanKind::Deletion, write)
        } else {
            write()
        };
        let bytes = group.iter().map(|queued| queued.content.len() as u64).sum();
        match written {
            Ok(_) => drop(group),
            Err(failure) if failure.is_fatal => return self.fail(&failure.cause),
            Err(failure) => return self.reject(group, &failure.cause),
        }
        // A new segment has begun, so databases that pin old ones must checkpoint.
        if let Ok(true) = written {
            self.has_begun.store(true, Ordering::Release);
            let lagging_clients = lock(&self.retention).lagging_clients();
            for database in lagging_clients.iter().filter_map(Weak::upgrade) {
                database.request_flush();
            }
        }
        if self.is_disk_full.load(Ordering::Relaxed) {
            self.is_disk_full.store(false, Ordering::Relaxed);
        }
        let next_leader = {
            let mut queue = lock(&self.queue);
            *completed = queue.synced();
            self.durable.store(queue.durable, Ordering::Release);
            queue.next_leader()
        };
        // The next write can start while this group's waiters are still waking.
        notify(next_leader);
        publish();
        self.space.record_logged(bytes);
    }

    /// Rejects a group after a transient failure.
    fn reject(&self, group: Vec<QueuedRecord>, cause: &Arc<Error>) {
        self.is_disk_full
            .store(self.space.record_error(cause), Ordering::Relaxed);
        let (streams, durable) = {
            let mut queue = lock(&self.queue);
            (queue.reject(group, cause), queue.durable)
        };
        for stream in streams {
            let database = lock(&self.retention).database(stream);
            if let Some(database) = database.and_then(|database| database.upgrade()) {
                database.roll_back(durable, cause);
            }
        }
        let waiters = {
            let mut queue = lock(&self.queue);
            let waiters = queue.finish_rejection();
            self.durable.store(queue.durable, Ordering::Release);
            waiters
        };
        notify(waiters);
    }

    /// Accepts records of a stream again, after its database has rolled back the rejected ones.
    pub(crate) fn resume(&self, stream: StreamId) {
        lock(&self.queue).resume(stream);
    }

    /// Refuses all further records, and wakes every waiter.
    pub(super) fn fail(&self, cause: &Arc<Error>) {
        notify(lock(&self.queue).failed(cause));
    }
}

fn notify(waiters: impl IntoIterator<Item = Arc<Waiter>>) {
    for waiter in waiters {
        let _ = waiter.set(());
    }
}
