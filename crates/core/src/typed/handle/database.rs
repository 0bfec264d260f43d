//! The one implementation of the public database API (documents, views, key-value store and pub/sub) that embedded and
//! remote connections share. It turns each method call into a `Request` value for the connection to execute.

use std::sync::Arc;

#[cfg(feature = "async")]
use async_trait::async_trait;
use bonsaidb_collections::IteratorExt;
use bonsaidb_macros::twin;

#[cfg(feature = "async")]
use crate::request::AsyncService;
use crate::request::change::Executed;
use crate::request::change::{Change, ChangeRequest, Subject};
use crate::request::keyvalue::{AppliedWithKeys, KeyOperation, KeyRange, KeyTransaction, Output};
use crate::request::limits::LIST_TRANSACTIONS_DEFAULT_RESULT_COUNT;
#[cfg(feature = "async")]
use crate::request::page::AsyncPages;
use crate::request::page::{Page, Pages, Selection};
use crate::request::query::{GroupLevel, ViewQuery};
use crate::request::write::{Applied, OperationResult, Transaction, Write};
use crate::request::{CompactionTarget, PAGE_BYTES, Request, Response, Service};
#[cfg(feature = "async")]
use crate::typed::connection::erased::AsyncOuter;
use crate::typed::connection::erased::Outer;
use crate::typed::connection::{
    AccessPolicy, Connection, HasSchema, HasSession, LowLevelConnection, Range, SerializedQueryKey,
    Sort, StorageConnection,
};
#[cfg(feature = "async")]
use crate::typed::connection::{AsyncConnection, AsyncLowLevelConnection, AsyncStorageConnection};
use crate::typed::document::{DocumentId, Header, OwnedDocument};
#[cfg(feature = "async")]
use crate::typed::keyvalue::AsyncKeyValue;
use crate::typed::keyvalue::KeyValue;
#[cfg(feature = "async")]
use crate::typed::pubsub::{AsyncPubSub, AsyncSubscriber};
use crate::typed::pubsub::{PubSub, Subscriber};
use crate::typed::schema::view::map::{
    MappedSerializedDocuments, MappedSerializedValue, Serialized,
};
use crate::typed::schema::{CollectionName, ViewName};
use crate::typed::transaction::beside::check_write;
use crate::{Error, Result};

/// A service that belongs to a storage. It is an [`AsyncConnection`].
#[twin(optional)]
pub trait AsyncDatabaseHandle: AsyncService + HasSchema + HasSession + Sized {
    /// The handle of the storage.
    type Parent: AsyncStorageConnection<Database = Self>;

    /// Returns the storage, with the same session.
    fn parent(&self) -> Self::Parent;

    /// Waits without blocking a thread.
    #[only(async)]
    fn sleep(&self, time: std::time::Duration) -> impl Future<Output = ()> + Send;

    /// Returns itself, if it is the handle of a transaction.
    ///
    /// # Errors
    ///
    /// The error that has ended its attempt.
    fn transaction(&self) -> Result<Option<AsyncOuter<'_>>> {
        Ok(None)
    }
}

/// A service that has subscribers. It is an [`AsyncPubSub`].
#[twin(optional)]
#[async_trait]
pub trait AsyncPubSubHandle: AsyncService {
    /// The type of its subscribers.
    type Subscription: AsyncSubscriber;

    /// Returns a subscriber without topics.
    ///
    /// # Errors
    ///
    /// [`Error::PermissionDenied`](crate::Error::PermissionDenied).
    async fn subscription(&self) -> Result<Self::Subscription>;
}

#[twin(optional)]
#[async_trait]
#[diagnostic::do_not_recommend]
impl<S: AsyncService + HasSchema + HasSession> AsyncLowLevelConnection for S {
    async fn apply_transaction(&self, transaction: Transaction) -> Result<Vec<OperationResult>> {
        check_write(|| self.identity())?;
        let response = self.call(Request::write(transaction)).await?;
        Ok(response.into_applied()?.documents)
    }

    async fn get_from_collection(
        &self,
        id: DocumentId,
        collection: &CollectionName,
    ) -> Result<Option<OwnedDocument>> {
        let request = Request::Get(collection.clone(), id);
        self.call(request).await?.try_into()
    }

    async fn get_multiple_from_collection(
        &self,
        ids: &[DocumentId],
        collection: &CollectionName,
    ) -> Result<Vec<OwnedDocument>> {
        let request = Request::GetMultiple(collection.clone(), ids.to_vec());
        self.call(request).await?.try_into()
    }

    async fn list_from_collection(
        &self,
        ids: Range<DocumentId>,
        order: Sort,
        limit: Option<u32>,
        collection: &CollectionName,
    ) -> Result<Vec<OwnedDocument>> {
        let selection = Selection::documents(collection, ids, order, limit, true);
        Page::try_from(self.call(Request::Select(selection)).await?)?.into_documents()
    }

    async fn list_headers_from_collection(
        &self,
        ids: Range<DocumentId>,
        order: Sort,
        limit: Option<u32>,
        collection: &CollectionName,
    ) -> Result<Vec<Header>> {
        let selection = Selection::documents(collection, ids, order, limit, false);
        Ok(Page::try_from(self.call(Request::Select(selection)).await?)?.into_headers())
    }

    async fn query_by_name(
        &self,
        view: &ViewName,
        key: Option<SerializedQueryKey>,
        order: Sort,
        limit: Option<u32>,
        policy: AccessPolicy,
    ) -> Result<Vec<Serialized>> {
        let selection = ViewQuery::new(view, key, policy).select(order, limit, false);
        Ok(Page::try_from(self.call(Request::Select(selection)).await?)?.mappings)
    }

    async fn query_by_name_with_docs(
        &self,
        view: &ViewName,
        key: Option<SerializedQueryKey>,
        order: Sort,
        limit: Option<u32>,
        policy: AccessPolicy,
    ) -> Result<MappedSerializedDocuments> {
        let selection = ViewQuery::new(view, key, policy).select(order, limit, true);
        Page::try_from(self.call(Request::Select(selection)).await?)?.try_into()
    }

    async fn reduce_by_name(
        &self,
        view: &ViewName,
        key: Option<SerializedQueryKey>,
        policy: AccessPolicy,
    ) -> Result<Vec<u8>> {
        let query = ViewQuery::new(view, key, policy);
        MappedSerializedValue::total(self.reduce_selected(query, GroupLevel::None).await?)
    }

    async fn reduce_grouped_by_name(
        &self,
        view: &ViewName,
        key: Option<SerializedQueryKey>,
        policy: AccessPolicy,
    ) -> Result<Vec<MappedSerializedValue>> {
        self.reduce_selected(ViewQuery::new(view, key, policy), GroupLevel::Key)
            .await
    }

    async fn delete_docs_by_name(
        &self,
        view: &ViewName,
        key: Option<SerializedQueryKey>,
        policy: AccessPolicy,
    ) -> Result<u64> {
        self.delete_selected(ViewQuery::new(view, key, policy))
            .await
    }

    async fn reduce_selected(
        &self,
        query: ViewQuery,
        level: GroupLevel,
    ) -> Result<Vec<MappedSerializedValue>> {
        self.call(Request::Reduce(query, level)).await?.try_into()
    }

    async fn delete_selected(&self, query: ViewQuery) -> Result<u64> {
        check_write(|| self.identity())?;
        let request = Request::Write(Write::delete_selected(query));
        Ok(self.call(request).await?.into_applied()?.count())
    }

    async fn count_from_collection(
        &self,
        ids: Range<DocumentId>,
        collection: &CollectionName,
    ) -> Result<u64> {
        self.call(Request::count(collection, &ids))
            .await?
            .into_count()
    }

    async fn compact_collection_by_name(&self, collection: CollectionName) -> Result<()> {
        let request = Request::Compact(CompactionTarget::Collection(collection));
        self.call(request).await?.try_into()
    }

    async fn execute_request(&self, request: Request) -> Result<Response> {
        if request.changes_data() {
            check_write(|| self.identity())?;
        }
        self.call(request).await
    }

    fn database_identity(&self) -> Option<u64> {
        self.identity()
    }

    fn clone_connection(&self) -> Option<Arc<Self>> {
        self.clone_handle().map(Arc::new)
    }

    async fn read_in_pages(&self, selection: Selection) -> Result<Box<dyn AsyncPages>> {
        self.scan(selection, PAGE_BYTES).await
    }
}

#[twin(optional)]
#[async_trait]
#[diagnostic::do_not_recommend]
impl<S: AsyncDatabaseHandle> AsyncConnection for S {
    type Storage = S::Parent;

    fn storage(&self) -> Self::Storage {
        self.parent()
    }

    async fn list_executed_transactions(
        &self,
        starting_id: Option<u64>,
        result_limit: Option<u32>,
    ) -> Result<Vec<Executed>> {
        let mut request = ChangeRequest::new(Subject::Transactions {
            collection: None,
            limit: result_limit.unwrap_or(LIST_TRANSACTIONS_DEFAULT_RESULT_COUNT),
        });
        request.after = starting_id.and_then(|id| id.checked_sub(1));
        // Any id is a valid start, so a discontinuity is no error.
        Ok(Change::try_from(self.call(request.into()).await?)?.executed)
    }

    async fn last_transaction_id(&self) -> Result<Option<u64>> {
        let request = ChangeRequest::new(Subject::Database);
        let newest = Change::try_from(self.call(request.into()).await?)?.position;
        Ok((newest > 0).then_some(newest))
    }

    async fn count_shards(&self) -> Result<u16> {
        self.call(Request::CountShards).await?.try_into()
    }

    #[only(async)]
    async fn pause_before_retry(&self, time: std::time::Duration) {
        self.sleep(time).await;
    }

    fn as_transaction(&self) -> Result<Option<AsyncOuter<'_>>> {
        self.transaction()
    }

    async fn compact(&self) -> Result<()> {
        let request = Request::Compact(CompactionTarget::Database);
        self.call(request).await?.try_into()
    }

    async fn compact_key_value_store(&self) -> Result<()> {
        let request = Request::Compact(CompactionTarget::KeyValue);
        self.call(request).await?.try_into()
    }
}

#[twin(optional)]
#[async_trait]
#[diagnostic::do_not_recommend]
impl<S: AsyncService> AsyncKeyValue for S {
    async fn execute_key_operation(&self, op: KeyOperation) -> Result<Output> {
        if op.command.is_read() {
            let response = self.call(Request::GetKey(op.namespace, op.key)).await?;
            return Ok(Output::Value(response.try_into()?));
        }
        check_write(|| self.identity())?;
        let outputs = self.call(Request::write(op)).await?.into_applied()?.keys;
        outputs
            .into_last()
            .ok_or_else(|| Error::protocol("the response does not belong to the operation"))
    }

    async fn execute_key_transaction(&self, keys: KeyTransaction) -> Result<Option<Vec<Output>>> {
        if !keys.operations.iter().all(|one| one.command.is_read()) {
            check_write(|| self.identity())?;
        }
        let applied = Option::<Applied>::try_from(self.call(Request::write(keys)).await?)?;
        Ok(applied.map(|applied| applied.keys.into_vec()))
    }

    async fn apply_transaction_with_keys(
        &self,
        transaction: Transaction,
        keys: KeyTransaction,
    ) -> Result<Option<AppliedWithKeys>> {
        check_write(|| self.identity())?;
        let request = Request::Write(Write::with_keys(transaction, keys));
        let applied = Option::<Applied>::try_from(self.call(request).await?)?;
        Ok(applied.map(|Applied { documents, keys }| AppliedWithKeys {
            documents,
            keys: keys.into_vec(),
        }))
    }

    async fn list_keys_in(&self, range: KeyRange) -> Result<Vec<String>> {
        self.call(Request::ListKeys(range)).await?.try_into()
    }
}

#[twin(optional)]
#[async_trait]
#[diagnostic::do_not_recommend]
impl<S: AsyncPubSubHandle> AsyncPubSub for S {
    type Subscriber = S::Subscription;

    async fn create_subscriber(&self) -> Result<Self::Subscriber> {
        self.subscription().await
    }

    async fn publish_bytes(&self, topic: Vec<u8>, payload: Vec<u8>) -> Result<()> {
        let request = Request::Publish(vec![topic], payload.into());
        self.call(request).await?.try_into()
    }

    async fn publish_bytes_to_all(
        &self,
        topics: impl IntoIterator<Item = Vec<u8>> + Send,
        payload: Vec<u8>,
    ) -> Result<()> {
        let request = Request::Publish(topics.into_iter().collect_vec(), payload.into());
        self.call(request).await?.try_into()
    }
}
