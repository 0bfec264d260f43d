//! The builder that creates a file in the database, with its path, metadata and initial contents.

use bonsaidb_core as core;
use bonsaidb_core::connection::{AsyncConnection, Connection};
use bonsaidb_core::document::{CollectionDocument, DocumentId, Header};
use bonsaidb_core::transaction::{Operation, OperationResult, Transaction};
use bonsaidb_macros::twin;

use super::{AsyncHandle, AsyncMode, File, Handle, Mode, changes};
use crate::Error;
use crate::block;
use crate::extent::Extent;
use crate::layout::FileLayout;
use crate::path::{FilePath, folder};
use crate::schema::Entry;

/// A builder for a new file, from [`FileConfig::build`](crate::FileConfig::build).
#[must_use]
pub struct FileBuilder<'a, Config: FileLayout> {
    path: FilePath,
    contents: &'a [u8],
    metadata: Config::Metadata,
}

impl<'a, Config: FileLayout> FileBuilder<'a, Config> {
    pub(crate) fn new(name_or_path: &str, metadata: Config::Metadata) -> Self {
        Self {
            path: FilePath::new(name_or_path),
            contents: &[],
            metadata,
        }
    }

    /// Puts the file into a folder. It keeps its name.
    pub fn at_path(mut self, path: impl Into<String>) -> Self {
        self.path.folder = folder(&path.into());
        self
    }

    /// Sets the initial contents. They are stored in the same transaction as the file, so append large data afterwards.
    pub const fn contents(mut self, contents: &'a [u8]) -> Self {
        self.contents = contents;
        self
    }

    /// Sets the metadata.
    pub fn metadata(mut self, metadata: Config::Metadata) -> Self {
        self.metadata = metadata;
        self
    }
}

#[twin(methods)]
impl<Config: FileLayout> FileBuilder<'_, Config> {
    /// Creates the file with its contents, in one transaction.
    ///
    /// # Errors
    ///
    /// [`Error::AlreadyExists`], [`Error::InvalidName`], [`Error::InvalidPath`].
    pub async fn create_async<D: AsyncConnection + Clone>(
        self,
        database: &D,
    ) -> Result<File<AsyncMode<D>, Config>, Error> {
        self.path.check()?;
        let entry = Entry::<Config>::new(self.path, self.metadata);
        loop {
            let id = random_id()?;
            let transaction = create_transaction::<Config>(id, &entry, self.contents)?;
            match database.apply_transaction(transaction).await {
                Ok(results) => {
                    let header = created_header(results)?.try_into()?;
                    let document = CollectionDocument {
                        header,
                        contents: entry,
                    };
                    return Ok(AsyncHandle::new(document, database));
                }
                // Another file has this id.
                Err(core::Error::DocumentConflict(_, header))
                    if header.id == DocumentId::from_u32(id) => {}
                Err(error) => return Err(error.into()),
            }
        }
    }
}

/// Ids are random, so that one transaction can insert the entry and its blocks, and a stale handle finds no other file.
fn random_id() -> Result<u32, core::Error> {
    loop {
        match getrandom::u32() {
            Ok(0) => {}
            Ok(id) => return Ok(id),
            Err(error) => return Err(core::Error::no_entropy(error)),
        }
    }
}

fn create_transaction<Config: FileLayout>(
    id: u32,
    entry: &Entry<Config>,
    contents: &[u8],
) -> Result<Transaction, core::Error> {
    let mut transaction = Transaction::new();
    transaction.push(Operation::insert_serialized::<Entry<Config>>(
        Some(&id),
        entry,
    )?);
    let extent = Extent::empty();
    let extent = changes::append_in_transaction::<Config>(id, extent, contents, &mut transaction)?;
    transaction.push(Operation::insert(
        Config::blocks_name(),
        Some(block::id(id, 0)),
        extent.to_bytes(),
    ));
    Ok(transaction)
}

fn created_header(results: Vec<OperationResult>) -> Result<Header, core::Error> {
    match results.into_iter().next() {
        Some(OperationResult::DocumentUpdated { header, .. }) => Ok(header),
        _ => Err(core::Error::protocol(
            "the response lacks the id of the created file",
        )),
    }
}

impl<Config: FileLayout> Clone for FileBuilder<'_, Config> {
    fn clone(&self) -> Self {
        Self {
            path: self.path.clone(),
            contents: self.contents,
            metadata: self.metadata.clone(),
        }
    }
}

bonsaidb_core::internal::debug_fields!([Config: FileLayout] self => FileBuilder<'_, Config> {
    path: self.path,
    contents: self.contents.len(),
    metadata: self.metadata,
});
