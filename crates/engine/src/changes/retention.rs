//! The retention of the transaction log, by count and by size.
//!
//! Measuring the whole log at each trim would be slow. So the meta table has a row for each measured *segment* of
//! consecutive records, with its last id, size and time. A trim reads only the records after the last segment.
//!
//! The clock is read only while planning, so replay is deterministic.

use std::ops::{Bound, ControlFlow};
use std::time::Duration;

use bonsaidb_store::environment;
use bonsaidb_store::{Direction, Read, TableId};

use super::record::damaged;
use crate::{Error, Result};

/// The key prefix of segments in the meta table. The last id follows, 8 bytes big-endian.
pub const SEGMENTS: &[u8] = b"transactions/";
/// The key prefix of the segments of the [history](super::history).
pub const HISTORY_SEGMENTS: &[u8] = b"history/";

/// The size at which a segment ends.
const SEGMENT_BYTES: u64 = 1 << 20;

/// The retention policy of the transaction log.
#[derive(Clone, Copy, Debug)]
pub struct Retention {
    /// The most transactions.
    pub count: u64,
    /// The most bytes, except for recent records.
    pub bytes: u64,
    /// The age up to which a record is recent.
    pub recent: Duration,
    /// The most bytes including recent records.
    pub recent_bytes: u64,
}

/// A measured range of consecutive records.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Segment {
    pub(crate) last: u64,
    pub(crate) bytes: u64,
    measured_at_ms: u64,
}

impl Retention {
    /// Returns the first id to retain by the limits on size. `tail_bytes` is the size of the records after the last
    /// segment.
    pub fn first(&self, segments: &[Segment], tail_bytes: u64, now_ms: u64) -> u64 {
        let mut bytes = tail_bytes + segments.iter().map(|segment| segment.bytes).sum::<u64>();
        let mut first = 0;
        for segment in segments {
            let age = Duration::from_millis(now_ms.saturating_sub(segment.measured_at_ms));
            let bytes_max = if age < self.recent {
                self.bytes.max(self.recent_bytes)
            } else {
                self.bytes
            };
            if bytes <= bytes_max {
                break;
            }
            bytes -= segment.bytes;
            first = segment.last + 1;
        }
        first
    }
}

impl Segment {
    /// Reads the segments under `prefix`, oldest first.
    pub fn read_all(reader: &impl Read, meta: TableId, prefix: &[u8]) -> Result<Vec<Self>> {
        let mut segments = Vec::new();
        let mut rows = reader.range_from(meta, prefix)?;
        rows.visit(|key, value| {
            let Some(sequence) = key.strip_prefix(prefix) else {
                return Ok::<_, Error>(ControlFlow::Break(()));
            };
            let segment = Self::decode(sequence, value).ok_or_else(damaged)?;
            segments.push(segment);
            Ok(ControlFlow::Continue(()))
        })?;
        Ok(segments)
    }

    /// Measures the records after `last`. Returns the complete segments, and the size of the rest.
    pub fn measure(
        reader: &impl Read,
        transactions: TableId,
        last: u64,
        now_ms: u64,
    ) -> Result<(Vec<Self>, u64)> {
        let start = (last + 1).to_be_bytes();
        let mut rows = reader.range_past_damage(
            transactions,
            (Bound::Included(&start[..]), Bound::Unbounded),
            Direction::Ascending,
        )?;
        let mut segments = Vec::new();
        let mut open = Self::default();
        rows.visit_all(|key, value| {
            // A damaged page must not prevent trimming.
            let Ok(value) = value else {
                return Ok(ControlFlow::Continue(()));
            };
            let (sequence, _) = key.split_first_chunk().ok_or_else(damaged)?;
            let sequence = u64::from_be_bytes(*sequence);
            // A segment never splits a record.
            if open.bytes >= SEGMENT_BYTES && open.last < sequence {
                segments.push(std::mem::take(&mut open));
            }
            open.last = sequence;
            open.bytes += (key.len() + value.len()) as u64;
            open.measured_at_ms = now_ms;
            Ok::<_, Error>(ControlFlow::Continue(()))
        })?;
        if open.bytes >= SEGMENT_BYTES {
            segments.push(std::mem::take(&mut open));
        }
        Ok((segments, open.bytes))
    }

    /// The key of the segment that ends with id `last`.
    pub fn key_of(prefix: &[u8], last: u64) -> Vec<u8> {
        [prefix, &last.to_be_bytes()].concat()
    }

    pub(crate) fn value(&self) -> Vec<u8> {
        [self.bytes.to_le_bytes(), self.measured_at_ms.to_le_bytes()].concat()
    }

    fn decode(sequence: &[u8], value: &[u8]) -> Option<Self> {
        let (bytes, measured_at_ms) = value.split_first_chunk()?;
        Some(Self {
            last: u64::from_be_bytes(sequence.try_into().ok()?),
            bytes: u64::from_le_bytes(*bytes),
            measured_at_ms: u64::from_le_bytes(measured_at_ms.try_into().ok()?),
        })
    }
}

/// The time, in milliseconds since 1970.
pub fn now_ms() -> u64 {
    let since = environment::unix_time();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEPT: Retention = Retention {
        count: 1_000,
        bytes: 100,
        recent: Duration::from_millis(50),
        recent_bytes: 300,
    };

    /// Ten segments of ten ids and 40 bytes each, measured 10 ms apart.
    fn segments() -> Vec<Segment> {
        let segment = |number: u64| Segment {
            last: number * 10,
            bytes: 40,
            measured_at_ms: number * 10,
        };
        (1..=10).map(segment).collect()
    }

    #[test]
    fn recent_records_have_a_higher_size_limit() {
        // Five segments are younger than 50 ms, and take 200 bytes.
        assert_eq!(KEPT.first(&segments(), 0, 101), 51);
        // They and the rest would take more than 300.
        assert_eq!(KEPT.first(&segments(), 150, 101), 71);
        // Of old ones, two fit into 100 bytes.
        assert_eq!(KEPT.first(&segments(), 0, 1_000), 81);
        assert_eq!(KEPT.first(&segments(), 21, 1_000), 91);
        assert_eq!(KEPT.first(&segments()[8..], 0, 1_000), 0);
        // A clock that was set back makes nothing old.
        assert_eq!(KEPT.first(&segments(), 0, 0), 31);
    }

    #[test]
    fn segments_round_trip() {
        let segment = Segment {
            last: 7,
            bytes: 1 << 40,
            measured_at_ms: 1 << 41,
        };
        let key = Segment::key_of(SEGMENTS, 7);
        let sequence = key.strip_prefix(SEGMENTS).unwrap();
        assert_eq!(Segment::decode(sequence, &segment.value()), Some(segment));
        assert_eq!(Segment::decode(sequence, &segment.value()[1..]), None);
        assert_eq!(Segment::decode(&sequence[1..], &segment.value()), None);
    }
}
