//! Dictionary compression for stored documents: it replaces their field and variant names by numbers from a dictionary
//! that the whole collection shares.
//!
//! The *stripped* form of a value is the number of its *shape* and its other atoms. A shape has all bytes up to the root, and if that
//! is a struct, its header and the names of its fields. Each other name is replaced by the number of its entry. A sentence or paragraph
//! becomes a float that is too long to be one, and holds its header and its [byte pairs](crate::byte_pairs).
//!
//! Invariants:
//! 1. Restoring is lossless for any input.
//! 2. Entries are only appended, so a dictionary restores all that an earlier state of it has stripped.

use std::collections::BTreeMap;
use std::ops::Range;

use crate::atom::{self, Header, MAGIC, ROOT};
use crate::byte_pairs;

/// From this length on, a dictionary takes no further entries.
const BYTES_MAX: usize = 32 << 10;
/// The dictionary size above which no struct shapes are added, since skipped fields can produce very many.
const STRUCT_BYTES_MAX: usize = BYTES_MAX / 2;
const ENTRY_BYTES_MAX: usize = 4 << 10;
/// Copies up to this length use a fixed size, which avoids a call to `memcpy`.
const SHORT: usize = byte_pairs::SLACK_BYTES;
/// The lengths of text that is encoded. Filters read shorter text in place, and longer text is left to general compression.
const ENCODED_BYTES: Range<u64> = 48..4_096;

/// Shapes and names. An entry is a list of byte strings; that of a name has one.
#[derive(Clone, Debug, Default)]
pub struct Dictionary {
    /// The entries as atoms, each closed by an end atom.
    bytes: Vec<u8>,
    entries: Vec<Vec<Range<usize>>>,
    numbers: BTreeMap<Vec<u8>, usize>,
}

/// The reason why a value is not stripped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unstripped {
    /// The dictionary lacks an entry, which [`Dictionary::learn`] adds.
    Unknown,
    /// It is not Pot, has no names, or the dictionary is full.
    Unsuitable,
}

/// Returns the number of an entry, which may be added while the dictionary is shorter than the given size.
type Lookup<'l> = dyn FnMut(&[u8], usize) -> Result<usize, Unstripped> + 'l;

impl Dictionary {
    /// Decodes the result of [`as_bytes`](Self::as_bytes). Returns `None` for malformed bytes.
    pub fn from_bytes(mut bytes: &[u8]) -> Option<Self> {
        let mut dictionary = Self::default();
        while !bytes.is_empty() {
            bytes = dictionary.push(bytes)?;
        }
        Some(dictionary)
    }

    /// Returns the stored form, of at most 36 KiB. That of an earlier state is a prefix of it.
    pub fn as_bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Returns the places of an entry's byte strings in the stored form.
    pub(crate) fn parts(&self, entry: usize) -> Option<&[Range<usize>]> {
        Some(self.entries.get(entry)?)
    }

    /// Adds the entry at the start of `bytes`, and returns the remaining bytes.
    fn push<'b>(&mut self, bytes: &'b [u8]) -> Option<&'b [u8]> {
        let (mut parts, mut rest) = (Vec::new(), bytes);
        while *rest.first()? != atom::END {
            let part;
            (_, part, rest) = atom::split(rest)?;
            let end = self.bytes.len() + bytes.len() - rest.len();
            parts.push(end - part.len()..end);
        }
        let (entry, rest) = bytes.split_at(bytes.len() - rest.len() + 1);
        self.numbers.insert(entry.to_vec(), self.entries.len());
        self.entries.push(parts);
        self.bytes.extend_from_slice(entry);
        Some(rest)
    }

    fn find(&self, entry: &[u8], bytes_max: usize) -> Result<usize, Unstripped> {
        let has_room = self.bytes.len() < bytes_max && entry.len() <= ENTRY_BYTES_MAX;
        self.numbers.get(entry).copied().ok_or(if has_room {
            Unstripped::Unknown
        } else {
            Unstripped::Unsuitable
        })
    }

    /// Returns the stripped form of `value`, whose Pot begins at byte `start`.
    ///
    /// # Errors
    ///
    /// [`Unstripped`], which says whether [`learn`](Self::learn) would help.
    pub fn strip(&self, value: &[u8], start: usize) -> Result<Vec<u8>, Unstripped> {
        strip(value, start, &mut |entry, bytes_max| {
            self.find(entry, bytes_max)
        })
    }

    /// Like [`strip`](Self::strip), and adds the entries that are missing.
    pub fn learn(&mut self, value: &[u8], start: usize) -> Option<Vec<u8>> {
        let lookup = &mut |entry: &[u8], bytes_max| match self.find(entry, bytes_max) {
            Err(Unstripped::Unknown) => self
                .push(entry)
                .map(|_| self.entries.len() - 1)
                .ok_or(Unstripped::Unsuitable),
            found => found,
        };
        strip(value, start, lookup).ok()
    }

    /// Appends the value of `length` bytes that was stripped. Returns false, and appends nothing, if the bytes are damaged or need a later
    /// state of the dictionary.
    pub fn restore(&self, stripped: &[u8], length: usize, target: &mut Vec<u8>) -> bool {
        let start = target.len();
        target.resize(start + length + SHORT, 0);
        let is_restored = self.fill(stripped, &mut target[start..]) == Some(length);
        target.truncate(if is_restored { start + length } else { start });
        is_restored
    }

    /// Returns the number of bytes written to `value`.
    fn fill(&self, stripped: &[u8], value: &mut [u8]) -> Option<usize> {
        let (shape, mut rest) = Header::split(stripped)?;
        let (head, fields) = self
            .entries
            .get(usize::try_from(shape.argument).ok()?)?
            .split_first()?;
        let (mut end, mut next) = (0, 0);
        end = copy_to(&self.bytes[head.start..], head.len(), value, end)?;
        let (mut fields, mut open) = (fields.iter(), 0);
        while !rest.is_empty() {
            if open == 0
                && let Some(name) = fields.next()
            {
                end = copy_to(&self.bytes[name.start..], name.len(), value, end)?;
            }
            let (header, after) = Header::split(rest)?;
            if header.defines_symbol() {
                let number = usize::try_from(header.argument >> 1)
                    .ok()?
                    .checked_sub(1)
                    .unwrap_or(next);
                let name = self.entries.get(number)?.first()?;
                end = copy_to(&self.bytes[name.start..], name.len(), value, end)?;
                (rest, next) = (after, number + 1);
            } else {
                let (content, after) =
                    after.split_at_checked(header.content_length().try_into().ok()?)?;
                end = if is_encoded_text(header) {
                    end + decode_text(content, value.get_mut(end..)?)?
                } else {
                    copy_to(rest, rest.len() - after.len(), value, end)?
                };
                rest = after;
            }
            open = atoms_remaining(open, header);
        }
        Some(end)
    }
}

/// Returns whether a stripped atom is encoded text.
#[inline]
pub(crate) const fn is_encoded_text(header: Header) -> bool {
    header.kind == atom::FLOAT && header.argument >= 16
}

/// Writes the atom that the content of encoded text stands for, and returns its length.
#[inline(never)]
pub(crate) fn decode_text(content: &[u8], target: &mut [u8]) -> Option<usize> {
    let (header, codes) = Header::split(content)?;
    let start = copy_to(content, content.len() - codes.len(), target, 0)?;
    let length = byte_pairs::decode(codes, target.get_mut(start..)?)?;
    (header.kind == atom::BYTES && header.argument == length as u64).then_some(start + length)
}

/// Appends an atom of text, and encodes it if it shrinks by an eighth.
#[inline(never)]
fn push_text(atom: &[u8], content: &[u8], stripped: &mut Vec<u8>) {
    let mut encoded = Vec::with_capacity(atom.len());
    encoded.extend_from_slice(&atom[..atom.len() - content.len()]);
    byte_pairs::encode(content, &mut encoded);
    if encoded.len() <= atom.len() / 8 * 7 {
        Header::new(atom::FLOAT, encoded.len() - 1).push(stripped);
        return stripped.append(&mut encoded);
    }
    stripped.extend_from_slice(atom);
}

/// Appends the bytes of `source` that precede its end `after`.
#[inline]
fn push_until(source: &[u8], after: &[u8], target: &mut Vec<u8>) {
    let count = source.len() - after.len();
    match source.first_chunk::<SHORT>() {
        Some(chunk) if count <= SHORT => {
            let end = target.len() + count;
            target.extend_from_slice(chunk);
            target.truncate(end);
        }
        _ => target.extend_from_slice(&source[..count]),
    }
}

/// Like [`push_until`], as one byte string of an entry.
#[inline]
fn push_part(source: &[u8], after: &[u8], entry: &mut Vec<u8>) {
    Header::new(atom::BYTES, source.len() - after.len()).push(entry);
    push_until(source, after, entry);
}

/// Updates the number of atoms that remain in a value, after one atom.
#[inline]
pub(crate) const fn atoms_remaining(open: u64, header: Header) -> u64 {
    open.saturating_sub(1).saturating_add(match header.kind {
        atom::LIST => header.argument,
        atom::MAP => header.argument.saturating_mul(2),
        atom::SPECIAL if header.argument == atom::VARIANT as u64 => 2,
        _ => 0,
    })
}

/// Writes the first `count` bytes of `source` at `start`, and returns the end offset. It may overwrite bytes after
/// them.
#[inline]
fn copy_to(source: &[u8], count: usize, target: &mut [u8], start: usize) -> Option<usize> {
    let target = target.get_mut(start..)?;
    match (source.first_chunk::<SHORT>(), target.first_chunk_mut()) {
        (Some(chunk), Some(place)) if count <= SHORT => *place = *chunk,
        _ => copy_long(&source[..count], target.get_mut(..count)?),
    }
    Some(start + count)
}

/// Inlined, it would be merged with the short copy into one call.
#[inline(never)]
fn copy_long(source: &[u8], target: &mut [u8]) {
    target.copy_from_slice(source);
}

fn strip(value: &[u8], start: usize, lookup: &mut Lookup<'_>) -> Result<Vec<u8>, Unstripped> {
    let root = value
        .get(start..)
        .filter(|pot| pot.starts_with(&MAGIC))
        .and_then(|pot| pot.get(ROOT..));
    let root = root.ok_or(Unstripped::Unsuitable)?;
    if let Some((header, atoms)) = Header::split(root)
        && header.kind == atom::MAP
        && header.argument > 0
    {
        match strip_atoms(value, atoms, header.argument, lookup) {
            Err(Unstripped::Unsuitable) => {}
            stripped => return stripped,
        }
    }
    strip_atoms(value, root, 0, lookup)
}

/// Strips the `rest` of a value, which begins with the given number of fields.
fn strip_atoms(
    value: &[u8],
    mut rest: &[u8],
    mut fields: u64,
    lookup: &mut Lookup<'_>,
) -> Result<Vec<u8>, Unstripped> {
    let split = |atoms| atom::split(atoms).ok_or(Unstripped::Unsuitable);
    let (mut stripped, mut shape, mut name) = (
        Vec::with_capacity(rest.len() + SHORT),
        Vec::with_capacity(256),
        Vec::new(),
    );
    let (is_struct, mut open, mut next) = (fields > 0, 0, 0);
    push_part(value, rest, &mut shape);
    stripped.push(0); // The number of the shape mostly takes one byte.
    while !rest.is_empty() {
        if open == 0 && fields > 0 {
            // The keys of a map are data, which must not outlive its document.
            let (header, _, after) = split(rest)?;
            if header.kind != atom::SYMBOL {
                return Err(Unstripped::Unsuitable);
            }
            push_part(rest, after, &mut shape);
            (rest, fields) = (after, fields - 1);
        }
        let (header, content, after) = split(rest)?;
        if is_encoded_text(header) {
            return Err(Unstripped::Unsuitable);
        } else if header.defines_symbol() {
            name.clear();
            push_part(rest, after, &mut name);
            name.push(atom::END);
            let number = lookup(&name, BYTES_MAX)?;
            // Names mostly come in the order in which they were learned.
            let argument = if number == next { 0 } else { (number + 1) << 1 };
            Header::new(atom::SYMBOL, argument).push(&mut stripped);
            next = number + 1;
        } else if header.kind == atom::BYTES && ENCODED_BYTES.contains(&header.argument) {
            push_text(&rest[..rest.len() - after.len()], content, &mut stripped);
        } else {
            push_until(rest, after, &mut stripped);
        }
        (rest, open) = (after, atoms_remaining(open, header));
    }
    if !is_struct && next == 0 {
        return Err(Unstripped::Unsuitable);
    }
    shape.push(atom::END);
    let number = lookup(
        &shape,
        if is_struct {
            STRUCT_BYTES_MAX
        } else {
            BYTES_MAX
        },
    )?;
    shape.clear();
    Header::new(atom::SPECIAL, number).push(&mut shape);
    match shape[..] {
        [only] => stripped[0] = only,
        _ => drop(stripped.splice(..1, shape)),
    }
    Ok(stripped)
}
