//! The CRUD API for the documents of one collection: get, insert, update, delete and list.

use std::borrow::Borrow;
use std::marker::PhantomData;

use arc_bytes::serde::Bytes;
use bonsaidb_macros::twin;

use crate::Result;
#[cfg(feature = "async")]
use crate::typed::connection::{AsyncConnection, AsyncList};
use crate::typed::connection::{Connection, List, Range, RangeRef};
use crate::typed::document::{CollectionHeader, Document, DocumentId, HasHeader, OwnedDocument};
use crate::typed::schema;
use crate::typed::schema::SerializedCollection;
use crate::typed::schema::natural_id::serialize_for;
use crate::value::key::{IntoPrefixRange, KeyEncoding};

/// Operations on the documents of `Cl`, from [`AsyncConnection::collection`].
#[twin(optional)]
pub struct AsyncCollection<'a, Cn, Cl> {
    connection: &'a Cn,
    collection: PhantomData<fn() -> Cl>,
}

#[twin(optional)]
impl<Cn, Cl> Clone for AsyncCollection<'_, Cn, Cl> {
    fn clone(&self) -> Self {
        Self { ..*self }
    }
}

#[twin(optional)]
impl<'a, Cn: AsyncConnection, Cl: schema::Collection> AsyncCollection<'a, Cn, Cl> {
    pub(crate) const fn new(connection: &'a Cn) -> Self {
        Self {
            connection,
            collection: PhantomData,
        }
    }

    /// Stores `item` under its natural id, or the next free one.
    ///
    /// # Errors
    ///
    /// [`Error::DocumentConflict`](crate::Error::DocumentConflict) if the natural id is taken, [`Error::DocumentPush`](crate::Error::DocumentPush) if no id
    /// can be assigned, [`Error::UniqueKeyViolation`](crate::Error::UniqueKeyViolation).
    pub async fn push(
        &self,
        item: &<Cl as SerializedCollection>::Contents,
    ) -> Result<CollectionHeader<Cl::PrimaryKey>>
    where
        Cl: SerializedCollection,
    {
        let Some(id) = Cl::natural_id(item) else {
            let contents = Cl::serialize(item)?;
            return self.push_bytes(contents).await;
        };
        let encoded = DocumentId::new::<Cl::PrimaryKey, Cl::PrimaryKey>(&id)?;
        let contents = serialize_for::<Cl>(&encoded, item)?;
        self.insert_bytes(&id, contents).await
    }

    /// Stores `contents` under the next free id.
    ///
    /// # Errors
    ///
    /// [`Error::DocumentPush`](crate::Error::DocumentPush) if no id can be assigned, [`Error::UniqueKeyViolation`](crate::Error::UniqueKeyViolation).
    pub async fn push_bytes<B: Into<Bytes> + Send>(
        &self,
        contents: B,
    ) -> Result<CollectionHeader<Cl::PrimaryKey>> {
        self.connection
            .insert::<Cl, Cl::PrimaryKey, B>(None, contents)
            .await
    }

    /// Stores `item` under `id`.
    ///
    /// # Errors
    ///
    /// [`Error::DocumentConflict`](crate::Error::DocumentConflict) if the id is taken, [`Error::UniqueKeyViolation`](crate::Error::UniqueKeyViolation).
    pub async fn insert<PrimaryKey: KeyEncoding<Cl::PrimaryKey> + ?Sized>(
        &self,
        id: &PrimaryKey,
        item: &<Cl as SerializedCollection>::Contents,
    ) -> Result<CollectionHeader<Cl::PrimaryKey>>
    where
        Cl: SerializedCollection,
    {
        let encoded = DocumentId::new::<Cl::PrimaryKey, PrimaryKey>(id)?;
        self.insert_bytes(id, serialize_for::<Cl>(&encoded, item)?)
            .await
    }

    /// Stores `contents` under `id`.
    ///
    /// # Errors
    ///
    /// [`Error::DocumentConflict`](crate::Error::DocumentConflict) if the id is taken, [`Error::UniqueKeyViolation`](crate::Error::UniqueKeyViolation).
    pub async fn insert_bytes<
        PrimaryKey: KeyEncoding<Cl::PrimaryKey> + ?Sized,
        B: Into<Bytes> + Send,
    >(
        &self,
        id: &PrimaryKey,
        contents: B,
    ) -> Result<CollectionHeader<Cl::PrimaryKey>> {
        self.connection
            .insert::<Cl, PrimaryKey, B>(Some(id), contents)
            .await
    }

    /// Stores the contents of `doc`, if the stored document still has its revision. On success
    /// `doc` has the new header.
    ///
    /// # Errors
    ///
    /// [`Error::DocumentConflict`](crate::Error::DocumentConflict), [`Error::DocumentNotFound`](crate::Error::DocumentNotFound), [`Error::UniqueKeyViolation`](crate::Error::UniqueKeyViolation).
    pub async fn update<D: Document<Cl> + Send + Sync>(&self, doc: &mut D) -> Result<()> {
        self.connection.update::<Cl, D>(doc).await
    }

    /// Stores `doc` without checking the stored revision. On success `doc` has the new header.
    ///
    /// # Errors
    ///
    /// [`Error::UniqueKeyViolation`](crate::Error::UniqueKeyViolation).
    pub async fn overwrite<D: Document<Cl> + Send + Sync>(&self, doc: &mut D) -> Result<()> {
        let contents = doc.bytes()?;
        let header = self
            .connection
            .overwrite::<Cl, DocumentId>(doc.id(), contents)
            .await?;
        doc.set_collection_header(header)
    }

    /// Returns the document stored under `id`, if there is one.
    ///
    /// # Errors
    ///
    /// [`Error::Other`](crate::Error::Other) of origin `key serialization`, [`Error::CollectionNotFound`](crate::Error::CollectionNotFound).
    pub async fn get<PrimaryKey: KeyEncoding<Cl::PrimaryKey> + ?Sized>(
        &self,
        id: &PrimaryKey,
    ) -> Result<Option<OwnedDocument>> {
        self.connection.get::<Cl, PrimaryKey>(id).await
    }

    /// Returns the documents stored under `ids`, in the order of their ids; absent ones are
    /// skipped.
    ///
    /// # Errors
    ///
    /// [`Error::Other`](crate::Error::Other) of origin `key serialization`, [`Error::CollectionNotFound`](crate::Error::CollectionNotFound).
    pub async fn get_multiple<'id, DocumentIds, PrimaryKey, I>(
        &self,
        ids: DocumentIds,
    ) -> Result<Vec<OwnedDocument>>
    where
        DocumentIds: IntoIterator<Item = &'id PrimaryKey, IntoIter = I> + Send + Sync,
        I: Iterator<Item = &'id PrimaryKey> + Send + Sync,
        PrimaryKey: KeyEncoding<Cl::PrimaryKey> + 'id + ?Sized,
    {
        self.connection
            .get_multiple::<Cl, PrimaryKey, DocumentIds, I>(ids)
            .await
    }

    /// Lists the documents with ids in `ids`.
    #[only(async)]
    pub fn list<PrimaryKey, R>(&'a self, ids: R) -> AsyncList<'a, Cn, Cl, PrimaryKey>
    where
        R: Into<RangeRef<'a, Cl::PrimaryKey, PrimaryKey>>,
        PrimaryKey: KeyEncoding<Cl::PrimaryKey> + PartialEq + ?Sized + 'a,
        Cl::PrimaryKey: Borrow<PrimaryKey> + PartialEq<PrimaryKey>,
    {
        AsyncList::new(self.connection, ids.into())
    }

    /// Lists the documents with ids in `ids`, a range of borrowed ids.
    #[only(blocking)]
    pub fn list<PrimaryKey, R>(&'a self, ids: R) -> List<'a, Cn, Cl, PrimaryKey>
    where
        R: Into<Range<&'a PrimaryKey>>,
        PrimaryKey: KeyEncoding<Cl::PrimaryKey> + PartialEq + 'a + ?Sized,
        Cl::PrimaryKey: Borrow<PrimaryKey> + PartialEq<PrimaryKey>,
    {
        List::new(self.connection, RangeRef::borrowed(ids.into()))
    }

    /// Lists the documents with ids that start with `prefix`.
    pub fn list_with_prefix<PrimaryKey>(
        &'a self,
        prefix: &'a PrimaryKey,
    ) -> AsyncList<'a, Cn, Cl, PrimaryKey>
    where
        PrimaryKey:
            IntoPrefixRange<'a, Cl::PrimaryKey> + KeyEncoding<Cl::PrimaryKey> + PartialEq + ?Sized,
        Cl::PrimaryKey: Borrow<PrimaryKey> + PartialEq<PrimaryKey>,
    {
        AsyncList::with_prefix(self.connection, prefix)
    }

    /// Lists all documents.
    pub fn all(&'a self) -> AsyncList<'a, Cn, Cl, Cl::PrimaryKey> {
        AsyncList::new(self.connection, RangeRef::from(..))
    }

    /// Deletes the document, if it still has the revision of `doc`.
    ///
    /// # Errors
    ///
    /// [`Error::DocumentConflict`](crate::Error::DocumentConflict), [`Error::DocumentNotFound`](crate::Error::DocumentNotFound).
    pub async fn delete<H: HasHeader + Send + Sync>(&self, doc: &H) -> Result<()> {
        self.connection.delete::<Cl, H>(doc).await
    }
}
