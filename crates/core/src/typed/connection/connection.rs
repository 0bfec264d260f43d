//! The connection trait of one database: access to its collections, views and transaction log.

#[cfg(feature = "async")]
use async_trait::async_trait;
use bonsaidb_macros::twin;

use crate::Result;
use crate::request::change::Executed;
#[cfg(feature = "async")]
use crate::typed::connection::erased::AsyncOuter;
use crate::typed::connection::erased::Outer;
#[cfg(feature = "async")]
use crate::typed::connection::{
    AsyncChangeFeed, AsyncCollection, AsyncLowLevelConnection, AsyncStorageConnection, AsyncView,
};
use crate::typed::connection::{
    ChangeFeed, Collection, LowLevelConnection, StorageConnection, View,
};
use crate::typed::schema;
use crate::typed::schema::SerializedView;

/// A connection to one database.
///
/// @async Its methods are async; the blocking form is [`Connection`].
/// @blocking The asynchronous form is [`AsyncConnection`].
/// @blocking ```
/// @blocking use bonsaidb_core::Error;
/// @blocking use bonsaidb_core::connection::Connection;
/// @blocking use bonsaidb_core::document::CollectionDocument;
/// @blocking use bonsaidb_core::schema::SerializedCollection;
/// @blocking
/// @blocking /// Works with embedded and remote databases.
/// @blocking fn newest<C, T>(db: &C) -> Result<Option<CollectionDocument<T>>, Error>
/// @blocking where
/// @blocking     C: Connection,
/// @blocking     T: SerializedCollection,
/// @blocking {
/// @blocking     let documents = T::all(db).descending().limit(1).query()?;
/// @blocking     Ok(documents.into_iter().next())
/// @blocking }
/// @blocking ```
/// @async ```
/// @async use bonsaidb_core::Error;
/// @async use bonsaidb_core::connection::AsyncConnection;
/// @async use bonsaidb_core::document::CollectionDocument;
/// @async use bonsaidb_core::schema::SerializedCollection;
/// @async
/// @async /// Works with embedded and remote databases.
/// @async async fn newest<C, T>(db: &C) -> Result<Option<CollectionDocument<T>>, Error>
/// @async where
/// @async     C: AsyncConnection,
/// @async     T: SerializedCollection + Unpin,
/// @async     T::PrimaryKey: Unpin,
/// @async {
/// @async     let documents = T::all_async(db).descending().limit(1).await?;
/// @async     Ok(documents.into_iter().next())
/// @async }
/// @async ```
#[twin(optional)]
#[async_trait]
pub trait AsyncConnection: AsyncLowLevelConnection + Sized + Send + Sync {
    /// The storage the database belongs to.
    type Storage: AsyncStorageConnection<Database = Self>;

    /// Returns the storage the database belongs to.
    fn storage(&self) -> Self::Storage;

    /// Returns the builder for operations on the collection `C`.
    fn collection<C: schema::Collection>(&self) -> AsyncCollection<'_, Self, C> {
        AsyncCollection::new(self)
    }

    /// Returns the builder for queries of the view `V`.
    fn view<V: SerializedView>(&self) -> AsyncView<'_, Self, V, V::Key> {
        AsyncView::new(self)
    }

    /// Lists executed transactions by ascending id, beginning with `starting_id` itself or the oldest retained one.
    /// Without a limit, at most
    /// [`LIST_TRANSACTIONS_DEFAULT_RESULT_COUNT`](crate::limits::LIST_TRANSACTIONS_DEFAULT_RESULT_COUNT); never more
    /// than [`LIST_TRANSACTIONS_MAX_RESULTS`](crate::limits::LIST_TRANSACTIONS_MAX_RESULTS), and fewer when they
    /// changed very many documents: a response holds about 16 MiB of ids at most. To list all, continue after the last
    /// id until the result is empty.
    ///
    /// Ids have gaps, and any number is a valid `starting_id`. To resume from a saved id, use
    /// [`changes_after`](Self::changes_after), which reports trimmed transactions and those that the database has lost.
    ///
    /// # Errors
    ///
    /// [`Error::PermissionDenied`](crate::Error::PermissionDenied).
    async fn list_executed_transactions(
        &self,
        starting_id: Option<u64>,
        result_limit: Option<u32>,
    ) -> Result<Vec<Executed>>;

    /// Returns the id of the newest transaction, or `None` if there has never been one.
    ///
    /// # Errors
    ///
    /// [`Error::PermissionDenied`](crate::Error::PermissionDenied).
    async fn last_transaction_id(&self) -> Result<Option<u64>>;

    /// Returns the number of shards: 1 unless the database was [created with
    /// more](crate::connection::AsyncStorageConnection::create_sharded_database).
    ///
    /// # Errors
    ///
    /// The errors of the connection.
    async fn count_shards(&self) -> Result<u16> {
        Ok(1)
    }

    /// Waits on the connection's timer, if it has one. This crate has no runtime.
    #[doc(hidden)]
    #[only(async)]
    async fn pause_before_retry(&self, _: std::time::Duration) {}

    /// Returns itself, if it is the handle of a transaction.
    #[doc(hidden)]
    fn as_transaction(&self) -> Result<Option<AsyncOuter<'_>>> {
        Ok(None)
    }

    /// Returns the changes from now on.
    ///
    /// # Errors
    ///
    /// [`Error::PermissionDenied`](crate::Error::PermissionDenied).
    async fn changes(&self) -> Result<AsyncChangeFeed<Self>> {
        let last_id = self.last_transaction_id().await?;
        Ok(self.changes_after(last_id.unwrap_or(0)))
    }

    /// Returns the changes after the transaction with an id, or all of them after 0.
    fn changes_after(&self, id: u64) -> AsyncChangeFeed<Self> {
        AsyncChangeFeed::new(self, id)
    }

    /// Reclaims unused space of the whole database. Reads and writes continue during compaction.
    ///
    /// This frees the space of deleted and replaced documents, and of change records that views have indexed. It keeps
    ///
    /// - the transaction log, up to its configured retention: by default a million transactions and 64 MiB, but up to 1
    ///   GiB of those that are younger than ten minutes;
    /// - the entries of deleted documents in lazy views, until the views are next queried. After a mass deletion, query
    ///   them before compacting.
    ///
    /// Its time and temporary disk space are proportional to the live data.
    ///
    /// # Errors
    ///
    /// [`Error::PermissionDenied`](crate::Error::PermissionDenied).
    async fn compact(&self) -> Result<()>;

    /// Reclaims unused space of one collection.
    ///
    /// # Errors
    ///
    /// [`Error::PermissionDenied`](crate::Error::PermissionDenied), [`Error::CollectionNotFound`](crate::Error::CollectionNotFound).
    async fn compact_collection<C: schema::Collection>(&self) -> Result<()> {
        self.compact_collection_by_name(C::collection_name()).await
    }

    /// Reclaims unused space of the key-value store.
    ///
    /// # Errors
    ///
    /// [`Error::PermissionDenied`](crate::Error::PermissionDenied).
    async fn compact_key_value_store(&self) -> Result<()>;
}
