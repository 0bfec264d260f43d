//! The adapter from a file of the virtual file system to [`io::Read`] and [`io::Write`].

use std::io;
use std::sync::Arc;

use super::Backing;

/// A file with a position. It has no buffer, and flushing it does not sync.
#[derive(Debug)]
pub struct FileCursor {
    file: Arc<dyn Backing>,
    offset: u64,
}

impl FileCursor {
    /// Starts at the beginning of `file`.
    pub fn new(file: Arc<dyn Backing>) -> Self {
        Self { file, offset: 0 }
    }
}

impl io::Read for FileCursor {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let left = self.file.length()?.saturating_sub(self.offset);
        let count = buffer
            .len()
            .min(usize::try_from(left).unwrap_or(usize::MAX));
        self.file.read(self.offset, &mut buffer[..count])?;
        self.offset += count as u64;
        Ok(count)
    }
}

impl io::Write for FileCursor {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file.write(self.offset, bytes)?;
        self.offset += bytes.len() as u64;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
