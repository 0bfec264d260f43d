//! WAL recovery: reads and validates all segments.
//!
//! Recovery follows the back links between segments, and ignores the files that a link skips. Segments in between may
//! have been purged; each database notices by its record numbers whether it needed one.
//!
//! A group is valid if all its frames are intact. An invalid last group is a torn write and ends the WAL. Anywhere else
//! it is damage: recovery reports it, and continues with the next valid group.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use super::frame::FRAME_BYTES;
use super::reader::Reader;
use super::record::{self, Record};
use super::segment::{DecodedHeader, HEADER_BYTES, Header, Position, id_of, path_of};
use super::tail::Tail;
use crate::error::{Error, Result};
use crate::fs::{Folder, OpenMode, WAL_FOLDER};
use crate::ids::{StreamId, WalTime};
use crate::metadata::FORMAT;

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
    /// The last header.
    pub(super) header: Option<Header>,
    /// The end of that segment, unless it was closed.
    pub(super) tail: Option<Tail>,
    /// The last damaged segment, and its damage.
    pub(super) damage: Option<(u64, &'static str)>,
}

impl Recovered {
    fn add_damage(&mut self, segment: u64, detail: &'static str) {
        if self.damage.is_none_or(|(known, _)| known < segment) {
            self.damage = Some((segment, detail));
        }
    }
}

/// The records of one stream that recovery found.
#[derive(Debug, Default)]
pub(super) struct RecoveredStream {
    pub(crate) records: Arc<Vec<Record>>,
    /// The name of the database that wrote them.
    pub(super) announced: Option<Announcement>,
    /// The highest record number that is known to have been written.
    pub(super) expected: u64,
    /// The time of its last write set. The first announcement can be later, if the earlier ones were in a damaged part.
    pub(super) written_at: Option<WalTime>,
}

impl RecoveredStream {
    pub(super) fn name(&self) -> Option<&str> {
        Some(&self.announced.as_ref()?.name)
    }
}

/// The database name of a stream, and the time of its first announcement.
#[derive(Debug)]
pub(super) struct Announcement {
    pub(super) name: String,
    pub(super) at: WalTime,
}

/// A segment whose frames can be verified.
struct Segment {
    id: u64,
    /// `None` if it is damaged.
    header: Option<Header>,
    seed: u32,
    reader: Reader,
}

impl Segment {
    /// Returns the end of the WAL before this segment.
    fn before(&self) -> Option<Position> {
        Some(self.header.as_ref()?.before)
    }
}

/// With `skips_errors`, an unreadable block counts as damage.
pub(super) fn recover(folder: &Arc<dyn Folder>, skips_errors: bool) -> Result<Recovered> {
    let (mut replay, mut readable) = (Replay::default(), BTreeMap::new());
    let recovered = &mut replay.recovered;
    for id in folder
        .names(WAL_FOLDER)?
        .iter()
        .filter_map(|name| id_of(name))
    {
        recovered.segments.insert(id, LastRecords::new());
        let segment = open(folder, id, skips_errors, recovered)?;
        if segment.as_ref().and_then(Segment::before).is_none() {
            recovered.blank.push(id);
        }
        readable.extend(segment.map(|segment| (id, segment)));
    }
    let mut chain = Vec::<Segment>::new();
    for segment in readable.into_values().rev() {
        if chain
            .last()
            .and_then(Segment::before)
            .is_none_or(|before| segment.id <= before.segment)
        {
            chain.push(segment);
        }
    }
    while let Some(mut segment) = chain.pop() {
        let limit = chain
            .last()
            .and_then(Segment::before)
            .filter(|limit| limit.segment == segment.id);
        replay
            .read_segment(&mut segment, limit)
            .map_err(|source| folder.error("read", &path_of(segment.id), source))?;
    }
    let mut recovered = replay.recovered;
    recovered
        .streams
        .retain(|_, stream| stream.expected > 0 || !stream.records.is_empty());
    let accepted = recovered
        .header
        .as_ref()
        .map_or(0, |header| header.accepted);
    recovered
        .damage
        .take_if(|(segment, _)| *segment < accepted.into());
    Ok(recovered)
}

/// Opens a segment. Returns `None` if a crash interrupted its creation, or nothing is left of it.
fn open(
    folder: &Arc<dyn Folder>,
    id: u64,
    skips_errors: bool,
    recovered: &mut Recovered,
) -> Result<Option<Segment>> {
    let path = path_of(id);
    let io = |source| folder.error("read", &path, source);
    let file = folder.open(&path, OpenMode::Read).map_err(io)?;
    let mut reader = Reader::new(file, skips_errors).map_err(io)?;
    let start = reader.bytes(0, HEADER_BYTES).map_err(io)?;
    let header = start.and_then(|start| start.try_into().ok());
    let header = header.unwrap_or([0; HEADER_BYTES]);
    let (seed, header) = match Header::decode(id, &header) {
        DecodedHeader::Header(header) => {
            if !header.allows(reader.length) {
                recovered.add_damage(id, "it has the wrong length");
            }
            (Some(header.seed()), Some(header))
        }
        DecodedHeader::OtherFormat(found) => {
            return Err(Error::OtherFormat {
                path: folder.locate(&path),
                found,
                supported: FORMAT,
            });
        }
        DecodedHeader::Unreadable => {
            // A header is written as a whole, and durable before the first frame is written.
            let has_frames = !reader.is_blank_from(HEADER_BYTES as u64).map_err(io)?;
            let is_truncated = (1..HEADER_BYTES as u64).contains(&reader.length);
            if is_truncated || reader.has_skipped || has_frames || !Header::is_torn(&header) {
                recovered.add_damage(id, "its header is unreadable");
            }
            (reader.infer_seed().map_err(io)?, None)
        }
    };
    Ok(seed.map(|seed| Segment {
        id,
        header,
        seed,
        reader,
    }))
}

#[derive(Default)]
struct Replay {
    at: Position,
    /// The fragment that comes next; `None` until a group begins.
    fragment: Option<u32>,
    /// The current group's bytes so far.
    content: Vec<u8>,
    /// Its frames in the current segment.
    frames: Vec<u8>,
    /// The segments the group is in.
    touched: Vec<u64>,
    recovered: Recovered,
}

impl Replay {
    /// Reads a segment up to the end that its successor's header records.
    fn read_segment(&mut self, segment: &mut Segment, limit: Option<Position>) -> io::Result<()> {
        let (id, offset) = (segment.id, HEADER_BYTES as u64);
        let start = Position {
            segment: id,
            offset,
            ..segment.before().unwrap_or(self.at)
        };
        if self.at.segment == 0 || segment.before().is_some_and(|before| before != self.at) {
            self.skip_to(start);
        }
        self.at = start;
        self.frames.clear();
        if let Some(header) = segment.header.clone() {
            let length = segment.reader.length;
            self.recovered.header = Some(header.clone());
            self.recovered.tail = (length > offset).then_some(Tail {
                header,
                length,
                frames: Vec::new(),
                end: offset,
            });
        }
        while limit.is_none_or(|limit| self.at.offset < limit.offset) {
            if self.read_frame(segment)? {
                continue;
            }
            // A later group proves damage, because a group is durable before the next is written.
            let is_start_known = segment.header.is_some() || self.at.offset > offset;
            let later = segment.reader.find_frame(self.at.offset, |frame, bytes| {
                (frame.group > self.at.group || !is_start_known)
                    && frame.is_intact(segment.seed, bytes)
            })?;
            let Some(frame) = later else { break };
            self.recovered.add_damage(id, "a group in it is damaged");
            self.skip_to(Position {
                segment: id,
                offset: frame.offset,
                group: frame.group,
                chain: frame.before,
            });
        }
        if segment.reader.has_skipped {
            self.recovered.add_damage(id, "a block of it is unreadable");
        }
        if limit.is_some_and(|limit| limit != self.at) {
            self.recovered
                .add_damage(id, "it does not end at its recorded position");
        }
        Ok(())
    }

    /// Continues after a gap, without the group before it.
    fn skip_to(&mut self, at: Position) {
        let recovered = Recovered {
            end: at,
            ..std::mem::take(&mut self.recovered)
        };
        *self = Self {
            at,
            recovered,
            ..Self::default()
        };
    }

    /// Reads one frame. Returns whether it is intact and in sequence.
    fn read_frame(&mut self, segment: &mut Segment) -> io::Result<bool> {
        let found = segment
            .reader
            .frame(self.at.offset)?
            .filter(|(frame, bytes)| {
                frame.group == self.at.group
                    && frame.before == self.at.chain
                    && self.fragment.is_none_or(|next| next == frame.fragment)
                    && frame.is_intact(segment.seed, bytes)
            });
        let Some((frame, bytes)) = found else {
            return Ok(false);
        };
        // The beginning of a group may be in a segment that was removed, because all of the group
        // is checkpointed.
        let is_counted = self.fragment.is_some() || frame.fragment == 0;
        if is_counted {
            self.content
                .extend_from_slice(&bytes[FRAME_BYTES..FRAME_BYTES + frame.length]);
            if !self.touched.contains(&segment.id) {
                self.touched.push(segment.id);
            }
        }
        self.frames.extend_from_slice(bytes);
        self.at.offset += bytes.len() as u64;
        self.at.chain = frame.checksum;
        if frame.is_last {
            self.at.group = frame.group.saturating_add(1);
            self.fragment = Some(0);
            self.finish_group(frame.group);
        } else if is_counted {
            self.fragment = Some(frame.fragment + 1);
        }
        Ok(true)
    }

    fn finish_group(&mut self, group: u64) {
        let (recovered, segment) = (&mut self.recovered, self.at.segment);
        recovered.end = self.at;
        if let Some(tail) = recovered
            .tail
            .as_mut()
            .filter(|tail| tail.header.id == segment)
        {
            std::mem::swap(&mut tail.frames, &mut self.frames);
            tail.end = self.at.offset;
        }
        self.frames.clear();
        let content = std::mem::take(&mut self.content);
        let touched = std::mem::take(&mut self.touched);
        let mut rest = content.as_slice();
        while !rest.is_empty() {
            let Some(record) = record::take(&mut rest) else {
                return recovered.add_damage(segment, "a record is unreadable");
            };
            let (announced, last) = (record.announced(), record.progress.records);
            let stream = recovered.streams.entry(record.stream).or_default();
            // An announcement retains its segment only as the proof of missing records.
            if announced.is_none()
                || stream
                    .records
                    .last()
                    .map_or(0, |known| known.progress.records)
                    < last
            {
                for id in &touched {
                    recovered
                        .segments
                        .entry(*id)
                        .or_default()
                        .insert(record.stream, last);
                }
            }
            if let Some((name, last)) = announced {
                // A later one does not show that the database still existed.
                let at = WalTime { segment, group };
                stream.announced.get_or_insert(Announcement { name, at });
                if last > 0 {
                    stream.expected = last;
                }
            } else {
                if record.is_write_set() {
                    stream.written_at = Some(WalTime { segment, group });
                }
                Arc::make_mut(&mut stream.records).push(record);
            }
        }
    }
}
