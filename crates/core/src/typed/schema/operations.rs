//! Convenience methods for transactions: they build insert, update and overwrite operations from Rust values, and
//! commit a transaction on a connection.

use bonsaidb_macros::twin;

use crate::Result;
use crate::catalog::other_types::typed_name;
use crate::request::Request;
use crate::request::write::{Operation, OperationResult, Transaction, Write};
#[cfg(feature = "async")]
use crate::typed::connection::AsyncLowLevelConnection;
use crate::typed::connection::LowLevelConnection;
use crate::typed::document::{CollectionHeader, DocumentId, Header};
use crate::typed::schema::SerializedCollection;
use crate::typed::schema::natural_id::serialize_for;
use crate::value::key::KeyEncoding;

impl Operation {
    /// Inserts a document of `C`. To use its natural id, see [`push_serialized`](Self::push_serialized).
    ///
    /// # Errors
    ///
    /// [`Error::Other`](crate::Error::Other) of origin `serialization` or `key serialization`.
    pub fn insert_serialized<C: SerializedCollection>(
        id: Option<&C::PrimaryKey>,
        contents: &C::Contents,
    ) -> Result<Self> {
        let id = id
            .map(DocumentId::new::<C::PrimaryKey, C::PrimaryKey>)
            .transpose()?;
        let contents = match &id {
            Some(id) => serialize_for::<C>(id, contents)?,
            None => C::serialize(contents)?,
        };
        Ok(Self::insert(typed_name::<C>(), id, contents))
    }

    /// Inserts a document of `C` under its natural id, or the next free one.
    ///
    /// # Errors
    ///
    /// [`Error::Other`](crate::Error::Other) of origin `serialization` or `key serialization`.
    pub fn push_serialized<C: SerializedCollection>(contents: &C::Contents) -> Result<Self> {
        Self::insert_serialized::<C>(C::natural_id(contents).as_ref(), contents)
    }

    /// Replaces the contents of a document of `C`, if it still has the revision of `header`. Stored fields that `C` lacks are kept.
    ///
    /// # Errors
    ///
    /// [`Error::Other`](crate::Error::Other) of origin `serialization` or `key serialization`.
    pub fn update_serialized<C: SerializedCollection>(
        header: CollectionHeader<C::PrimaryKey>,
        contents: &C::Contents,
    ) -> Result<Self> {
        let header = Header::try_from(header)?;
        let contents = serialize_for::<C>(&header.id, contents)?;
        Ok(Self::typed(
            typed_name::<C>(),
            header.id,
            Some(header.revision),
            contents,
        ))
    }

    /// Stores a document of `C` under `id`, and replaces any existing one. Stored fields that `C` lacks are kept.
    ///
    /// # Errors
    ///
    /// [`Error::Other`](crate::Error::Other) of origin `serialization` or `key serialization`.
    pub fn overwrite_serialized<C: SerializedCollection, Key>(
        id: &Key,
        contents: &C::Contents,
    ) -> Result<Self>
    where
        Key: KeyEncoding<C::PrimaryKey> + ?Sized,
    {
        let id = DocumentId::new::<C::PrimaryKey, Key>(id)?;
        let contents = serialize_for::<C>(&id, contents)?;
        Ok(Self::typed(typed_name::<C>(), id, None, contents))
    }
}

#[twin(methods, optional)]
impl Transaction {
    /// Executes every operation, or none, and returns one result per operation in order.
    ///
    /// # Errors
    ///
    /// The error of the first operation that failed: [`Error::DocumentConflict`](crate::Error::DocumentConflict),
    /// [`Error::DocumentNotFound`](crate::Error::DocumentNotFound), [`Error::UniqueKeyViolation`](crate::Error::UniqueKeyViolation), [`Error::DocumentPush`](crate::Error::DocumentPush),
    /// [`Error::CollectionNotFound`](crate::Error::CollectionNotFound), [`Error::PermissionDenied`](crate::Error::PermissionDenied).
    pub async fn apply_async<Connection: AsyncLowLevelConnection>(
        self,
        db: &Connection,
    ) -> Result<Vec<OperationResult>> {
        db.apply_transaction(self).await
    }

    /// Like [`apply`](Self::apply), but stores documents whose `#[references]` have no target yet, for an import in any order.
    ///
    /// Deletions still cascade, clear and restrict. It needs the permission to compact the database, as `verify` does, which lists
    /// the references that remain dangling.
    ///
    /// # Errors
    ///
    /// Those of [`apply`](Self::apply).
    pub async fn apply_without_reference_checks_async(
        self,
        db: &impl AsyncLowLevelConnection,
    ) -> Result<Vec<OperationResult>> {
        let mut write = Write::from(self);
        for Operation { collection, .. } in &write.operations {
            if !write.unchecked_references.contains(collection) {
                write.unchecked_references.push(collection.clone());
            }
        }
        let response = db.execute_request(Request::Write(write)).await?;
        Ok(response.into_applied()?.documents)
    }
}
