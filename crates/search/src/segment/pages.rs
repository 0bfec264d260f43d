//! A byte stream with random access, stored as rows of a fixed size.

use super::rows::{RowKind, RowSink, Rows};
use crate::error::{Result, intact};

/// With its key and checksum, a row of this size fills one page of the store. No length of a document spans two.
const PAGE_BYTES: u16 = 4_064;

/// The end of a growing stream.
#[derive(Default)]
pub struct PageWriter {
    page: Vec<u8>,
    written: u64,
}

impl PageWriter {
    pub fn offset(&self) -> u64 {
        self.written * u64::from(PAGE_BYTES) + self.page.len() as u64
    }

    pub fn append(&mut self, mut bytes: &[u8], sink: &mut RowSink<'_>) -> Result<()> {
        while let Some(start) = bytes.split_off(..usize::from(PAGE_BYTES) - self.page.len()) {
            self.page.extend_from_slice(start);
            self.flush(sink)?;
        }
        self.page.extend_from_slice(bytes);
        Ok(())
    }

    /// Writes the current page, which is full or the last.
    pub fn flush(&mut self, sink: &mut RowSink<'_>) -> Result<()> {
        sink(&RowKind::Pages.key(self.written), &self.page)?;
        self.page.clear();
        self.written += 1;
        Ok(())
    }
}

/// A reader that buffers a part of one page.
pub struct PageReader<'a> {
    rows: Rows<'a>,
    buffer: Vec<u8>,
    /// The offset of the buffer in the stream.
    start: u64,
}

impl<'a> PageReader<'a> {
    pub const fn new(rows: Rows<'a>) -> Self {
        Self {
            rows,
            buffer: Vec::new(),
            start: 0,
        }
    }

    /// Returns bytes from `offset` on, at least one.
    #[inline]
    pub fn at(&mut self, offset: u64) -> Result<&[u8]> {
        match usize::try_from(offset.wrapping_sub(self.start)) {
            Ok(at) if at < self.buffer.len() => Ok(&self.buffer[at..]),
            _ => self.load(offset),
        }
    }

    /// Replaces `output` by `length` bytes.
    pub fn read(&mut self, offset: u64, length: usize, output: &mut Vec<u8>) -> Result<()> {
        output.clear();
        while let missing @ 1.. = length - output.len() {
            let bytes = self.at(offset.saturating_add(output.len() as u64))?;
            output.extend_from_slice(&bytes[..bytes.len().min(missing)]);
        }
        Ok(())
    }

    #[allow(clippy::cast_possible_truncation)] // an offset within a page
    fn load(&mut self, offset: u64) -> Result<&[u8]> {
        let (number, at) = (
            offset / u64::from(PAGE_BYTES),
            offset % u64::from(PAGE_BYTES),
        );
        self.rows.visit(&RowKind::Pages.key(number), &mut |page| {
            let rest = page.get(at as usize..).unwrap_or_default();
            rest.clone_into(&mut self.buffer);
        })?;
        self.start = offset;
        intact(self.buffer.first())?;
        Ok(&self.buffer)
    }
}
