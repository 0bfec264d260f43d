//! Dictionaries: sorted maps of bytes, in front-coded blocks. Each block is a row under its last key.

use std::ops::Range;

use super::rows::{RowKind, RowSink, Rows};
use crate::codec;
use crate::error::{Result, intact};

/// The size at which a block ends. A lookup decodes half a block on average.
const BLOCK_BYTES: usize = 640;

/// The last block of a growing dictionary.
pub struct DictionaryWriter {
    kind: RowKind,
    block: Vec<u8>,
    key: Vec<u8>,
}

impl DictionaryWriter {
    pub const fn new(kind: RowKind) -> Self {
        Self {
            kind,
            block: Vec::new(),
            key: Vec::new(),
        }
    }

    /// Adds an entry. Keys ascend.
    pub fn push(&mut self, key: &[u8], value: &[u8], sink: &mut RowSink<'_>) -> Result<()> {
        codec::push_key(key, &mut self.key, &mut self.block);
        codec::push_bytes(value, &mut self.block);
        if self.block.len() >= BLOCK_BYTES {
            self.flush(sink)?;
        }
        Ok(())
    }

    pub fn flush(&mut self, sink: &mut RowSink<'_>) -> Result<()> {
        if !self.block.is_empty() {
            self.key.insert(0, self.kind as u8);
            sink(&self.key, &self.block)?;
            self.key.clear();
            self.block.clear();
        }
        Ok(())
    }
}

/// A cursor that only moves forward. It starts before the first entry.
pub struct DictionaryCursor<'a> {
    rows: Rows<'a>,
    kind: RowKind,
    /// Empty unless the cursor is at an entry.
    block: Vec<u8>,
    last_key: Vec<u8>,
    key: Vec<u8>,
    value: Range<usize>,
    has_ended: bool,
}

impl<'a> DictionaryCursor<'a> {
    pub const fn new(rows: Rows<'a>, kind: RowKind) -> Self {
        Self {
            rows,
            kind,
            block: Vec::new(),
            last_key: Vec::new(),
            key: Vec::new(),
            value: 0..0,
            has_ended: false,
        }
    }

    /// Returns the key of the current entry, if there is one.
    #[inline]
    pub fn key(&self) -> Option<&[u8]> {
        (!self.block.is_empty()).then_some(&self.key)
    }

    #[inline]
    pub fn value(&self) -> &[u8] {
        &self.block[self.value.clone()]
    }

    /// Moves to the first entry from `key` on, and returns whether it has that key.
    pub fn seek(&mut self, key: &[u8]) -> Result<bool> {
        if !self.has_ended && (self.block.is_empty() || *self.last_key < *key) {
            self.load(&[&[self.kind as u8], key].concat())?;
        }
        while self.key().is_some_and(|current| current < key) {
            self.skip_smaller(key)?;
            self.advance()?;
        }
        Ok(self.key() == Some(key))
    }

    /// Moves from an entry to the next.
    #[inline]
    pub fn advance(&mut self) -> Result<()> {
        if self.value.end < self.block.len() {
            return self.decode_entry();
        }
        intact((self.key == self.last_key).then_some(()))?;
        self.load(&[&[self.kind as u8], &*self.last_key, &[0]].concat())
    }

    /// Moves from an entry below `key` to the last such entry of the block. It restores only the part of that entry's key that the
    /// next one can share.
    fn skip_smaller(&mut self, key: &[u8]) -> Result<()> {
        let (mut matched, mut rest) = (
            codec::common_prefix(&self.key, key),
            &self.block[self.value.end..],
        );
        loop {
            let (shared, suffix) = (
                codec::split::<usize>(&mut rest)?,
                codec::split_bytes(&mut rest)?,
            );
            if shared < matched {
                break;
            } else if shared == matched {
                let more = codec::common_prefix(suffix, &key[matched..]);
                if suffix.get(more) >= key.get(matched + more) {
                    break;
                }
                matched += more;
            }
            codec::split_bytes(&mut rest)?;
            self.value.end = self.block.len() - rest.len();
        }
        key[..matched].clone_into(&mut self.key);
        Ok(())
    }

    #[inline]
    fn decode_entry(&mut self) -> Result<()> {
        let mut rest = &self.block[self.value.end..];
        codec::split_key(&mut rest, &mut self.key)?;
        let length = codec::split_bytes(&mut rest)?.len();
        let end = self.block.len() - rest.len();
        self.value = end - length..end;
        Ok(())
    }

    fn load(&mut self, first_row: &[u8]) -> Result<()> {
        self.block.clear();
        (self.value, self.has_ended) = (0..0, true);
        self.rows.visit_next(first_row, &mut |key, block| {
            if let Some(key) = key.strip_prefix(&[self.kind as u8]) {
                key.clone_into(&mut self.last_key);
                block.clone_into(&mut self.block);
                self.has_ended = false;
            }
        })?;
        if self.has_ended {
            return Ok(());
        }
        self.key.reserve(32);
        self.decode_entry()
    }
}
