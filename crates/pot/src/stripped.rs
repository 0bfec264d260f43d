//! Access to single fields of a struct in the [stripped form](crate::dictionary), without restoring the others.
#![allow(clippy::inline_always)] // A scan spends most of its time here.

use std::ops::Range;

use crate::atom::{self, Header, MAGIC, REPEATED_NAME_MAX};
use crate::dictionary::{Dictionary, atoms_remaining, decode_text, is_encoded_text};
use crate::{byte_pairs, reader, scalar};

/// The size of each value that its first byte determines, or 0.
static SIZES: [u8; 256] = {
    let (mut sizes, mut argument) = ([0; 256], 0);
    while argument < 16 {
        sizes[(atom::SPECIAL | argument) as usize] = (argument <= atom::TRUE) as u8;
        sizes[(atom::SIGNED | argument) as usize] = argument + 2;
        sizes[(atom::UNSIGNED | argument) as usize] = argument + 2;
        sizes[(atom::FLOAT | argument) as usize] = argument + 2;
        sizes[(atom::BYTES | argument) as usize] = argument + 1;
        argument += 1;
    }
    sizes
};

/// The least first byte of text or bytes whose header continues.
const LONG_TEXT: u8 = atom::BYTES | atom::CONTINUES;
/// The least first byte of a float of more than 8 bytes.
const LONG_FLOAT: u8 = atom::FLOAT | 8;

/// A value of one unmarked atom.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Scalar<'a> {
    /// `None`.
    None,
    /// `true` or `false`.
    Bool(bool),
    /// An integer of up to 64 bits.
    Integer(i128),
    /// A float of any width.
    Float(f64),
    /// Text that has not been validated.
    Text(&'a [u8]),
    /// A unit variant, by its number in the dictionary.
    Name(usize),
}

/// A position among the fields of a stripped struct. Moving backwards starts over.
///
/// It starts over 16 times at most, and then fails, so that its work is linear in the length of the value.
#[derive(Clone, Debug)]
pub struct FieldCursor<'a> {
    shape: usize,
    atoms: &'a [u8],
    position: usize,
    offset: usize,
    /// The number of the name after the last one before `offset`.
    next_name: usize,
    restarts_left: u8,
}

impl<'a> FieldCursor<'a> {
    /// Returns a cursor at the first field, or `None` for malformed bytes.
    #[inline]
    pub fn new(stripped: &'a [u8]) -> Option<Self> {
        let (shape, atoms) = Header::split(stripped)?;
        Some(Self {
            shape: shape.argument.try_into().ok()?,
            atoms,
            position: 0,
            offset: 0,
            next_name: 0,
            restarts_left: 16,
        })
    }

    /// Returns the number of the value's shape in its dictionary.
    #[inline]
    pub const fn shape(&self) -> usize {
        self.shape
    }

    /// Returns the field at a position of [`Dictionary::field_names`], if it is a scalar.
    #[inline(always)]
    pub fn read(&mut self, position: usize) -> Option<Scalar<'a>> {
        let rest = self.seek(position)?;
        Some(match *rest {
            [atom::NONE, ..] => Scalar::None,
            [first @ (atom::FALSE | atom::TRUE), ..] => Scalar::Bool(first == atom::TRUE),
            [atom::SIGNED..atom::FLOAT, ..] => Scalar::Integer(scalar::short_integer(rest)?.0),
            [first @ atom::FLOAT..LONG_FLOAT, ref after @ ..] => {
                Scalar::Float(reader::float(after.get(..=usize::from(first & 7))?)?)
            }
            _ => match Header::split(rest).filter(|(header, _)| header.padding == 0)? {
                (header, after) if header.kind == atom::BYTES => {
                    Scalar::Text(after.get(..header.argument.try_into().ok()?)?)
                }
                (header, _) if header.defines_symbol() => {
                    Scalar::Name(name_number(header, self.next_name)?)
                }
                _ => return None,
            },
        })
    }

    /// Moves to a field, and returns the bytes from there on.
    #[inline(always)]
    fn seek(&mut self, position: usize) -> Option<&'a [u8]> {
        let (from, mut offset, mut next_name) = if position < self.position {
            self.restarts_left = self.restarts_left.checked_sub(1)?;
            (0, 0, 0)
        } else {
            (self.position, self.offset, self.next_name)
        };
        for _ in from..position {
            match SIZES[usize::from(*self.atoms.get(offset)?)] {
                0 => {
                    if let [first @ LONG_TEXT..=u8::MAX, second @ ..128, ..] =
                        *self.atoms.get(offset..)?
                    {
                        offset += 2 + usize::from(first & 15) + (usize::from(second) << 4);
                    } else {
                        (offset, next_name) = skip(self.atoms, offset, next_name)?;
                    }
                }
                size => offset += usize::from(size),
            }
        }
        (self.position, self.offset, self.next_name) = (position, offset, next_name);
        self.atoms.get(offset..)
    }
}

fn name_number(header: Header, next: usize) -> Option<usize> {
    Some(
        usize::try_from(header.argument >> 1)
            .ok()?
            .checked_sub(1)
            .unwrap_or(next),
    )
}

#[inline(never)]
fn skip(atoms: &[u8], offset: usize, next_name: usize) -> Option<(usize, usize)> {
    walk(atoms, (offset, next_name), |_, _, _| Some(()))
}

/// Visits the header, the content and the name's number of each atom of one value. Returns the offset and the next name after it.
#[inline(always)]
fn walk(
    atoms: &[u8],
    (offset, mut next_name): (usize, usize),
    mut visit: impl FnMut(Header, &[u8], Option<usize>) -> Option<()>,
) -> Option<(usize, usize)> {
    let (mut rest, mut open) = (atoms.get(offset..)?, 1);
    while open > 0 {
        let (header, content);
        (header, rest) = Header::split(rest)?;
        if header.defines_symbol() {
            let number = name_number(header, next_name)?;
            visit(header, &[], Some(number))?;
            next_name = number.checked_add(1)?;
        } else if header.kind == atom::SPECIAL && header.argument > atom::VARIANT.into() {
            // The dictionary does not find the end of an open map, so the names after it are out of place.
            return None;
        } else {
            (content, rest) = rest.split_at_checked(header.content_length().try_into().ok()?)?;
            visit(header, content, None)?;
        }
        open = atoms_remaining(open, header);
    }
    Some((atoms.len() - rest.len(), next_name))
}

impl Dictionary {
    /// Returns the bytes that the values of a shape begin with.
    pub fn head(&self, shape: usize) -> Option<&[u8]> {
        self.as_bytes().get(self.parts(shape)?.first()?.clone())
    }

    /// Returns the [head](Self::head) of a stripped value.
    pub fn head_of(&self, stripped: &[u8]) -> Option<&[u8]> {
        self.head(Header::split(stripped)?.0.argument.try_into().ok()?)
    }

    /// Returns the names of a shape's fields, if it is a struct that this crate has written from byte `start` on. A name is
    /// `None` if it refers to one in an earlier field.
    pub fn field_names(&self, shape: usize, start: usize) -> Option<Vec<Option<&[u8]>>> {
        let root = self
            .head(shape)?
            .get(start..)?
            .strip_prefix(&MAGIC)?
            .strip_prefix(&[atom::VERSION_1])?;
        Header::split(root)
            .filter(|(header, _)| header.kind == atom::MAP && header.padding == 1)?;
        Some(
            self.parts(shape)?[1..]
                .iter()
                .map(|part| self.name(part))
                .collect(),
        )
    }

    /// Calls `each` with the name of every field whose value may differ between two stripped structs. Returns `None` if
    /// they have different shapes, or cannot be compared otherwise.
    pub fn diff(&self, one: &[u8], other: &[u8], each: &mut dyn FnMut(&[u8])) -> Option<()> {
        let (one, other) = (FieldCursor::new(one)?, FieldCursor::new(other)?);
        let names = self.parts(one.shape).filter(|_| one.shape == other.shape)?;
        // Symbols refer to earlier ones, so equal bytes may differ in meaning once a symbol has changed.
        let (mut rests, mut are_symbols_equal) = ([one.atoms, other.atoms], true);
        for name in names.get(1..)? {
            let mut has_symbols = false;
            let [one, other] = rests.each_mut().map(|rest| {
                let (length, _) = walk(rest, (0, 0), |header, _, _| {
                    has_symbols |= header.kind == atom::SYMBOL;
                    Some(())
                })?;
                rest.split_off(..length)
            });
            let name = self.name(name);
            if one? != other? || !are_symbols_equal && (has_symbols || name.is_none()) {
                are_symbols_equal &= !has_symbols;
                each(name?);
            }
        }
        rests.iter().all(|rest| rest.is_empty()).then_some(())
    }

    #[inline]
    fn name(&self, part: &Range<usize>) -> Option<&[u8]> {
        let (header, name, _) = atom::split(self.as_bytes().get(part.clone())?)?;
        header.defines_symbol().then_some(name)
    }
}

/// The buffers for restoring single fields.
#[derive(Debug, Default)]
pub struct Extractor {
    value: Vec<u8>,
    /// A decoded atom of text.
    text: Vec<u8>,
    /// The place in the dictionary of each symbol of the row. They are collected when one is referred to.
    symbols: Vec<Range<usize>>,
}

impl Extractor {
    /// Returns the field at a position of [`Dictionary::field_names`] as a value of its own. Returns `None` for damaged bytes,
    /// and for names of more than 64 bytes.
    pub fn extract(
        &mut self,
        dictionary: &Dictionary,
        fields: &mut FieldCursor<'_>,
        position: usize,
    ) -> Option<&[u8]> {
        let Self {
            value,
            text,
            symbols,
        } = self;
        fields.seek(position)?;
        symbols.clear();
        value.clear();
        value.extend_from_slice(&MAGIC);
        value.push(atom::VERSION_1);
        walk(
            fields.atoms,
            (fields.offset, fields.next_name),
            |mut header, content, number| {
                let mut content = content;
                if is_encoded_text(header) {
                    text.resize(2 * content.len() + byte_pairs::SLACK_BYTES, 0);
                    decode_text(content, text)?;
                    (header, content, _) = atom::split(text)?;
                }
                if header.kind == atom::SYMBOL {
                    content = symbol(dictionary, fields, symbols, header, number)
                        .filter(|name| name.len() <= REPEATED_NAME_MAX)?;
                    header = Header::new(atom::SYMBOL, content.len() << 1);
                }
                header.padding += u8::from(value.len() == atom::ROOT);
                header.push(value);
                value.extend_from_slice(content);
                Some(())
            },
        )?;
        Some(value)
    }

    /// Returns the field at a position if it is a struct of two unsigned integers with these names, as many times are.
    pub fn pair(
        &mut self,
        dictionary: &Dictionary,
        fields: &mut FieldCursor<'_>,
        position: usize,
        names: [&str; 2],
    ) -> Option<[u64; 2]> {
        let mut rest = fields.seek(position)?.strip_prefix(&[atom::MAP | 2])?;
        let (mut next_name, mut pair) = (fields.next_name, [0; 2]);
        self.symbols.clear();
        for (name, value) in names.iter().zip(&mut pair) {
            let (header, after) =
                Header::split(rest).filter(|(header, _)| header.kind == atom::SYMBOL)?;
            let number = name_number(header, next_name).filter(|_| header.defines_symbol());
            symbol(dictionary, fields, &mut self.symbols, header, number)
                .filter(|found| *found == name.as_bytes())?;
            let (integer, after) = scalar::short_integer(after)?;
            (*value, rest, next_name) = (
                integer.try_into().ok()?,
                after,
                number.map_or(next_name, |number| number + 1),
            );
        }
        Some(pair)
    }
}

/// Returns the name that a symbol in the cursor's field has the `number` of, or else refers to.
#[inline]
fn symbol<'d>(
    dictionary: &'d Dictionary,
    fields: &mut FieldCursor<'_>,
    symbols: &mut Vec<Range<usize>>,
    header: Header,
    number: Option<usize>,
) -> Option<&'d [u8]> {
    if let Some(number) = number {
        return dictionary.name(dictionary.parts(number)?.first()?);
    }
    if symbols.is_empty() {
        collect_symbols(dictionary, fields, symbols)?;
    }
    dictionary.name(symbols.get(usize::try_from(header.argument >> 1).ok()?)?)
}

/// Lists the symbols that a row defines up to the end of the cursor's field.
fn collect_symbols(
    dictionary: &Dictionary,
    fields: &mut FieldCursor<'_>,
    symbols: &mut Vec<Range<usize>>,
) -> Option<()> {
    fields.restarts_left = fields.restarts_left.checked_sub(1)?;
    let mut at = (0, 0);
    for part in dictionary
        .parts(fields.shape)?
        .get(1..fields.position + 2)?
    {
        if Header::split(dictionary.as_bytes().get(part.clone())?)?
            .0
            .defines_symbol()
        {
            symbols.push(part.clone());
        }
        at = walk(fields.atoms, at, |_, _, number| {
            if let Some(number) = number {
                symbols.push(dictionary.parts(number)?.first()?.clone());
            }
            Some(())
        })?;
    }
    Some(())
}
