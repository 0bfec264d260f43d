//! Atomic deletions and field updates, by filter and by id, and the start of upserts.

use bonsaidb_collections::IteratorExt;
use bonsaidb_macros::twin;

#[cfg(feature = "async")]
use super::{AsyncFind, AsyncUpsert};
use super::{Find, Upsert};
use crate::catalog::other_types::typed_name;
use crate::request::Request;
use crate::request::write::{
    Modification, Modified, Mutation, Operation, OperationResult, Target, Write,
};
#[cfg(feature = "async")]
use crate::typed::connection::{AsyncConnection, AsyncLowLevelConnection};
use crate::typed::connection::{Connection, LowLevelConnection};
use crate::typed::document::{CollectionDocument, DocumentId};
use crate::typed::field::{FieldUpdate, Root, root};
use crate::typed::schema::{CollectionName, SerializedCollection};
use crate::value::key::KeyEncoding;
use crate::{Error, Result};

#[twin(optional)]
impl<Cn: AsyncLowLevelConnection, C: SerializedCollection + 'static> AsyncFind<'_, Cn, C> {
    /// Deletes the documents that the query selects at the moment of the commit, and returns their number.
    ///
    /// It is one request and one transaction, and obeys the order and the limit.
    ///
    /// # Errors
    ///
    /// Those of the query and of a commit. [`Error::LimitExceeded`] if the transaction would not fit into memory, and
    /// [`Error::Unsupported`] in a sharded database, unless the filter names one id, or ids of one shard.
    /// [`non_atomic`](Self::non_atomic) works in both cases.
    pub async fn delete(self) -> Result<u64> {
        Ok(self.modify(Mutation::Delete, false).await?.count)
    }

    /// Like [`delete`](Self::delete), and returns the deleted documents in the query's order.
    ///
    /// # Errors
    ///
    /// Those of [`delete`](Self::delete). A server cannot foresee that a hand-written `Deserialize` of this program refuses a
    /// document, so that error comes after the commit. To decode first, read and delete in a closure.
    pub async fn delete_returning(self) -> Result<Vec<CollectionDocument<C>>> {
        decode(&self.modify(Mutation::Delete, true).await?)
    }

    /// Updates fields of the documents that the query selects at the moment of the commit, and returns their number.
    ///
    /// # Errors
    ///
    /// Those of [`delete`](Self::delete), and the failure of an update, such as an overflow. Then no document changes.
    pub async fn update(self, changes: impl FnOnce(&Root<C>) -> FieldUpdate<C>) -> Result<u64> {
        Ok(self.modify(mutation(changes), false).await?.count)
    }

    /// Like [`update`](Self::update), and returns the new documents, in the order that the query gave them before.
    ///
    /// # Errors
    ///
    /// Those of [`update`](Self::update) and of [`delete_returning`](Self::delete_returning).
    pub async fn update_returning(
        self,
        changes: impl FnOnce(&Root<C>) -> FieldUpdate<C>,
    ) -> Result<Vec<CollectionDocument<C>>> {
        decode(&self.modify(mutation(changes), true).await?)
    }

    async fn modify(self, mutation: Mutation, returning: bool) -> Result<Modified> {
        let mut modification = Modification::new(Target::Query(self.query), mutation);
        modification.returning = returning;
        modification
            .apply_async(typed_name::<C>(), &*self.connection)
            .await
    }
}

/// The writes that need no earlier read: field updates, deletion by id, and upserts. Every collection implements it.
#[twin(methods, optional)]
#[allow(async_fn_in_trait)] // There is one implementation, so callers see whether its future is `Send`.
pub trait UpdateFields: SerializedCollection + Sized + 'static {
    /// Updates fields of a document where the data is, and returns the new document.
    ///
    /// It is one request, and never conflicts. Concurrent updates of one document share their syncs.
    ///
    /// # Errors
    ///
    /// [`Error::DocumentNotFound`], the failure of the update, such as an overflow, and the errors of a commit.
    async fn update_fields_async(
        id: &(impl KeyEncoding<Self::PrimaryKey> + ?Sized),
        connection: &impl AsyncConnection,
        changes: impl FnOnce(&Root<Self>) -> FieldUpdate<Self>,
    ) -> Result<CollectionDocument<Self>> {
        let mut modification =
            Modification::new(Target::Id(DocumentId::new(id)?), mutation(changes));
        modification.returning = true;
        let modified = modification
            .apply_async(typed_name::<Self>(), connection)
            .await?;
        modified
            .documents
            .first()
            .ok_or_else(unexpected_result)?
            .try_into()
    }

    /// Deletes a document in any revision, and returns whether it existed. It is one request, and never conflicts.
    ///
    /// # Errors
    ///
    /// [`Error::DocumentReferenced`], and the errors of a commit.
    async fn delete_async(
        id: &(impl KeyEncoding<Self::PrimaryKey> + ?Sized),
        connection: &impl AsyncConnection,
    ) -> Result<bool> {
        let id = DocumentId::new(id)?;
        delete_by_id_async(&typed_name::<Self>(), &id, connection).await
    }

    /// Returns the builder that replaces the document with the same id or unique key, and inserts one if there is none.
    ///
    /// A replaced document keeps its id, and the stored fields that this type lacks.
    fn upsert_async<Cn: AsyncConnection>(connection: &Cn) -> AsyncUpsert<'_, Cn, Self> {
        AsyncUpsert::new(connection, true)
    }

    /// Returns the builder that gets the document with the same id or unique key, and inserts one if there is none.
    fn get_or_insert_async<Cn: AsyncConnection>(connection: &Cn) -> AsyncUpsert<'_, Cn, Self> {
        AsyncUpsert::new(connection, false)
    }
}

impl<C: SerializedCollection + 'static> UpdateFields for C {}

#[twin(optional)]
async fn delete_by_id_async(
    collection: &CollectionName,
    id: &DocumentId,
    connection: &impl AsyncLowLevelConnection,
) -> Result<bool> {
    let deletion = Modification::new(Target::Id(id.clone()), Mutation::Delete);
    match deletion.apply_async(collection.clone(), connection).await {
        // The write of a validator may miss another document.
        Err(Error::DocumentNotFound(name, missing)) if name == *collection && *missing == *id => {
            Ok(false)
        }
        modified => Ok(modified?.count > 0),
    }
}

impl Operation {
    /// Updates fields of a document of `C`, whatever its revision is. The transaction fails if it does not exist.
    ///
    /// # Errors
    ///
    /// [`Error::Other`] of origin `key serialization`, [`Error::DocumentIdTooLong`].
    pub fn update_fields<C: SerializedCollection + 'static>(
        id: &(impl KeyEncoding<C::PrimaryKey> + ?Sized),
        changes: impl FnOnce(&Root<C>) -> FieldUpdate<C>,
    ) -> Result<Self> {
        let modification = Modification::new(Target::Id(DocumentId::new(id)?), mutation(changes));
        Ok(Self::modify(typed_name::<C>(), modification))
    }
}

#[twin(methods, optional)]
impl Modification {
    /// Executes the modification as a transaction of its own.
    ///
    /// # Errors
    ///
    /// Those of [`Find::update`].
    pub async fn apply_async(
        self,
        collection: CollectionName,
        connection: &impl AsyncLowLevelConnection,
    ) -> Result<Modified> {
        let transaction = Operation::modify(collection, self).into();
        modified(connection.apply_transaction(transaction).await?)
    }

    /// Checks all permissions and constraints, and returns the result, but commits nothing.
    ///
    /// # Errors
    ///
    /// Those of [`Find::update`].
    pub async fn dry_run_async(
        self,
        collection: CollectionName,
        connection: &impl AsyncLowLevelConnection,
    ) -> Result<Modified> {
        let request = Request::Write(Write {
            dry_run: true,
            ..Operation::modify(collection, self).into()
        });
        let response = connection.execute_request(request).await?;
        modified(response.into_applied()?.documents)
    }
}

fn modified(mut results: Vec<OperationResult>) -> Result<Modified> {
    match results.pop().ok_or_else(unexpected_result)? {
        OperationResult::Modified(modified) => Ok(*modified),
        _ => Ok(Modified {
            count: 1,
            documents: Vec::new(),
        }),
    }
}

pub(super) fn mutation<C: 'static>(changes: impl FnOnce(&Root<C>) -> FieldUpdate<C>) -> Mutation {
    Mutation::Update(changes(root::<C>()).into_update())
}

pub(super) fn decode<C: SerializedCollection>(
    modified: &Modified,
) -> Result<Vec<CollectionDocument<C>>> {
    modified
        .documents
        .iter()
        .map(CollectionDocument::try_from)
        .try_collect_vec()
}

fn unexpected_result() -> Error {
    Error::protocol("the response is not that of a modification")
}
