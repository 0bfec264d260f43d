//! The write-ahead log (WAL), shared by all databases of a store, with leader-based group commit.
//!
//! Each database enqueues its write sets in order, and each record gets a log sequence number (LSN). A waiter becomes
//! the leader when no write is running, and flushes the queue with one sync in its own thread. So a single writer never
//! switches threads, and under load one sync serves all records enqueued during the previous one.
//!
//! Derived writes are logged in order too, but nobody waits for them: they are flushed with the next transaction. So a
//! crash always leaves a prefix of a database's write sets.
//!
//! Invariants, beside those of the queue:
//! 1. At most one thread writes. A group is written only when the one before it is durable.
//! 2. Nothing is written after a panic or a failed sync, or a write that failed for another reason than a full disk.
//! 3. A segment is written by one run only. Its number was never used before.
//! 4. A rejected record is rolled back in its database before any waiter wakes.

mod frame;
mod queue;
mod record;
mod replay;
mod retention;
mod segment;
mod writer;

use std::collections::HashMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock, Weak};

use self::queue::{Part, Queue, Waiter};
use self::record::Encoded;
pub(crate) use self::record::{
    EMPTY_ENTRY, ENTRY, GROUP_STATE, MEMBERS_ENTRY, Record, encode, encode_entry, encode_own,
    encode_replicated, for_each_write,
};
use self::replay::{Announced, Found};
use self::retention::Retention;
use self::segment::{HEADER_BYTES, path_of};
use self::writer::Writer;
use crate::error::Error;
use crate::fs::{Folder, LOG_FOLDER, OpenMode};
use crate::histogram::Histogram;
use crate::ids::{Moment, Stream};
use crate::statistics::Writing;
use crate::sync::lock;

/// The minimum segment size.
const SEGMENT_BYTES_MIN: usize = 1024;
/// The limit on queued bytes above which even derived writes wait for a flush.
const UNWRITTEN_BYTES_MAX: usize = 512 << 10;

pub(crate) struct Log {
    folder: Arc<dyn Folder>,
    /// The maximum size of a group, unless a single record is larger.
    group_bytes: usize,
    queue: Mutex<Queue>,
    /// The LSN up to which all records are durable or rejected.
    durable: AtomicU64,
    /// Held by the thread that writes.
    writer: Mutex<Writer>,
    retention: Mutex<Retention>,
    /// Sync latencies.
    pub(crate) syncs: Arc<Histogram>,
    /// Whether the disk had no room for the last group.
    is_refusing: AtomicBool,
    /// Whether the last segments were missing when the WAL was opened.
    pub(crate) lacks_end: bool,
    /// The recovered records of databases that are not open yet.
    found: Mutex<HashMap<Stream, Found>>,
}

/// The WAL's callbacks into the owner of a stream.
pub(crate) trait Client: Send + Sync {
    /// Requests a checkpoint, so that the WAL can remove old segments.
    fn request_checkpoint(&self);

    /// Rolls back all commits that need an LSN above `durable`, because the WAL rejected them.
    fn undo(&self, durable: u64, cause: &Arc<Error>);
}

/// A failed WAL write.
#[derive(Clone, Debug)]
pub(crate) struct Failure {
    pub(crate) cause: Arc<Error>,
    /// Whether the WAL is poisoned. Otherwise the disk was full, and the record left no trace.
    pub(crate) is_final: bool,
    /// Whether the write was attempted.
    pub(crate) is_tried: bool,
}

impl Log {
    /// Opens the WAL of a store and reads its records.
    pub(crate) fn open(
        folder: &Arc<dyn Folder>,
        segment_bytes: usize,
        group_bytes: usize,
    ) -> Result<Self, Error> {
        let recovered = replay::recover(folder)?;
        let retention = Retention::new(recovered.segments);
        let segment_bytes = segment_bytes.max(SEGMENT_BYTES_MIN) as u64;

        let writer = Writer::new(folder, segment_bytes, recovered.end, retention.last());
        Ok(Self {
            folder: Arc::clone(folder),
            group_bytes,
            queue: Mutex::default(),
            durable: AtomicU64::new(0),
            lacks_end: recovered.lacks_end,
            found: Mutex::new(recovered.streams),
            syncs: Arc::clone(&writer.syncs),
            is_refusing: AtomicBool::new(false),
            writer: Mutex::new(writer),
            retention: Mutex::new(retention),
        })
    }

    /// Returns whether any segment exists.
    pub(crate) fn is_begun(&self) -> bool {
        lock(&self.retention).last() > 0
    }

    /// Removes the segments before this one, durably, unless some database needs them. Returns whether they are gone.
    pub(crate) fn remove_before(&self, segment: u64) -> Result<bool, Error> {
        self.remove_unneeded();
        self.folder.sync_names(LOG_FOLDER)?;
        Ok(lock(&self.retention).first() >= segment)
    }

    /// Starts a new segment durably, and returns its number. Older ones are removed once no database needs them.
    pub(crate) fn begin_anew(&self) -> Result<u64, Arc<Error>> {
        let mut writer = lock(&self.writer);
        self.begin_segment(&mut writer)?;
        Ok(lock(&self.retention).last())
    }

    /// Creates the first segment durably, if there is none. This precedes any write to a database, so a dirty file
    /// without a WAL proves that the WAL was lost.
    pub(crate) fn begin(&self) -> Result<(), Arc<Error>> {
        if self.is_begun() {
            return Ok(());
        }
        let mut writer = lock(&self.writer);
        if self.is_begun() {
            return Ok(());
        }
        self.begin_segment(&mut writer)
    }

    fn begin_segment(&self, writer: &mut Writer) -> Result<(), Arc<Error>> {
        writer.begin(&self.retention).map_err(|failure| {
            if failure.is_final {
                tell(lock(&self.queue).failed(&failure.cause));
            }
            failure.cause
        })
    }

    /// Returns whether any database that is not open yet has recovered records.
    pub(crate) fn has_found(&self) -> bool {
        !lock(&self.found).is_empty()
    }

    /// Returns the known names of those databases.
    pub(crate) fn found_names(&self) -> Vec<String> {
        let found = lock(&self.found);
        found
            .values()
            .filter_map(Found::name)
            .map(str::to_owned)
            .collect()
    }

    /// Returns the recovered records of a stream.
    pub(crate) fn found(&self, stream: Stream) -> Option<Arc<Vec<Record>>> {
        let found = lock(&self.found);
        found.get(&stream).map(|one| Arc::clone(&one.records))
    }

    /// Returns whether records after `last` were written to this stream and then lost.
    pub(crate) fn lacks_records(&self, stream: Stream, last: u64) -> bool {
        let found = lock(&self.found);
        found.get(&stream).is_some_and(|one| one.expected > last)
    }

    /// Returns the current position. Waits for a running write.
    pub(crate) fn now(&self) -> Moment {
        lock(&self.writer).now()
    }

    /// Returns whether another stream than `own` wrote under `name` after the file of `own` was `created`.
    pub(crate) fn has_successor(&self, name: &str, own: Stream, created: Moment) -> bool {
        let is_later = |announced: &Announced| announced.name == name && announced.at > created;
        lock(&self.found).iter().any(|(stream, found)| {
            *stream != own
                && found.announced.as_ref().is_some_and(is_later)
                && found.records.iter().any(Record::is_write_set)
        })
    }

    /// Registers an open database that has replayed its recovered records.
    pub(crate) fn register(
        &self,
        stream: Stream,
        name: &str,
        applied: u64,
        database: Weak<dyn Client>,
    ) {
        lock(&self.retention).register(stream, name, applied, Some(database));
        lock(&self.found).remove(&stream);
    }

    /// Declares that all databases are open. Discards the remaining recovered records, except those of `lost`
    /// databases.
    pub(crate) fn all_are_open(&self, lost: &[String]) {
        if lost.is_empty() {
            lock(&self.retention).know_all();
        }
        self.forget_found(|name| !lost.iter().any(|lost| Some(&lost[..]) == name));
    }

    /// Discards the recovered records of deleted databases, selected by name.
    pub(crate) fn forget_found(&self, is_gone: impl Fn(Option<&str>) -> bool) {
        let gone: Vec<_> = lock(&self.found)
            .extract_if(|_, found| is_gone(found.name()))
            .collect();
        for (stream, _) in gone {
            lock(&self.retention).forget(stream);
        }
        self.remove_unneeded();
    }

    /// Enqueues the next record of a stream. Returns its LSN if it must be durable before readers see it; otherwise it
    /// is flushed with the next group.
    pub(crate) fn hand_in(
        &self,
        stream: Stream,
        record: u64,
        content: Encoded,
        is_synced: bool,
    ) -> Result<Option<u64>, Failure> {
        let mut queue = lock(&self.queue);
        if let Some(cause) = &queue.failure {
            return Err(Failure::lasting(cause, false));
        }
        if let Some(cause) = queue.stopped(stream) {
            return Err(Failure::passing(cause));
        }
        Ok(queue.hand_in(stream, record, content, is_synced, UNWRITTEN_BYTES_MAX))
    }

    /// Enqueues a record for the next group, without back-pressure, and returns its LSN. It is never rejected: on a
    /// full disk it stays queued.
    pub(crate) fn hand_in_later(
        &self,
        stream: Stream,
        record: u64,
        content: Encoded,
    ) -> Result<u64, Failure> {
        let mut queue = lock(&self.queue);
        if let Some(cause) = &queue.failure {
            return Err(Failure::lasting(cause, false));
        }
        queue.hand_in(stream, record, content, false, usize::MAX);
        Ok(queue.handed_in)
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
    ) -> Result<(), Failure> {
        loop {
            // A rollback precedes the advance of `durable`, so read them in the opposite order.
            let is_passed = lsn <= self.durable();
            if let Some(cause) = rollback_cause.get() {
                return Err(Failure::passing(cause));
            }
            if is_passed {
                return Ok(());
            }
            self.advance_to(lsn, publish)?;
        }
    }

    /// Makes all enqueued records durable.
    pub(crate) fn sync(&self, publish: &dyn Fn()) -> Result<(), Failure> {
        let (end, refused) = {
            let queue = lock(&self.queue);
            (queue.handed_in, queue.refused.0)
        };
        while self.durable() < end {
            self.advance_to(end, publish)?;
            if let (now, Some(cause)) = &lock(&self.queue).refused
                && *now != refused
            {
                return Err(Failure::passing(cause));
            }
        }
        Ok(())
    }

    /// Leads or waits for one group commit, unless `lsn` is already durable.
    fn advance_to(&self, number: u64, publish: &dyn Fn()) -> Result<(), Failure> {
        let mut queue = lock(&self.queue);
        if number <= queue.durable {
            return Ok(());
        }
        if let Some(cause) = &queue.failure {
            return Err(Failure::lasting(cause, number <= queue.taken));
        }
        if number > queue.taken && queue.may_write() {
            let group = queue.take(self.group_bytes);
            drop(queue);
            self.lead(group, publish);
        } else {
            let waiter = queue.enlist(number);
            drop(queue);
            waiter.wait();
        }
        Ok(())
    }

    /// Writes a group and wakes its waiters. A panic poisons the WAL like a failed sync, or they would wait for ever.
    fn lead(&self, group: Vec<Part>, publish: &dyn Fn()) {
        let mut served = Vec::new();
        let write = AssertUnwindSafe(|| self.write_group(group, publish, &mut served));
        if catch_unwind(write).is_err() {
            tell(lock(&self.queue).failed(&Arc::new(Error::Panicked)));
        }
        tell(served);
    }

    /// Writes a group and records the outcome in the queue. On success, `served` receives its waiters.
    fn write_group(&self, group: Vec<Part>, publish: &dyn Fn(), served: &mut Vec<Arc<Waiter>>) {
        if let Err((failure, group)) = self.write(group) {
            return if failure.is_final {
                tell(lock(&self.queue).failed(&failure.cause));
            } else {
                self.refuse(group, &failure.cause);
            };
        }
        if self.is_refusing.load(Ordering::Relaxed) {
            self.is_refusing.store(false, Ordering::Relaxed);
        }
        let next_leader = {
            let mut queue = lock(&self.queue);
            *served = queue.synced();
            self.durable.store(queue.durable, Ordering::Release);
            queue.next_leader()
        };
        // The next write can start while this group's waiters are still waking.
        tell(next_leader);
        publish();
    }

    /// Writes a group and syncs it. Returns it when that fails.
    fn write(&self, group: Vec<Part>) -> Result<(), (Failure, Vec<Part>)> {
        let written = lock(&self.writer).write_group(&group, &self.retention);
        match written {
            Ok(false) => Ok(()),
            Ok(true) => {
                let laggards = lock(&self.retention).laggards();
                for database in laggards.iter().filter_map(Weak::upgrade) {
                    database.request_checkpoint();
                }
                Ok(())
            }
            Err(failure) => Err((failure, group)),
        }
    }

    /// Rejects a group that did not fit on the disk.
    fn refuse(&self, group: Vec<Part>, cause: &Arc<Error>) {
        self.is_refusing.store(true, Ordering::Relaxed);
        let (streams, durable) = {
            let mut queue = lock(&self.queue);
            (queue.refuse(group, cause), queue.durable)
        };
        for stream in streams {
            let database = lock(&self.retention).database(stream);
            if let Some(database) = database.and_then(|database| database.upgrade()) {
                database.undo(durable, cause);
            }
        }
        let told = {
            let mut queue = lock(&self.queue);
            let told = queue.refused_group();
            self.durable.store(queue.durable, Ordering::Release);
            told
        };
        tell(told);
    }

    /// Returns whether the WAL is poisoned or closed. The last group may or may not be durable.
    pub(crate) fn has_failed(&self) -> bool {
        lock(&self.queue).failure.is_some()
    }

    /// Returns whether the WAL accepts writes.
    pub(crate) fn writing(&self) -> Writing {
        if self.has_failed() {
            Writing::Failed
        } else if self.is_refusing.load(Ordering::Relaxed) {
            Writing::DiskFull
        } else {
            Writing::Possible
        }
    }

    /// Returns the total size of all segments.
    pub(crate) fn bytes(&self) -> u64 {
        let segments = lock(&self.retention).segments();
        let files = segments.into_iter().filter_map(|id| {
            // An obsolete segment may be removed concurrently.
            let file = self.folder.open(&path_of(id), OpenMode::Read).ok()?;
            file.length().ok()
        });
        files.sum()
    }

    /// Accepts records of a stream again, after its database has rolled back the rejected ones.
    pub(crate) fn resume(&self, stream: Stream) {
        lock(&self.queue).resume(stream);
    }

    /// Returns the stream's last record in segments that are overdue for removal, or 0.
    pub(crate) fn overdue(&self, stream: Stream) -> u64 {
        lock(&self.retention).overdue(stream)
    }

    /// Records that a stream is checkpointed up to record `applied`.
    pub(crate) fn advance(&self, stream: Stream, applied: u64) {
        lock(&self.retention).advance(stream, applied);
        self.remove_unneeded();
    }

    /// Discards a stream whose database was durably deleted.
    pub(crate) fn forget(&self, stream: Stream) {
        lock(&self.retention).forget(stream);
        lock(&self.found).remove(&stream);
        self.remove_unneeded();
    }

    /// Removes obsolete segments. A failed removal is retried after the next opening.
    fn remove_unneeded(&self) {
        let mut retention = lock(&self.retention);
        for id in retention.give_up() {
            if self.folder.remove(&path_of(id)).is_err() {
                break;
            }
        }
    }

    /// Stops writing. If all records are checkpointed, only the last header remains, to preserve the segment number.
    pub(crate) fn close(&self) {
        let mut writer = lock(&self.writer);
        let is_whole = writer.close();
        let has_failed = lock(&self.queue).close(Error::Closed);
        self.remove_unneeded();
        let retention = lock(&self.retention);
        let last = retention.last();
        if has_failed || !is_whole || last == 0 || retention.is_any_needed() {
            return;
        }
        // This only saves space, so errors are ignored.
        if let Ok(file) = self.folder.open(&path_of(last), OpenMode::Write)
            && file
                .length()
                .is_ok_and(|length| length > HEADER_BYTES as u64)
        {
            let _ = file.resize(HEADER_BYTES as u64);
        }
    }
}

impl Failure {
    fn closed() -> Self {
        Self::lasting(&Arc::new(Error::Closed), true)
    }

    fn lasting(cause: &Arc<Error>, is_tried: bool) -> Self {
        Self {
            cause: Arc::clone(cause),
            is_final: true,
            is_tried,
        }
    }

    fn passing(cause: &Arc<Error>) -> Self {
        Self {
            cause: Arc::clone(cause),
            is_final: false,
            is_tried: true,
        }
    }
}

fn tell(waiters: impl IntoIterator<Item = Arc<Waiter>>) {
    for waiter in waiters {
        let _ = waiter.set(());
    }
}
