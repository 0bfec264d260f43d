//! The writer of WAL segment files: it appends each group commit as checksummed frames, syncs it, and rotates full
//! segments.
//!
//! ```text
//! 0        96                          end       filled   extent          segment_bytes
//! | header | groups, all of them durable | zeros  | hole   | not there yet |
//! ```
//!
//! The writer pre-fills zeros ahead of small groups. Writing into a hole makes the file system allocate a block and
//! sync its metadata, which adds about 50 % to the latency.
//!
//! Invariants:
//! 1. Everything up to `end` is durable. Later bytes are invalid, and the next segment's header records that.
//! 2. The current segment is that of `end`, and no greater number was ever used.
//! 3. Header ≤ offset of `end` ≤ filled ≤ extent ≤ length of a segment, and the extent is the
//!    length of the file.
//! 4. A segment announces a stream before its first record, unless that record's group began in an earlier segment. The
//!    first group of a segment also announces all streams that need earlier segments, so that recovery detects their
//!    loss.
//! 5. Once a segment has a durable group, the header before it names it, or else the files that depend on it do.
//! 6. Nothing after the last sync of a group can fail that group.

use std::collections::BTreeSet;
use std::io;
use std::sync::{Arc, Mutex};
use std::time::Instant;

use super::WalError;
use super::frame::{FRAGMENT_BYTES, Frame, OVERHEAD_BYTES};
use super::queue::QueuedRecord;
use super::record;
use super::replay::Recovered;
use super::retention::{PreviousMark, Retention};
use super::segment::{HEADER_BYTES, Header, NEXT, Position, STEP_BYTES, path_of};
use super::tail::UnsyncedTail;
use crate::error::{SYNC, WRITE};
use crate::fs::{Backing, Folder, OpenMode, WAL_FOLDER};
use crate::histogram::Histogram;
use crate::ids::{StreamId, WalTime};
use crate::sync::lock;

/// The minimum space for a frame, so that no segment ends in many tiny ones.
const FRAGMENT_BYTES_MIN: u64 = 64;
/// The usual unit in which a file system allocates space.
const BLOCK_BYTES: u64 = 4 << 10;
/// From this length on a file grows by larger steps.
const LARGE_BYTES: u64 = 8 << 20;
const LARGE_STEP_BYTES: u64 = 4 << 20;
/// Groups of this size amortize block allocation, and need no pre-filling.
const LARGE_GROUP_BYTES: usize = 64 << 10;
/// Limits for one pre-fill, which otherwise doubles the filled length.
const FILL_BYTES_MIN: u64 = 16 << 10;
const FILL_BYTES_MAX: u64 = 256 << 10;
/// Written piece by piece: the page cache syncs small changes of large pieces more slowly.
const ZEROS: [u8; 16 << 10] = [0; 16 << 10];
/// The buffer capacity retained between groups.
const BUFFER_BYTES_MAX: usize = 1 << 20;

pub(super) struct Writer {
    folder: Arc<dyn Folder>,
    retention: Arc<Mutex<Retention>>,
    segment_bytes: u64,
    end: Position,
    current: Option<OpenSegment>,
    /// The highest segment number ever used.
    last_id: u64,
    /// Pairs of a segment and its successor, whose forward link is not written yet.
    unlinked: Vec<(u64, u64)>,
    /// The streams announced in the current segment.
    announced: BTreeSet<StreamId>,
    /// Whether a full disk left a partial, unsynced write.
    is_torn: bool,
    /// The reason why nothing more is written.
    failure: Option<WalError>,
    /// Whether the last run was closed, and this one has not tried to write yet.
    is_clean: bool,
    /// The value of [`Header::accepted`].
    accepted: u32,
    pub(super) tail: Arc<UnsyncedTail>,
    buffer: Vec<u8>,
    /// Sync latencies.
    pub(super) syncs: Arc<Histogram>,
}

struct OpenSegment {
    file: Arc<dyn Backing>,
    seed: u32,
    filled: u64,
    extent: u64,
}

/// The undo information of one group write.
#[derive(Default)]
struct WriteAttempt {
    /// The retention marks that it overwrote.
    marks: Vec<PreviousMark>,
    /// The end of the WAL at each rotation, and the new segment.
    begun: Vec<(Position, u64)>,
}

impl Writer {
    pub(super) fn new(
        folder: &Arc<dyn Folder>,
        segment_bytes: u64,
        recovered: &mut Recovered,
        retention: &Arc<Mutex<Retention>>,
    ) -> Self {
        Self {
            folder: Arc::clone(folder),
            segment_bytes,
            end: recovered.end,
            current: None,
            last_id: lock(retention).last(),
            retention: Arc::clone(retention),
            unlinked: Vec::new(),
            announced: BTreeSet::new(),
            is_torn: false,
            failure: None,
            is_clean: recovered.tail.is_none(),
            accepted: recovered
                .header
                .as_ref()
                .map_or(0, |header| header.accepted),
            tail: Arc::new(UnsyncedTail(Mutex::new(recovered.tail.take()))),
            buffer: Vec::new(),
            syncs: Arc::default(),
        }
    }

    /// Starts a segment without records.
    pub(super) fn begin(&mut self) -> Result<(), WalError> {
        self.check_usable()?;
        self.begin_segment(&mut WriteAttempt::default())
            .inspect_err(|failure| self.fail(failure))?;
        self.is_torn = false;
        lock(&self.retention).durable = WalTime {
            segment: self.last_id,
            group: 0,
        };
        // The announcements cannot wait for a record, which may never come. After a transient failure, they have to.
        match self.write_group(&[]) {
            Err(failure) if failure.is_fatal => Err(failure),
            _ => Ok(()),
        }
    }

    /// Returns whether the last segment has nothing but its header.
    pub(super) const fn is_empty(&self) -> bool {
        self.end.offset <= HEADER_BYTES as u64 && !self.is_torn
    }

    /// Numbers the next segment after `segment`, which has existed.
    pub(super) fn skip_past(&mut self, segment: u64) {
        self.last_id = self.last_id.max(segment);
    }

    /// Makes the next segment declare all damage before it as known.
    pub(super) fn accept_damage(&mut self) {
        self.accepted = self
            .last_id
            .saturating_add(1)
            .try_into()
            .unwrap_or(u32::MAX);
    }

    fn check_usable(&self) -> Result<(), WalError> {
        self.failure.clone().map_or(Ok(()), Err)
    }

    /// Stops writing if a failure is fatal.
    fn fail(&mut self, failure: &WalError) {
        if failure.is_fatal {
            self.failure = Some(failure.clone());
        }
    }

    /// Writes one group and syncs it. Returns whether it rotated the segment.
    ///
    /// After a transient failure it restores the previous state.
    pub(super) fn write_group(&mut self, group: &[QueuedRecord]) -> Result<bool, WalError> {
        self.check_usable()?;
        let (start, mut attempt) = (self.end, WriteAttempt::default());
        let written = self.try_group(group, &mut attempt);
        self.buffer.clear();
        self.buffer.shrink_to(BUFFER_BYTES_MAX);
        match written {
            Ok(()) => {
                self.is_torn = false;
                lock(&self.retention).durable = self.now();
                if self.end.group > start.group {
                    self.link_segments();
                }
                self.check();
                Ok(!attempt.begun.is_empty())
            }
            Err(failure) => {
                if failure.is_fatal {
                    self.fail(&failure);
                } else {
                    self.roll_back(start, attempt);
                }
                Err(failure)
            }
        }
    }

    /// Returns a time that is at or after all written groups, and before all that follow the next one.
    pub(super) fn now(&self) -> WalTime {
        // Without a current segment, the next group begins a new one.
        let group = self.current.as_ref().map_or(u64::MAX, |_| self.end.group);
        WalTime {
            segment: self.last_id,
            group,
        }
    }

    /// Stops writing. Returns false after a failure, or if a partial write remains.
    pub(super) fn close(&mut self) -> bool {
        self.current = None;
        // Another process may open the folder from now on.
        self.failure.replace(WalError::closed()).is_none() && !self.is_torn
    }

    fn try_group(
        &mut self,
        group: &[QueuedRecord],
        attempt: &mut WriteAttempt,
    ) -> Result<(), WalError> {
        if self
            .current
            .as_ref()
            .is_some_and(|segment| segment.file.is_unlinked())
        {
            // This must not poison the WAL: only a checkpoint can still save its records.
            let text = "it was removed while in use: close the storage to save the earlier writes";
            let failure = self.failed(WRITE, io::Error::new(io::ErrorKind::NotFound, text));
            return Err(WalError::transient(&failure.cause));
        }
        if self.is_full() {
            self.begin_segment(attempt)?;
        }
        let announcements = self.announcements(group);
        let mut content = Content::new(&announcements, group);
        if content.length == 0 {
            return Ok(());
        }
        let mut fragment = 0;
        while content.length > 0 {
            if self.is_full() {
                self.begin_segment(attempt)?;
            }
            let marks = group.iter().map(|queued| (queued.stream, queued.record));
            lock(&self.retention).mark(self.end.segment, marks, &mut attempt.marks);
            self.write_frames(&mut content, &mut fragment)?;
        }
        self.end.group += 1;
        Ok(())
    }

    /// Links each new segment from its predecessor's header, durably. A link only reveals a lost segment, so a failure
    /// concerns at most the next group.
    fn link_segments(&mut self) {
        while let Some((before, id)) = self.unlinked.pop() {
            let path = path_of(before);
            if let Ok(file) = self.folder.open(&path, OpenMode::Write)
                && file
                    .write(NEXT.start as u64, &Header::encode_next(id))
                    .is_ok()
                && let Err(source) = file.sync()
            {
                return self.fail(&self.failed_at(&path, SYNC, source));
            }
        }
    }

    /// Returns whether the next frame needs another segment.
    fn is_full(&self) -> bool {
        let used = self.end.offset + (OVERHEAD_BYTES as u64) + FRAGMENT_BYTES_MIN;
        self.current.is_none() || used > self.segment_bytes
    }

    /// Encodes the stream announcements that this segment still lacks.
    fn announcements(&mut self, group: &[QueuedRecord]) -> Vec<u8> {
        let mut announcements = Vec::new();
        let mut pending = Vec::new();
        if self.announced.is_empty() {
            pending = lock(&self.retention).pending();
        }
        let due = group.iter().map(|queued| queued.stream);
        for stream in pending.into_iter().chain(due) {
            if !self.announced.insert(stream) {
                continue;
            }
            let retention = lock(&self.retention);
            if let Some(name) = retention.name(stream) {
                let last = retention.last_record(stream);
                record::announce(stream, &name, last, &mut announcements);
            }
        }
        announcements
    }

    /// Writes the frames that fit into the current segment, and syncs it once.
    fn write_frames(
        &mut self,
        content: &mut Content<'_>,
        fragment: &mut u32,
    ) -> Result<(), WalError> {
        let frames = content.length.div_ceil(FRAGMENT_BYTES) as u64;
        let end = self.end.offset + content.length as u64 + frames * (OVERHEAD_BYTES as u64);
        self.extend(end.min(self.segment_bytes))?;
        while content.length > 0 && !self.is_full() {
            let offset = self.end.offset;
            self.buffer.clear();
            while content.length > 0 && !self.is_full() && self.buffer.len() < FRAGMENT_BYTES {
                self.push_frame(content, *fragment);
                *fragment += 1;
            }
            self.prefill()?;
            let written = self.current().file.write(offset, &self.buffer);
            written.map_err(|source| self.failed(WRITE, source))?;
        }
        let begun = Instant::now();
        let synced = self.current().file.sync();
        self.syncs.record(begun.elapsed());
        synced.map_err(|source| self.failed(SYNC, source))
    }

    /// Appends the next frame to the buffer.
    fn push_frame(&mut self, content: &mut Content<'_>, fragment: u32) {
        let used = self.end.offset + (OVERHEAD_BYTES as u64);
        let room = usize::try_from(self.segment_bytes - used).unwrap_or(usize::MAX);
        let length = content.length.min(room).min(FRAGMENT_BYTES);
        let frame = Frame {
            length,
            offset: self.end.offset,
            group: self.end.group,
            fragment,
            before: self.end.chain,
            is_last: length == content.length,
            checksum: 0,
        };
        let seed = self.current().seed;
        self.end.chain = frame.write(seed, &mut self.buffer, |buffer| {
            content.move_to(buffer, length);
        });
        self.end.offset += (OVERHEAD_BYTES + length) as u64;
    }

    fn current(&self) -> &OpenSegment {
        self.current.as_ref().expect("a segment has begun")
    }

    /// Extends the current segment durably to cover `end`, so that a crash leaves only a valid length.
    fn extend(&mut self, end: u64) -> Result<(), WalError> {
        let current = self.current();
        if end <= current.extent {
            return Ok(());
        }
        let step = if end < LARGE_BYTES {
            STEP_BYTES
        } else {
            LARGE_STEP_BYTES
        };
        let extent = end.next_multiple_of(step).min(self.segment_bytes);
        let resized = current.file.resize(extent);
        resized.map_err(|source| self.failed("extend", source))?;
        let synced = current.file.sync();
        synced.map_err(|source| self.failed(SYNC, source))?;
        if let Some(current) = &mut self.current {
            current.extent = extent;
        }
        Ok(())
    }

    /// Pre-fills zeros for the next groups, unless this one is large. They need no sync, because a hole reads the same.
    fn prefill(&mut self) -> Result<(), WalError> {
        let end = self.end.offset;
        let is_large = self.buffer.len() >= LARGE_GROUP_BYTES;
        let Some(current) = self.current.as_mut().filter(|current| end > current.filled) else {
            return Ok(());
        };
        let start = current.filled;
        current.filled = end;
        if !is_large {
            let ahead = end.clamp(FILL_BYTES_MIN, FILL_BYTES_MAX);
            current.filled = (end + ahead).min(current.extent);
            if let Err(source) = write_zeros(&*current.file, start, current.filled) {
                current.filled = end;
                let failure = self.failed(WRITE, source);
                // The group itself may still fit.
                if failure.is_fatal {
                    return Err(failure);
                }
            }
        }
        Ok(())
    }

    /// Creates the next segment durably.
    fn begin_segment(&mut self, attempt: &mut WriteAttempt) -> Result<(), WalError> {
        let id = self.last_id.saturating_add(1);
        let path = path_of(id);
        // After a clean close, each database records this segment in its own header before it writes to it.
        let needs_link = !std::mem::take(&mut self.is_clean) && self.end.segment > 0;
        self.tail.sync(&*self.folder)?;
        if self.end.segment == 0 {
            let created = self.folder.create_folder(WAL_FOLDER);
            created.map_err(|source| self.failed_at(&path, "create", source))?;
        }
        let header = Header {
            accepted: self.accepted,
            ..Header::new(id, self.end, self.segment_bytes)
        };
        let file = self.folder.open(&path, OpenMode::Create);
        let file = file.map_err(|source| self.failed_at(&path, "create", source))?;
        let extent = self.segment_bytes.min(STEP_BYTES);
        let resized = file.resize(extent).map_err(|source| ("extend", source));
        let initialized = resized.and_then(|()| {
            let written = file.write(0, &header.encode());
            written.map_err(|source| (WRITE, source))
        });
        if let Err((action, source)) = initialized {
            // Recovery ignores a file without a header.
            let _ = self.folder.remove_if_exists(&path);
            return Err(self.failed_at(&path, action, source));
        }
        file.sync()
            .map_err(|source| self.failed_at(&path, SYNC, source))?;
        // The header ends the previous segment, even if this one is given up. The next one then skips it.
        (self.current, self.last_id) = (None, id);
        if let Err(error) = self.folder.sync_folder(WAL_FOLDER) {
            let _ = self.folder.remove_if_exists(&path);
            return Err(error.into());
        }
        lock(&self.retention).add_segment(id);
        attempt.begun.push((self.end, id));
        if needs_link {
            self.unlinked.push((self.end.segment, id));
        }

        self.current = Some(OpenSegment {
            file,
            seed: header.seed(),
            // The header has allocated its block. A program that writes little needs no other.
            filled: extent.min(BLOCK_BYTES),
            extent,
        });
        self.announced.clear();
        self.end.segment = id;
        self.end.offset = HEADER_BYTES as u64;
        Ok(())
    }

    /// Rewinds to the start of a failed group. Its partial frames are harmless, because they form no complete group.
    fn roll_back(&mut self, start: Position, attempt: WriteAttempt) {
        let segment = self.current.take();
        self.is_torn = true;
        self.announced.clear();
        self.end = start;
        let mut retention = lock(&self.retention);
        retention.unmark(attempt.marks);
        match attempt.begun.as_slice() {
            [] => self.current = segment,
            // The only new segment starts with this group, so it can be reused.
            [(began_at, _)] if *began_at == start && segment.is_some() => {
                self.current = segment;
                self.end.segment = self.last_id;
                self.end.offset = HEADER_BYTES as u64;
            }
            begun => {
                // Remove the newest first, since each links to its predecessor. Truncating is unsafe: a crash could
                // reorder it with pending writes.
                for &(_, id) in begun.iter().rev() {
                    // The previous segment may have been purged, and the WAL must not end before it.
                    if !retention
                        .segments()
                        .iter()
                        .any(|other| (retention.durable.segment..id).contains(other))
                        || self.folder.remove_if_exists(&path_of(id)).is_err()
                    {
                        break;
                    }
                    self.unlinked.retain(|(_, begun)| *begun != id);
                    retention.remove_segment(id);
                }
            }
        }
        self.check();
    }

    /// Wraps an I/O error of the current segment.
    fn failed(&self, action: &'static str, source: io::Error) -> WalError {
        self.failed_at(&path_of(self.end.segment), action, source)
    }

    fn failed_at(&self, path: &str, action: &'static str, source: io::Error) -> WalError {
        self.folder.error(action, path, source).into()
    }

    /// Checks the invariants that need no I/O, in debug builds.
    fn check(&self) {
        if !cfg!(debug_assertions) {
            return;
        }
        let Some(current) = &self.current else {
            return;
        };
        assert_eq!(self.end.segment, self.last_id, "2: an older segment");
        let (header, offset) = (HEADER_BYTES as u64, self.end.offset);
        assert!(header <= offset && offset <= current.filled, "3: {offset}");
        assert!(current.filled <= current.extent, "3: filled too far");
        assert!(current.extent <= self.segment_bytes, "3: too long");
    }
}

/// The unwritten rest of a group's bytes.
struct Content<'a> {
    /// The rest of the current piece.
    piece: &'a [u8],
    pieces: std::vec::IntoIter<&'a [u8]>,
    length: usize,
}

impl<'a> Content<'a> {
    fn new(announcements: &'a [u8], group: &'a [QueuedRecord]) -> Self {
        let mut length = announcements.len();
        let mut pieces = Vec::with_capacity(group.len());
        for queued in group {
            length += queued.content.len();
            queued.content.append_to(&mut pieces);
        }
        Self {
            piece: announcements,
            pieces: pieces.into_iter(),
            length,
        }
    }

    /// Moves the first bytes to `buffer`.
    fn move_to(&mut self, buffer: &mut Vec<u8>, mut count: usize) {
        self.length -= count;
        while count > self.piece.len()
            && let Some(next) = self.pieces.next()
        {
            buffer.extend_from_slice(self.piece);
            count -= self.piece.len();
            self.piece = next;
        }
        let (now, later) = self.piece.split_at(count);
        buffer.extend_from_slice(now);
        self.piece = later;
    }
}

fn write_zeros(file: &dyn Backing, start: u64, end: u64) -> io::Result<()> {
    let mut at = start;
    while at < end {
        // Align the writes to multiples of the piece size.
        let piece = (at + 1).next_multiple_of(ZEROS.len() as u64).min(end);
        let count = usize::try_from(piece - at).unwrap_or(ZEROS.len());
        file.write(at, &ZEROS[..count])?;
        at = piece;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::super::record::EncodedRecord;
    use super::*;
    use crate::fs::MemoryFolder;

    #[test]
    fn a_closed_log_is_not_written_beside_the_next_one() {
        let folder = Arc::new(MemoryFolder::new()) as Arc<dyn Folder>;
        let mut writer = Writer::new(&folder, 4_096, &mut Recovered::default(), &Arc::default());
        let group = [QueuedRecord {
            lsn: 1,
            stream: StreamId(1),
            record: 1,
            content: EncodedRecord::from(b"content".to_vec()),
            is_awaited: true,
        }];
        assert!(writer.write_group(&group).is_ok());
        writer.close();
        let rejected = writer.write_group(&group).unwrap_err();
        assert!(rejected.is_fatal);
        assert!(!folder.exists(&path_of(2)).unwrap());
    }
}
