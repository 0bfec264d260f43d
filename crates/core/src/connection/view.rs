//! The builder for queries of one view.

mod streams;

use std::borrow::Borrow;

use arc_bytes::serde::Bytes;
use bonsaidb_macros::twin;

use crate::Error;
#[cfg(feature = "async")]
use crate::connection::AsyncLowLevelConnection;
use crate::connection::{
    AccessPolicy, GroupedReductions, LowLevelConnection, MaybeOwned, QueryKey, RangeRef, Sort,
    key_error,
};
use crate::document::{CollectionDocument, OwnedDocument};
use crate::key::{CompositeKey, IntoPrefixRange, KeyEncoding};
use crate::schema::reductions::WithCount;
use crate::schema::view::map::{MappedDocuments, ViewMappings};
use crate::schema::view::map::{MappedSerializedValue, decoded_value};
use crate::schema::{SerializedCollection, SerializedView};

/// Queries of the view `V`, from
/// [`AsyncConnection::view`](crate::connection::AsyncConnection::view).
///
/// A later key filter replaces an earlier one.
#[must_use]
#[twin(optional)]
pub struct AsyncView<'a, Cn, V: SerializedView, Key>
where
    V::Key: Borrow<Key> + PartialEq<Key>,
    Key: PartialEq + ?Sized,
{
    connection: &'a Cn,
    /// Which keys to answer; all without.
    pub key: Option<QueryKey<'a, V::Key, Key>>,
    /// How current the view has to be.
    pub access_policy: AccessPolicy,
    /// The order of mappings.
    pub sort: Sort,
    /// The greatest number of mappings to answer.
    pub limit: Option<u32>,
    /// The token of the mapping behind which the query begins, or nothing.
    after: String,
    /// Whether documents that the view could not index are left out, instead of being an error.
    skip_unreadable: bool,
}

#[twin(optional)]
impl<'a, Cn, V> AsyncView<'a, Cn, V, V::Key>
where
    V: SerializedView,
    Cn: AsyncLowLevelConnection,
{
    pub(crate) const fn new(connection: &'a Cn) -> Self {
        Self {
            connection,
            key: None,
            access_policy: AccessPolicy::UpdateBefore,
            sort: Sort::Ascending,
            limit: None,
            after: String::new(),
            skip_unreadable: false,
        }
    }
}

#[twin(optional)]
impl<'a, Cn, V, Key> AsyncView<'a, Cn, V, Key>
where
    V: SerializedView,
    V::Key: Borrow<Key> + PartialEq<Key>,
    Key: PartialEq + ?Sized,
    Cn: AsyncLowLevelConnection,
{
    fn filtered<K>(self, key: QueryKey<'a, V::Key, K>) -> AsyncView<'a, Cn, V, K>
    where
        V::Key: Borrow<K> + PartialEq<K>,
        K: PartialEq + ?Sized,
    {
        AsyncView {
            connection: self.connection,
            key: Some(key),
            access_policy: self.access_policy,
            sort: self.sort,
            limit: self.limit,
            after: self.after,
            skip_unreadable: self.skip_unreadable,
        }
    }

    /// Answers `key` alone.
    pub fn with_key<K>(self, key: &'a K) -> AsyncView<'a, Cn, V, K>
    where
        K: KeyEncoding<V::Key> + PartialEq + ?Sized,
        V::Key: Borrow<K> + PartialEq<K>,
    {
        self.filtered(QueryKey::Matches(MaybeOwned::Borrowed(key)))
    }

    /// Answers the given keys, each once, in key order.
    pub fn with_keys<K, IntoIter: IntoIterator<Item = &'a K>>(
        self,
        keys: IntoIter,
    ) -> AsyncView<'a, Cn, V, K>
    where
        K: PartialEq + ?Sized,
        V::Key: Borrow<K> + PartialEq<K>,
    {
        self.filtered(QueryKey::Multiple(
            keys.into_iter().map(MaybeOwned::Borrowed).collect(),
        ))
    }

    /// Answers the keys in `range`.
    pub fn with_key_range<K, R: Into<RangeRef<'a, V::Key, K>>>(
        self,
        range: R,
    ) -> AsyncView<'a, Cn, V, K>
    where
        K: PartialEq + ?Sized,
        V::Key: Borrow<K> + PartialEq<K>,
    {
        self.filtered(QueryKey::Range(range.into()))
    }

    /// Answers the keys that start with `prefix`.
    pub fn with_key_prefix<K>(self, prefix: &'a K) -> AsyncView<'a, Cn, V, K>
    where
        K: KeyEncoding<V::Key> + IntoPrefixRange<'a, V::Key> + PartialEq + ?Sized,
        V::Key: Borrow<K> + PartialEq<K>,
    {
        self.filtered(QueryKey::Range(prefix.to_prefix_range()))
    }

    /// Answers the keys of several fields whose first field is `first`: of a view by `(String, u32)`, all that have this
    /// text.
    pub fn with_first_field<First>(self, first: &First) -> AsyncView<'a, Cn, V, V::Key>
    where
        V::Key: CompositeKey,
        First: KeyEncoding<<V::Key as CompositeKey>::First> + ?Sized,
    {
        let start = V::Key::start(first).map(Bytes);
        self.filtered::<V::Key>(QueryKey::Start(start.map_err(key_error)))
    }

    /// Sets how current the view has to be.
    pub const fn with_access_policy(mut self, policy: AccessPolicy) -> Self {
        self.access_policy = policy;
        self
    }

    /// Answers the smallest keys first.
    pub const fn ascending(mut self) -> Self {
        self.sort = Sort::Ascending;
        self
    }

    /// Answers the greatest keys first.
    pub const fn descending(mut self) -> Self {
        self.sort = Sort::Descending;
        self
    }

    /// Takes the first `maximum_results` mappings in the order of the query, for whatever is done with them: returning,
    /// counting, reducing or deleting. For [`reduce_grouped`](Self::reduce_grouped) it counts keys.
    pub const fn limit(mut self, maximum_results: u32) -> Self {
        self.limit = Some(maximum_results);
        self
    }

    /// Answers from the documents that the view could index. Without this, a view that could not read some documents
    /// answers [`Error::IncompleteView`].
    pub const fn skip_unreadable(mut self) -> Self {
        self.skip_unreadable = true;
        self
    }

    /// Whether the operations by name can express the query. They take less time than pages.
    const fn is_plain(&self) -> bool {
        self.after.is_empty() && !self.skip_unreadable
    }

    /// Returns the mappings.
    ///
    /// # Errors
    ///
    /// [`Error::ViewNotFound`], [`Error::IncompleteView`], and whatever the view's map function answers with.
    pub async fn query(self) -> Result<ViewMappings<V>, Error>
    where
        Key: KeyEncoding<V::Key>,
    {
        if !self.is_plain() {
            return self.query_in_pages().await;
        }
        self.connection
            .query::<V, Key>(self.key, self.sort, self.limit, self.access_policy)
            .await
    }

    /// Returns the mappings and their documents, both of the same moment.
    ///
    /// [`AccessPolicy`] says which moment that is where the view is not updated first. To answer so,
    /// the database keeps the last such moment of each lazy view, which holds some space until it is
    /// replaced or too old.
    ///
    /// # Errors
    ///
    /// Those of [`query`](Self::query).
    pub async fn query_with_docs(self) -> Result<MappedDocuments<OwnedDocument, V>, Error>
    where
        Key: KeyEncoding<V::Key>,
    {
        if !self.is_plain() {
            return self.query_with_docs_in_pages().await;
        }
        self.connection
            .query_with_docs::<V, Key>(self.key, self.sort, self.limit, self.access_policy)
            .await
    }

    /// Returns the mappings and their deserialized documents, both of the same moment, as
    /// [`query_with_docs`](Self::query_with_docs) does.
    ///
    /// # Errors
    ///
    /// Those of [`query`](Self::query), [`Error::Other`] of origin `serialization`.
    pub async fn query_with_collection_docs(
        self,
    ) -> Result<MappedDocuments<CollectionDocument<V::Collection>, V>, Error>
    where
        Key: KeyEncoding<V::Key>,
        V::Collection: SerializedCollection,
        <V::Collection as SerializedCollection>::Contents: std::fmt::Debug,
    {
        if !self.is_plain() {
            let found = self.query_with_docs_in_pages().await?;
            return found.into_collection_documents();
        }
        self.connection
            .query_with_collection_docs::<V, Key>(
                self.key,
                self.sort,
                self.limit,
                self.access_policy,
            )
            .await
    }

    /// Returns the documents of the mappings, in the order of these and each once. A [limit](Self::limit) is that of the mappings, of
    /// which a document may have several.
    ///
    /// # Errors
    ///
    /// Those of [`query_with_collection_docs`](Self::query_with_collection_docs).
    pub async fn documents(self) -> Result<Vec<CollectionDocument<V::Collection>>, Error>
    where
        Key: KeyEncoding<V::Key>,
        V::Collection: SerializedCollection,
    {
        let found = if self.is_plain() {
            let query = self.to_query()?;
            self.connection
                .query_by_name_with_docs(
                    &query.view,
                    query.key,
                    query.order,
                    query.limit,
                    query.access_policy,
                )
                .await?
        } else {
            self.read_all(true).await?
        };
        let mut left = found
            .documents
            .iter()
            .map(|(id, document)| (id, Some(document)))
            .collect::<Vec<_>>();
        let mut documents = Vec::with_capacity(left.len());
        for mapping in &found.mappings {
            if let Ok(place) = left.binary_search_by_key(&&mapping.source.id, |(id, _)| id)
                && let Some(document) = left[place].1.take()
            {
                documents.push(document.try_into()?);
            }
        }
        Ok(documents)
    }

    /// Returns the document of the first mapping, if there is one.
    ///
    /// # Errors
    ///
    /// Those of [`documents`](Self::documents).
    pub async fn document(self) -> Result<Option<CollectionDocument<V::Collection>>, Error>
    where
        Key: KeyEncoding<V::Key>,
        V::Collection: SerializedCollection,
    {
        let limit = self.limit.map_or(1, |limit| limit.min(1));
        Ok(self.limit(limit).documents().await?.pop())
    }

    /// Returns the number of matching mappings, of a view that counts: an index does so unless it has other reductions, and
    /// then if `count` is the first of them.  With a limit or a token, it counts what [`query`](Self::query) would return.
    ///
    /// # Errors
    ///
    /// Those of [`query`](Self::query).
    pub async fn count(self) -> Result<u64, Error>
    where
        Key: KeyEncoding<V::Key>,
        V::Value: WithCount,
    {
        Ok(self.reduce().await?.count())
    }

    /// Returns the reduced value of the mappings that [`query`](Self::query) would return, reduced in ascending order. That takes
    /// O(log n); with a limit or a token, time for each mapping, and the permission to query.
    ///
    /// # Errors
    ///
    /// Those of [`query`](Self::query), [`Error::ReduceUnimplemented`].
    pub async fn reduce(self) -> Result<V::Value, Error>
    where
        Key: KeyEncoding<V::Key>,
    {
        let query = self.checked_query().await?;
        decoded_value::<V>(&self.connection.reduce_selected(query).await?)
    }

    /// Returns the reduced value of each matching key, in the order of the query. A [limit](Self::limit) counts keys.
    ///
    /// # Errors
    ///
    /// Those of [`query`](Self::query), [`Error::ReduceUnimplemented`]; [`Error::InvalidRequest`] with [`after`](Self::after), whose token may
    /// lie within a key.
    pub async fn reduce_grouped(self) -> Result<GroupedReductions<V>, Error>
    where
        Key: KeyEncoding<V::Key>,
    {
        let query = self.checked_query().await?;
        let groups = self.connection.reduce_selected_grouped(query).await?;
        groups
            .iter()
            .map(MappedSerializedValue::deserialized::<V>)
            .collect()
    }

    /// Deletes the documents of the mappings that [`query`](Self::query) would return, in one transaction, and returns how many.
    /// So `ascending().limit(10).delete_docs()` deletes those of the first ten mappings.
    ///
    /// # Errors
    ///
    /// Those of [`query`](Self::query).
    pub async fn delete_docs(self) -> Result<u64, Error>
    where
        Key: KeyEncoding<V::Key>,
    {
        let query = self.checked_query().await?;
        self.connection.delete_selected(query).await
    }
}
