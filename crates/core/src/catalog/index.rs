//! The definition of an `#[index(..)]` as data, from which the query planner derives key ranges and sort orders.
//!
//! The functions here take and return the *field key* of a column: the ascending key bytes of the field, of its element
//! for [`Entries::EachElement`], and in lower case for a [`lower`](IndexColumn::lower) column.

use std::ops::Bound;

pub use crate::catalog::expiry_keys::ExpiryKeys;
use crate::expr::evaluate::{FieldBits, ReadFields};
use crate::expr::syntax::{Filter, Segment};
use crate::value::key::range::Range;
use crate::value::key::{ByteRange, ByteSource, CompositeKeyDecoder, append_field, descending};

/// The first byte in the key of a `Some`.
const SOME: u8 = 1;

/// The columns, condition and reductions of an index.
#[derive(Clone, Debug, PartialEq)]
pub struct IndexDefinition {
    /// The parts of the key. One column is the key itself, and several are a composite key.
    pub columns: Vec<IndexColumn>,
    /// The condition of a partial index. Other documents have no entry.
    pub condition: Option<Filter>,
    /// The parts of the value. One reduction is the value itself, and several are a tuple.
    pub reductions: Vec<IndexReduction>,
}

/// One part of an index's key.
#[derive(Clone, Debug, PartialEq)]
pub struct IndexColumn {
    /// The path of the field, in serde's names.
    pub path: Vec<Segment>,
    /// The entries that a document has.
    pub entries: Entries,
    /// Whether text is in [lower case](crate::key::lowercase).
    pub lower: bool,
    /// Whether the column sorts in descending order.
    pub descending: bool,
    /// The length in bytes of the stored column, if it is fixed.
    pub length: Option<usize>,
    /// Set for the only column of the expiry index. Its `length` is that of the field.
    pub expiry: Option<ExpiryKeys>,
}

/// The number of index entries that a field yields.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Entries {
    /// One entry.
    One,
    /// One for each distinct element of a list (a multikey index).
    EachElement,
    /// One for a `Some`, and none for a `None` (a sparse index). The field key is that of the `Option`.
    IfSome,
}

/// One part of an index's value.
#[derive(Clone, Debug, PartialEq)]
pub struct IndexReduction {
    /// The function.
    pub kind: ReductionKind,
    /// The path of the reduced field, in serde's names; empty for a count.
    pub path: Vec<Segment>,
}

/// The built-in [reductions](super::reductions).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs)] // the variants are named after their types
pub enum ReductionKind {
    Count,
    Sum,
    Min,
    Max,
    Average,
    First,
    Last,
}

impl IndexDefinition {
    /// Returns an index of all documents, whose only reduction is their count.
    pub(crate) fn counting(columns: Vec<IndexColumn>) -> Self {
        Self {
            columns,
            condition: None,
            reductions: vec![IndexReduction {
                kind: ReductionKind::Count,
                path: Vec::new(),
            }],
        }
    }

    /// Returns whether this is the expiry index, whose keys are [clamped](ExpiryKeys).
    #[must_use]
    #[inline]
    pub fn is_expiry(&self) -> bool {
        matches!(&self.columns[..], [only] if only.expiry.is_some())
    }

    /// Returns the top-level fields that the entries depend on.
    #[must_use]
    pub fn read_fields(&self, fields: &FieldBits) -> ReadFields {
        let columns = self.columns.iter().map(|column| &column.path[..]);
        let reductions = self.reductions.iter();
        let reduced = reductions.filter(|reduction| reduction.kind != ReductionKind::Count);
        let paths = columns.chain(reduced.map(|reduction| &reduction.path[..]));
        fields.read_by(paths, self.condition.as_ref())
    }

    /// Returns the half-open range of the index keys whose first columns have the field keys `leading`, and whose next
    /// column, if there is one, lies within `next`. The bounds need not be valid keys. Returns `None` for an empty range.
    /// If all columns are leading, the range starts exactly at their key.
    #[must_use]
    pub fn key_range(
        &self,
        leading: &[&[u8]],
        next: (Bound<&[u8]>, Bound<&[u8]>),
    ) -> Option<Range<Vec<u8>>> {
        let (mut prefix, is_composite) = (Vec::new(), self.columns.len() > 1);
        for (column, field) in self.columns.iter().zip(leading) {
            match column.stored(field)? {
                stored if is_composite => append_field(&mut prefix, &stored, column.length),
                stored => prefix = stored,
            }
        }
        let Some(column) = self.columns.get(leading.len()) else {
            return ByteRange::new((Bound::Included(&prefix), Bound::Included(&prefix))).finish();
        };
        match column.stored_range(ByteRange::new(next)) {
            range if is_composite => range.after_prefix(&prefix, column.length).finish(),
            range => range.finish(),
        }
    }

    /// Returns the field keys in an index key. Returns `None` if it is malformed.
    #[must_use]
    pub fn split_key(&self, key: &[u8]) -> Option<Vec<Vec<u8>>> {
        let mut fields = Vec::new();
        let count = self.split_key_into(key, &mut fields)?;
        fields.truncate(count);
        Some(fields)
    }

    /// Replaces `field` by the first field key of an index key.
    pub(super) fn first_field_into(&self, key: &[u8], field: &mut Vec<u8>) -> Option<()> {
        let (first, others) = self.columns.split_first()?;
        if others.is_empty() {
            return first.field_key(key, field);
        }
        let mut decoder = CompositeKeyDecoder::default_for(ByteSource::Borrowed(key));
        first.field_key(&decoder.field(first.length).ok()?, field)
    }

    /// Like [`split_key`](Self::split_key), but reuses the buffers in `fields`. Returns the number of field keys.
    pub fn split_key_into(&self, key: &[u8], fields: &mut Vec<Vec<u8>>) -> Option<usize> {
        fields.resize_with(self.columns.len(), Vec::new);
        if let [only] = &self.columns[..] {
            return only.field_key(key, &mut fields[0]).map(|()| 1);
        }
        let (mut decoder, mut count) = (
            CompositeKeyDecoder::default_for(ByteSource::Borrowed(key)),
            0,
        );
        for (column, field) in self.columns.iter().zip(fields) {
            if decoder.consumed() == key.len() && column.length != Some(0) {
                break;
            }
            column.field_key(&decoder.field(column.length).ok()?, field)?;
            count += 1;
        }
        decoder.finish().is_ok().then_some(count)
    }
}

impl IndexColumn {
    /// Returns the stored form of a field key, unless no entry can have it.
    fn stored(&self, mut field: &[u8]) -> Option<Vec<u8>> {
        if self.entries == Entries::IfSome {
            field = field.strip_prefix(&[SOME])?;
        }
        if self.length.is_some_and(|length| length != field.len()) {
            None
        } else if let Some(expiry) = &self.expiry {
            expiry.stored(field)
        } else if self.descending {
            Some(descending::encode(field, self.length))
        } else {
            Some(field.to_vec())
        }
    }

    /// The inverse of [`stored`](Self::stored).
    fn field_key(&self, stored: &[u8], field: &mut Vec<u8>) -> Option<()> {
        field.clear();
        if self.entries == Entries::IfSome {
            field.push(SOME);
        }
        match (self.descending, self.length) {
            (false, _) => match &self.expiry {
                None => field.extend_from_slice(stored),
                Some(expiry) => field.extend(expiry.field_key(stored)?),
            },
            (true, Some(_)) => field.extend(stored.iter().map(|byte| !byte)),
            (true, None) => field.extend(descending::decode(stored, None).ok()?),
        }
        Some(())
    }

    /// Converts a range of field keys to the range of their stored forms.
    fn stored_range(&self, ByteRange { mut start, mut end }: ByteRange) -> ByteRange {
        if self.entries == Entries::IfSome {
            let content = |bound: Vec<u8>| match &bound[..] {
                [] | [0, ..] => Some(Vec::new()),
                [SOME, content @ ..] => Some(content.to_vec()),
                _ => None,
            };
            (start, end) = (start.and_then(content), end.and_then(content));
        }
        if let Some(expiry) = &self.expiry {
            return expiry.stored_range(ByteRange { start, end });
        }
        if self.descending {
            let mirror = |bound: Option<_>| bound.map_or_else(Vec::new, |bound| self.mirror(bound));
            (start, end) = (Some(mirror(end)), Some(mirror(start)));
        }
        ByteRange { start, end }
    }

    /// Returns the bound below which a descending column stores exactly the keys from `bound` on.
    fn mirror(&self, mut bound: Vec<u8>) -> Vec<u8> {
        let length = self.length.unwrap_or(bound.len());
        let is_included = bound.len() <= length;
        bound.resize(length, 0);
        let mut stored = descending::encode(&bound, self.length);
        stored.extend(is_included.then_some(0));
        stored
    }
}
