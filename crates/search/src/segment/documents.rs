//! The data of a segment by document number: partitions, lengths and ids.

use std::ops::Range;

use super::pages::PageReader;
use super::rows::{RowKind, Rows};
use crate::codec;
use crate::error::{Error, Result, intact};

/// The number of ids in a row.
pub const IDS_PER_ROW: u32 = 32;

/// The documents of a segment with one value of `within`, including deleted ones.
#[derive(Clone)]
pub struct Partition {
    pub documents: Range<u32>,
    pub words: u64,
}

impl Partition {
    /// Returns the dictionary key for the key bytes of a value. That of unreadable documents is empty.
    pub fn key(value: &[u8]) -> Vec<u8> {
        [&[0], value].concat()
    }

    /// Returns the key of a term in the term dictionary.
    pub fn term_key(&self, term: &[u8]) -> Vec<u8> {
        [&self.documents.start.to_be_bytes(), term].concat()
    }

    /// Returns the term in a key of the term dictionary, unless it is of another partition.
    #[inline]
    pub fn term<'k>(&self, key: Option<&'k [u8]>) -> Option<&'k [u8]> {
        let (start, term) = key?.split_first_chunk()?;
        (u32::from_be_bytes(*start) == self.documents.start).then_some(term)
    }

    pub fn push(&self, output: &mut Vec<u8>) {
        codec::push(self.documents.start, output);
        codec::push(self.documents.end, output);
        codec::push(self.words, output);
    }

    /// Decodes a partition of a segment with `total` documents.
    pub fn decode(mut bytes: &[u8], total: u32) -> Result<Self> {
        let (documents, words) = (
            codec::split(&mut bytes)?..codec::split(&mut bytes)?,
            codec::split(&mut bytes)?,
        );
        intact(
            (documents.start < documents.end && documents.end <= total)
                .then_some(Self { documents, words }),
        )
    }
}

/// A reader of the lengths of documents, in words. They begin the pages.
pub struct Lengths<'a> {
    pub(super) pages: PageReader<'a>,
    pub(super) width: u8,
    /// The start of the pages, if it is in memory.
    pub(super) cached: &'a [u8],
}

impl Lengths<'_> {
    #[inline]
    pub fn get(&mut self, document: u32) -> Result<u32> {
        let offset = document as usize * usize::from(self.width);
        let bytes = match self.cached.get(offset..) {
            Some(bytes @ [_, ..]) => bytes,
            _ => self.pages.at(offset as u64)?,
        };
        match (self.width, bytes) {
            (1, &[a, ..]) => Ok(a.into()),
            (2, &[a, b, ..]) => Ok(u16::from_le_bytes([a, b]).into()),
            (4, &[a, b, c, d, ..]) => Ok(u32::from_le_bytes([a, b, c, d])),
            _ => Err(Error::Damaged),
        }
    }
}

/// A reader of ids, which is fastest for ascending documents.
pub struct Ids<'a> {
    rows: Rows<'a>,
    row: Vec<u8>,
    /// The documents of the row that are not decoded, and their number of bytes.
    unread: (Range<u32>, usize),
    id: Vec<u8>,
}

impl<'a> Ids<'a> {
    pub const fn new(rows: Rows<'a>) -> Self {
        Self {
            rows,
            row: Vec::new(),
            unread: (0..0, 0),
            id: Vec::new(),
        }
    }

    pub fn get(&mut self, document: u32) -> Result<&[u8]> {
        if !self.unread.0.contains(&document) {
            let number = document / IDS_PER_ROW;
            self.rows.visit(&RowKind::Ids.key(number), &mut |row| {
                row.clone_into(&mut self.row);
            })?;
            self.unread = (
                number * IDS_PER_ROW..(number + 1).saturating_mul(IDS_PER_ROW),
                self.row.len(),
            );
        }
        let mut rest = &self.row[self.row.len() - self.unread.1..];
        for _ in self.unread.0.start..=document {
            codec::split_key(&mut rest, &mut self.id)?;
        }
        (self.unread.0.start, self.unread.1) = (document + 1, rest.len());
        Ok(&self.id)
    }
}
