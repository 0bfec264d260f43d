//! Sets of keys, as sorted and disjoint ranges of bytes.

use std::ops::Bound::{self, Excluded, Included, Unbounded};

/// A range of key bytes. A single key is included at both ends.
pub type KeyRange = (Bound<Vec<u8>>, Bound<Vec<u8>>);

/// A position between keys.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Cut<'a> {
    First,
    /// Before a key, or after it if true.
    At(&'a [u8], bool),
    Last,
}

fn start(range: &KeyRange) -> Cut<'_> {
    match &range.0 {
        Unbounded => Cut::First,
        Included(key) => Cut::At(key, false),
        Excluded(key) => Cut::At(key, true),
    }
}

fn end(range: &KeyRange) -> Cut<'_> {
    match &range.1 {
        Unbounded => Cut::Last,
        Included(key) => Cut::At(key, true),
        Excluded(key) => Cut::At(key, false),
    }
}

pub(super) fn point(key: Vec<u8>) -> KeyRange {
    (Included(key.clone()), Included(key))
}

/// Sorts any ranges, drops the empty ones, and joins those that touch.
pub(super) fn union(mut ranges: Vec<KeyRange>) -> Vec<KeyRange> {
    ranges.retain(|range| start(range) < end(range));
    ranges.sort_unstable_by(|one, other| start(one).cmp(&start(other)));
    ranges.dedup_by(|next, last| {
        let touches = start(next) <= end(last);
        if touches && end(next) > end(last) {
            std::mem::swap(&mut last.1, &mut next.1);
        }
        touches
    });
    ranges
}

pub(super) fn complement(ranges: Vec<KeyRange>) -> Vec<KeyRange> {
    let other_side = |bound| match bound {
        Included(key) => Some(Excluded(key)),
        Excluded(key) => Some(Included(key)),
        Unbounded => None,
    };
    let (mut gaps, mut from) = (Vec::with_capacity(ranges.len() + 1), Some(Unbounded));
    for (start, end) in ranges {
        gaps.extend(from.zip(other_side(start)));
        from = other_side(end);
    }
    gaps.extend(from.zip(Some(Unbounded)));
    gaps
}

/// Returns whether one of the sorted, disjoint ranges has the key. O(log n).
pub fn contains(ranges: &[KeyRange], key: &[u8]) -> bool {
    covers(ranges, &Cut::At(key, false), &Cut::At(key, true))
}

pub(super) fn is_subset(ranges: &[KeyRange], of: &[KeyRange]) -> bool {
    ranges
        .iter()
        .all(|range| covers(of, &start(range), &end(range)))
}

fn covers(ranges: &[KeyRange], from: &Cut<'_>, to: &Cut<'_>) -> bool {
    let first = ranges.partition_point(|range| end(range) < *to);
    ranges.get(first).is_some_and(|range| start(range) <= *from)
}

/// Returns a range of keys of one length, below 16 bytes, as big-endian integers.
pub(super) fn words(range: &KeyRange) -> std::ops::Range<u128> {
    let word = |cut| match cut {
        Cut::First => 0,
        Cut::At(key, is_after) => {
            key.iter()
                .fold(0, |word, byte| word << 8 | u128::from(*byte))
                + u128::from(is_after)
        }
        Cut::Last => u128::MAX,
    };
    word(start(range))..word(end(range))
}
