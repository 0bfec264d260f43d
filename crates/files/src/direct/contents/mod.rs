//! The seekable reader of a file stored in the database, which fetches its chunks (blocks) on demand.

#[cfg(feature = "async")]
mod asynchronous;

use std::io::{self, Read, Seek, SeekFrom};
use std::marker::PhantomData;

use bonsaidb_core::connection::{AsyncConnection, Connection};
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::key::time::TimestampAsNanoseconds;
use bonsaidb_macros::twin;

use super::cursor::Cursor;
use super::{AsyncMode, Blocking, Mode};
use crate::block;
use crate::layout::FileLayout;

/// The contents of a file as they were when [`File::contents`](super::File::contents) was called.
///
/// For a [`Blocking`] file it is a [`Read`] and an iterator of blocks. For an [`Async`](super::Async) one, with the
/// feature `async`, it implements `AsyncRead` and `AsyncSeek` of Tokio, and `Stream` of the crate `futures`. [`Seek`]
/// never waits.
///
/// It does not see later appends, and fails if the next blocks were deleted. It holds at most one
/// [buffer](Self::with_buffer_size) in memory.
///
/// ```
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let folder = tempfile::tempdir()?;
/// # use bonsaidb_files::{BonsaiFiles, FileConfig, FilesSchema};
/// # use bonsaidb_local::Database;
/// # use bonsaidb_local::config::{Builder, StorageConfiguration};
/// # let db = Database::open::<FilesSchema>(StorageConfiguration::new(folder.path()))?;
/// use std::io::{Read, Seek, SeekFrom};
///
/// let file = BonsaiFiles::build("log.txt").contents(b"calm, then a storm").create(&db)?;
/// let mut contents = file.contents()?;
/// contents.seek(SeekFrom::End(-5))?;
/// let mut end = String::new();
/// contents.read_to_string(&mut end)?;
/// assert_eq!(end, "storm");
/// # Ok(())
/// # }
/// ```
#[must_use]
pub struct Contents<Database: Clone, Config: FileLayout> {
    database: Database,
    cursor: Cursor,
    /// Whether the iterator or stream has ended with an error.
    has_failed: bool,
    #[cfg(feature = "async")]
    fetching: asynchronous::Fetching,
    config: PhantomData<Config>,
}

impl<Database: Clone, Config: FileLayout> Contents<Database, Config> {
    pub(super) fn new(cursor: Cursor, database: Database) -> Self {
        Self {
            database,
            cursor,
            has_failed: false,
            #[cfg(feature = "async")]
            fetching: asynchronous::Fetching::default(),
            config: PhantomData,
        }
    }

    /// Returns the next item of an iterator or stream. The first error is the last item: otherwise, a program that collects them would never end.
    fn next_block(&mut self, loaded: io::Result<bool>) -> Option<io::Result<Vec<u8>>> {
        match loaded {
            Ok(true) => self.cursor.take_block().map(Ok),
            Ok(false) => None,
            Err(error) => {
                self.has_failed = true;
                Some(Err(error))
            }
        }
    }

    /// Sets the read buffer size in bytes. The minimum is one block, and the default ten.
    ///
    /// If small appends have left short blocks, each request fetches more of them.
    pub fn with_buffer_size(mut self, size_in_bytes: usize) -> Self {
        self.cursor.set_buffer_size(size_in_bytes);
        self
    }

    /// Returns the length of the whole file in bytes, regardless of the position.
    pub const fn len(&self) -> u64 {
        self.cursor.extent().len()
    }

    /// Returns whether the file is empty.
    pub const fn is_empty(&self) -> bool {
        self.cursor.extent().is_empty()
    }

    /// Returns the time of the last append, or `None` if the file was empty.
    pub fn last_appended_at(&self) -> Option<TimestampAsNanoseconds> {
        self.cursor.extent().last_appended_at()
    }
}

#[twin]
impl<D: AsyncConnection + Clone, Config: FileLayout> Contents<AsyncMode<D>, Config> {
    /// Returns the remaining bytes, without advancing the reader.
    ///
    /// # Errors
    ///
    /// Those of the database, and those of [`into_vec`](Self::into_vec).
    pub async fn to_vec(&self) -> io::Result<Vec<u8>> {
        self.clone().into_vec().await
    }

    /// Reads the remaining bytes.
    ///
    /// # Errors
    ///
    /// [`io::ErrorKind::OutOfMemory`] if the bytes do not fit in memory, and an error if the file was deleted or
    /// truncated.
    pub async fn into_vec(mut self) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        let remaining = usize::try_from(self.cursor.remaining()).unwrap_or(usize::MAX);
        bytes.try_reserve_exact(remaining)?;
        while self.load().await? {
            let unread = self.cursor.unread();
            bytes.extend_from_slice(unread);
            let read = unread.len();
            self.cursor.advance(read);
        }
        Ok(bytes)
    }

    /// Returns the remaining bytes as text, without advancing the reader.
    ///
    /// # Errors
    ///
    /// [`io::ErrorKind::InvalidData`] if it is not UTF-8, and those of [`into_vec`](Self::into_vec).
    pub async fn to_string(&self) -> io::Result<String> {
        self.clone().into_string().await
    }

    /// Reads the remaining bytes as text.
    ///
    /// # Errors
    ///
    /// [`io::ErrorKind::InvalidData`] if it is not UTF-8, and those of [`into_vec`](Self::into_vec).
    pub async fn into_string(self) -> io::Result<String> {
        let bytes = self.into_vec().await?;
        String::from_utf8(bytes).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
    }

    /// Fetches the next blocks. Returns false at the end of the file.
    async fn load(&mut self) -> io::Result<bool> {
        while let Some(to_fetch) = self.cursor.to_fetch().map_err(io::Error::other)? {
            let ids = ids(self.cursor.file(), to_fetch.clone());
            let name = Config::blocks_name();
            let fetched = self.database.0.get_multiple_from_collection(&ids, &name);
            let fetched = fetched.await.map_err(io::Error::other)?;
            let accepted = self.cursor.accept(to_fetch, fetched);
            accepted.map_err(io::Error::other)?;
        }
        Ok(self.cursor.remaining() > 0)
    }
}

fn ids(file: u32, numbers: std::ops::Range<u32>) -> Vec<DocumentId> {
    numbers.map(|number| block::id(file, number)).collect()
}

impl<D: Connection + Clone, Config: FileLayout> Read for Contents<Blocking<D>, Config> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if buffer.is_empty() || !self.load()? {
            return Ok(0);
        }
        Ok(self.cursor.read(buffer))
    }
}

/// Yields the remaining blocks. The first item starts at the current position, and an error ends the iteration.
impl<D: Connection + Clone, Config: FileLayout> Iterator for Contents<Blocking<D>, Config> {
    type Item = io::Result<Vec<u8>>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.has_failed {
            return None;
        }
        let loaded = self.load();
        self.next_block(loaded)
    }
}

/// A seek past the end stops at the end.
impl<Database: Clone, Config: FileLayout> Seek for Contents<Database, Config> {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        #[cfg(feature = "async")]
        self.fetching.stop();
        self.has_failed = false;
        self.cursor.seek(to)
    }
}

/// A clone is an independent reader at the same position.
impl<Database: Clone, Config: FileLayout> Clone for Contents<Database, Config> {
    fn clone(&self) -> Self {
        Self::new(self.cursor.clone(), self.database.clone())
    }
}

bonsaidb_core::internal::debug_fields!(
    [Database: Clone, Config: FileLayout]
    self => Contents<Database, Config> {
        length: self.len(),
        remaining: self.cursor.remaining(),
    }
);
