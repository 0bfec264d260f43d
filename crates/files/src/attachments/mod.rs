//! Attachments: immutable files that belong to a document, and are deleted with it.

mod media_types;
mod schema;
mod thumbnails;
mod upload;

use bonsaidb_core::connection::{
    AccessPolicy, AsyncConnection, Connection, HasSchema, SerializedQueryKey, Sort,
};
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::catalog::AttachmentDefinition;
use bonsaidb_core::key::time::TimestampAsNanoseconds;
use bonsaidb_core::schema::{Collection, CollectionName, Name, ViewName};
use bonsaidb_core::transaction::Operation;
use bonsaidb_core::{Error, Result};
use bonsaidb_macros::twin;

pub use self::media_types::{AnyType, Images, MediaTypes};
pub use self::schema::{Attachments, Photos};
use self::schema::{CHUNK_BYTES, Entry, chunk_id, split_chunk};
pub use self::upload::Upload;

/// The most chunks that one read returns.
const CHUNKS_PER_READ: usize = 4;

/// The attachments of one document.
///
/// Its methods need permissions on the two collections of [`Attachments`]. If the document has access rules, only operators
/// and handles without a session can use them.
#[derive(Clone, Debug)]
pub struct Attached {
    definition: AttachmentDefinition,
    document: DocumentId,
}

/// The description of an attached file.
#[derive(Clone, Debug)]
pub struct Attachment {
    id: u64,
    entry: Entry,
}

impl Attachment {
    /// Returns the name, which is unique in its document.
    pub fn name(&self) -> &str {
        &self.entry.name
    }

    /// Returns the media type that its uploader has claimed.
    pub fn media_type(&self) -> &str {
        &self.entry.media_type
    }

    /// Returns the length in bytes.
    pub const fn size(&self) -> u64 {
        self.entry.size
    }

    /// Returns the time at which its upload ended.
    pub const fn created_at(&self) -> TimestampAsNanoseconds {
        self.entry.written_at
    }
}

impl Attached {
    /// Returns the attachments of the document `id` of `C`. It reads nothing.
    ///
    /// # Errors
    ///
    /// [`Error::Unsupported`] unless the schema includes [`Attachments<C>`].
    pub fn to<C: Collection>(id: &C::PrimaryKey, database: &impl HasSchema) -> Result<Self> {
        Self::by_name(
            &C::collection_name(),
            DocumentId::new::<C::PrimaryKey, _>(id)?,
            database,
        )
    }

    /// Like [`to`](Self::to), without the type of the collection.
    ///
    /// # Errors
    ///
    /// Those of [`to`](Self::to).
    pub fn by_name(
        collection: &CollectionName,
        document: DocumentId,
        database: &impl HasSchema,
    ) -> Result<Self> {
        let mut all = database.schematic().attachments().iter();
        let definition = all
            .find(|one| one.documents == *collection)
            .cloned()
            .ok_or_else(|| {
                Error::unsupported(format!(
                    "`{collection}` has no attachments: add `include = [Attachments<..>]` to the \
                     schema"
                ))
            })?;
        Ok(Self {
            definition,
            document,
        })
    }

    /// Returns the size limit of each file, in bytes.
    pub const fn bytes_max(&self) -> u64 {
        self.definition.bytes_max
    }

    #[doc(hidden)]
    pub const fn definition(&self) -> &AttachmentDefinition {
        &self.definition
    }

    /// Returns the index of the entries by their document.
    fn index(&self) -> ViewName {
        ViewName {
            collection: self.definition.entries.clone(),
            name: Name::new("_references-document"),
        }
    }

    /// Returns the inserts of the chunks of an entry from `offset` on.
    fn chunks(&self, entry: u64, offset: u64, bytes: &[u8]) -> Result<Vec<Operation>> {
        let chunks = bytes
            .chunks(CHUNK_BYTES)
            .zip((offset..).step_by(CHUNK_BYTES));
        chunks
            .map(|(bytes, offset)| Ok(self.chunk(entry, chunk_id(entry, offset)?, bytes)))
            .collect()
    }

    fn chunk(&self, entry: u64, id: DocumentId, bytes: &[u8]) -> Operation {
        let contents = [&entry.to_be_bytes()[..], bytes].concat();
        Operation::insert(self.definition.chunks.clone(), Some(id), contents)
    }

    /// Returns the write that makes an entry expire.
    fn tombstone(&self, id: u64) -> Result<Operation> {
        Ok(Operation::overwrite(
            self.definition.entries.clone(),
            DocumentId::from_u64(id),
            Entry::default().encode()?,
        ))
    }
}

#[twin(methods)]
impl Attached {
    /// Returns the files, sorted by name.
    ///
    /// # Errors
    ///
    /// Those of querying a view.
    pub async fn list_async<D: AsyncConnection>(&self, database: &D) -> Result<Vec<Attachment>> {
        let mut files = self.entries_async(database).await?;
        files.retain(|file| file.entry.is_complete);
        files.sort_by(|one, other| one.name().cmp(other.name()));
        Ok(files)
    }

    /// Returns the next bytes of a file from `offset` on: at most 256 KiB, and none at its end.
    ///
    /// # Errors
    ///
    /// [`Error::Expired`] if the file was deleted or replaced, and its contents are gone.
    pub async fn read_async<D: AsyncConnection>(
        &self,
        file: &Attachment,
        offset: u64,
        database: &D,
    ) -> Result<Vec<u8>> {
        let skipped = offset % CHUNK_BYTES as u64;
        let starts = (offset - skipped..file.size())
            .step_by(CHUNK_BYTES)
            .take(CHUNKS_PER_READ);
        let ids = starts
            .map(|start| chunk_id(file.id, start))
            .collect::<Result<Vec<_>>>()?;
        let chunks = database
            .get_multiple_from_collection(&ids, &self.definition.chunks)
            .await?;
        if chunks.len() < ids.len() {
            return Err(Error::Expired(format!(
                "`{}` was deleted or replaced while it was read",
                file.name()
            )));
        }
        let mut bytes = Vec::new();
        for chunk in &chunks {
            bytes.extend_from_slice(split_chunk(&chunk.contents)?.1);
        }
        bytes.drain(..bytes.len().min(skipped.try_into().unwrap_or(usize::MAX)));
        Ok(bytes)
    }

    /// Deletes a file, unless it is gone already. Its space is freed in the background.
    ///
    /// # Errors
    ///
    /// Those of a transaction.
    pub async fn delete_async<D: AsyncConnection>(
        &self,
        file: &Attachment,
        database: &D,
    ) -> Result<()> {
        database
            .apply_transaction(self.tombstone(file.id)?.into())
            .await
            .map(drop)
    }

    /// Returns the files and the uploads in progress.
    async fn entries_async<D: AsyncConnection>(&self, database: &D) -> Result<Vec<Attachment>> {
        let key = SerializedQueryKey::Matches(self.document.to_vec().into());
        let found = database
            .query_by_name_with_docs(
                &self.index(),
                Some(key),
                Sort::Ascending,
                None,
                AccessPolicy::UpdateBefore,
            )
            .await?;
        let entries = found.documents.iter().map(|(id, stored)| {
            Ok(Attachment {
                id: id.deserialize()?,
                entry: Entry::decode(&stored.contents)?,
            })
        });
        entries.collect()
    }
}
