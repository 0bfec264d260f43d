//! [`Tree`]: a parsed value of the binary document format Pot, whose parts can be combined with those of another value.
//!
//! Unlike a [`Value`](crate::Value), it keeps what a type has written: names, variants, characters and the widths of numbers.

use std::collections::BTreeMap;

use crate::atom::{self, Header, REPEATED_NAME_MAX};
use crate::reader::{self, Reader, Token};
use crate::{Error, Result};

/// A value that borrows its text from the bytes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Tree<'a> {
    /// The bytes of any other atom.
    Scalar(&'a [u8]),
    /// Text.
    Text(&'a str),
    /// The name of a field, or a unit variant.
    Name(&'a str),
    /// A list or a tuple.
    List(Vec<Self>),
    /// The entries of a map or the fields of a struct, in their order.
    Map(Vec<(Self, Self)>),
    /// A variant with its content.
    Variant(&'a str, Box<Self>),
}

impl<'a> Tree<'a> {
    /// Reads any Pot.
    ///
    /// # Errors
    ///
    /// Fails if `bytes` are not Pot.
    pub fn parse(bytes: &'a [u8]) -> Result<Self> {
        reader::read(bytes, Self::read)
    }

    /// Returns its bytes, as a [marked](crate::is_marked) value.
    pub fn to_vec(&self) -> Vec<u8> {
        let mut output = Output::default();
        output.bytes.extend_from_slice(&atom::MAGIC);
        output.bytes.push(atom::VERSION_1);
        output.tree(self, 1);
        output.bytes
    }

    /// Returns a checksum of the atoms in `bytes`, apart from names and in any order. It is much faster than parsing.
    pub fn unordered_checksum(bytes: &[u8]) -> u64 {
        let (mut rest, mut sum) = (bytes.get(atom::ROOT..).unwrap_or_default(), 0_u64);
        while let Some((header, content, after)) = atom::split(rest) {
            if header.kind != atom::SYMBOL {
                let bytes = content.iter().map(|byte| u64::from(*byte)).sum();
                sum = sum.wrapping_add(header.argument).wrapping_add(bytes);
            }
            rest = after;
        }
        sum
    }

    /// Returns its text or name.
    pub const fn as_str(&self) -> Option<&'a str> {
        match self {
            Self::Text(text) | Self::Name(text) => Some(*text),
            _ => None,
        }
    }

    /// Whether it is `None`.
    pub const fn is_none(&self) -> bool {
        matches!(self, Self::Scalar([atom::NONE]))
    }

    /// Returns the value of a named entry, if this is a map.
    pub fn get(&self, name: &str) -> Option<&Self> {
        let Self::Map(entries) = self else {
            return None;
        };
        let found = entries.iter().find(|(key, _)| key.as_str() == Some(name));
        found.map(|(_, value)| value)
    }

    fn read(reader: &mut Reader<'a>) -> Result<Self> {
        let (start, kind) = (reader.rest, reader.kind());
        Ok(match reader.token()? {
            Token::Text(name) if kind == Some(atom::SYMBOL) => Self::Name(name),
            Token::Text(text) => Self::Text(text),
            Token::List(count) => {
                let elements = (0..count).map(|_| Self::inner(reader));
                Self::List(elements.collect::<Result<_>>()?)
            }
            Token::Map(mut left) => {
                let mut entries = Vec::new();
                while reader.has_entry(&mut left) {
                    entries.push((Self::inner(reader)?, Self::inner(reader)?));
                }
                Self::Map(entries)
            }
            Token::Variant => match reader.name()? {
                name if reader.has_fields() => Self::Variant(name, Box::new(Self::inner(reader)?)),
                name => Self::Name(name),
            },
            Token::End => return Err(Error::malformed()),
            _ => Self::Scalar(&start[..start.len() - reader.rest.len()]),
        })
    }

    fn inner(reader: &mut Reader<'a>) -> Result<Self> {
        reader.enter()?;
        let tree = Self::read(reader)?;
        reader.leave();
        Ok(tree)
    }
}

#[derive(Default)]
struct Output<'a> {
    bytes: Vec<u8>,
    /// The ids of the names that can be referred to.
    ids: BTreeMap<&'a str, usize>,
    /// The number of names that were spelled out.
    names: usize,
}

impl<'a> Output<'a> {
    fn tree(&mut self, tree: &Tree<'a>, padding: u8) {
        match tree {
            Tree::Scalar(atom) => self.bytes.extend_from_slice(atom),
            Tree::Text(text) => {
                self.header(atom::BYTES, text.len(), padding);
                self.bytes.extend_from_slice(text.as_bytes());
            }
            Tree::Name(name) => self.name(name, padding),
            Tree::List(elements) => {
                self.header(atom::LIST, elements.len(), padding);
                for element in elements {
                    self.tree(element, 0);
                }
            }
            Tree::Map(entries) => {
                self.header(atom::MAP, entries.len(), padding);
                for (key, value) in entries {
                    self.tree(key, 0);
                    self.tree(value, 0);
                }
            }
            Tree::Variant(name, content) => {
                self.header(atom::SPECIAL, atom::VARIANT.into(), padding);
                self.name(name, 0);
                self.tree(content, 0);
            }
        }
    }

    fn name(&mut self, name: &'a str, padding: u8) {
        if let Some(&id) = self.ids.get(name) {
            return self.header(atom::SYMBOL, id << 1 | 1, padding);
        }
        if name.len() <= REPEATED_NAME_MAX {
            self.ids.insert(name, self.names);
        }
        self.names += 1;
        self.header(atom::SYMBOL, name.len() << 1, padding);
        self.bytes.extend_from_slice(name.as_bytes());
    }

    fn header(&mut self, kind: u8, argument: usize, padding: u8) {
        let header = Header::new(kind, argument);
        Header { padding, ..header }.push(&mut self.bytes);
    }
}
