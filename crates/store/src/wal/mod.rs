//! The write-ahead log (WAL), shared by all databases of a store, with leader-based group commit.
//!
//! Each database enqueues its write sets in order, and each record gets a log sequence number (LSN). A waiter becomes
//! the leader when no write is running, and flushes the queue with one sync in its own thread. So a single writer never
//! switches threads, and under load one sync serves all records enqueued during the previous one.
//!
//! Derived writes are logged in order too, but no caller waits for them: they are flushed with the next transaction. So
//! a crash always leaves a prefix of a database's write sets.
//!
//! Invariants, beside those of the queue:
//! 1. At most one thread writes. A group is written only when the one before it is durable.
//! 2. Nothing is written after a panic, or a failure that is not [transient](Error::is_transient).
//! 3. A segment is written by one run only. Its number was never used before.
//! 4. A rejected record is rolled back in its database before any waiter wakes.

mod error;
mod frame;
mod group_commit;
mod queue;
mod reader;
mod record;
mod replay;
mod retention;
mod segment;
mod tail;
mod writer;
mod yielding;

use std::collections::BTreeMap;
use std::mem::take;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, Weak};

pub(crate) use self::error::WalError;
use self::queue::Queue;
pub(crate) use self::record::{
    EMPTY_ENTRY, ENTRY, HARD_STATE, MEMBERS_ENTRY, Record, encode, encode_entry, encode_local,
    encode_replicated, for_each_write,
};
use self::replay::{Announcement, RecoveredStream};
use self::retention::Retention;
use self::segment::{HEADER_BYTES, path_of};
use self::tail::UnsyncedTail;
use self::writer::Writer;
use crate::disk_space::DiskSpace;
use crate::error::{Error, Result};
use crate::fs::{Folder, OpenMode, WAL_FOLDER};
use crate::histogram::Histogram;
use crate::ids::{StreamId, WalTime};
use crate::manifest::Manifest;
use crate::options::Options;
use crate::statistics::Writing;
use crate::sync::lock;

/// The minimum segment size.
const SEGMENT_BYTES_MIN: usize = 1024;

pub(crate) struct Wal {
    folder: Arc<dyn Folder>,
    /// The maximum size of a group, unless a single record is larger.
    group_bytes: usize,
    queue: Mutex<Queue>,
    /// The LSN up to which all records are durable or rejected.
    durable: AtomicU64,
    /// Held by the thread that writes.
    writer: Mutex<Writer>,
    retention: Arc<Mutex<Retention>>,
    segment_bytes: u64,
    /// The purged segments whose removal has failed. Held during removals.
    obsolete: Mutex<Vec<u64>>,
    /// Sync latencies.
    pub(crate) syncs: Arc<Histogram>,
    /// Whether the last group failed on a full disk.
    is_disk_full: AtomicBool,
    yielding: yielding::Yielding,
    tail: Arc<UnsyncedTail>,
    /// The end of the WAL when it was opened, or `None` if its last segments were missing.
    pub(crate) found_end: Option<WalTime>,
    /// The last segment that was found damaged, and its damage.
    damage: Option<(u64, &'static str)>,
    /// Whether this run has begun a segment.
    has_begun: AtomicBool,
    pub(crate) manifest: Mutex<Manifest>,
    pub(crate) space: DiskSpace,
    /// The recovered records of databases that are not open yet.
    recovered: Mutex<BTreeMap<StreamId, RecoveredStream>>,
}

/// The WAL's callbacks into the owner of a stream.
pub(crate) trait WalClient: Send + Sync {
    /// Requests a checkpoint, so that the WAL can remove old segments. A busy database may [spill](crate::spill) instead.
    fn request_flush(&self);

    /// Rolls back all commits that need an LSN above `durable`, because the WAL rejected them.
    fn roll_back(&self, durable: u64, cause: &Arc<Error>);
}

impl Wal {
    /// Opens the WAL of a store and reads its records.
    pub(crate) fn open(folder: &Arc<dyn Folder>, options: &Options) -> Result<Self> {
        let (segment_bytes, group_bytes) = (options.log_segment_bytes, options.group_bytes_max);
        let mut recovered = replay::recover(folder, options.accept_missing_log)?;
        let manifest = Manifest::read(folder).or_else(|error| {
            if !options.accept_missing_log || options.read_only {
                return Err(error);
            }
            Manifest::read(folder).or_else(|_| Manifest::discard(folder))
        })?;
        let (segment, next) = recovered
            .header
            .as_ref()
            .map_or((0, None), |header| (header.id, header.next));
        // Closing has removed the groups.
        let group = recovered
            .tail
            .as_ref()
            .map_or(u64::MAX, |_| recovered.end.group);
        let found_end = (segment > 0 && next.is_none()).then_some(WalTime { segment, group });

        let mut retention =
            Retention::new(take(&mut recovered.segments), take(&mut recovered.blank));
        retention.durable.segment = segment;
        // New segments announce them, even if their databases never open.
        for (stream, recovered) in &recovered.streams {
            retention.register(*stream, recovered.name().unwrap_or_default(), 0, None);
        }
        let retention = Arc::new(Mutex::new(retention));
        let segment_bytes = segment_bytes.max(SEGMENT_BYTES_MIN) as u64;
        let mut writer = Writer::new(folder, segment_bytes, &mut recovered, &retention);
        writer.skip_past(manifest.last_segment().max(next.unwrap_or(0)));
        Ok(Self {
            folder: Arc::clone(folder),
            group_bytes,
            queue: Mutex::default(),
            obsolete: Mutex::default(),
            durable: AtomicU64::new(0),
            tail: Arc::clone(&writer.tail),
            found_end,
            damage: recovered.damage,
            has_begun: AtomicBool::new(false),
            manifest: Mutex::new(manifest),
            space: DiskSpace::new(folder),
            recovered: Mutex::new(recovered.streams),
            syncs: Arc::clone(&writer.syncs),
            is_disk_full: AtomicBool::new(false),
            yielding: yielding::Yielding::default(),
            writer: Mutex::new(writer),
            retention,
            segment_bytes,
        })
    }

    /// Returns the error for a segment that was found damaged.
    pub(crate) fn damage(&self) -> Option<Error> {
        self.damage.map(|(segment, detail)| Error::CorruptedLog {
            path: self.folder.locate(&path_of(segment)),
            detail: detail.to_owned(),
        })
    }

    /// Accepts that the WAL is damaged, or has lost its end up to the time `reached`. The next segment records that.
    pub(crate) fn accept_loss(&self, reached: WalTime) {
        let mut writer = lock(&self.writer);
        writer.skip_past(reached.segment);
        writer.accept_damage();
    }

    /// Makes the recovered records durable. Costs nothing after a clean close, or a second time.
    pub(crate) fn sync_recovered(&self) -> Result<()> {
        self.tail.sync(&*self.folder)
    }

    /// Returns a time that every later recovery must reach, once the [recovered records](Self::sync_recovered) are durable.
    pub(crate) fn durable_time(&self) -> WalTime {
        lock(&self.retention).durable
    }

    /// Returns whether a rotation would free nothing.
    pub(crate) fn is_empty(&self) -> bool {
        lock(&self.writer).is_empty()
    }

    /// Nothing is lost without the manifest, so a full disk does not keep segments from being removed.
    fn sync_manifest(&self) -> Result<()> {
        let synced = lock(&self.manifest).sync();
        match synced {
            Err(error) if error.is_disk_full() => {}
            Err(error) if !error.is_transient() => self.fail(&Arc::new(error)),
            synced => synced?,
        }
        Ok(())
    }

    /// Removes the segments before this one, durably, unless some database needs them. Returns whether they were
    /// removed.
    pub(crate) fn remove_before(&self, segment: u64) -> Result<bool> {
        self.remove_obsolete_durably()?;
        Ok(lock(&self.retention).first() >= segment)
    }

    pub(crate) fn remove_obsolete_durably(&self) -> Result<()> {
        self.remove_segments(true)?;
        self.folder.sync_folder(WAL_FOLDER)
    }

    /// Starts a new segment durably, and returns its number. Older ones are removed once no database needs them.
    pub(crate) fn rotate(&self) -> Result<u64, Arc<Error>> {
        let mut writer = lock(&self.writer);
        self.begin_segment(&mut writer)?;
        Ok(lock(&self.retention).last())
    }

    /// Begins the first segment of this run. This precedes any write to a database, so a dirty file proves that the
    /// segment has existed.
    pub(crate) fn begin_run(&self) -> Result<(), Arc<Error>> {
        if self.has_begun.load(Ordering::Acquire) {
            return Ok(());
        }
        let mut writer = lock(&self.writer);
        if self.has_begun.load(Ordering::Acquire) {
            return Ok(());
        }
        match self.begin_segment(&mut writer) {
            // Queries can still update their indexes in memory. The first group begins the segment.
            Err(error)
                if error.is_transient() && self.found_end.is_some() && self.damage.is_none() =>
            {
                Ok(())
            }
            begun => begun,
        }
    }

    fn begin_segment(&self, writer: &mut Writer) -> Result<(), Arc<Error>> {
        writer.begin().map_err(|failure| {
            if failure.is_fatal {
                self.fail(&failure.cause);
            }
            failure.cause
        })?;
        self.has_begun.store(true, Ordering::Release);
        self.space.grow_reserve(0);
        Ok(())
    }

    /// Returns whether any database that is not open yet has recovered records.
    pub(crate) fn has_recovered(&self) -> bool {
        !lock(&self.recovered).is_empty()
    }

    /// Returns the known names of those databases.
    pub(crate) fn recovered_names(&self) -> Vec<String> {
        let recovered = lock(&self.recovered);
        recovered
            .values()
            .filter_map(RecoveredStream::name)
            .map(str::to_owned)
            .collect()
    }

    /// Returns the recovered records of a stream.
    pub(crate) fn recovered(&self, stream: StreamId) -> Option<Arc<Vec<Record>>> {
        let recovered = lock(&self.recovered);
        recovered.get(&stream).map(|one| Arc::clone(&one.records))
    }

    /// Returns whether records after `last` were written to this stream and then lost.
    pub(crate) fn has_lost_records(&self, stream: StreamId, last: u64) -> bool {
        let recovered = lock(&self.recovered);
        recovered
            .get(&stream)
            .is_some_and(|one| one.expected > last)
    }

    /// Returns the current position. Waits for a running write.
    pub(crate) fn now(&self) -> WalTime {
        lock(&self.writer).now()
    }

    /// Returns whether another stream than `own` wrote under `name` after the file of `own` was `created`.
    pub(crate) fn has_successor(&self, name: &str, own: StreamId, created: WalTime) -> bool {
        let is_later = |announced: &Announcement| announced.name == name && announced.at > created;
        lock(&self.recovered).iter().any(|(stream, recovered)| {
            *stream != own
                && recovered.announced.as_ref().is_some_and(is_later)
                && recovered.written_at > Some(created)
        })
    }

    /// Registers an open database that has replayed its recovered records.
    pub(crate) fn register(
        &self,
        stream: StreamId,
        name: &str,
        applied: u64,
        database: Weak<dyn WalClient>,
    ) {
        lock(&self.retention).register(stream, name, applied, Some(database));
        lock(&self.recovered).remove(&stream);
    }

    /// Declares that all databases are open. Discards the remaining recovered records, except those of `lost`
    /// databases.
    pub(crate) fn finish_recovery(&self, lost: &[String]) {
        if lost.is_empty() {
            lock(&self.retention).mark_all_known();
        }
        self.forget_recovered(|name| !lost.iter().any(|lost| Some(&lost[..]) == name));
    }

    /// Discards the recovered records of deleted databases, selected by name.
    pub(crate) fn forget_recovered(&self, is_deleted: impl Fn(Option<&str>) -> bool) {
        let mut gone = Vec::new();
        lock(&self.recovered).retain(|stream, recovered| {
            let is_gone = is_deleted(recovered.name());
            gone.extend(is_gone.then_some(*stream));
            !is_gone
        });
        for stream in gone {
            lock(&self.retention).forget(stream);
        }
        self.remove_obsolete();
    }

    /// Returns whether the WAL is poisoned or closed. The last group may or may not be durable.
    pub(crate) fn has_failed(&self) -> bool {
        lock(&self.queue).failure.is_some()
    }

    /// Returns whether the WAL accepts writes.
    pub(crate) fn writing(&self) -> Writing {
        if self.has_failed() {
            Writing::Failed
        } else if self.is_disk_full.load(Ordering::Relaxed) {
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

    /// Returns the stream's last record in segments that are overdue for removal, or 0.
    pub(crate) fn overdue(&self, stream: StreamId) -> u64 {
        lock(&self.retention).overdue(stream)
    }

    /// Records that a stream is checkpointed up to record `applied`.
    pub(crate) fn advance(&self, stream: StreamId, applied: u64) {
        lock(&self.retention).advance(stream, applied);
        self.remove_obsolete();
    }

    /// Returns the size of the segments that a stream needs, without the first and the last, which it may hardly use.
    pub(crate) fn retained_bytes(&self, stream: StreamId) -> u64 {
        let segments = lock(&self.retention).retained(stream).saturating_sub(2);
        self.segment_bytes.saturating_mul(segments as u64)
    }

    /// Records that a stream keeps its records up to this one on purpose, for a few more memtables.
    pub(crate) fn record_spill(&self, stream: StreamId, spilled: u64) {
        lock(&self.retention).record_spill(stream, spilled);
    }

    /// Discards a stream whose database was durably deleted.
    pub(crate) fn forget(&self, stream: StreamId) {
        lock(&self.retention).forget(stream);
        lock(&self.recovered).remove(&stream);
        self.remove_obsolete();
    }

    /// Removes obsolete segments. A failure only costs space for a while.
    pub(crate) fn remove_obsolete(&self) {
        let _ = self.remove_segments(false);
    }

    /// Removes obsolete segments, without blocking writers. Failed removals are retried with the next segment, or if
    /// `is_thorough`.
    fn remove_segments(&self, is_thorough: bool) -> Result<()> {
        let mut obsolete = lock(&self.obsolete);
        self.sync_recovered()?;
        let purged = lock(&self.retention).purge();
        if purged.is_empty() && !is_thorough {
            return Ok(());
        }
        let may_have_trash = is_thorough || !obsolete.is_empty();
        obsolete.extend(purged);
        self.sync_manifest()?;
        let mut result = Ok(());
        for id in take(&mut *obsolete) {
            if let Err(error) = self.folder.remove_if_exists(&path_of(id)) {
                obsolete.push(id);
                result = Err(error);
            }
        }
        if may_have_trash {
            self.folder.empty_trash(WAL_FOLDER)?;
        }
        result
    }

    /// Stops writing. If all records are checkpointed, only the last header remains, to preserve the segment number.
    pub(crate) fn close(&self) {
        let mut writer = lock(&self.writer);
        let is_intact = writer.close();
        let is_recorded = self.sync_manifest().is_ok();
        let has_failed = lock(&self.queue).close();
        self.remove_obsolete();
        let retention = lock(&self.retention);
        let last = retention.last_with_header().unwrap_or(0);
        if has_failed
            || !is_intact
            || !is_recorded
            || last == 0
            || retention.is_any_needed()
            || self.sync_recovered().is_err()
        {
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
