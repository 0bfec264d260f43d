//! The reader of a dump, which splits its chunks into the lines of each collection.

use bonsaidb_core::{Error, Result};

use super::manifest::{Manifest, Trailer};

/// A line after the manifest.
pub enum Line<'a> {
    /// It has its line end.
    Envelope(&'a [u8]),
    End(Trailer),
}

pub struct DumpReader<'a> {
    chunks: Box<dyn Iterator<Item = Result<Vec<u8>>> + Send + 'a>,
    buffer: Vec<u8>,
    /// The offset of the next line in `buffer`.
    offset: usize,
}

impl<'a> DumpReader<'a> {
    /// Reads the manifest. A chunk may end anywhere.
    pub fn new(
        chunks: impl Iterator<Item = Result<Vec<u8>>> + Send + 'a,
    ) -> Result<(Manifest, Self)> {
        let mut reader = Self {
            chunks: Box::new(chunks),
            buffer: Vec::new(),
            offset: 0,
        };
        let manifest = serde_json::from_slice(reader.next_line()?).map_err(Error::invalid_json)?;
        Ok((manifest, reader))
    }

    pub fn read(&mut self) -> Result<Line<'_>> {
        let line = self.next_line()?;
        if line.starts_with(br#"{"end":"#) {
            return serde_json::from_slice(line)
                .map(Line::End)
                .map_err(Error::invalid_json);
        }
        Ok(Line::Envelope(line))
    }

    fn next_line(&mut self) -> Result<&[u8]> {
        let mut searched = self.offset;
        loop {
            if let Some(index) = self.buffer[searched..]
                .iter()
                .position(|byte| *byte == b'\n')
            {
                let start = std::mem::replace(&mut self.offset, searched + index + 1);
                return Ok(&self.buffer[start..self.offset]);
            }
            self.buffer.drain(..self.offset);
            (self.offset, searched) = (0, self.buffer.len());
            self.buffer.extend(self.chunks.next().ok_or_else(|| {
                Error::invalid_json("the dump ends before its last collection")
            })??);
        }
    }
}
