//! The low-level connection trait: transactions, document reads and view queries on names and bytes, which embedded and
//! remote databases implement. Also the typed methods built on them.

use std::borrow::Borrow;
use std::sync::Arc;

use arc_bytes::serde::Bytes;
#[cfg(feature = "async")]
use async_trait::async_trait;
use bonsaidb_collections::IteratorExt;
use bonsaidb_macros::twin;

use crate::catalog::other_types::typed_name;
#[cfg(feature = "async")]
use crate::request::page::AsyncPages;
use crate::request::page::{Pages, Selection};
use crate::request::query::{GroupLevel, ViewQuery};
use crate::request::write::{OperationResult, Transaction};
use crate::request::{Request, Response};
use crate::typed::connection::{
    AccessPolicy, HasSchema, HasSession, QueryKey, Range, RangeRef, SerializedQueryKey, Sort,
    unpaged,
};
use crate::typed::document::{
    CollectionDocument, CollectionHeader, Document, DocumentId, HasHeader, Header, OwnedDocument,
};
use crate::typed::schema;
use crate::typed::schema::view::map::{
    MappedDocuments, MappedSerializedDocuments, MappedSerializedValue, MappedValue, Serialized,
    ViewMappings, decoded_value,
};
use crate::typed::schema::{CollectionName, SerializedCollection, SerializedView, ViewName};
use crate::value::key::KeyEncoding;
use crate::{Error, Result};

/// The reduced value of each key.
pub type GroupedReductions<V> =
    Vec<MappedValue<<V as schema::View>::Key, <V as schema::View>::Value>>;

/// Returns the error of a live query or a change feed whose connection has no clone.
pub(crate) fn cannot_watch() -> Error {
    Error::unsupported(
        "`watch` and `changes` cannot be part of `transact`, and need the handle of a database: \
         call them on that handle",
    )
}

/// Operations of a database by id, name and bytes, and typed ones built on them.
///
/// The builders of [`AsyncConnection`](crate::connection::AsyncConnection) are more convenient.
///
/// @async Its methods are async; the blocking form is [`LowLevelConnection`].
/// @blocking The asynchronous form is [`AsyncLowLevelConnection`].
#[twin(optional, strip(Send, Sync))]
#[async_trait]
#[diagnostic::on_unimplemented(note = "an async connection takes the methods that end in \
                                       `_async`, such as `find_async`; a blocking one takes \
                                       those without, such as `find`")]
pub trait AsyncLowLevelConnection: HasSchema + HasSession + Send + Sync {
    /// Executes every operation of `transaction`, or none, and returns one result per operation.
    ///
    /// # Errors
    ///
    /// The error of the first operation that failed: [`Error::DocumentConflict`],
    /// [`Error::DocumentNotFound`], [`Error::UniqueKeyViolation`], [`Error::DocumentPush`],
    /// [`Error::CollectionNotFound`], [`Error::PermissionDenied`].
    async fn apply_transaction(&self, transaction: Transaction) -> Result<Vec<OperationResult>>;

    /// Returns the document `id` of `collection`, if there is one.
    ///
    /// # Errors
    ///
    /// [`Error::CollectionNotFound`], [`Error::PermissionDenied`].
    async fn get_from_collection(
        &self,
        id: DocumentId,
        collection: &CollectionName,
    ) -> Result<Option<OwnedDocument>>;

    /// Returns the documents `ids` of `collection` in the order of their ids; absent ones are
    /// skipped.
    ///
    /// # Errors
    ///
    /// [`Error::CollectionNotFound`], [`Error::PermissionDenied`].
    async fn get_multiple_from_collection(
        &self,
        ids: &[DocumentId],
        collection: &CollectionName,
    ) -> Result<Vec<OwnedDocument>>;

    /// Returns the documents of `collection` with ids in `ids`.
    ///
    /// # Errors
    ///
    /// [`Error::CollectionNotFound`], [`Error::PermissionDenied`].
    async fn list_from_collection(
        &self,
        ids: Range<DocumentId>,
        order: Sort,
        limit: Option<u32>,
        collection: &CollectionName,
    ) -> Result<Vec<OwnedDocument>>;

    /// Returns the headers of the documents of `collection` with ids in `ids`.
    ///
    /// # Errors
    ///
    /// [`Error::CollectionNotFound`], [`Error::PermissionDenied`].
    async fn list_headers_from_collection(
        &self,
        ids: Range<DocumentId>,
        order: Sort,
        limit: Option<u32>,
        collection: &CollectionName,
    ) -> Result<Vec<Header>>;

    /// Returns the number of documents of `collection` with ids in `ids`.
    ///
    /// # Errors
    ///
    /// [`Error::CollectionNotFound`], [`Error::PermissionDenied`].
    async fn count_from_collection(
        &self,
        ids: Range<DocumentId>,
        collection: &CollectionName,
    ) -> Result<u64>;

    /// Reclaims unused space of `collection`.
    ///
    /// # Errors
    ///
    /// [`Error::CollectionNotFound`], [`Error::PermissionDenied`].
    async fn compact_collection_by_name(&self, collection: CollectionName) -> Result<()>;

    /// Returns the mappings of `view` that match `key`; `None` matches all.
    ///
    /// # Errors
    ///
    /// [`Error::ViewNotFound`], [`Error::IncompleteView`], [`Error::PermissionDenied`], and any error of the view's map
    /// function.
    async fn query_by_name(
        &self,
        view: &ViewName,
        key: Option<SerializedQueryKey>,
        order: Sort,
        limit: Option<u32>,
        access_policy: AccessPolicy,
    ) -> Result<Vec<Serialized>>;

    /// Returns the mappings of `view` that match `key`, and their documents, from one snapshot. Requires the permission
    /// to get each document.
    ///
    /// # Errors
    ///
    /// The errors of [`query_by_name`](Self::query_by_name).
    async fn query_by_name_with_docs(
        &self,
        view: &ViewName,
        key: Option<SerializedQueryKey>,
        order: Sort,
        limit: Option<u32>,
        access_policy: AccessPolicy,
    ) -> Result<MappedSerializedDocuments>;

    /// Returns the serialized reduced value of the mappings of `view` that match `key`.
    ///
    /// # Errors
    ///
    /// The errors of [`query_by_name`](Self::query_by_name), [`Error::ReduceUnimplemented`].
    async fn reduce_by_name(
        &self,
        view: &ViewName,
        key: Option<SerializedQueryKey>,
        access_policy: AccessPolicy,
    ) -> Result<Vec<u8>>;

    /// Returns the serialized reduced value of each key of `view` that matches `key`.
    ///
    /// # Errors
    ///
    /// The errors of [`query_by_name`](Self::query_by_name), [`Error::ReduceUnimplemented`].
    async fn reduce_grouped_by_name(
        &self,
        view: &ViewName,
        key: Option<SerializedQueryKey>,
        access_policy: AccessPolicy,
    ) -> Result<Vec<MappedSerializedValue>>;

    /// Deletes the documents of the mappings of `view` that match `key`, in one transaction, and
    /// returns how many. Each must be allowed to be deleted.
    ///
    /// # Errors
    ///
    /// The errors of [`query_by_name`](Self::query_by_name).
    async fn delete_docs_by_name(
        &self,
        view: &ViewName,
        key: Option<SerializedQueryKey>,
        access_policy: AccessPolicy,
    ) -> Result<u64>;

    /// Returns the serialized reduced value of each group of the mappings that `query` selects, in its order.
    ///
    /// With groups, the limit counts them. Without, a limit or a token makes the time linear in the mappings, and the permission to
    /// query the view is also required.
    ///
    /// # Errors
    ///
    /// The errors of [`reduce_by_name`](Self::reduce_by_name); [`Error::InvalidRequest`] for groups after a token.
    #[doc(hidden)]
    async fn reduce_selected(
        &self,
        query: ViewQuery,
        level: GroupLevel,
    ) -> Result<Vec<MappedSerializedValue>> {
        if let GroupLevel::FirstFields(_) = level {
            let request = Request::Reduce(query, level);
            return self.execute_request(request).await?.try_into();
        }
        query.expect_keys_only()?;
        let (view, key, policy) = (&query.view, query.key, query.access_policy);
        if level == GroupLevel::None {
            let value = self.reduce_by_name(view, key, policy).await?;
            return Ok(MappedSerializedValue::ungrouped(value));
        }
        let mut groups = self.reduce_grouped_by_name(view, key, policy).await?;
        if matches!(query.order, Sort::Descending) {
            groups.reverse();
        }
        Ok(groups)
    }

    /// Deletes the documents of the mappings that `query` selects, in one transaction, and returns how many.
    ///
    /// # Errors
    ///
    /// The errors of [`delete_docs_by_name`](Self::delete_docs_by_name).
    #[doc(hidden)]
    async fn delete_selected(&self, query: ViewQuery) -> Result<u64> {
        query.expect_keys_only()?;
        self.delete_docs_by_name(&query.view, query.key, query.access_policy)
            .await
    }

    /// Returns documents or mappings in pages, all from one snapshot. Streams are built on this.
    ///
    /// The default reads everything at once, with the methods above. A wrapper should forward this method, so that only
    /// one page is in memory.
    ///
    /// # Errors
    ///
    /// The errors of the list or query. They may come with the first page.
    #[doc(hidden)]
    async fn read_in_pages(&self, selection: Selection) -> Result<Box<dyn AsyncPages>> {
        unpaged::read_unpaged_async(self, selection).await
    }

    /// Executes a request. Queries by filter and closures are built on this, so a wrapper must forward it to support them.
    #[doc(hidden)]
    async fn execute_request(&self, request: Request) -> Result<Response> {
        Err(Error::unsupported(format_args!(
            "this connection does not support `{}`: its type must forward `execute_request`",
            request.name()
        )))
    }

    /// Returns a number that all handles of the database have in common.
    #[doc(hidden)]
    fn database_identity(&self) -> Option<u64> {
        None
    }

    /// Returns a clone for a live query or a change feed to own. Without one, these fail.
    #[doc(hidden)]
    fn clone_connection(&self) -> Option<Arc<Self>> {
        None
    }

    /// Stores `contents` as a new document of `C`; without an `id` the next free one is assigned.
    ///
    /// # Errors
    ///
    /// [`Error::DocumentConflict`] if the id is taken, [`Error::DocumentPush`] if none can be
    /// assigned, [`Error::UniqueKeyViolation`].
    async fn insert<C, PrimaryKey, B>(
        &self,
        id: Option<&PrimaryKey>,
        contents: B,
    ) -> Result<CollectionHeader<C::PrimaryKey>>
    where
        C: schema::Collection,
        PrimaryKey: KeyEncoding<C::PrimaryKey> + Send + ?Sized,
        B: Into<Bytes> + Send,
    {
        let id = id
            .map(DocumentId::new::<C::PrimaryKey, PrimaryKey>)
            .transpose()?;
        let insert = Transaction::insert(typed_name::<C>(), id, contents);
        updated_header(self.apply_transaction(insert).await?)?.try_into()
    }

    /// Stores the contents of `doc`, if the stored document still has its revision. On success
    /// `doc` has the new header.
    ///
    /// # Errors
    ///
    /// [`Error::DocumentConflict`], [`Error::DocumentNotFound`], [`Error::UniqueKeyViolation`].
    async fn update<C: schema::Collection, D: Document<C> + Send + Sync>(
        &self,
        doc: &mut D,
    ) -> Result<()> {
        let update =
            Transaction::update(typed_name::<C>(), doc.header().into_header()?, doc.bytes()?);
        doc.set_header(updated_header(self.apply_transaction(update).await?)?)
    }

    /// Stores `contents` under `id`, replacing any existing document.
    ///
    /// # Errors
    ///
    /// [`Error::UniqueKeyViolation`].
    async fn overwrite<C, PrimaryKey>(
        &self,
        id: &PrimaryKey,
        contents: Vec<u8>,
    ) -> Result<CollectionHeader<C::PrimaryKey>>
    where
        C: schema::Collection,
        PrimaryKey: KeyEncoding<C::PrimaryKey> + ?Sized,
    {
        let overwrite = Transaction::overwrite(
            typed_name::<C>(),
            DocumentId::new::<C::PrimaryKey, PrimaryKey>(id)?,
            contents,
        );
        updated_header(self.apply_transaction(overwrite).await?)?.try_into()
    }

    /// Returns the document of `C` stored under `id`, if there is one.
    ///
    /// # Errors
    ///
    /// [`Error::Other`] of origin `key serialization`, [`Error::CollectionNotFound`].
    async fn get<C, PrimaryKey>(&self, id: &PrimaryKey) -> Result<Option<OwnedDocument>>
    where
        C: schema::Collection,
        PrimaryKey: KeyEncoding<C::PrimaryKey> + ?Sized,
    {
        let id = DocumentId::new::<C::PrimaryKey, PrimaryKey>(id)?;
        self.get_from_collection(id, &typed_name::<C>()).await
    }

    /// Returns the documents of `C` stored under `ids` in the order of their ids; absent ones are
    /// skipped.
    ///
    /// # Errors
    ///
    /// [`Error::Other`] of origin `key serialization`, [`Error::CollectionNotFound`].
    async fn get_multiple<'id, C, PrimaryKey, DocumentIds, I>(
        &self,
        ids: DocumentIds,
    ) -> Result<Vec<OwnedDocument>>
    where
        C: schema::Collection,
        DocumentIds: IntoIterator<Item = &'id PrimaryKey, IntoIter = I> + Send + Sync,
        I: Iterator<Item = &'id PrimaryKey> + Send + Sync,
        PrimaryKey: KeyEncoding<C::PrimaryKey> + 'id + ?Sized,
    {
        let ids = ids
            .into_iter()
            .map(DocumentId::new::<C::PrimaryKey, PrimaryKey>)
            .try_collect_vec()?;
        self.get_multiple_from_collection(&ids, &typed_name::<C>())
            .await
    }

    /// Returns the documents of `C` with ids in `ids`.
    ///
    /// # Errors
    ///
    /// [`Error::Other`] of origin `key serialization`, [`Error::CollectionNotFound`].
    async fn list<'id, C, R, PrimaryKey>(
        &self,
        ids: R,
        order: Sort,
        limit: Option<u32>,
    ) -> Result<Vec<OwnedDocument>>
    where
        C: schema::Collection,
        R: Into<RangeRef<'id, C::PrimaryKey, PrimaryKey>> + Send,
        PrimaryKey: KeyEncoding<C::PrimaryKey> + PartialEq + 'id + ?Sized,
        C::PrimaryKey: Borrow<PrimaryKey> + PartialEq<PrimaryKey>,
    {
        let ids = ids.into().map_result(DocumentId::new)?;
        self.list_from_collection(ids, order, limit, &typed_name::<C>())
            .await
    }

    /// Returns the headers of the documents of `C` with ids in `ids`.
    ///
    /// # Errors
    ///
    /// [`Error::Other`] of origin `key serialization`, [`Error::CollectionNotFound`].
    async fn list_headers<'id, C, R, PrimaryKey>(
        &self,
        ids: R,
        order: Sort,
        limit: Option<u32>,
    ) -> Result<Vec<Header>>
    where
        C: schema::Collection,
        R: Into<RangeRef<'id, C::PrimaryKey, PrimaryKey>> + Send,
        PrimaryKey: KeyEncoding<C::PrimaryKey> + PartialEq + 'id + ?Sized,
        C::PrimaryKey: Borrow<PrimaryKey> + PartialEq<PrimaryKey>,
    {
        let ids = ids.into().map_result(DocumentId::new)?;
        self.list_headers_from_collection(ids, order, limit, &typed_name::<C>())
            .await
    }

    /// Returns the number of documents of `C` with ids in `ids`.
    ///
    /// # Errors
    ///
    /// [`Error::Other`] of origin `key serialization`, [`Error::CollectionNotFound`].
    async fn count<'id, C, R, PrimaryKey>(&self, ids: R) -> Result<u64>
    where
        C: schema::Collection,
        R: Into<RangeRef<'id, C::PrimaryKey, PrimaryKey>> + Send,
        PrimaryKey: KeyEncoding<C::PrimaryKey> + PartialEq + 'id + ?Sized,
        C::PrimaryKey: Borrow<PrimaryKey> + PartialEq<PrimaryKey>,
    {
        let ids = ids.into().map_result(DocumentId::new)?;
        self.count_from_collection(ids, &typed_name::<C>()).await
    }

    /// Deletes the document, if it still has the revision of `doc`.
    ///
    /// # Errors
    ///
    /// [`Error::DocumentConflict`], [`Error::DocumentNotFound`].
    async fn delete<C: schema::Collection, H: HasHeader + Send + Sync>(
        &self,
        doc: &H,
    ) -> Result<()> {
        let delete = Transaction::delete(typed_name::<C>(), doc.header()?);
        match self.apply_transaction(delete).await?.as_slice() {
            [OperationResult::DocumentDeleted { .. }] => Ok(()),
            _ => Err(unexpected_results()),
        }
    }

    /// Returns the mappings of `V` that match `key`; `None` matches all.
    ///
    /// # Errors
    ///
    /// [`Error::ViewNotFound`], and any error of the view's map function.
    async fn query<V: SerializedView, Key>(
        &self,
        key: Option<QueryKey<'_, V::Key, Key>>,
        order: Sort,
        limit: Option<u32>,
        access_policy: AccessPolicy,
    ) -> Result<ViewMappings<V>>
    where
        Key: KeyEncoding<V::Key> + PartialEq + ?Sized,
        V::Key: Borrow<Key> + PartialEq<Key>,
    {
        let view = self.schematic().view::<V>()?.view_name();
        let key = key.map(|key| key.serialized()).transpose()?;
        Serialized::deserialized_mappings::<V>(
            &self
                .query_by_name(&view, key, order, limit, access_policy)
                .await?,
        )
    }

    /// Returns the mappings of `V` that match `key`, and their documents, from one snapshot.
    ///
    /// # Errors
    ///
    /// The errors of [`query`](Self::query).
    async fn query_with_docs<V: SerializedView, Key>(
        &self,
        key: Option<QueryKey<'_, V::Key, Key>>,
        order: Sort,
        limit: Option<u32>,
        access_policy: AccessPolicy,
    ) -> Result<MappedDocuments<OwnedDocument, V>>
    where
        Key: KeyEncoding<V::Key> + PartialEq + ?Sized,
        V::Key: Borrow<Key> + PartialEq<Key>,
    {
        let view = self.schematic().view::<V>()?.view_name();
        let key = key.map(|key| key.serialized()).transpose()?;
        self.query_by_name_with_docs(&view, key, order, limit, access_policy)
            .await?
            .deserialized::<V>()
    }

    /// Returns the mappings of `V` that match `key`, and their deserialized documents, from one snapshot.
    ///
    /// # Errors
    ///
    /// The errors of [`query`](Self::query), [`Error::Other`] of origin `serialization`.
    async fn query_with_collection_docs<V, Key>(
        &self,
        key: Option<QueryKey<'_, V::Key, Key>>,
        order: Sort,
        limit: Option<u32>,
        access_policy: AccessPolicy,
    ) -> Result<MappedDocuments<CollectionDocument<V::Collection>, V>>
    where
        Key: KeyEncoding<V::Key> + PartialEq + ?Sized,
        V: SerializedView,
        V::Key: Borrow<Key> + PartialEq<Key>,
        V::Collection: SerializedCollection,
        <V::Collection as SerializedCollection>::Contents: std::fmt::Debug,
    {
        self.query_with_docs::<V, Key>(key, order, limit, access_policy)
            .await?
            .into_collection_documents()
    }

    /// Returns the reduced value of the mappings of `V` that match `key`.
    ///
    /// # Errors
    ///
    /// The errors of [`query`](Self::query), [`Error::ReduceUnimplemented`].
    async fn reduce<V: SerializedView, Key>(
        &self,
        key: Option<QueryKey<'_, V::Key, Key>>,
        access_policy: AccessPolicy,
    ) -> Result<V::Value>
    where
        Key: KeyEncoding<V::Key> + PartialEq + ?Sized,
        V::Key: Borrow<Key> + PartialEq<Key>,
    {
        let view = self.schematic().view::<V>()?.view_name();
        let key = key.map(|key| key.serialized()).transpose()?;
        decoded_value::<V>(&self.reduce_by_name(&view, key, access_policy).await?)
    }

    /// Returns the reduced value of each key of `V` that matches `key`, ascending.
    ///
    /// # Errors
    ///
    /// The errors of [`query`](Self::query), [`Error::ReduceUnimplemented`].
    async fn reduce_grouped<V: SerializedView, Key>(
        &self,
        key: Option<QueryKey<'_, V::Key, Key>>,
        access_policy: AccessPolicy,
    ) -> Result<GroupedReductions<V>>
    where
        Key: KeyEncoding<V::Key> + PartialEq + ?Sized,
        V::Key: Borrow<Key> + PartialEq<Key>,
    {
        let view = self.schematic().view::<V>()?.view_name();
        let key = key.map(|key| key.serialized()).transpose()?;
        self.reduce_grouped_by_name(&view, key, access_policy)
            .await?
            .iter()
            .map(MappedSerializedValue::deserialized::<V>)
            .try_collect_vec()
    }

    /// Deletes the documents of the mappings of `V` that match `key`, in one transaction, and
    /// returns how many.
    ///
    /// # Errors
    ///
    /// The errors of [`query`](Self::query).
    async fn delete_docs<V: SerializedView, Key>(
        &self,
        key: Option<QueryKey<'_, V::Key, Key>>,
        access_policy: AccessPolicy,
    ) -> Result<u64>
    where
        Key: KeyEncoding<V::Key> + PartialEq + ?Sized,
        V::Key: Borrow<Key> + PartialEq<Key>,
    {
        let view = self.schematic().view::<V>()?.view_name();
        let key = key.map(|key| key.serialized()).transpose()?;
        self.delete_docs_by_name(&view, key, access_policy).await
    }
}

/// The header of the one document a transaction of one operation stored.
pub(crate) fn updated_header(results: Vec<OperationResult>) -> Result<Header> {
    match results.into_iter().next() {
        Some(OperationResult::DocumentUpdated { header, .. }) => Ok(header),
        _ => Err(unexpected_results()),
    }
}

fn unexpected_results() -> Error {
    Error::protocol("the results do not belong to the transaction")
}
