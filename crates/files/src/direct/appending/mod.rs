//! Buffered writers that append to a file stored in the database, with one transaction for each full buffer.

#[cfg(feature = "async")]
mod asynchronous;

use std::io::{self, Write};

use bonsaidb_core::StorageErrorKind::Io;
use bonsaidb_core::connection::Connection;
use bonsaidb_core::networking::Error::{Disconnected, RequestTimeout, UnexpectedResponse};
use bonsaidb_core::{Error, Result};

#[cfg(feature = "async")]
pub use self::asynchronous::AsyncBufferedAppend;
use super::{Blocking, File};
use crate::layout::FileLayout;

/// The default buffer size, before rounding down to whole blocks.
const BUFFER_BYTES: usize = 1_048_576;

/// Whole blocks, and at least one.
fn default_buffer_size<Config: FileLayout>() -> usize {
    let block = Config::BLOCK_SIZE.max(1);
    block * (BUFFER_BYTES / block).max(1)
}

/// Written bytes that are not appended yet.
#[derive(Debug)]
struct WriteBuffer {
    bytes: Vec<u8>,
    size: usize,
    /// Whether an append had an unknown outcome. Another one could repeat its bytes, or leave a gap.
    is_poisoned: bool,
}

impl WriteBuffer {
    fn new(size: usize) -> Self {
        Self {
            bytes: Vec::new(),
            size: size.max(1),
            is_poisoned: false,
        }
    }

    fn check(&self) -> io::Result<()> {
        if self.is_poisoned {
            return Err(io::Error::other(
                "the outcome of an earlier append is unknown: check the length of the file, and \
                 continue with a new writer",
            ));
        }
        Ok(())
    }

    /// Records the result of appending the bytes. They stay for a retry only if they were not written.
    fn record(&mut self, appended: Result<()>) -> io::Result<()> {
        self.is_poisoned = matches!(
            appended,
            Err(Error::Unavailable(_)
                | Error::Networking(Disconnected | RequestTimeout | UnexpectedResponse(_))
                | Error::Protocol(_)
                | Error::Internal(_)
                | Error::Storage { kind: Io, .. })
        );
        if appended.is_ok() || self.is_poisoned {
            self.bytes.clear();
        }
        appended.map_err(io::Error::other)
    }

    fn is_full(&self) -> bool {
        self.bytes.len() >= self.size
    }

    /// Buffers as many bytes as fit, and returns their number.
    fn fill(&mut self, data: &[u8]) -> usize {
        let room = self.size.saturating_sub(self.bytes.len());
        let count = room.min(data.len());
        if self.bytes.capacity() == 0 && count > 0 {
            self.bytes.reserve_exact(self.size.min(BUFFER_BYTES));
        }
        self.bytes.extend_from_slice(&data[..count]);
        count
    }
}

/// A buffered writer that appends to a file. The [buffer size](Self::set_buffer_size) defaults to 1 MiB.
///
/// Each full buffer is appended in one transaction, so a crash leaves a prefix of the written bytes.
/// After an append with an unknown outcome, such as a timeout or a failed sync, all further writes and flushes fail.
///
/// Dropping it appends the rest, but ignores errors: call [`flush`](Write::flush) first.
///
/// ```
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let folder = tempfile::tempdir()?;
/// # use bonsaidb_files::{BonsaiFiles, FileConfig, FilesSchema};
/// # use bonsaidb_local::Database;
/// # use bonsaidb_local::config::{Builder, StorageConfiguration};
/// # let db = Database::open::<FilesSchema>(StorageConfiguration::new(folder.path()))?;
/// use std::io::Write;
///
/// let mut file = BonsaiFiles::build("squares.csv").create(&db)?;
/// let mut writer = file.append_buffered();
/// for number in 0..1_000_u64 {
///     writeln!(writer, "{number},{}", number * number)?;
/// }
/// writer.flush()?;
/// # Ok(())
/// # }
/// ```
pub struct BufferedAppend<'a, Config: FileLayout, D: Connection + Clone> {
    file: &'a mut File<Blocking<D>, Config>,
    buffer: WriteBuffer,
}

impl<'a, Config: FileLayout, D: Connection + Clone> BufferedAppend<'a, Config, D> {
    pub(super) fn new(file: &'a mut File<Blocking<D>, Config>) -> Self {
        Self {
            file,
            buffer: WriteBuffer::new(default_buffer_size::<Config>()),
        }
    }

    /// Flushes, then sets the buffer size.
    ///
    /// # Errors
    ///
    /// Those of the flush, which leave the size unchanged.
    pub fn set_buffer_size(&mut self, size_in_bytes: usize) -> io::Result<()> {
        self.flush()?;
        self.buffer = WriteBuffer::new(size_in_bytes);
        Ok(())
    }
}

impl<Config: FileLayout, D: Connection + Clone> Write for BufferedAppend<'_, Config, D> {
    fn write(&mut self, data: &[u8]) -> io::Result<usize> {
        self.buffer.check()?;
        if self.buffer.is_full() {
            self.flush()?;
        }
        Ok(self.buffer.fill(data))
    }

    fn flush(&mut self) -> io::Result<()> {
        self.buffer.check()?;
        let appended = self.file.append(&self.buffer.bytes);
        self.buffer.record(appended)
    }
}

impl<Config: FileLayout, D: Connection + Clone> Drop for BufferedAppend<'_, Config, D> {
    fn drop(&mut self) {
        // `drop` cannot report an error.
        drop(self.flush());
    }
}

bonsaidb_core::internal::debug_fields!(
    [Config: FileLayout, D: Connection + Clone]
    self => BufferedAppend<'_, Config, D> {
        file: self.file,
        buffered: self.buffer.bytes.len(),
    }
);
