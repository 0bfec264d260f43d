//! [`File`]: a blocking or async handle to a stored file, to read, append to, truncate, move or delete it.

use bonsaidb_core::Result;
use bonsaidb_core::connection::{AsyncConnection, Connection};
use bonsaidb_core::document::CollectionDocument;
use bonsaidb_core::key::time::TimestampAsNanoseconds;
use bonsaidb_core::schema::SerializedView;
use bonsaidb_macros::twin;

#[cfg(feature = "async")]
use super::AsyncBufferedAppend;
use super::cursor::Cursor;
use super::{Async, AsyncMode, Blocking, BufferedAppend, Contents, Mode, changes};
use crate::layout::FileLayout;
use crate::path::{FilePath, check_name, folder};
use crate::schema::{ByPath, Entry};
use crate::{BonsaiFiles, Error, Truncate};

/// A file in a database.
///
/// It is a handle: it caches the path and metadata as loaded, while the contents are always read from the database.
/// `Database` is [`Blocking`] or [`Async`], and selects blocking or async methods. `Config` is any
/// [`FileConfig`](crate::FileConfig).
///
/// Files are append-only, and can be truncated by whole blocks at either end. To replace a file, write a new one,
/// delete or rename the old one, and [move](File::move_to) the new one to its path.
///
/// ```
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let folder = tempfile::tempdir()?;
/// use bonsaidb_files::{BonsaiFiles, FileConfig, FilesSchema};
/// use bonsaidb_local::Database;
/// use bonsaidb_local::config::{Builder, StorageConfiguration};
///
/// let db = Database::open::<FilesSchema>(StorageConfiguration::new(folder.path()))?;
/// let mut log = BonsaiFiles::load_or_create("/ships/log.txt", false, &db)?;
/// log.append(b"A calm sea.\n")?;
/// assert_eq!((log.name(), log.containing_path()), ("log.txt", "/ships/"));
///
/// log.rename("old.txt".to_owned())?;
/// assert_eq!(log.path(), "/ships/old.txt");
/// assert_eq!(log.contents()?.to_string()?, "A calm sea.\n");
/// # Ok(())
/// # }
/// ```
pub struct File<Database: Clone, Config: FileLayout = BonsaiFiles> {
    document: CollectionDocument<Entry<Config>>,
    pub(super) database: Database,
}

pub(crate) type Handle<D, Config> = File<Blocking<D>, Config>;
pub(crate) type AsyncHandle<D, Config> = File<Async<D>, Config>;

impl<Database: Clone, Config: FileLayout> File<Database, Config> {
    /// Returns the file's unique id. [`FileConfig::get`](crate::FileConfig::get) finds the file by it, even after a
    /// move.
    pub const fn id(&self) -> u32 {
        self.document.header.id
    }

    /// Returns the name.
    pub fn name(&self) -> &str {
        &self.document.contents.name
    }

    /// Returns the path of the folder that the file is in. It ends with `/`, and is `/` at the root.
    pub fn containing_path(&self) -> &str {
        &self.document.contents.folder
    }

    /// Returns the full path.
    pub fn path(&self) -> String {
        [self.containing_path(), self.name()].concat()
    }

    /// Returns the creation time of the file.
    pub const fn created_at(&self) -> TimestampAsNanoseconds {
        self.document.contents.created_at
    }

    /// Returns the metadata.
    pub const fn metadata(&self) -> &Config::Metadata {
        &self.document.contents.metadata
    }

    /// Returns the metadata mutably. `update_metadata` stores the change.
    pub const fn metadata_mut(&mut self) -> &mut Config::Metadata {
        &mut self.document.contents.metadata
    }

    const fn stored(&self) -> changes::StoredFile<'_, Database, Config> {
        changes::StoredFile {
            file: self.id(),
            database: &self.database,
            config: std::marker::PhantomData,
        }
    }
}

#[twin]
impl<D: AsyncConnection + Clone, Config: FileLayout> AsyncHandle<D, Config> {
    pub(crate) fn new(document: CollectionDocument<Entry<Config>>, database: &D) -> Self {
        #[only(async)]
        let database = Async(database.clone());
        #[only(blocking)]
        let database = Blocking(database.clone());
        Self { document, database }
    }

    /// Returns the files directly below this file's path, sorted by name.
    ///
    /// # Errors
    ///
    /// Those of querying a view.
    pub async fn children(&self) -> Result<Vec<Self>> {
        Self::list(&self.path(), &self.database.0).await
    }

    /// Returns the files directly in a folder, by name.
    pub(crate) async fn list(path: &str, database: &D) -> Result<Vec<Self>> {
        let folder = folder(path);
        let view = ByPath::<Config>::entries_async(database).with_first_field(&folder);
        let handle = |document| Self::new(document, database);
        Ok(view.documents().await?.into_iter().map(handle).collect())
    }

    /// Moves the file. If `new_path` ends with `/`, it is a folder, and the file keeps its name. Files below its path
    /// do not move.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidPath`] unless `new_path` begins with `/`, [`Error::AlreadyExists`],
    /// [`bonsaidb_core::Error::DocumentConflict`] if the path or the metadata were changed since the file was loaded. After an
    /// error the handle is unchanged.
    pub async fn move_to(&mut self, new_path: &str) -> Result<(), Error> {
        let path = FilePath::moved(new_path, self.name())?;
        self.set_path(path).await
    }

    /// Renames the file within its folder.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidName`] if the name is empty or has a `/` in it, and those of [`move_to`](Self::move_to).
    pub async fn rename(&mut self, new_name: String) -> Result<(), Error> {
        check_name(&new_name)?;
        let folder = self.containing_path().to_owned();
        let name = new_name;
        self.set_path(FilePath { folder, name }).await
    }

    async fn set_path(&mut self, path: FilePath) -> Result<(), Error> {
        let mut moved = self.document.clone();
        moved.contents.folder = path.folder;
        moved.contents.name = path.name;
        moved.update_async(&self.database.0).await?;
        self.document = moved;
        Ok(())
    }

    /// Deletes the file with its contents, even if it has changed since it was loaded. Files below its path stay.
    ///
    /// A file of more than 512 MiB in full blocks, or 16,384 blocks, is truncated first, in several transactions.
    ///
    /// # Errors
    ///
    /// [`bonsaidb_core::Error::DocumentNotFound`] if it is gone already.
    pub async fn delete(&self) -> Result<(), Error> {
        Ok(self.stored().delete().await?)
    }

    /// Returns the current length in bytes, or 0 if the file was deleted. Reads no contents.
    ///
    /// # Errors
    ///
    /// Those of reading a document.
    #[allow(clippy::len_without_is_empty)] // `is_empty` exists
    pub async fn len(&mut self) -> Result<u64> {
        let stored = self.stored().extent().await?;
        Ok(stored.map_or(0, |stored| stored.extent.len()))
    }

    /// Returns whether the file is currently empty.
    ///
    /// # Errors
    ///
    /// Those of reading a document.
    pub async fn is_empty(&mut self) -> Result<bool> {
        Ok(self.len().await? == 0)
    }

    /// Returns the time of the last append, or `None` if the file is empty.
    ///
    /// # Errors
    ///
    /// Those of reading a document.
    pub async fn last_appended_at(&mut self) -> Result<Option<TimestampAsNanoseconds>> {
        let stored = self.stored().extent().await?;
        Ok(stored.and_then(|stored| stored.extent.last_appended_at()))
    }

    /// Returns a reader of the current contents. It does not see later appends.
    ///
    /// # Errors
    ///
    /// [`bonsaidb_core::Error::DocumentNotFound`] if the file was deleted.
    pub async fn contents(&self) -> Result<Contents<AsyncMode<D>, Config>> {
        let stored = self.stored().extent().await?;
        let stored = stored.ok_or_else(|| changes::not_found::<Config>(self.id()))?;
        let cursor = Cursor::new(self.id(), stored.extent, Config::BLOCK_SIZE);
        Ok(Contents::new(cursor, self.database.clone()))
    }

    /// Removes whole blocks while at least `new_length` bytes remain, so up to one block more may be left. A length of
    /// 0 empties the file. A file of at most `new_length` bytes is unchanged.
    ///
    /// More than 512 MiB in full blocks, or 16,384 blocks, are removed in several transactions.
    ///
    /// # Errors
    ///
    /// Those of a transaction.
    pub async fn truncate(&self, new_length: u64, from: Truncate) -> Result<()> {
        self.stored().truncate(new_length, from).await
    }

    /// Appends `data` atomically. Concurrent appends are serialized.
    ///
    /// Use [`append_buffered`](Self::append_buffered) for large data: a transaction is held in memory, and a client
    /// request is limited to 64 MiB.
    ///
    /// # Errors
    ///
    /// [`bonsaidb_core::Error::DocumentNotFound`] if the file was deleted.
    pub async fn append(&self, data: &[u8]) -> Result<()> {
        self.stored().append(data).await
    }

    /// Stores this handle's metadata.
    ///
    /// # Errors
    ///
    /// [`bonsaidb_core::Error::DocumentConflict`] if the path or the metadata were changed since the file was loaded,
    /// [`bonsaidb_core::Error::DocumentNotFound`] if it was deleted.
    pub async fn update_metadata(&mut self) -> Result<()> {
        self.document.update_async(&self.database.0).await
    }
}

impl<D: Connection + Clone, Config: FileLayout> File<Blocking<D>, Config> {
    /// Returns a writer that appends to the file, a mebibyte at a time.
    pub fn append_buffered(&mut self) -> BufferedAppend<'_, Config, D> {
        BufferedAppend::new(self)
    }
}

#[cfg(feature = "async")]
impl<D: AsyncConnection + Clone + 'static, Config: FileLayout> File<Async<D>, Config> {
    /// Returns a writer that appends to the file, a mebibyte at a time.
    pub fn append_buffered(&mut self) -> AsyncBufferedAppend<'_, Config, D> {
        AsyncBufferedAppend::new(self)
    }
}

impl<Database: Clone, Config: FileLayout> Clone for File<Database, Config> {
    fn clone(&self) -> Self {
        Self {
            document: self.document.clone(),
            database: self.database.clone(),
        }
    }
}

bonsaidb_core::internal::debug_fields!(
    [Database: Clone, Config: FileLayout]
    self => File<Database, Config> {
        id: self.id(),
        path: self.path(),
        metadata: self.metadata(),
    }
);

/// Two handles are equal if they have the same file with the same path and metadata.
impl<Database: Clone, Config: FileLayout> PartialEq for File<Database, Config> {
    fn eq(&self, other: &Self) -> bool {
        self.document.header == other.document.header
    }
}
