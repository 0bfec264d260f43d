//! The on-disk format of a view's index entries, and the translation of query keys into row ranges.
//!
//! Key: the view key with `00` escaped as `01 01` and `01` as `01 02`, then `00`, then the document id. A unique view
//! omits the id.
//!
//! Value: the source's revision (36 bytes), or `fe ff ff ff` in an `#[index]`; in a unique view, the id's length
//! (varint) and the id; then the serialized value. A compressed entry has the prefix `ff ff ff ff`, and the value's
//! length (varint) before the [block](crate::compression). A key that one document emits repeatedly has one entry, with
//! that prefix and the length 0, followed by each value with its length (varint) in emission order.
//!
//! The terminator `00` sorts before every escaped byte, so entries sort by view key, then by id. `key 00` is a lower
//! bound of the entries of `key`, and `key 01` an upper bound.

use std::ops::{Bound, ControlFlow};

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_core::connection::{self, SerializedQueryKey, Sort};
use bonsaidb_core::document::{DocumentId, Header, Revision};
use bonsaidb_core::schema::ViewName;
use bonsaidb_core::schema::view::ViewUpdatePolicy;
use bonsaidb_core::schema::view::map::Serialized;
use bonsaidb_store::KeyRange;

use crate::compression::Compression;
use crate::documents::packed::UNKNOWN;
use crate::documents::{push_revision, split_revision};
use crate::views::entry_values::EntryValues;
use crate::{Error, Result, compression, varint};

/// The marker of a compressed entry: a revision counter that no document reaches.
const COMPRESSED: [u8; 4] = [0xff; 4];

/// The length that marks a list of values. An empty value is never compressed.
const LIST: usize = 0;

/// The marker that replaces the revision in an `#[index]`.
const NO_REVISION: [u8; 4] = [0xfe, 0xff, 0xff, 0xff];

const END: u8 = 0;
const ESCAPE: u8 = 1;

/// The key layout of a view's entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Layout {
    /// Documents may share a key: the id is part of the entry's key.
    NonUnique,
    /// A key belongs to one document, so two writers of it conflict on the same row.
    Unique,
}

/// An entry as it is stored.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct StoredEntry {
    pub key: Vec<u8>,
    pub value: Vec<u8>,
}

impl Layout {
    pub const fn of(policy: ViewUpdatePolicy) -> Self {
        match policy {
            ViewUpdatePolicy::Unique => Self::Unique,
            _ => Self::NonUnique,
        }
    }

    /// Returns the row key for a view key and a document.
    pub fn entry_key(self, key: &[u8], document: &DocumentId) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(2 * key.len() + 32);
        self.push_key(key, document, &mut bytes);
        bytes
    }

    /// Appends the row key for a view key and a document.
    pub fn push_key(self, key: &[u8], document: &DocumentId, bytes: &mut Vec<u8>) {
        push_escaped(key, END, bytes);
        if self == Self::NonUnique {
            bytes.extend_from_slice(document);
        }
    }

    /// The stored form of the mappings that one document emits under one key: at least one.
    pub fn encode(self, mappings: &[Serialized], compression: Option<Compression>) -> StoredEntry {
        let mapping = &mappings[0];
        let mut value = Vec::with_capacity(64 + mapping.value.len());
        self.push_value(mappings, compression, &mut value);
        StoredEntry {
            key: self.entry_key(&mapping.key, &mapping.source.id),
            value,
        }
    }

    /// Appends the stored value of the mappings that one document emits under one key: at least one.
    pub fn push_value(
        self,
        mappings: &[Serialized],
        compression: Option<Compression>,
        bytes: &mut Vec<u8>,
    ) {
        let (mapping, is_list) = (&mappings[0], mappings.len() > 1);
        let block = compression
            .filter(|_| !is_list)
            .and_then(|codec| codec.compress(&mapping.value));
        if is_list || block.is_some() {
            bytes.extend_from_slice(&COMPRESSED);
        }
        let source = &mapping.source;
        match source.revision {
            UNKNOWN => bytes.extend_from_slice(&NO_REVISION),
            revision => push_revision(revision, bytes),
        }
        if self == Self::Unique {
            varint::push_bytes(&source.id, bytes);
        }
        if is_list {
            varint::push(LIST as u64, bytes);
            for mapping in mappings {
                varint::push_bytes(&mapping.value, bytes);
            }
        } else if let Some(block) = block {
            varint::push(mapping.value.len() as u64, bytes);
            bytes.extend_from_slice(&block);
        } else {
            bytes.extend_from_slice(&mapping.value);
        }
    }

    /// Parses a row value, or returns `None` if it is damaged.
    fn split(self, stored: &[u8]) -> Option<Parts<'_>> {
        let plain = stored.strip_prefix(&COMPRESSED);
        let stored = plain.unwrap_or(stored);
        let (revision, mut rest) = match stored.strip_prefix(&NO_REVISION) {
            Some(rest) => (UNKNOWN, rest),
            None => split_revision(stored)?,
        };
        let mut id = None;
        if self == Self::Unique {
            id = Some(varint::split_bytes(&mut rest)?);
        }
        let length = match plain {
            Some(_) => Some(varint::split_length(&mut rest)?),
            None => None,
        };
        Some(Parts {
            revision,
            id,
            length,
            value: rest,
        })
    }

    /// The serialized values of a stored entry.
    pub fn values(self, stored: &[u8]) -> Result<EntryValues<'_>> {
        let parts = self
            .split(stored)
            .ok_or_else(|| Error::damaged(ENTRY_LABEL))?;
        parts.values(|| ENTRY_LABEL.to_owned())
    }

    /// Returns the source document of an entry, or `None` if the entry is damaged.
    pub fn source(self, key: &[u8], stored: &[u8]) -> Option<Header> {
        self.split(stored)?.source(key, key_part(key)?.len())
    }

    /// Replaces `view_key` by that of an entry, and returns the id of its document. Returns `None` if the entry is damaged.
    #[inline]
    pub fn split_entry<'e>(
        self,
        key: &'e [u8],
        stored: &'e [u8],
        view_key: &mut Vec<u8>,
    ) -> Option<&'e [u8]> {
        let part = key_part(key)?;
        view_key.clear();
        push_view_key(part, view_key)?;
        match self {
            Self::NonUnique => key.get(part.len()..),
            Self::Unique => self.split(stored)?.id,
        }
    }

    /// Calls `each` with the mappings of a stored entry in `order`, until it breaks.
    pub fn decode(
        self,
        view: &ViewName,
        (key, stored): (&[u8], &[u8]),
        order: Sort,
        mut each: impl FnMut(Serialized) -> Result<ControlFlow<()>>,
    ) -> Result<ControlFlow<()>> {
        let name = || format!("an entry of view `{view}`");
        let damaged = || Error::damaged(name());
        let parts = self.split(stored).ok_or_else(damaged)?;
        let part = key_part(key).ok_or_else(damaged)?;
        let source = parts.source(key, part.len()).ok_or_else(damaged)?;
        let mut key = part.to_vec();
        unescape(&mut key, 0).ok_or_else(damaged)?;
        let (key, values) = (Bytes::from(key), parts.values(name)?);
        if !values.is_list {
            let value = Bytes::from(values.bytes.into_owned());
            return each(Serialized { source, key, value });
        }
        let mut values = values.iter().collect_vec();
        if matches!(order, Sort::Descending) {
            values.reverse();
        }
        for value in values {
            let (source, key, value) = (source.clone(), key.clone(), value.into());
            if each(Serialized { source, key, value })?.is_break() {
                return Ok(ControlFlow::Break(()));
            }
        }
        Ok(ControlFlow::Continue(()))
    }
}

/// The name of an entry in errors when its view is unknown.
const ENTRY_LABEL: &str = "an entry of a view";

/// The parts of an entry's stored value.
struct Parts<'b> {
    revision: Revision,
    /// The document id, in a unique view.
    id: Option<&'b [u8]>,
    /// The uncompressed length of a compressed value, or [`LIST`].
    length: Option<usize>,
    value: &'b [u8],
}

impl<'b> Parts<'b> {
    /// Returns the values. `name` names the entry in errors.
    fn values(&self, name: impl Fn() -> String) -> Result<EntryValues<'b>> {
        match self.length {
            None => Ok(self.value.into()),
            Some(LIST) => EntryValues::list(self.value).ok_or_else(|| Error::damaged(name())),
            Some(length) => {
                let mut value = Vec::new();
                compression::decompress(self.value, length, &mut value, name)?;
                Ok(EntryValues {
                    bytes: value.into(),
                    is_list: false,
                })
            }
        }
    }

    /// Returns the source document. `part_bytes` is the length of the view key within `key`.
    fn source(&self, key: &[u8], part_bytes: usize) -> Option<Header> {
        let id = self.id.unwrap_or(&key[part_bytes..]);
        Some(Header {
            id: DocumentId::try_from(id).ok()?,
            revision: self.revision,
        })
    }
}

/// `key` escaped, and the byte that follows it.
fn escaped(key: &[u8], end: u8) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(2 * key.len() + 32);
    push_escaped(key, end, &mut bytes);
    bytes
}

/// Appends `key` escaped, and the byte that follows it.
fn push_escaped(key: &[u8], end: u8, bytes: &mut Vec<u8>) {
    // Numbers have many zeros, at which a branch would be mispredicted.
    let start = bytes.len();
    bytes.resize(start + 2 * key.len() + 1, ESCAPE);
    let (escaped, mut at) = (&mut bytes[start..], 0);
    for &byte in key {
        let is_escaped = byte <= ESCAPE;
        at += usize::from(is_escaped);
        escaped[at] = byte + u8::from(is_escaped);
        at += 1;
    }
    escaped[at] = end;
    bytes.truncate(start + at + 1);
}

/// Returns the escaped view key with its terminator, the common prefix of that key's entries.
pub fn key_part(entry: &[u8]) -> Option<&[u8]> {
    let end = entry.iter().position(|byte| *byte == END)?;
    entry.get(..=end)
}

/// The position after all entries of a key, which is given with its terminator.
pub fn after(part: &[u8]) -> Vec<u8> {
    [part.strip_suffix(&[END]).unwrap_or(part), &[ESCAPE]].concat()
}

/// Unescapes a terminated key, and appends it.
pub fn push_view_key(part: &[u8], bytes: &mut Vec<u8>) -> Option<()> {
    let start = bytes.len();
    bytes.extend_from_slice(part);
    unescape(bytes, start)
}

/// Unescapes the terminated key in `key[start..]` in place.
fn unescape(key: &mut Vec<u8>, start: usize) -> Option<()> {
    if key.len() <= start || key.pop() != Some(END) {
        return None;
    }
    let (mut read, mut written) = (start, start);
    while read < key.len() {
        let mut byte = key[read];
        if byte == ESCAPE {
            read += 1;
            let (1 | 2) = *key.get(read)? else {
                return None;
            };
            byte = key[read] - 1;
        }
        key[written] = byte;
        read += 1;
        written += 1;
    }
    key.truncate(written);
    Some(())
}

/// A range of entries. Its bounds lie between entries of different keys.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EntryRange {
    /// Empty when there is no bound.
    pub start: Vec<u8>,
    /// The first position after the range.
    pub end: Option<Vec<u8>>,
}

impl EntryRange {
    /// The ranges that hold the entries of `key`, ascending and without overlap.
    pub fn all_of(key: Option<&SerializedQueryKey>) -> Vec<Self> {
        match key {
            None => vec![Self::default()],
            Some(SerializedQueryKey::Matches(key)) => vec![Self::of_key(key)],
            Some(SerializedQueryKey::Range(range)) => vec![Self::of_range(range)],
            Some(SerializedQueryKey::Multiple(keys)) => {
                let mut keys = keys.iter().map(|key| &key[..]).collect_vec();
                keys.sort_unstable();
                keys.dedup();
                keys.into_iter().map(Self::of_key).collect_vec()
            }
        }
    }

    /// The entries of one key. It starts at the key's [part](key_part) of them.
    pub fn of_key(key: &[u8]) -> Self {
        let start = escaped(key, END);
        let mut end = start.clone();
        end[start.len() - 1] = ESCAPE;
        let end = Some(end);
        Self { start, end }
    }

    pub fn of_range(range: &connection::Range<Bytes>) -> Self {
        Self {
            start: match &range.start {
                connection::Bound::Unbounded => Vec::new(),
                connection::Bound::Included(key) => escaped(key, END),
                connection::Bound::Excluded(key) => escaped(key, ESCAPE),
            },
            end: match &range.end {
                connection::Bound::Unbounded => None,
                connection::Bound::Included(key) => Some(escaped(key, ESCAPE)),
                connection::Bound::Excluded(key) => Some(escaped(key, END)),
            },
        }
    }

    /// Returns the bounds for a scan.
    pub fn bounds(&self) -> KeyRange<'_> {
        bounds(&self.start, self.end.as_deref())
    }
}

/// Returns the bounds of a half-open range.
pub fn bounds<'a>(start: &'a [u8], end: Option<&'a [u8]>) -> KeyRange<'a> {
    (
        Bound::Included(start),
        end.map_or(Bound::Unbounded, Bound::Excluded),
    )
}

#[cfg(test)]
mod tests {
    use std::ops::RangeBounds;

    use super::*;

    fn view() -> ViewName {
        "private.notes.by-text".parse().unwrap()
    }

    fn mapping(key: &[u8], id: &[u8]) -> Serialized {
        Serialized {
            source: Header {
                id: DocumentId::try_from(id).unwrap(),
                revision: Revision::with_id(3, id),
            },
            key: Bytes::from(key),
            value: Bytes::from(&b"value"[..]),
        }
    }

    const KEYS: [&[u8]; 10] = [
        b"",
        b"\0",
        b"\0\0",
        b"\0\x01",
        b"\x01",
        b"\x01\0",
        b"\x01\xff",
        b"\x02",
        b"a",
        b"a\0",
    ];

    #[test]
    fn entries_round_trip_in_both_layouts() {
        for layout in [Layout::NonUnique, Layout::Unique] {
            for (key, id) in KEYS.iter().flat_map(|key| KEYS.map(|id| (key, id))) {
                for (length, compression) in [(5, None), (5, Some(Compression::Lz4)), (500, None)] {
                    assert_eq!(read_back(layout, key, id, length, compression)[3], 0);
                }
                let entry = read_back(layout, key, id, 500, Some(Compression::Lz4));
                assert_eq!(
                    entry[3],
                    if cfg!(feature = "compression") {
                        0xff
                    } else {
                        0
                    }
                );
            }
        }
    }

    /// Returns the stored value.
    fn read_back(
        layout: Layout,
        key: &[u8],
        id: &[u8],
        length: usize,
        compression: Option<Compression>,
    ) -> Vec<u8> {
        let mut mapping = mapping(key, id);
        mapping.value = vec![7; length].into();
        let entry = layout.encode(std::slice::from_ref(&mapping), compression);
        assert_eq!(*layout.values(&entry.value).unwrap().bytes, *mapping.value);
        let source = layout.source(&entry.key, &entry.value).unwrap();
        assert_eq!(source, mapping.source);
        let read = decoded(layout, &entry.key, &entry.value, Sort::Ascending)
            .unwrap()
            .remove(0);
        assert_eq!(read.source, mapping.source);
        assert_eq!((&*read.key, &*read.value), (&*mapping.key, &*mapping.value));
        entry.value
    }

    #[test]
    fn entries_sort_by_key_then_by_document() {
        let entries = KEYS
            .iter()
            .flat_map(|key| {
                KEYS.iter()
                    .map(|id| Layout::NonUnique.entry_key(key, &DocumentId::try_from(*id).unwrap()))
            })
            .collect::<Vec<_>>();
        assert!(entries.is_sorted());
    }

    #[test]
    fn the_range_of_a_key_holds_its_entries_and_no_others() {
        for key in KEYS {
            let range = EntryRange::of_key(key);
            for other in KEYS {
                let last = DocumentId::try_from(&b"\xff\xff"[..]).unwrap();
                let entry = Layout::NonUnique.entry_key(other, &last);
                assert_eq!(
                    RangeBounds::<[u8]>::contains(&range.bounds(), &entry[..]),
                    key == other
                );
            }
        }
    }

    #[test]
    fn ranges_of_keys_have_the_bounds_of_their_keys() {
        use connection::Bound::{Excluded, Included, Unbounded};
        for bound in KEYS {
            for other in KEYS {
                let entry = Layout::NonUnique.entry_key(other, &DocumentId::from_u32(0));
                let key = || Bytes::from(bound);
                for (start, end, expected) in [
                    (Included(key()), Unbounded, other >= bound),
                    (Excluded(key()), Unbounded, other > bound),
                    (Unbounded, Included(key()), other <= bound),
                    (Unbounded, Excluded(key()), other < bound),
                ] {
                    let range = EntryRange::of_range(&connection::Range { start, end });
                    assert_eq!(
                        RangeBounds::<[u8]>::contains(&range.bounds(), &entry[..]),
                        expected,
                        "{bound:?} {other:?}"
                    );
                }
            }
        }
    }

    #[test]
    fn damaged_entries_are_errors_that_name_the_view() {
        let decode = |layout: Layout, key: &[u8], value: &[u8]| {
            let error = decoded(layout, key, value, Sort::Ascending);
            let error = error.unwrap_err().to_string();
            assert!(error.contains("private.notes.by-text"), "{error}");
        };
        let entry = Layout::Unique.encode(&[mapping(b"k\0", b"id")], None);
        for length in 0..entry.key.len() - 1 {
            decode(Layout::Unique, &entry.key[..length], &entry.value);
        }
        for length in 0..39 {
            decode(Layout::Unique, &entry.key, &entry.value[..length]);
        }
        decode(Layout::NonUnique, b"a\x01\x03\0", &entry.value);
        let compressed = [&COMPRESSED, &entry.value[..39], &[5, 1, 2]].concat();
        decode(Layout::Unique, &entry.key, &compressed);
    }

    fn decoded(layout: Layout, key: &[u8], value: &[u8], order: Sort) -> Result<Vec<Serialized>> {
        let mut mappings = Vec::new();
        let _ = layout.decode(&view(), (key, value), order, |mapping| {
            mappings.push(mapping);
            Ok(ControlFlow::Continue(()))
        })?;
        Ok(mappings)
    }

    #[test]
    fn several_values_of_one_key_round_trip_in_both_orders() {
        let values = [&b"one"[..], b"", b"one"]
            .into_iter()
            .chain([&[7; 500][..]]);
        let mappings = values
            .map(|value| Serialized {
                value: value.into(),
                ..mapping(b"k", b"id")
            })
            .collect::<Vec<_>>();
        let values = |mappings: &[Serialized]| {
            mappings
                .iter()
                .map(|one| one.value.to_vec())
                .collect::<Vec<_>>()
        };
        for layout in [Layout::NonUnique, Layout::Unique] {
            let StoredEntry { key, value } = layout.encode(&mappings, Some(Compression::Lz4));
            assert_eq!(
                values(&decoded(layout, &key, &value, Sort::Ascending).unwrap()),
                values(&mappings)
            );
            let mut descending = decoded(layout, &key, &value, Sort::Descending).unwrap();
            descending.reverse();
            assert_eq!(values(&descending), values(&mappings));
            assert!(decoded(layout, &key, &value[..value.len() - 1], Sort::Ascending).is_err());
        }
    }
}
