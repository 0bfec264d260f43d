//! Prefix-compressed (*packed*) B+ tree leaf pages, which store each short row as its difference from the previous one
//! (front coding).
//!
//! A row has five numbers: the bytes that its key shares at the front, its other bytes, and for the value the bytes shared at the front,
//! its own, and those shared at the back. A flag byte says which numbers differ from the row before. The first row of each *group* is
//! a difference from the first row of the page, so a search decodes one group. Rows have no checksums of their own.

use std::cmp::Ordering;
use std::ops::Range;

use super::page::{BLOCK_BYTES, PACKED, partition, push_number, u16_at};
use super::row_buffer::RowBuffer;
use crate::memory::prefetch_start;
use crate::rows::{checksum, common_prefix};
use crate::varint;

/// The longest key and value, together, of a packed row.
pub(super) const ROW_BYTES_MAX: usize = 1_024;
/// The limit on the decoded size of a page's rows.
pub(super) const DECODED_BYTES_MAX: usize = 64 << 10;
pub(super) const GROUP_ROWS: usize = 16;
/// Up to this many groups are prefetched for a binary search, which would otherwise miss the CPU cache serially.
const PREFETCHED_GROUPS_MAX: usize = 32;
/// The kind, the number of rows, the used length, and a CRC-32 by which salvage recognizes the page.
const HEADER_BYTES: usize = 12;

/// The five numbers of a row.
type Lengths = [usize; 5];

#[derive(Clone, Copy)]
pub(super) struct PackedLeaf<'p> {
    page: &'p [u8],
    rows: usize,
    first: (&'p [u8], &'p [u8]),
}

impl<'p> PackedLeaf<'p> {
    pub fn new(page: &'p [u8]) -> Self {
        let page = page.get(..u16_at(page, 4)).unwrap_or_default();
        let first = split_row(
            &mut page.get(HEADER_BYTES..).unwrap_or_default(),
            &mut Lengths::default(),
        );
        Self {
            page,
            rows: u16_at(page, 2),
            first: first.unwrap_or_default(),
        }
    }

    /// Fills an empty page with as many of the rows in `range` as fit. Returns their number.
    pub fn write(rows: &RowBuffer, range: Range<usize>, page: &mut Vec<u8>) -> usize {
        page.resize(HEADER_BYTES, 0);
        let (mut groups, mut lengths, mut count, mut decoded) =
            (Vec::new(), Lengths::default(), 0, 0);
        let row = |index| {
            let row = range.start + index;
            (rows.key(row), rows.value(row))
        };
        while count < range.len() && decoded < DECODED_BYTES_MAX {
            let (start, begins_group) = (page.len(), count % GROUP_ROWS == 0);
            let base = match count {
                0 => Default::default(),
                _ if begins_group => row(0),
                _ => row(count - 1),
            };
            if begins_group {
                lengths = Lengths::default();
            }
            lengths = push_row(row(count), base, lengths, page);
            if page.len() + 2 * (count / GROUP_ROWS + 1) > BLOCK_BYTES {
                page.truncate(start);
                break;
            }
            if begins_group {
                push_number::<2>(start, &mut groups);
            }
            decoded += rows.row_bytes(range.start + count);
            count += 1;
        }
        page.append(&mut groups);
        let mut header = vec![PACKED, 0];
        push_number::<2>(count, &mut header);
        push_number::<4>(page.len(), &mut header);
        header.extend_from_slice(&checksum(&header, &page[HEADER_BYTES..]));
        page[..HEADER_BYTES].copy_from_slice(&header);
        count
    }

    /// Returns whether the page matches its own checksum.
    pub fn is_intact(self) -> bool {
        let parts = self.page.split_at_checked(HEADER_BYTES);
        parts.is_some_and(|(header, rest)| {
            header[0] == PACKED && header[8..] == checksum(&header[..8], rest)
        })
    }

    pub const fn groups(self) -> usize {
        self.rows.div_ceil(GROUP_ROWS)
    }

    fn group(self, group: usize) -> &'p [u8] {
        let at = self.page.len().saturating_sub(2 * (self.groups() - group));
        self.page.get(u16_at(self.page, at)..).unwrap_or_default()
    }

    /// Returns whether the first key of a group is at most `key`.
    pub fn starts_at_or_before(self, group: usize, key: &[u8]) -> bool {
        let mut lengths = Lengths::default();
        let (own, _) = split_row(&mut self.group(group), &mut lengths).unwrap_or_default();
        let shared = self.first.0.get(..lengths[0]).unwrap_or_default();
        match key.split_at_checked(shared.len()) {
            Some((start, rest)) if common_prefix(start, shared) == shared.len() => {
                own.iter().le(rest)
            }
            _ => shared < key,
        }
    }

    /// Returns the group that has `key`, if any has.
    pub fn find_group(self, key: &[u8]) -> usize {
        if self.groups() <= PREFETCHED_GROUPS_MAX {
            (1..self.groups()).for_each(|group| prefetch_start::<1>(self.group(group)));
        }
        partition(1..self.groups(), |group| {
            self.starts_at_or_before(group, key)
        }) - 1
    }

    /// Calls `visitor` with the value of a key, if the page has it. Returns `None` if the page is malformed.
    ///
    /// It decodes no key: a row that shares more with the one before than that shares with `key` is less than `key` too.
    #[inline]
    pub fn find(self, key: &[u8], visitor: &mut dyn FnMut(&[u8])) -> Option<()> {
        let group = self.find_group(key);
        let (mut rest, mut lengths) = (self.group(group), Lengths::default());
        prefetch_start::<12>(rest);
        let mut matched = common_prefix(self.first.0, key);
        for row in 0..self.rows_of(group)? {
            let (own, _) = split_row(&mut rest, &mut lengths)?;
            if lengths[0] > matched {
                continue;
            }
            let wanted = &key[lengths[0]..];
            let common = common_prefix(own, wanted);
            match own.get(common).cmp(&wanted.get(common)) {
                Ordering::Less => matched = lengths[0] + common,
                Ordering::Equal => return self.visit_value(group, row, visitor),
                Ordering::Greater => break,
            }
        }
        Some(())
    }

    fn visit_value(self, group: usize, row: usize, visitor: &mut dyn FnMut(&[u8])) -> Option<()> {
        let mut value = [0; ROW_BYTES_MAX];
        let mut bytes = patch(&mut value, 0, self.first.1)?;
        let (mut rest, mut lengths) = (self.group(group), Lengths::default());
        for _ in 0..=row {
            let (_, own) = split_row(&mut rest, &mut lengths)?;
            bytes = patch_value(&mut value, bytes, &lengths, own)?;
        }
        visitor(&value[..bytes]);
        Some(())
    }

    fn rows_of(self, group: usize) -> Option<usize> {
        Some(self.rows.checked_sub(group * GROUP_ROWS)?.min(GROUP_ROWS))
    }

    /// Calls `each` with the rows of a group until it returns false. Returns `None` if the page is malformed.
    #[inline]
    pub fn visit(self, group: usize, mut each: impl FnMut(&[u8], &[u8]) -> bool) -> Option<()> {
        let (mut key, mut value) = ([0; ROW_BYTES_MAX], [0; ROW_BYTES_MAX]);
        let mut value_bytes = patch(&mut value, 0, self.first.1)?;
        patch(&mut key, 0, self.first.0)?;
        let (mut rest, mut lengths) = (self.group(group), Lengths::default());
        prefetch_start::<12>(rest);
        for _ in 0..self.rows_of(group)? {
            let (own_key, own_value) = split_row(&mut rest, &mut lengths)?;
            value_bytes = patch_value(&mut value, value_bytes, &lengths, own_value)?;
            let key_bytes = patch(&mut key, lengths[0], own_key)?;
            if !each(&key[..key_bytes], &value[..value_bytes]) {
                break;
            }
        }
        Some(())
    }

    /// Replaces the content of `rows` by those of some groups.
    #[cfg(any(test, feature = "salvage"))]
    pub fn decode(self, mut groups: Range<usize>, rows: &mut RowBuffer) -> Option<()> {
        rows.clear();
        groups.try_for_each(|group| {
            self.visit(group, |key, value| {
                rows.push(key, value);
                true
            })
        })
    }
}

/// Turns the value of `bytes` in a buffer into that of the next row, and returns its length.
#[inline(always)]
#[allow(clippy::inline_always)] // A call costs more than most rows.
fn patch_value(value: &mut [u8], bytes: usize, lengths: &Lengths, own: &[u8]) -> Option<usize> {
    let &[_, _, front, _, back] = lengths;
    let end = front + own.len() + back;
    if back > 0 && end != bytes {
        value.get(..end)?;
        value.copy_within(bytes.checked_sub(back)?..bytes, front + own.len());
    }
    Some(patch(value, front, own)? + back)
}

/// Writes `bytes` at `start`, and returns the end offset.
#[inline]
fn patch(buffer: &mut [u8], start: usize, bytes: &[u8]) -> Option<usize> {
    let end = start + bytes.len();
    match (buffer.get_mut(start..end)?, bytes) {
        (_, []) => {}
        // Two overlapping copies of a fixed length avoid a call to `memcpy`.
        (span, _) if bytes.len() < 4 => {
            for at in [0, bytes.len() / 2, bytes.len() - 1] {
                span[at] = bytes[at];
            }
        }
        (span, _) if bytes.len() <= 8 => copy_ends::<4>(bytes, span),
        (span, _) if bytes.len() <= 16 => copy_ends::<8>(bytes, span),
        (span, _) => span.copy_from_slice(bytes),
    }
    Some(end)
}

#[inline]
fn copy_ends<const N: usize>(bytes: &[u8], span: &mut [u8]) {
    let last = bytes.len() - N;
    span[..N].copy_from_slice(&bytes[..N]);
    span[last..last + N].copy_from_slice(&bytes[last..]);
}

/// Reads the numbers of a row, and returns the own bytes of its key and value.
#[inline(always)]
#[allow(clippy::inline_always)] // A call would double the cost.
fn split_row<'p>(rest: &mut &'p [u8], lengths: &mut Lengths) -> Option<(&'p [u8], &'p [u8])> {
    let mut flags = *rest.split_off_first()?;
    while flags != 0 {
        *lengths.get_mut(flags.trailing_zeros() as usize)? =
            varint::split_length(rest).filter(|length| *length <= ROW_BYTES_MAX)?;
        flags &= flags - 1;
    }
    Some((rest.split_off(..lengths[1])?, rest.split_off(..lengths[3])?))
}

#[inline]
fn push_row(
    (key, value): (&[u8], &[u8]),
    base: (&[u8], &[u8]),
    before: Lengths,
    page: &mut Vec<u8>,
) -> Lengths {
    // Sharing a byte less is cheaper than changing two numbers.
    let stabilize =
        |shared: usize, before: usize| if shared == before + 1 { before } else { shared };
    let shared = stabilize(common_prefix(key, base.0), before[0]);
    let front = stabilize(common_prefix(value, base.1), before[2]);
    let back = value[front..].iter().rev().zip(base.1.iter().rev());
    let back = stabilize(
        back.take_while(|(one, other)| one == other).count(),
        before[4],
    );
    let lengths = [
        shared,
        key.len() - shared,
        front,
        value.len() - front - back,
        back,
    ];
    let flags = page.len();
    page.push(0);
    if lengths != before {
        for (bit, (length, before)) in lengths.iter().zip(before).enumerate() {
            if *length != before {
                page[flags] |= 1 << bit;
                varint::push(*length as u64, page);
            }
        }
    }
    page.extend_from_slice(&key[shared..]);
    if lengths[3] > 0 {
        page.extend_from_slice(&value[front..value.len() - back]);
    }
    lengths
}
