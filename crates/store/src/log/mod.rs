//! The log of a store: what is in it is durable, whatever becomes of everything else.
//!
//! All databases of a store share it. A database hands in its write sets one by one. There is no
//! thread for the log: a waiter becomes the leader when no group is being written, and writes all that was
//! handed in, with one sync, in its own thread. So a lone writer never changes threads, and under
//! load one sync serves all that came since the last began.
//!
//! Derived writes stand in the log in their place as well, but no thread waits for them: they are
//! written with the next transaction. So what a crash leaves of a database is always the state
//! after some write set.
//!
//! Invariants, beside those of the queue:
//! 1. At most one thread writes. A group is written only when the one before it is durable.
//! 2. Nothing is written after a panic or a failed sync, or a write that failed for another reason than a full disk.
//! 3. A segment is written by one run only. Its number was never used before.
//! 4. What is refused is undone in its database before a waiter is told.

mod frame;
mod queue;
mod record;
mod replay;
mod retention;
mod segment;
mod waiter;
mod writer;

use std::collections::HashMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, Weak};

use self::queue::{Part, Queue};
use self::record::Encoded;
pub(crate) use self::record::{
    EMPTY_ENTRY, ENTRY, GROUP_STATE, MEMBERS_ENTRY, Record, encode, encode_entry, encode_own,
    encode_replicated, for_each_write,
};
use self::replay::Announced;
use self::retention::Retention;
use self::segment::{HEADER_BYTES, path_of};
pub(crate) use self::segment::{LOG_FOLDER, Moment};
use self::waiter::Waiter;
use self::writer::Writer;
use crate::chain::Node;
use crate::error::Error;
use crate::files::io_error;
use crate::folder::{Folder, OpenMode};
use crate::histogram::Histogram;
use crate::ids::Stream;
use crate::statistics::Writing;
use crate::sync::lock;

/// The least length of a segment.
const SEGMENT_BYTES_MIN: usize = 1024;
/// How much that need not be durable is held back for the next write.
const UNWRITTEN_BYTES_MAX: usize = 512 << 10;

pub(crate) struct Log {
    folder: Arc<dyn Folder>,
    /// How many bytes of records make a group, unless one alone is larger.
    group_bytes: usize,
    queue: Mutex<Queue>,
    /// Up to this number, what was handed in is durable, or was refused.
    durable: AtomicU64,
    /// Held by the thread that writes.
    writer: Mutex<Writer>,
    retention: Mutex<Retention>,
    /// How long it took each time to make groups durable.
    syncs: Arc<Histogram>,
    /// Whether the disk had no room for the last group.
    is_refusing: AtomicBool,
    /// Whether the last segments were missing when the log was opened.
    lacks_end: bool,
    /// What was found for databases that were not opened since.
    found: Mutex<HashMap<Stream, Found>>,
}

/// A database whose records the log takes.
pub(crate) trait Client: Send + Sync {
    /// Has what is committed written to the file of the database, so that the log can let go of it.
    fn request_checkpoint(&self);

    /// Takes back everything that waits for more than `durable`, because the log has refused it.
    fn undo(&self, durable: u64, cause: &Arc<Error>);
}

/// What the log holds of one database.
pub(crate) struct Found {
    pub(crate) records: Arc<Vec<Record>>,
    /// The name under which it was open when they were written.
    announced: Option<Announced>,
    /// The number of a record up to which they were there once.
    expected: u64,
}

impl Found {
    fn name(&self) -> Option<&str> {
        Some(&self.announced.as_ref()?.name)
    }
}

/// Why something was not written.
#[derive(Clone, Debug)]
pub(crate) struct Failure {
    pub(crate) cause: Arc<Error>,
    /// Whether nothing can be written any more. Otherwise the disk was full, and it is as if
    /// nothing had been handed in.
    pub(crate) is_final: bool,
    /// Whether it was tried at all.
    pub(crate) is_tried: bool,
}

impl Log {
    /// Reads the log of a store.
    pub(crate) fn open(
        folder: &Arc<dyn Folder>,
        segment_bytes: usize,
        group_bytes: usize,
    ) -> Result<Self, Error> {
        let mut recovered = replay::recover(folder)?;
        let retention = Retention::new(recovered.segments);
        let segment_bytes = segment_bytes.max(SEGMENT_BYTES_MIN) as u64;
        let found = recovered.records.into_iter().map(|(stream, records)| {
            let found = Found {
                records: Arc::new(records),
                announced: recovered.announced.remove(&stream),
                expected: recovered.expected.remove(&stream).unwrap_or(0),
            };
            (stream, found)
        });
        let writer = Writer::new(folder, segment_bytes, recovered.end, retention.last());
        Ok(Self {
            folder: Arc::clone(folder),
            group_bytes,
            queue: Mutex::default(),
            durable: AtomicU64::new(0),
            lacks_end: recovered.lacks_end,
            found: Mutex::new(found.collect()),
            syncs: Arc::clone(writer.syncs()),
            is_refusing: AtomicBool::new(false),
            writer: Mutex::new(writer),
            retention: Mutex::new(retention),
        })
    }

    /// Whether the log was ever begun.
    pub(crate) fn is_begun(&self) -> bool {
        lock(&self.retention).last() > 0
    }

    /// Removes the segments before this one, durably, unless some database needs them. Returns whether they are gone.
    pub(crate) fn remove_before(&self, segment: u64) -> Result<bool, Error> {
        self.remove_unneeded();
        let synced = self.folder.sync(LOG_FOLDER);
        synced.map_err(|source| io_error(&*self.folder, "sync", LOG_FOLDER, source))?;
        Ok(lock(&self.retention).first() >= segment)
    }

    /// Whether the last segments that there were are missing.
    pub(crate) fn lacks_end(&self) -> bool {
        self.lacks_end
    }

    /// Begins another segment, durably: what is there already is removed when no database needs it any more.
    /// Returns its number.
    pub(crate) fn begin_anew(&self) -> Result<u64, Arc<Error>> {
        let mut writer = lock(&self.writer);
        self.begin_segment(&mut writer)?;
        Ok(lock(&self.retention).last())
    }

    /// Begins the log, durably, unless it is. A database is opened for writing after that, so that a
    /// folder without a log is one that lost it.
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

    /// Whether there are records of databases that were not opened since.
    pub(crate) fn has_found(&self) -> bool {
        !lock(&self.found).is_empty()
    }

    /// The names of the databases in question, as far as they are known.
    pub(crate) fn found_names(&self) -> Vec<String> {
        let found = lock(&self.found);
        found
            .values()
            .filter_map(Found::name)
            .map(str::to_owned)
            .collect()
    }

    /// What was found of a stream.
    pub(crate) fn found(&self, stream: Stream) -> Option<Arc<Vec<Record>>> {
        let found = lock(&self.found);
        found.get(&stream).map(|one| Arc::clone(&one.records))
    }

    /// Whether a database that is as of this record, with what was found of it, lacks later ones.
    pub(crate) fn lacks_records(&self, stream: Stream, last: u64) -> bool {
        let found = lock(&self.found);
        found.get(&stream).is_some_and(|one| one.expected > last)
    }

    /// How far the log is. Waits for the group that is being written.
    pub(crate) fn now(&self) -> Moment {
        lock(&self.writer).now()
    }

    /// Whether another stream than `own` wrote under `name` after the file of `own` was `created`.
    pub(crate) fn has_successor(&self, name: &str, own: Stream, created: Moment) -> bool {
        let is_later = |announced: &Announced| announced.name == name && announced.at > created;
        lock(&self.found).iter().any(|(stream, found)| {
            *stream != own
                && found.announced.as_ref().is_some_and(is_later)
                && found.records.iter().any(Record::is_write_set)
        })
    }

    /// Takes note of a database that has read what was found of it.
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

    /// Takes note that every database is open: what was found of others is of deleted ones, unless they are `lost`.
    pub(crate) fn all_are_open(&self, lost: &[String]) {
        if lost.is_empty() {
            lock(&self.retention).know_all();
        }
        self.forget_found(|name| !lost.iter().any(|lost| Some(&lost[..]) == name));
    }

    /// Takes note that databases which were not opened are gone, by their names.
    pub(crate) fn forget_found(&self, is_gone: impl Fn(Option<&str>) -> bool) {
        let gone: Vec<_> = lock(&self.found)
            .extract_if(|_, found| is_gone(found.name()))
            .collect();
        for (stream, _) in gone {
            lock(&self.retention).forget(stream);
        }
        self.remove_unneeded();
    }

    /// Takes the record of a write set of one database, the one after the last. Returns its number
    /// if no reader may see it before it is durable; otherwise it goes with the next write.
    pub(crate) fn hand_in(
        &self,
        stream: Stream,
        record: u64,
        content: Encoded,
        is_synced: bool,
    ) -> Result<Option<u64>, Failure> {
        let mut queue = lock(&self.queue);
        if let Some(cause) = queue.failure() {
            return Err(Failure::lasting(cause, false));
        }
        if let Some(cause) = queue.stopped(stream) {
            return Err(Failure::passing(cause));
        }
        Ok(queue.hand_in(stream, record, content, is_synced, UNWRITTEN_BYTES_MAX))
    }

    /// Takes a record that goes with the next write, however much there is of them, and returns its number. It is never refused: on a
    /// full disk it stays queued.
    pub(crate) fn hand_in_later(
        &self,
        stream: Stream,
        record: u64,
        content: Encoded,
    ) -> Result<u64, Failure> {
        let mut queue = lock(&self.queue);
        if let Some(cause) = queue.failure() {
            return Err(Failure::lasting(cause, false));
        }
        queue.hand_in(stream, record, content, false, usize::MAX);
        Ok(queue.handed_in())
    }

    /// Up to this number, what was handed in is durable, or undone.
    pub(crate) fn durable(&self) -> u64 {
        self.durable.load(Ordering::Acquire)
    }

    /// Waits until a node, and all before it, is durable, writing if no other thread does.
    ///
    /// `publish` is called when more is durable than before, before the waiters are told.
    pub(crate) fn wait(&self, node: &Node, publish: &dyn Fn()) -> Result<(), Failure> {
        loop {
            // Undone before its number is passed, so in this order.
            let is_passed = node.awaited <= self.durable();
            if let Some(cause) = node.undone() {
                return Err(Failure::passing(cause));
            }
            if is_passed {
                return Ok(());
            }
            self.advance_to(node.awaited, publish)?;
        }
    }

    /// Makes everything handed in durable.
    pub(crate) fn sync(&self, publish: &dyn Fn()) -> Result<(), Failure> {
        let (end, refused) = {
            let queue = lock(&self.queue);
            (queue.handed_in(), queue.refused().0)
        };
        while self.durable() < end {
            self.advance_to(end, publish)?;
            if let (now, Some(cause)) = lock(&self.queue).refused()
                && now != refused
            {
                return Err(Failure::passing(cause));
            }
        }
        Ok(())
    }

    /// Writes a group, or waits for others to do so, unless this number is passed already.
    fn advance_to(&self, number: u64, publish: &dyn Fn()) -> Result<(), Failure> {
        let mut queue = lock(&self.queue);
        if number <= queue.durable() {
            return Ok(());
        }
        if let Some(cause) = queue.failure() {
            return Err(Failure::lasting(cause, number <= queue.taken()));
        }
        if number > queue.taken() && queue.may_write() {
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

    /// Writes a group and tells its waiters. A panic is as final as a failed sync: otherwise they would wait for ever.
    fn lead(&self, group: Vec<Part>, publish: &dyn Fn()) {
        let mut served = Vec::new();
        let write = AssertUnwindSafe(|| self.write_group(group, publish, &mut served));
        if catch_unwind(write).is_err() {
            tell(lock(&self.queue).failed(&Arc::new(Error::Panicked)));
        }
        tell(served);
    }

    /// Writes a group. What came of it, the queue knows. If it is durable, `served` gets its waiters.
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
            self.durable.store(queue.durable(), Ordering::Release);
            queue.next_leader()
        };
        // The next write can begin while those who are waiters are still waking.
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

    /// Refuses a group for which the disk had no room.
    fn refuse(&self, group: Vec<Part>, cause: &Arc<Error>) {
        self.is_refusing.store(true, Ordering::Relaxed);
        let (streams, durable) = {
            let mut queue = lock(&self.queue);
            (queue.refuse(group, cause), queue.durable())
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
            self.durable.store(queue.durable(), Ordering::Release);
            told
        };
        tell(told);
    }

    /// Whether nothing can be written any more, and what was tried last may be durable or not.
    pub(crate) fn has_failed(&self) -> bool {
        lock(&self.queue).failure().is_some()
    }

    /// Whether groups are written.
    pub(crate) fn writing(&self) -> Writing {
        if self.has_failed() {
            Writing::Failed
        } else if self.is_refusing.load(Ordering::Relaxed) {
            Writing::DiskFull
        } else {
            Writing::Possible
        }
    }

    /// How long it took each time to make groups durable.
    pub(crate) fn syncs(&self) -> &Histogram {
        &self.syncs
    }

    /// How long the files of the log are.
    pub(crate) fn bytes(&self) -> u64 {
        let segments = lock(&self.retention).segments();
        let files = segments.into_iter().filter_map(|id| {
            // One that is not needed any more may be removed meanwhile.
            let file = self.folder.open(&path_of(id), OpenMode::Read).ok()?;
            file.length().ok()
        });
        files.sum()
    }

    /// Takes records of a stream again, whose database has undone what was refused.
    pub(crate) fn resume(&self, stream: Stream) {
        lock(&self.queue).resume(stream);
    }

    /// The last record of a stream in the segments that should be gone by now, 0 if there is none.
    pub(crate) fn overdue(&self, stream: Stream) -> u64 {
        lock(&self.retention).overdue(stream)
    }

    /// Takes note of how far the file of a database is.
    pub(crate) fn advance(&self, stream: Stream, applied: u64) {
        lock(&self.retention).advance(stream, applied);
        self.remove_unneeded();
    }

    /// Takes note that a database is gone, durably.
    pub(crate) fn forget(&self, stream: Stream) {
        lock(&self.retention).forget(stream);
        lock(&self.found).remove(&stream);
        self.remove_unneeded();
    }

    /// Removes segments. What cannot be removed is tried again when the log is opened.
    fn remove_unneeded(&self) {
        let mut retention = lock(&self.retention);
        for id in retention.give_up() {
            if self.folder.remove(&path_of(id)).is_err() {
                break;
            }
        }
    }

    /// Ends writing. When nothing is needed any more, only a header is left, for the sake of its
    /// number.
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
        // Not necessary, so that failing does no harm.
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
        waiter.tell();
    }
}
