//! WAL recovery: reads and validates all segments.
//!
//! Recovery follows the back links between segments, and ignores files outside that chain. A group is valid if all its
//! frames are intact. An invalid last group is a torn write and ends the WAL. Anywhere else it is corruption.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use super::frame::{FRAGMENT_BYTES_MAX, FRAME_BYTES, Frame, OVERHEAD_BYTES};
use super::record::{self, Record};
use super::segment::{DecodedHeader, HEADER_BYTES, Header, Position, id_of, path_of};
use crate::error::{Error, Result};
use crate::fs::{Backing, Folder, OpenMode, WAL_FOLDER};
use crate::ids::{StreamId, WalTime};
use crate::metadata::FORMAT;

/// The size of the read buffer.
const WINDOW_BYTES: usize = 1 << 20;
const BLOCK_BYTES: usize = 4096;

/// The number of the last record of each stream in one segment.
pub(super) type LastRecords = BTreeMap<StreamId, u64>;

/// The result of WAL recovery.
#[derive(Debug, Default)]
pub(super) struct Recovered {
    pub(super) streams: BTreeMap<StreamId, RecoveredStream>,
    /// All segment files, including empty ones.
    pub(super) segments: BTreeMap<u64, LastRecords>,
    /// The segments without a header: a crash has interrupted their creation, or they were emptied.
    pub(super) blank: Vec<u64>,
    /// The position after the last valid group.
    pub(super) end: Position,
    /// Whether there were later segments, which are missing.
    pub(super) is_tail_missing: bool,
}

/// The records of one stream that recovery found.
#[derive(Debug, Default)]
pub(super) struct RecoveredStream {
    pub(crate) records: Arc<Vec<Record>>,
    /// The name of the database that wrote them.
    pub(super) announced: Option<Announcement>,
    /// The highest record number that is known to have been written.
    pub(super) expected: u64,
}

impl RecoveredStream {
    pub(super) fn name(&self) -> Option<&str> {
        Some(&self.announced.as_ref()?.name)
    }
}

/// The database name of a stream, and the time of its announcement.
#[derive(Debug)]
pub(super) struct Announcement {
    pub(super) name: String,
    pub(super) at: WalTime,
}

/// A segment with a readable header.
struct Segment {
    header: Header,
    reader: Reader,
}

pub(super) fn recover(folder: &Arc<dyn Folder>) -> Result<Recovered> {
    let names = folder.names(WAL_FOLDER)?;
    let mut recovered = Recovered::default();
    let mut readable = BTreeMap::new();
    for id in names.iter().filter_map(|name| id_of(name)) {
        recovered.segments.insert(id, LastRecords::new());
        if let Some(segment) = open(folder, id)? {
            readable.insert(id, segment);
        } else {
            recovered.blank.push(id);
        }
    }
    let mut path = Vec::new();
    let mut next = readable.last_key_value().map(|(id, _)| *id);
    while let Some(segment) = next.and_then(|id| readable.remove(&id)) {
        let before = segment.header.before.segment;
        // Corrupt links must not form a cycle.
        next = (before < segment.header.id).then_some(before);
        path.push(segment);
    }
    let (Some(first), Some(last)) = (path.last(), path.first()) else {
        return Ok(recovered);
    };
    recovered.is_tail_missing = last.header.next.is_some();
    let begin = Position {
        segment: first.header.id,
        offset: HEADER_BYTES as u64,
        ..first.header.before
    };
    let mut replay = Replay {
        folder,
        at: begin,
        fragment: None,
        content: Vec::new(),
        touched: Vec::new(),
        recovered: &mut recovered,
    };
    replay.recovered.end = begin;
    while let Some(mut segment) = path.pop() {
        replay.read_segment(&mut segment, path.last().map(|next| next.header.before))?;
    }
    recovered
        .streams
        .retain(|_, stream| stream.expected > 0 || !stream.records.is_empty());
    Ok(recovered)
}

/// Opens a segment. Returns `None` if a crash interrupted its creation.
fn open(folder: &Arc<dyn Folder>, id: u64) -> Result<Option<Segment>> {
    let path = path_of(id);
    let io = |source| folder.error("read", &path, source);
    let file = folder.open(&path, OpenMode::Read).map_err(io)?;
    let mut reader = Reader::new(file).map_err(io)?;
    let start = reader.bytes(0, HEADER_BYTES).map_err(io)?;
    let header = start.and_then(|start| start.try_into().ok());
    let header = header.unwrap_or([0; HEADER_BYTES]);
    match Header::decode(id, &header) {
        DecodedHeader::Header(header) => {
            if !header.allows(reader.length) {
                return Err(corrupted(folder, id, "it has the wrong length"));
            }
            Ok(Some(Segment { header, reader }))
        }
        DecodedHeader::OtherFormat(found) => Err(Error::OtherFormat {
            path: folder.locate(&path),
            found,
            supported: FORMAT,
        }),
        DecodedHeader::Unreadable => {
            // A header is written as a whole, and durable before the first frame is written.
            let has_frames = !reader.is_blank_from(HEADER_BYTES as u64).map_err(io)?;
            let is_truncated = (1..HEADER_BYTES as u64).contains(&reader.length);
            if is_truncated || has_frames || !Header::is_torn(&header) {
                return Err(corrupted(folder, id, "its header is unreadable"));
            }
            Ok(None)
        }
    }
}

fn corrupted(folder: &Arc<dyn Folder>, id: u64, detail: &str) -> Error {
    Error::CorruptedLog {
        path: folder.locate(&path_of(id)),
        detail: detail.to_owned(),
    }
}

struct Replay<'a> {
    folder: &'a Arc<dyn Folder>,
    at: Position,
    /// The fragment that comes next; `None` until the first group begins.
    fragment: Option<u32>,
    /// The current group's bytes so far.
    content: Vec<u8>,
    /// The segments the group is in.
    touched: Vec<u64>,
    recovered: &'a mut Recovered,
}

impl Replay<'_> {
    /// Reads a segment up to the end that its successor's header records.
    fn read_segment(&mut self, segment: &mut Segment, limit: Option<Position>) -> Result<()> {
        self.at.segment = segment.header.id;
        self.at.offset = HEADER_BYTES as u64;
        while limit.is_none_or(|limit| self.at.offset < limit.offset) {
            if !self.read_frame(segment)? {
                if limit.is_none() && self.has_later_group(segment)? {
                    return Err(self.corrupted("a group in it is damaged"));
                }
                break;
            }
        }
        if limit.is_some_and(|limit| limit != self.at) {
            return Err(self.corrupted("it does not end at its recorded position"));
        }
        Ok(())
    }

    fn corrupted(&self, detail: &str) -> Error {
        corrupted(self.folder, self.at.segment, detail)
    }

    /// Reads one frame. Returns whether it is intact and in sequence.
    fn read_frame(&mut self, segment: &mut Segment) -> Result<bool> {
        let id = segment.header.id;
        let offset = self.at.offset;
        let seed = segment.header.seed();
        let io = |source| self.folder.error("read", &path_of(id), source);
        let fixed = segment.reader.bytes(offset, FRAME_BYTES).map_err(io)?;
        let Some(frame) = fixed.and_then(|fixed| Frame::read(offset, fixed)) else {
            return Ok(false);
        };
        let is_expected = frame.group == self.at.group
            && frame.before == self.at.chain
            && self.fragment.is_none_or(|next| next == frame.fragment);
        let length = frame.total_bytes();
        let whole = segment.reader.bytes(offset, length).map_err(io)?;
        let Some(whole) = whole.filter(|whole| is_expected && frame.is_intact(seed, whole)) else {
            return Ok(false);
        };
        // The beginning of a group may be in a segment that was removed, because all of the group
        // is checkpointed.
        let is_counted = self.fragment.is_some() || frame.fragment == 0;
        if is_counted {
            let content = &whole[FRAME_BYTES..FRAME_BYTES + frame.length];
            self.content.extend_from_slice(content);
            if !self.touched.contains(&id) {
                self.touched.push(id);
            }
        }
        self.at.offset += length as u64;
        self.at.chain = frame.checksum;
        if frame.is_last {
            self.at.group += 1;
            self.fragment = Some(0);
            self.finish_group(frame.group)?;
        } else if is_counted {
            self.fragment = Some(frame.fragment + 1);
        }
        Ok(true)
    }

    fn finish_group(&mut self, group: u64) -> Result<()> {
        let content = std::mem::take(&mut self.content);
        let touched = std::mem::take(&mut self.touched);
        let mut rest = content.as_slice();
        while !rest.is_empty() {
            let Some(record) = record::take(&mut rest) else {
                return Err(self.corrupted("a record is unreadable"));
            };
            let announced = record.announced();
            let last = record.progress.records;
            for id in touched.iter().filter(|_| last > 0) {
                let marks = self.recovered.segments.entry(*id).or_default();
                marks.insert(record.stream, last);
            }
            let stream = self.recovered.streams.entry(record.stream).or_default();
            if let Some((name, last)) = announced {
                let segment = self.at.segment;
                let at = WalTime { segment, group };
                stream.announced = Some(Announcement { name, at });
                if last > 0 {
                    stream.expected = last;
                }
            } else {
                Arc::make_mut(&mut stream.records).push(record);
            }
        }
        self.recovered.end = self.at;
        Ok(())
    }

    /// Returns whether a later group follows the unreadable one. That proves corruption, because a group is durable
    /// before the next is written.
    fn has_later_group(&self, segment: &mut Segment) -> Result<bool> {
        let seed = segment.header.seed();
        let id = segment.header.id;
        let io = |source| self.folder.error("read", &path_of(id), source);
        let reader = &mut segment.reader;
        let mut offset = self.at.offset;
        while offset < reader.length {
            let block =
                BLOCK_BYTES.min(usize::try_from(reader.length - offset).unwrap_or(BLOCK_BYTES));
            let bytes = reader.bytes(offset, block).map_err(io)?;
            if bytes.is_some_and(|bytes| bytes != &[0; BLOCK_BYTES][..block]) {
                // A frame may start with zeros in the previous block.
                let first = offset
                    .saturating_sub(FRAME_BYTES as u64)
                    .max(self.at.offset);
                for at in first..offset + block as u64 {
                    let fixed = reader.bytes(at, FRAME_BYTES).map_err(io)?;
                    let Some(frame) = fixed.and_then(|fixed| Frame::read(at, fixed)) else {
                        continue;
                    };
                    if frame.group <= self.at.group {
                        continue;
                    }
                    let whole = reader.bytes(at, frame.total_bytes()).map_err(io)?;
                    if whole.is_some_and(|whole| frame.is_intact(seed, whole)) {
                        return Ok(true);
                    }
                }
            }
            offset += block as u64;
        }
        Ok(false)
    }
}

/// A buffered reader with random access.
struct Reader {
    file: Arc<dyn Backing>,
    length: u64,
    start: u64,
    window: Vec<u8>,
}

impl Reader {
    fn new(file: Arc<dyn Backing>) -> io::Result<Self> {
        Ok(Self {
            length: file.length()?,
            file,
            start: 0,
            window: Vec::new(),
        })
    }

    /// Returns whether there are only zeros from `offset` on.
    fn is_blank_from(&mut self, mut offset: u64) -> io::Result<bool> {
        while offset < self.length {
            let left = usize::try_from(self.length - offset).unwrap_or(BLOCK_BYTES);
            let block = left.min(BLOCK_BYTES);
            let bytes = self.bytes(offset, block)?.unwrap_or_default();
            if bytes != &[0; BLOCK_BYTES][..bytes.len()] {
                return Ok(false);
            }
            offset += block as u64;
        }
        Ok(true)
    }

    /// Returns `count` bytes at `offset`, or `None` if the file is too short.
    fn bytes(&mut self, offset: u64, count: usize) -> io::Result<Option<&[u8]>> {
        debug_assert!(count <= OVERHEAD_BYTES + FRAGMENT_BYTES_MAX);
        if offset.saturating_add(count as u64) > self.length {
            return Ok(None);
        }
        let held = self.start..=self.start + self.window.len() as u64;
        if !held.contains(&offset) || !held.contains(&(offset + count as u64)) {
            let left = usize::try_from(self.length - offset).unwrap_or(usize::MAX);
            self.window.clear();
            self.window.resize(count.max(WINDOW_BYTES).min(left), 0);
            self.start = offset;
            if let Err(error) = self.file.read(offset, &mut self.window) {
                self.window.clear();
                return Err(error);
            }
        }
        let from = usize::try_from(offset - self.start).unwrap_or(usize::MAX);
        Ok(self.window.get(from..from + count))
    }
}
