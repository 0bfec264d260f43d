//! The typed reads and writes of a transaction, by document id.

use std::any::Any;
use std::slice;

use bonsaidb_macros::twin;

#[cfg(feature = "async")]
use super::AsyncTx;
use super::Tx;
use super::lent::{Lent, Read};
use super::workspace::CollectionWorkspace;
use crate::catalog::other_types::typed_name;
use crate::typed::connection::HasSchema;
use crate::typed::document::{CollectionDocument, DocumentId};
use crate::typed::schema::natural_id::{natural_id, serialize_for};
use crate::typed::schema::{CollectionName, SerializedCollection};
use crate::value::key::KeyEncoding;
use crate::{Error, Result};

#[twin(optional)]
#[allow(clippy::needless_pass_by_value)] // Contents move into the database, as with `push_into`.
impl AsyncTx<'_> {
    /// Reads a document. The commit validates its revision, or its absence.
    ///
    /// # Errors
    ///
    /// [`Error::TransactionConflict`], [`Error::CollectionNotFound`], [`Error::PermissionDenied`], and errors of serialization.
    pub async fn get<C: SerializedCollection>(
        &mut self,
        id: &(impl KeyEncoding<C::PrimaryKey> + ?Sized),
    ) -> Result<Option<CollectionDocument<C>>> {
        let id = DocumentId::new(id)?;
        let part = self.loaded(&typed_name::<C>(), &id).await?;
        part.visible(&id)
            .map(CollectionDocument::try_from)
            .transpose()
    }

    /// Reads documents with one request, and returns those that exist in the order of `ids`.
    ///
    /// # Errors
    ///
    /// Those of [`get`](Self::get).
    pub async fn get_multiple<C: SerializedCollection>(
        &mut self,
        ids: &[C::PrimaryKey],
    ) -> Result<Vec<CollectionDocument<C>>> {
        let ids = ids
            .iter()
            .map(DocumentId::new::<C::PrimaryKey, _>)
            .collect::<Result<Vec<_>>>()?;
        let collection = typed_name::<C>();
        self.load(&collection, &ids).await?;
        let part = self.workspace_mut().collection(&collection);
        ids.iter()
            .filter_map(|id| part.visible(id))
            .map(CollectionDocument::try_from)
            .collect()
    }

    /// Returns the contents of a document to change in place. The commit stores what has changed, and keeps the stored fields that
    /// `C` lacks.
    ///
    /// # Errors
    ///
    /// Those of [`get`](Self::get), and [`Error::DocumentNotFound`].
    pub async fn get_mut<C: SerializedCollection<Contents: 'static>>(
        &mut self,
        id: &(impl KeyEncoding<C::PrimaryKey> + ?Sized),
    ) -> Result<&mut C::Contents> {
        let (collection, id) = (typed_name::<C>(), DocumentId::new(id)?);
        let document = self
            .loaded(&collection, &id)
            .await?
            .to_change(&collection, &id)?;
        let contents = Box::new(CollectionDocument::<C>::try_from(document)?.contents);
        let written = C::serialize(&contents)?;
        let is_stored = written[..] == document.contents[..];
        let before = (!is_stored).then(|| {
            let round_trip = |contents: &[u8]| C::serialize(&C::deserialize(contents)?);
            Read::new(self.schematic(), &collection, written, round_trip)
        });
        let serialize = |id: &_, contents: &dyn Any| {
            serialize_for::<C>(id, contents.downcast_ref().ok_or_else(wrong_type)?)
        };
        let lent = self.workspace_mut().lent.insert(Lent {
            collection,
            id,
            contents,
            serialize,
            before,
        });
        lent.contents.downcast_mut().ok_or_else(wrong_type)
    }

    /// Inserts a document under its natural id or a new one, and returns that id, which other documents may refer to at once.
    ///
    /// An attempt that does not commit leaves a gap in the ids.
    ///
    /// # Errors
    ///
    /// Those of [`insert`](Self::insert), and [`Error::DocumentPush`].
    pub async fn push<C: SerializedCollection<Contents = C>>(
        &mut self,
        contents: C,
    ) -> Result<C::PrimaryKey> {
        let (id, bytes) = (natural_id::<C>(&contents)?, C::serialize(&contents)?);
        self.insert_bytes(typed_name::<C>(), id, bytes)
            .await?
            .deserialize()
    }

    /// Inserts a document under `id`.
    ///
    /// # Errors
    ///
    /// Those of [`get`](Self::get), [`Error::DocumentConflict`] if the id is taken, and [`Error::NaturalIdMismatch`].
    pub async fn insert<C: SerializedCollection<Contents = C>>(
        &mut self,
        id: &(impl KeyEncoding<C::PrimaryKey> + ?Sized),
        contents: C,
    ) -> Result<()> {
        let id = DocumentId::new(id)?;
        let bytes = serialize_for::<C>(&id, &contents)?;
        self.insert_bytes(typed_name::<C>(), Some(id), bytes)
            .await
            .map(drop)
    }

    /// Inserts or replaces the document of `id`.
    ///
    /// # Errors
    ///
    /// Those of [`get`](Self::get), and [`Error::NaturalIdMismatch`].
    pub async fn overwrite<C: SerializedCollection<Contents = C>>(
        &mut self,
        id: &(impl KeyEncoding<C::PrimaryKey> + ?Sized),
        contents: C,
    ) -> Result<()> {
        let id = DocumentId::new(id)?;
        let bytes = serialize_for::<C>(&id, &contents)?;
        let collection = typed_name::<C>();
        self.schematic().check_own_type(&collection)?;
        self.loaded(&collection, &id).await?.put(id, bytes);
        Ok(())
    }

    /// Deletes a document, and returns whether it existed.
    ///
    /// # Errors
    ///
    /// Those of [`get`](Self::get).
    pub async fn delete<C: SerializedCollection>(
        &mut self,
        id: &(impl KeyEncoding<C::PrimaryKey> + ?Sized),
    ) -> Result<bool> {
        let id = DocumentId::new(id)?;
        let part = self.loaded(&typed_name::<C>(), &id).await?;
        let existed = part.visible(&id).is_some();
        part.delete(&id);
        Ok(existed)
    }

    async fn insert_bytes(
        &mut self,
        collection: CollectionName,
        id: Option<DocumentId>,
        contents: Vec<u8>,
    ) -> Result<DocumentId> {
        if let Some(id) = &id
            && let Some(taken) = self.loaded(&collection, id).await?.visible(id)
        {
            return Err(Error::DocumentConflict(
                collection,
                Box::new(taken.header.clone()),
            ));
        }
        let id = match id {
            Some(id) => id,
            None => self.new_id(&collection).await?,
        };
        self.workspace_mut()
            .collection(&collection)
            .put(id.clone(), contents);
        Ok(id)
    }

    /// Returns the workspace of a collection, with this document cached.
    async fn loaded(
        &mut self,
        collection: &CollectionName,
        id: &DocumentId,
    ) -> Result<&mut CollectionWorkspace> {
        self.load(collection, slice::from_ref(id)).await?;
        Ok(self.workspace_mut().collection(collection))
    }
}

fn wrong_type() -> Error {
    Error::internal("a transaction holds contents of another type")
}
