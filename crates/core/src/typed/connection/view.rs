//! The query builder for one view (a map/reduce index): key filters, order and limit, then a query, an aggregation or a
//! deletion.

mod streams;

use std::borrow::Borrow;

use bonsaidb_collections::IteratorExt;
use bonsaidb_macros::twin;

use crate::request::query::GroupLevel;
#[cfg(feature = "async")]
use crate::typed::connection::AsyncLowLevelConnection;
use crate::typed::connection::{
    AccessPolicy, GroupedReductions, LowLevelConnection, MaybeOwned, QueryKey, Range, RangeRef,
    Sort,
};
use crate::typed::document::{CollectionDocument, OwnedDocument};
use crate::typed::schema::reductions::WithCount;
use crate::typed::schema::view::map::{MappedDocuments, ViewMappings};
use crate::typed::schema::view::map::{MappedSerializedValue, decoded_value};
use crate::typed::schema::{MappedValue, SerializedCollection, SerializedView};
use crate::value::key;
use crate::value::key::{
    ByteSource, CompositeKey, CompositeKeyError, FirstFields, IntoPrefixRange, KeyEncoding,
};
use crate::value::mapping::Serialized;
use crate::{Error, Result};

/// Queries of the view `V`, from
/// [`AsyncConnection::view`](crate::connection::AsyncConnection::view).
///
/// A later key filter replaces an earlier one.
#[must_use]
#[twin(optional)]
pub struct AsyncView<'a, Cn, V: SerializedView, Key: ?Sized> {
    connection: &'a Cn,
    /// The key filter; `None` matches all keys.
    pub key: Option<QueryKey<'a, V::Key, Key>>,
    /// The staleness allowed.
    pub access_policy: AccessPolicy,
    /// The order of mappings.
    pub sort: Sort,
    /// The maximum number of mappings.
    pub limit: Option<u32>,
    /// The encoded prefix or first fields that `key` stands for, which bind page tokens.
    prefix: Vec<u8>,
    /// The page token to start after; empty for the beginning.
    after: String,
    /// Whether documents that the view could not index are left out, instead of being an error.
    skip_unreadable: bool,
}

#[twin(optional)]
impl<'a, Cn: AsyncLowLevelConnection, V: SerializedView> AsyncView<'a, Cn, V, V::Key> {
    pub(crate) const fn new(connection: &'a Cn) -> Self {
        Self {
            connection,
            key: None,
            access_policy: AccessPolicy::UpdateBefore,
            sort: Sort::Ascending,
            limit: None,
            prefix: Vec::new(),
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
    fn filtered<K: ?Sized>(self, key: QueryKey<'a, V::Key, K>) -> AsyncView<'a, Cn, V, K> {
        AsyncView {
            connection: self.connection,
            key: Some(key),
            access_policy: self.access_policy,
            sort: self.sort,
            limit: self.limit,
            prefix: Vec::new(),
            after: self.after,
            skip_unreadable: self.skip_unreadable,
        }
    }

    fn after_fields<Next: KeyEncoding, Given: KeyEncoding<Next>>(
        self,
        fields: Result<Vec<u8>, CompositeKeyError>,
        next: &Range<Given>,
    ) -> AsyncView<'a, Cn, V, V::Key> {
        let key = QueryKey::after_prefix::<Next, Given>(&fields, next);
        let mut view = self.filtered::<V::Key>(key);
        view.prefix = fields.unwrap_or_default();
        view
    }

    /// Matches only `key`.
    pub fn with_key<K>(self, key: &'a K) -> AsyncView<'a, Cn, V, K>
    where
        K: KeyEncoding<V::Key> + PartialEq + ?Sized,
        V::Key: Borrow<K> + PartialEq<K>,
    {
        self.filtered(QueryKey::Matches(MaybeOwned::Borrowed(key)))
    }

    /// Matches the given keys, each once, in key order.
    pub fn with_keys<K, IntoIter: IntoIterator<Item = &'a K>>(
        self,
        keys: IntoIter,
    ) -> AsyncView<'a, Cn, V, K>
    where
        K: PartialEq + ?Sized,
        V::Key: Borrow<K> + PartialEq<K>,
    {
        self.filtered(QueryKey::Multiple(
            keys.into_iter().map(MaybeOwned::Borrowed).collect_vec(),
        ))
    }

    /// Matches the keys in `range`.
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

    /// Matches the keys that start with `prefix`.
    pub fn with_key_prefix<K>(self, prefix: &'a K) -> AsyncView<'a, Cn, V, K>
    where
        K: KeyEncoding<V::Key> + IntoPrefixRange<'a, V::Key> + PartialEq + ?Sized,
        V::Key: Borrow<K> + PartialEq<K>,
    {
        let mut view = self.filtered(QueryKey::Range(prefix.to_prefix_range()));
        // The range reports an error of the encoding.
        view.prefix = prefix.as_ord_bytes().unwrap_or_default().into_owned();
        view
    }

    /// Matches the composite keys whose first field is `first`: in a view keyed by `(String, u32)`, all keys with this
    /// string.
    pub fn with_first_field<First>(self, first: &First) -> AsyncView<'a, Cn, V, V::Key>
    where
        V::Key: CompositeKey,
        First: KeyEncoding<<V::Key as CompositeKey>::First> + ?Sized,
    {
        self.after_fields::<(), ()>(V::Key::start(first), &Range::default())
    }

    /// Matches the composite keys that begin with the fields of the tuple `first`, such as `("DE", 2024)` in a view keyed
    /// by `(String, u32, bool)`.
    pub fn with_first_fields<First: FirstFields<V::Key>>(
        self,
        first: First,
    ) -> AsyncView<'a, Cn, V, V::Key> {
        self.with_first_fields_and_range::<First, First::Next>(first, ..)
    }

    /// Matches the composite keys that begin with the fields of the tuple `first`, and whose next field lies in `range`,
    /// such as `("DE",)` and `2020..2025`. With `()`, the range is of the first field.
    #[allow(clippy::needless_pass_by_value)] // both are mostly literals
    pub fn with_first_fields_and_range<
        First: FirstFields<V::Key>,
        Next: KeyEncoding<First::Next>,
    >(
        self,
        first: First,
        range: impl Into<Range<Next>>,
    ) -> AsyncView<'a, Cn, V, V::Key> {
        self.after_fields::<First::Next, Next>(first.encode_prefix(), &range.into())
    }

    crate::support::setters! {
        /// Sets the staleness allowed for a lazy view.
        pub const fn with_access_policy(policy: AccessPolicy) { access_policy = policy }
        /// Sorts by ascending key.
        pub const fn ascending() { sort = Sort::Ascending }
        /// Sorts by descending key.
        pub const fn descending() { sort = Sort::Descending }
        /// Limits the query to its first `maximum_results` mappings, whether it returns, counts, reduces or deletes them.
        /// For [`reduce_grouped`](Self::reduce_grouped), the limit counts keys.
        pub const fn limit(maximum_results: u32) { limit = Some(maximum_results) }
        /// Ignores documents that the view could not index. By default, they fail the query with [`Error::IncompleteView`].
        pub const fn skip_unreadable() { skip_unreadable = true }
    }

    /// Returns whether the `_by_name` operations can express the query. They are faster than a paged read.
    const fn is_plain(&self) -> bool {
        self.after.is_empty() && !self.skip_unreadable
    }
}

#[twin(optional)]
impl<Cn, V, Key> AsyncView<'_, Cn, V, Key>
where
    V: SerializedView,
    V::Key: Borrow<Key> + PartialEq<Key>,
    Key: KeyEncoding<V::Key> + PartialEq + ?Sized,
    Cn: AsyncLowLevelConnection,
{
    /// Returns the mappings.
    ///
    /// # Errors
    ///
    /// [`Error::ViewNotFound`], [`Error::IncompleteView`], and any error of the view's map function.
    pub async fn query(self) -> Result<ViewMappings<V>> {
        if !self.is_plain() {
            return Serialized::deserialized_mappings::<V>(&self.read_all(false).await?.mappings);
        }
        self.connection
            .query::<V, Key>(self.key, self.sort, self.limit, self.access_policy)
            .await
    }

    /// Returns the mappings and their documents from one snapshot.
    ///
    /// [`AccessPolicy`] defines the snapshot for a stale view. For this, the database retains the last consistent
    /// snapshot of each lazy view, which holds some space until it is replaced or expires.
    ///
    /// # Errors
    ///
    /// The errors of [`query`](Self::query).
    pub async fn query_with_docs(self) -> Result<MappedDocuments<OwnedDocument, V>> {
        if !self.is_plain() {
            return self.read_all(true).await?.deserialized::<V>();
        }
        self.connection
            .query_with_docs::<V, Key>(self.key, self.sort, self.limit, self.access_policy)
            .await
    }

    /// Like [`query_with_docs`](Self::query_with_docs), with deserialized documents.
    ///
    /// # Errors
    ///
    /// The errors of [`query`](Self::query), [`Error::Other`] of origin `serialization`.
    pub async fn query_with_collection_docs(
        self,
    ) -> Result<MappedDocuments<CollectionDocument<V::Collection>, V>>
    where
        V::Collection: SerializedCollection,
        <V::Collection as SerializedCollection>::Contents: std::fmt::Debug,
    {
        self.query_with_docs().await?.into_collection_documents()
    }

    /// Returns the distinct documents of the mappings, in mapping order. A [limit](Self::limit) counts mappings, and a
    /// document may have several.
    ///
    /// # Errors
    ///
    /// The errors of [`query_with_collection_docs`](Self::query_with_collection_docs).
    pub async fn documents(self) -> Result<Vec<CollectionDocument<V::Collection>>>
    where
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
        let mut unused = found
            .documents
            .iter()
            .map(|(id, document)| (id, Some(document)))
            .collect_vec();
        let mut documents = Vec::with_capacity(unused.len());
        for mapping in &found.mappings {
            if let Ok(index) = unused.binary_search_by_key(&&mapping.source.id, |(id, _)| id)
                && let Some(document) = unused[index].1.take()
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
    /// The errors of [`documents`](Self::documents).
    pub async fn document(self) -> Result<Option<CollectionDocument<V::Collection>>>
    where
        V::Collection: SerializedCollection,
    {
        let limit = self.limit.map_or(1, |limit| limit.min(1));
        Ok(self.limit(limit).documents().await?.pop())
    }

    /// Returns the number of mappings that [`query`](Self::query) would return. The view must reduce to a count: an
    /// `#[index]` does by default, or if `count` is its first reduction.
    ///
    /// # Errors
    ///
    /// The errors of [`query`](Self::query).
    pub async fn count(self) -> Result<u64>
    where
        V::Value: WithCount,
    {
        Ok(self.reduce().await?.count())
    }

    /// Reduces the mappings that [`query`](Self::query) would return, in ascending order, in O(log n). With a limit or
    /// a token, the time is linear in the mappings, and the permission to query is required.
    ///
    /// # Errors
    ///
    /// The errors of [`query`](Self::query), [`Error::ReduceUnimplemented`].
    pub async fn reduce(self) -> Result<V::Value> {
        let (query, level) = (self.to_query()?, GroupLevel::None);
        let groups = self.connection.reduce_selected(query, level).await?;
        decoded_value::<V>(&MappedSerializedValue::total(groups)?)
    }

    /// Returns the reduced value of each matching key, in the order of the query. A [limit](Self::limit) counts keys.
    ///
    /// # Errors
    ///
    /// The errors of [`query`](Self::query), [`Error::ReduceUnimplemented`]; [`Error::InvalidRequest`] with [`after`](Self::after), whose token may
    /// lie within a key.
    pub async fn reduce_grouped(self) -> Result<GroupedReductions<V>> {
        let (query, level) = (self.to_query()?, GroupLevel::Key);
        let groups = self.connection.reduce_selected(query, level).await?;
        groups
            .iter()
            .map(MappedSerializedValue::deserialized::<V>)
            .try_collect_vec()
    }

    /// Like [`reduce_grouped`](Self::reduce_grouped), with one group for all keys that have the same first fields.
    /// `First` is the tuple of their types, such as `(String,)` in a view keyed by `(String, u32)`. A group costs O(log n).
    ///
    /// # Errors
    ///
    /// The errors of [`reduce_grouped`](Self::reduce_grouped).
    pub async fn reduce_grouped_by<First>(self) -> Result<Vec<MappedValue<First, V::Value>>>
    where
        First: FirstFields<V::Key> + for<'k> key::Key<'k>,
    {
        let (query, level) = (self.to_query()?, GroupLevel::FirstFields(First::COUNT));
        let groups = self.connection.reduce_selected(query, level).await?;
        let layout = <V::Key as KeyEncoding>::layout();
        let decode = |group: &MappedSerializedValue| {
            let first = ByteSource::Borrowed(layout.first_fields(&group.key, First::COUNT)?);
            let first = First::from_ord_bytes(first).map_err(Error::key_serialization)?;
            Ok(MappedValue::new(first, decoded_value::<V>(&group.value)?))
        };
        groups.iter().map(decode).try_collect_vec()
    }

    /// Deletes the documents of the mappings that [`query`](Self::query) would return, in one transaction, and returns how many.
    /// So `ascending().limit(10).delete_docs()` deletes those of the first ten mappings.
    ///
    /// # Errors
    ///
    /// The errors of [`query`](Self::query).
    pub async fn delete_docs(self) -> Result<u64> {
        let query = self.to_query()?;
        self.connection.delete_selected(query).await
    }
}
