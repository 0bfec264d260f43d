//! The `FileConfig` trait, the entry point of large object storage: it configures a set of files in a database, and
//! creates, finds and lists them.

use std::fmt::{self, Debug};
use std::marker::PhantomData;

use bonsaidb_core as core;
use bonsaidb_core::async_trait::async_trait;
use bonsaidb_core::connection::{AsyncConnection, Connection};
use bonsaidb_core::schema::{
    CollectionName, Qualified, Schema, SchemaName, Schematic, SerializedCollection, SerializedView,
};
use bonsaidb_macros::twin;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::direct::{AsyncHandle, AsyncMode, File, FileBuilder, Handle, Mode};
use crate::path::{FilePath, prefix_range};
use crate::schema::upgrade;
use crate::schema::{Blocks, ByFile, ByPath, Entry};
use crate::{BonsaiFiles, Error, Statistics};

/// The number of files per statistics request.
const FILES_PER_REQUEST: usize = 1_024;

/// A set of files with one metadata type, stored in its own two collections. [`BonsaiFiles`] is the default, without
/// metadata.
///
/// A database may have several sets, each with its own namespace of paths. The derive `FileConfig` overrides the
/// defaults of [`BonsaiFiles`]:
///
/// ```
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let folder = tempfile::tempdir()?;
/// use bonsaidb_core::schema::Schema;
/// use bonsaidb_files::{BonsaiFiles, FileConfig, FilesSchema};
/// use bonsaidb_local::Database;
/// use bonsaidb_local::config::{Builder, StorageConfiguration};
/// use serde::{Deserialize, Serialize};
///
/// #[derive(FileConfig)]
/// #[file_config(metadata = Caption, files_name = "photos", blocks_name = "photo-blocks")]
/// struct Photos;
///
/// #[derive(Clone, Debug, Default, Serialize, Deserialize)]
/// struct Caption {
///     text: String,
/// }
///
/// #[derive(Schema)]
/// #[schema(name = "album", include = [FilesSchema<BonsaiFiles>, FilesSchema<Photos>])]
/// struct Album;
///
/// let db = Database::open::<Album>(StorageConfiguration::new(folder.path()))?;
/// BonsaiFiles::build("/sea.jpg").create(&db)?;
/// let mut photo = Photos::build("/sea.jpg").contents(b"..").create(&db)?;
/// photo.metadata_mut().text = "The sea".to_owned();
/// photo.update_metadata()?;
/// # Ok(())
/// # }
/// ```
///
/// # Paths
///
/// The path of a file is its folder and its name, as in `/charts/north.png`. Folders are implicit: a folder is a path
/// prefix. A file may have files below it, as if it were a folder. Paths are compared byte by byte, so `.` and `..` are
/// ordinary names.
///
/// # Methods
///
/// @blocking Each method that uses the database has two forms: `load` blocks, and `load_async` is async.
/// @async Each method that uses the database has two forms: `load` blocks, and `load_async` is async.
#[twin(methods)]
#[async_trait]
pub trait FileConfig: Sized + Send + Sync + Unpin + 'static {
    /// The metadata stored with each file, or `()` for none.
    type Metadata: Serialize + DeserializeOwned + Send + Sync + Debug + Clone;

    /// The block size in bytes. Changing it does not affect existing blocks.
    const BLOCK_SIZE: usize;

    /// Returns the name of the collection with paths and metadata.
    fn files_name() -> CollectionName;

    /// Returns the name of the collection with contents.
    fn blocks_name() -> CollectionName;

    /// Defines both collections, for schemas that are written by hand. Others include a [`FilesSchema`].
    ///
    /// # Errors
    ///
    /// [`core::Error::CollectionAlreadyDefined`].
    fn register_collections(schema: &mut Schematic) -> Result<(), core::Error> {
        schema.define_upgrade(upgrade::begin::<Self>);
        schema.define_collection::<Entry<Self>>()?;
        schema.define_collection::<Blocks<Self>>()
    }

    /// Returns a builder for a new file: a path that begins with `/`, or a name at the root.
    fn build<NameOrPath: AsRef<str>>(name_or_path: NameOrPath) -> FileBuilder<'static, Self>
    where
        Self::Metadata: Default,
    {
        Self::build_with_metadata(name_or_path, Self::Metadata::default())
    }

    /// Returns a builder for a new file with metadata.
    fn build_with_metadata<NameOrPath: AsRef<str>>(
        name_or_path: NameOrPath,
        metadata: Self::Metadata,
    ) -> FileBuilder<'static, Self> {
        FileBuilder::new(name_or_path.as_ref(), metadata)
    }

    /// Returns the file with this id, if there is one.
    ///
    /// # Errors
    ///
    /// Those of reading a document.
    async fn get_async<D: AsyncConnection + Clone>(
        id: u32,
        database: &D,
    ) -> Result<Option<File<AsyncMode<D>, Self>>, core::Error> {
        let document = Entry::<Self>::get_async(&id, database).await?;
        Ok(document.map(|document| AsyncHandle::new(document, database)))
    }

    /// Returns the file at this path, if there is one. Its contents are not read. Without a `/` at the beginning, it is a name at the root.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidPath`] if the path is empty.
    async fn load_async<D: AsyncConnection + Clone>(
        path: &str,
        database: &D,
    ) -> Result<Option<File<AsyncMode<D>, Self>>, Error> {
        let FilePath { folder, name } = FilePath::for_lookup(path)?;
        let key = (folder, name);
        let view = ByPath::<Self>::entries_async(database).with_key(&key);
        let document = view.document().await?;
        Ok(document.map(|document| AsyncHandle::new(document, database)))
    }

    /// Returns the file at this path, and creates it if needed. `expect_present` is only a performance hint.
    ///
    /// # Errors
    ///
    /// [`Error::Deleted`] if another program creates and deletes the file at the same time, [`Error::InvalidName`], [`Error::InvalidPath`].
    async fn load_or_create_async<D: AsyncConnection + Clone>(
        path: &str,
        expect_present: bool,
        database: &D,
    ) -> Result<File<AsyncMode<D>, Self>, Error>
    where
        Self::Metadata: Default,
    {
        let metadata = Self::Metadata::default();
        Self::load_or_create_with_metadata_async(path, metadata, expect_present, database).await
    }

    /// Returns the existing file at this path unchanged, or creates it with `metadata`.
    ///
    /// # Errors
    ///
    /// Those of [`load_or_create_async`](Self::load_or_create_async).
    async fn load_or_create_with_metadata_async<D: AsyncConnection + Clone>(
        path: &str,
        metadata: Self::Metadata,
        expect_present: bool,
        database: &D,
    ) -> Result<File<AsyncMode<D>, Self>, Error> {
        if expect_present && let Some(file) = Self::load_async(path, database).await? {
            return Ok(file);
        }
        let new = Self::build_with_metadata(path, metadata);
        match new.create_async(database).await {
            Err(Error::AlreadyExists) => {
                let file = Self::load_async(path, database).await?;
                file.ok_or(Error::Deleted)
            }
            created => created,
        }
    }

    /// Deletes the file at this path. Returns false if there is none.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidPath`] if the path is empty.
    async fn delete_async<D: AsyncConnection + Clone>(
        path: &str,
        database: &D,
    ) -> Result<bool, Error> {
        let Some(file) = Self::load_async(path, database).await? else {
            return Ok(false);
        };
        match file.delete().await {
            Ok(()) => Ok(true),
            Err(Error::Database(core::Error::DocumentNotFound(..))) => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Returns the files in the folder `path`, sorted by name. It does not recurse.
    ///
    /// # Errors
    ///
    /// Those of querying a view.
    async fn list_async<D: AsyncConnection + Clone>(
        path: &str,
        database: &D,
    ) -> Result<Vec<File<AsyncMode<D>, Self>>, core::Error> {
        AsyncHandle::list(path, database).await
    }

    /// Returns the files whose containing path begins with `path`, sorted by containing path and name. The match is a
    /// string prefix: `/so` includes the files in `/some/`, and `/so/` does not.
    ///
    /// # Errors
    ///
    /// Those of querying a view.
    async fn list_recursive_async<D: AsyncConnection + Clone>(
        path: &str,
        database: &D,
    ) -> Result<Vec<File<AsyncMode<D>, Self>>, core::Error> {
        let view = ByPath::<Self>::entries_async(database).with_key_range(prefix_range(path));
        let documents = view.documents().await?;
        let handle = |document| AsyncHandle::new(document, database);
        Ok(documents.into_iter().map(handle).collect())
    }

    /// Returns the number of files and their total size in bytes. O(log n) in the number of files.
    ///
    /// # Errors
    ///
    /// Those of querying a view.
    async fn stats_async<D: AsyncConnection + Clone>(
        database: &D,
    ) -> Result<Statistics, core::Error> {
        ByFile::<Self>::entries_async(database).reduce().await
    }

    /// Returns the number and total size in bytes of the files that
    /// [`list_recursive_async`](Self::list_recursive_async) returns for `path`.
    ///
    /// # Errors
    ///
    /// Those of querying a view.
    async fn stats_for_path_async<D: AsyncConnection + Clone>(
        path: &str,
        database: &D,
    ) -> Result<Statistics, core::Error> {
        let view = ByPath::<Self>::entries_async(database).with_key_range(prefix_range(path));
        let mappings = view.query().await?;
        let ids: Vec<_> = mappings.iter().map(|mapping| mapping.source.id).collect();
        let mut statistics = Statistics::default();
        for ids in ids.chunks(FILES_PER_REQUEST) {
            let view = ByFile::<Self>::entries_async(database).with_keys(ids);
            statistics = statistics.plus(&view.reduce().await?);
        }
        Ok(statistics)
    }
}

impl FileConfig for BonsaiFiles {
    type Metadata = Option<()>;

    const BLOCK_SIZE: usize = 65_536;

    fn files_name() -> CollectionName {
        CollectionName::new("bonsaidb", "files")
    }

    fn blocks_name() -> CollectionName {
        CollectionName::new("bonsaidb", "blocks")
    }
}

impl<Config: FileConfig> crate::layout::FileLayout for Config {
    type Metadata = <Config as FileConfig>::Metadata;
    const BLOCK_SIZE: usize = <Config as FileConfig>::BLOCK_SIZE;

    fn files_name() -> CollectionName {
        <Config as FileConfig>::files_name()
    }

    fn blocks_name() -> CollectionName {
        <Config as FileConfig>::blocks_name()
    }
}

/// The collections of a [`FileConfig`] as a schema, to use alone or to include in another schema.
///
/// ```
/// use bonsaidb_core::schema::{Collection, Schema};
/// use bonsaidb_files::{BonsaiFiles, FilesSchema};
/// use serde::{Deserialize, Serialize};
///
/// #[derive(Serialize, Deserialize, Collection)]
/// #[collection(name = "notes")]
/// struct Note {
///     text: String,
/// }
///
/// #[derive(Schema)]
/// #[schema(name = "diary", collections = [Note], include = [FilesSchema<BonsaiFiles>])]
/// struct Diary;
/// # Diary::schematic()?;
/// # Ok::<(), bonsaidb_core::Error>(())
/// ```
pub struct FilesSchema<Config: FileConfig = BonsaiFiles>(PhantomData<Config>);

impl<Config: FileConfig> Schema for FilesSchema<Config> {
    fn schema_name() -> SchemaName {
        SchemaName::from(Config::files_name())
    }

    fn define_collections(schema: &mut Schematic) -> Result<(), core::Error> {
        Config::register_collections(schema)
    }
}

impl<Config: FileConfig> Default for FilesSchema<Config> {
    fn default() -> Self {
        Self(PhantomData)
    }
}

impl<Config: FileConfig> Debug for FilesSchema<Config> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "FilesSchema({})", Config::files_name())
    }
}
