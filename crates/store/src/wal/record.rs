//! The encoding of WAL records.
//!
//! Stream, number of the record, index, term and sequence, 8 bytes each, little-endian, with the
//! kind of the record in the last byte of the term; the length of the replicated part and of both
//! parts, 8 bytes each; then the writes to replicated tables, then those that are this node's own.
//! Each write: the number of the table, 4 bytes; the length of the key, a varint; the key; 0 for a
//! removal, or the length of the value and 1, a varint; the value.
//!
//! An announcement record holds the name of the stream's database.
//!
//! The Raft log of a replicated database is a separate stream. Its record numbers count all appends, and an entry
//! replaces those with the same or a higher index. An entry has a term, and holds the replicated part of a write set or
//! Raft metadata. The database's own stream then omits the replicated part: a record with an index implies that all
//! entries up to that index are applied.
//!
//! In an encrypted database the writes are encrypted. The header, except for the total length, is the associated data.
//! The length of the replicated part refers to the plaintext.

use std::sync::Arc;

use crate::encryption::{MasterKeys, OVERHEAD_BYTES as ENCRYPTION_BYTES};
use crate::ids::{Progress, Scope, StreamId, TableId};
use crate::value::WriteValue;
use crate::varint;
use crate::write_set::{Effect, Writes};

const FIXED_BYTES: usize = 56;
/// The header bytes that encryption authenticates: all except the total length.
const ASSOCIATED_BYTES: usize = 48;
/// The offset of the word that holds the term and the kind.
const KIND_OFFSET: usize = 24;
/// The usual maximum overhead of a write beyond its key and value.
const OVERHEAD_BYTES: usize = 12;

/// The maximum initial capacity of a record's buffer.
const RESERVED_BYTES_MAX: usize = 64 << 10;

/// The record kinds, stored in the top byte of the term.
const WRITES: u8 = 0;
const ANNOUNCEMENT: u8 = 1;
/// Added to the others if the content is encrypted.
const ENCRYPTED: u8 = 2;
/// An entry with the replicated part of a write set.
pub(crate) const ENTRY: u8 = 4;
/// An entry without writes.
pub(crate) const EMPTY_ENTRY: u8 = 8;
/// A membership entry.
pub(crate) const MEMBERS_ENTRY: u8 = 12;
/// Raft's hard state, such as the vote, and the last released entry.
pub(crate) const HARD_STATE: u8 = 16;
const KINDS: [u8; 6] = [
    WRITES,
    ANNOUNCEMENT,
    ENTRY,
    EMPTY_ENTRY,
    MEMBERS_ENTRY,
    HARD_STATE,
];
const TERM_BITS: u32 = 56;

/// A decoded WAL record.
#[derive(Clone, Debug)]
pub(crate) struct Record {
    pub(crate) stream: StreamId,
    /// The database's progress including this record.
    pub(crate) progress: Progress,
    pub(crate) kind: u8,
    /// The term of a Raft entry.
    pub(crate) term: u64,
    pub(crate) content: Vec<u8>,
    /// The associated data, if the content is encrypted.
    pub(crate) associated: Option<[u8; ASSOCIATED_BYTES]>,
}

/// The bytes of a record that is to be written. It shares long values with the write set.
#[derive(Debug, Default)]
pub(crate) struct EncodedRecord {
    bytes: Vec<u8>,
    /// The shared values, each with its insertion offset in `bytes`.
    shared: Vec<(usize, Arc<Vec<u8>>)>,
    shared_bytes: usize,
    /// Whether it may be written into the space of the reserve.
    pub(crate) uses_reserve: bool,
}

impl EncodedRecord {
    /// Returns the total length.
    pub(super) fn len(&self) -> usize {
        self.bytes.len() + self.shared_bytes
    }

    /// Adds the bytes to `pieces`, in order.
    pub(super) fn append_to<'a>(&'a self, pieces: &mut Vec<&'a [u8]>) {
        let mut start = 0;
        for (end, value) in &self.shared {
            pieces.extend([&self.bytes[start..*end], value]);
            start = *end;
        }
        pieces.push(&self.bytes[start..]);
    }

    /// Encrypts the writes, if there are keys.
    pub(crate) fn encrypt(&mut self, keys: Option<&MasterKeys>) {
        let Some(keys) = keys else { return };
        let mut pieces = Vec::new();
        self.append_to(&mut pieces);
        let mut bytes = Vec::with_capacity(self.len() + ENCRYPTION_BYTES);
        for piece in pieces {
            bytes.extend_from_slice(piece);
        }
        bytes[KIND_OFFSET + 7] |= ENCRYPTED;
        let mut associated = [0; ASSOCIATED_BYTES];
        associated.copy_from_slice(&bytes[..ASSOCIATED_BYTES]);
        keys.encrypt(&associated, &mut bytes, FIXED_BYTES);
        let length = (bytes.len() - FIXED_BYTES) as u64;
        bytes[ASSOCIATED_BYTES..FIXED_BYTES].copy_from_slice(&length.to_le_bytes());
        *self = Self {
            bytes,
            ..Self::default()
        };
    }

    fn push_value(&mut self, value: &WriteValue) {
        varint::push(value.len() as u64 + 1, &mut self.bytes);
        match value {
            WriteValue::Inline(..) | WriteValue::Owned(_) => self.bytes.extend_from_slice(value),
            WriteValue::Shared(value) => {
                self.shared.push((self.bytes.len(), Arc::clone(value)));
                self.shared_bytes += value.len();
            }
        }
    }
}

#[cfg(test)]
impl From<Vec<u8>> for EncodedRecord {
    fn from(bytes: Vec<u8>) -> Self {
        Self {
            bytes,
            ..Self::default()
        }
    }
}

/// Encodes a write set. If `is_local`, the header counts all writes as node-local.
pub(crate) fn encode(
    stream: StreamId,
    progress: Progress,
    writes: &Writes,
    is_local: bool,
) -> EncodedRecord {
    let mut record = EncodedRecord::default();
    let count = writes.tables().map(|(_, writes)| writes.len());
    let bytes = FIXED_BYTES + writes.bytes() + count.sum::<usize>() * OVERHEAD_BYTES;
    record.bytes.reserve(bytes.min(RESERVED_BYTES_MAX));
    push_header(stream, progress, WRITES, 0, &mut record.bytes);
    push_writes(writes, Scope::Replicated, &mut record);
    let replicated = if is_local {
        0
    } else {
        record.len() - FIXED_BYTES
    };
    push_writes(writes, Scope::Node, &mut record);
    let all = record.len() - FIXED_BYTES;
    set_lengths(replicated, all, &mut record.bytes[..FIXED_BYTES]);
    record
}

/// Encodes the node-local part of a write set whose replicated part is a Raft entry.
pub(crate) fn encode_local(stream: StreamId, progress: Progress, writes: &Writes) -> EncodedRecord {
    let mut record = EncodedRecord::default();
    push_header(stream, progress, WRITES, 0, &mut record.bytes);
    push_writes(writes, Scope::Node, &mut record);
    let all = record.len() - FIXED_BYTES;
    set_lengths(0, all, &mut record.bytes[..FIXED_BYTES]);
    record
}

/// Encodes the replicated part of a write set, for an entry.
pub(crate) fn encode_replicated(writes: &Writes) -> Vec<u8> {
    let mut record = EncodedRecord::default();
    push_writes(writes, Scope::Replicated, &mut record);
    let mut pieces = Vec::new();
    record.append_to(&mut pieces);
    pieces.concat()
}

/// Encodes a Raft entry or hard state, without copying `content`.
pub(crate) fn encode_entry(
    stream: StreamId,
    progress: Progress,
    (kind, term): (u8, u64),
    content: &Arc<Vec<u8>>,
) -> EncodedRecord {
    let mut record = EncodedRecord::default();
    push_header(stream, progress, kind, term, &mut record.bytes);
    let length = content.len();
    set_lengths(length, length, &mut record.bytes[..FIXED_BYTES]);
    record.shared = vec![(FIXED_BYTES, Arc::clone(content))];
    record.shared_bytes = length;
    record
}

fn push_header(stream: StreamId, progress: Progress, kind: u8, term: u64, buffer: &mut Vec<u8>) {
    let (index, sequence) = (progress.index.as_u64(), progress.sequence.as_u64());
    debug_assert!(term < 1 << TERM_BITS, "a term that is too large");
    let kind = u64::from(kind) << TERM_BITS | term;
    for number in [stream.0, progress.records, index, kind, sequence, 0, 0] {
        buffer.extend_from_slice(&number.to_le_bytes());
    }
}

/// Sets the lengths at the end of the fixed part.
fn set_lengths(replicated: usize, all: usize, fixed: &mut [u8]) {
    let start = fixed.len() - 16;
    fixed[start..start + 8].copy_from_slice(&(replicated as u64).to_le_bytes());
    fixed[start + 8..].copy_from_slice(&(all as u64).to_le_bytes());
}

fn push_writes(writes: &Writes, scope: Scope, record: &mut EncodedRecord) {
    for (table, rows) in writes.tables().filter(|(table, _)| table.scope() == scope) {
        for (key, effect) in rows.iter() {
            let bytes = &mut record.bytes;
            bytes.extend_from_slice(&table.as_u32().to_le_bytes());
            varint::push(key.len() as u64, bytes);
            bytes.extend_from_slice(key);
            match effect {
                Effect::Put(value) | Effect::MaxMerge(value) => record.push_value(value),
                Effect::Delete => varint::push(0, bytes),
            }
        }
    }
}

/// Appends the announcement of a stream, with the number of its previous record.
pub(super) fn announce(stream: StreamId, name: &str, last: u64, buffer: &mut Vec<u8>) {
    push_header(stream, Progress::new(last, 0, 0), ANNOUNCEMENT, 0, buffer);
    set_lengths(0, name.len(), buffer);
    buffer.extend_from_slice(name.as_bytes());
}

/// Decodes the next record of a group. Returns `None` if it is malformed or of an unknown kind.
pub(super) fn take(content: &mut &[u8]) -> Option<Record> {
    let associated = *content.first_chunk()?;
    let [stream, records, index, kind, sequence, replicated, length] = take_numbers(content)?;
    let content = take_slice(length, content)?;
    let term = kind & ((1 << TERM_BITS) - 1);
    let kind = kind.to_be_bytes()[0];
    let is_encrypted = kind & ENCRYPTED != 0;
    let kind = kind & !ENCRYPTED;
    if replicated > length || !KINDS.contains(&kind) {
        return None;
    }
    Some(Record {
        stream: StreamId(stream),
        progress: Progress::new(records, index, sequence),
        kind,
        term,
        content: content.to_vec(),
        associated: is_encrypted.then_some(associated),
    })
}

fn take_numbers<const COUNT: usize>(bytes: &mut &[u8]) -> Option<[u64; COUNT]> {
    let mut numbers = [0; COUNT];
    for number in &mut numbers {
        *number = u64::from_le_bytes(bytes.split_off(..8)?.try_into().ok()?);
    }
    Some(numbers)
}

fn take_slice<'a>(length: u64, bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    bytes.split_off(..usize::try_from(length).ok()?)
}

impl Record {
    /// Returns the database name and previous record number of an announcement.
    pub(super) fn announced(&self) -> Option<(String, u64)> {
        let name = || String::from_utf8_lossy(&self.content).into_owned();
        (self.kind == ANNOUNCEMENT).then(|| (name(), self.progress.records))
    }

    /// Returns whether it is a write set, and not a record of a replicated database's entries.
    pub(super) fn is_write_set(&self) -> bool {
        self.kind == WRITES
    }
}

/// Calls `each` with the table, key and value of every write. Returns `None` if the bytes are malformed.
pub(crate) fn for_each_write<'w>(
    writes: &'w [u8],
    mut each: impl FnMut(TableId, &'w [u8], Option<&'w [u8]>),
) -> Option<()> {
    let mut rest = writes;
    while !rest.is_empty() {
        let (table, after) = rest.split_first_chunk::<4>()?;
        rest = after;
        let length = varint::split(&mut rest)?;
        let key = take_slice(length, &mut rest)?;
        let value = match varint::split(&mut rest)? {
            0 => None,
            length => Some(take_slice(length - 1, &mut rest)?),
        };
        let table = TableId::new(u32::from_le_bytes(*table));
        each(table, key, value);
    }
    Some(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::{LogIndex, Sequence};

    fn progress(records: u64) -> Progress {
        Progress {
            records,
            index: LogIndex::from(3),
            sequence: Sequence::from(2),
        }
    }

    fn writes() -> Writes {
        let mut writes = Writes::default();
        writes.set(TableId::new(20), b"key", Effect::Put(vec![1; 300].into()));
        writes.set(TableId::new(20), b"", Effect::Delete);
        writes.set(TableId::new(21), b"key", Effect::Put(Vec::new().into()));
        writes.set(TableId::NODE_FIRST, b"own", Effect::Delete);
        writes
    }

    fn encode(records: u64, writes: &Writes, is_local: bool, buffer: &mut Vec<u8>) {
        let record = super::encode(StreamId(9), progress(records), writes, is_local);
        let mut pieces = Vec::new();
        record.append_to(&mut pieces);
        let bytes = pieces.concat();
        assert_eq!(bytes.len(), record.len());
        buffer.extend(bytes);
    }

    type Row = (Vec<u8>, Option<Vec<u8>>);

    fn rows(record: &Record) -> Option<Vec<Row>> {
        let mut rows = Vec::new();
        for_each_write(&record.content, |table, key, value| {
            rows.push(([&table.to_bytes(), key].concat(), value.map(<[u8]>::to_vec)));
        })?;
        Some(rows)
    }

    #[test]
    fn records_round_trip_and_truncated_ones_fail() {
        let mut buffer = Vec::new();
        for records in 5..7 {
            encode(records, &writes(), false, &mut buffer);
        }
        let mut rest = buffer.as_slice();
        for records in 5..7 {
            let record = take(&mut rest).unwrap();
            assert_eq!(record.stream, StreamId(9));
            assert_eq!(record.progress, progress(records));
            let expected = [
                (vec![0, 0, 0, 20], None),
                (b"\0\0\0\x14key".to_vec(), Some(vec![1; 300])),
                (b"\0\0\0\x15key".to_vec(), Some(Vec::new())),
                (b"\x80\0\0\0own".to_vec(), None),
            ];
            assert_eq!(rows(&record).unwrap(), expected);
        }
        assert!(rest.is_empty());
        for length in 0..buffer.len() / 2 {
            assert!(take(&mut &buffer[..length]).is_none());
        }
        for cut in 1..9 {
            let record = Record {
                associated: None,
                stream: StreamId(9),
                progress: progress(5),
                kind: WRITES,
                term: 0,
                content: buffer[FIXED_BYTES..buffer.len() / 2 - cut].to_vec(),
            };
            assert!(rows(&record).is_none());
        }
    }

    #[test]
    fn shared_values_are_encoded_in_order() {
        let mut writes = Writes::default();
        let value = |key: u8| vec![key; if key.is_multiple_of(3) { 10 } else { 100_000 }];
        for key in 0..7 {
            let effect = Effect::Put(value(key).into());
            writes.set(TableId::new(20), vec![key], effect);
        }
        let mut buffer = Vec::new();
        encode(1, &writes, false, &mut buffer);
        let record = take(&mut buffer.as_slice()).unwrap();
        let expected = (0..7).map(|key| (vec![0, 0, 0, 20, key], Some(value(key))));
        assert!(rows(&record).unwrap().into_iter().eq(expected));
    }

    #[test]
    fn the_replicated_part_has_the_writes_to_replicated_tables() {
        let replicated = |is_local| {
            let mut buffer = Vec::new();
            encode(1, &writes(), is_local, &mut buffer);
            let numbers: [u64; 7] = take_numbers(&mut buffer.as_slice()).unwrap();
            (numbers[5], numbers[6])
        };
        // The write to the node-local table: its number, two lengths and the key.
        let (shared, all) = replicated(false);
        assert_eq!(all - shared, 4 + 1 + 3 + 1);
        assert_eq!(replicated(true), (0, all));
    }

    #[test]
    fn a_record_of_an_unknown_kind_is_refused() {
        let mut buffer = Vec::new();
        encode(1, &writes(), false, &mut buffer);
        buffer[31] = 7;
        assert!(take(&mut buffer.as_slice()).is_none());
    }

    #[test]
    fn announcements_differ_from_write_sets() {
        let mut buffer = Vec::new();
        announce(StreamId(9), "n\u{e4}me", 4, &mut buffer);
        encode(1, &Writes::default(), false, &mut buffer);
        let mut rest = buffer.as_slice();
        let announced = take(&mut rest).unwrap();
        assert_eq!(announced.stream, StreamId(9));
        assert_eq!(announced.announced(), Some(("n\u{e4}me".to_owned(), 4)));
        assert_eq!(take(&mut rest).unwrap().announced(), None);
        assert!(rest.is_empty());
    }
}
