//! The reader of a dump, which splits its chunks into the lines of each collection.

use bonsaidb_core::{Error, Result};

use super::manifest::Manifest;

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

    /// Returns the next envelope with its line end, or `None` at the end of the current collection.
    pub fn next_envelope(&mut self) -> Result<Option<&[u8]>> {
        Ok(Some(self.next_line()?).filter(|line| !line.starts_with(br#"{"end":"#)))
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
