//! The query builder for id range scans of a collection, which return documents in serialized form.

use std::borrow::Borrow;
use std::marker::PhantomData;

use bonsaidb_macros::twin;

use crate::Result;
use crate::catalog::other_types::typed_name;
use crate::request::Request;
use crate::request::page::NextItem;
use crate::request::query::{Aggregate, Projection, Query};
#[cfg(feature = "async")]
use crate::typed::awaitable::{Running, awaitable};
#[cfg(feature = "async")]
use crate::typed::connection::{AsyncLowLevelConnection, AsyncStream};
use crate::typed::connection::{Bound, LowLevelConnection, Range, RangeRef, Sort, Stream, stream};
use crate::typed::document::{DocumentId, Header, OwnedDocument};
use crate::typed::schema;
use crate::value::key::{IntoPrefixRange, KeyEncoding};

/// Lists documents of the collection `Cl`, from
/// [`AsyncCollection::list`](crate::connection::AsyncCollection::list).
///
/// @async Nothing happens until it is awaited.
/// @blocking Nothing happens until a method such as `query` is called.
#[must_use]
#[twin(optional)]
pub struct AsyncList<'a, Cn, Cl, PrimaryKey: ?Sized> {
    connection: &'a Cn,
    /// The encoded range. An encoding error is deferred until the query runs.
    ids: Result<Range<DocumentId>>,
    /// Whether `ids` are those with a prefix, which is then their start.
    is_prefix: bool,
    sort: Sort,
    limit: Option<u32>,
    /// The page token to start after; empty for the beginning.
    after: String,
    types: PhantomData<fn(&PrimaryKey) -> Cl>,
    #[only(async)]
    running: Running<'a, Vec<OwnedDocument>>,
}

#[twin(optional)]
impl<'a, Cn, Cl, PrimaryKey> AsyncList<'a, Cn, Cl, PrimaryKey>
where
    Cn: AsyncLowLevelConnection,
    Cl: schema::Collection,
    PrimaryKey: KeyEncoding<Cl::PrimaryKey> + PartialEq + ?Sized,
    Cl::PrimaryKey: Borrow<PrimaryKey> + PartialEq<PrimaryKey>,
{
    pub(crate) fn new(connection: &'a Cn, ids: RangeRef<'_, Cl::PrimaryKey, PrimaryKey>) -> Self {
        Self {
            connection,
            ids: ids.map_result(DocumentId::new::<Cl::PrimaryKey, PrimaryKey>),
            is_prefix: false,
            sort: Sort::Ascending,
            limit: None,
            after: String::new(),
            types: PhantomData,
            #[only(async)]
            running: None,
        }
    }

    pub(crate) fn with_prefix(connection: &'a Cn, prefix: &'a PrimaryKey) -> Self
    where
        PrimaryKey: IntoPrefixRange<'a, Cl::PrimaryKey>,
    {
        let mut list = Self::new(connection, prefix.to_prefix_range());
        list.is_prefix = true;
        list
    }

    crate::support::setters! {
        /// Sorts by ascending id.
        pub const fn ascending() { sort = Sort::Ascending }
        /// Sorts by descending id.
        pub const fn descending() { sort = Sort::Descending }
        /// Returns at most `maximum_results` documents.
        pub const fn limit(maximum_results: u32) { limit = Some(maximum_results) }
    }

    /// Resumes after the last document of an earlier list in the same order, given its
    /// @async [token](AsyncStream::token).
    /// @blocking [token](Stream::token).
    /// An empty token means the beginning.
    pub fn after(mut self, token: &str) -> Self {
        token.clone_into(&mut self.after);
        self
    }

    /// Returns the number of documents that [`query`](Self::query) would return.
    ///
    /// # Errors
    ///
    /// [`Error::Other`](crate::Error::Other) of origin `key serialization`, [`Error::CollectionNotFound`](crate::Error::CollectionNotFound).
    pub async fn count(self) -> Result<u64> {
        if !self.after.is_empty() {
            let request = Request::Aggregate(Box::new(self.to_query()?), Aggregate::Count.into());
            return self.connection.execute_request(request).await?.into_count();
        }
        let count = self
            .connection
            .count_from_collection(self.ids?, &typed_name::<Cl>())
            .await?;
        Ok(self.limit.map_or(count, |limit| count.min(limit.into())))
    }

    /// Returns the headers of the documents.
    ///
    /// # Errors
    ///
    /// [`Error::Other`](crate::Error::Other) of origin `key serialization`, [`Error::CollectionNotFound`](crate::Error::CollectionNotFound).
    pub async fn headers(self) -> Result<Vec<Header>> {
        if !self.after.is_empty() {
            let selection = self.to_query()?.select(Projection::Headers);
            let page = stream::read_all_async(self.connection, selection).await?;
            return Ok(page.into_headers());
        }
        self.connection
            .list_headers_from_collection(self.ids?, self.sort, self.limit, &typed_name::<Cl>())
            .await
    }

    /// Returns the documents.
    /// @async Awaiting the builder does the same.
    ///
    /// # Errors
    ///
    /// [`Error::Other`](crate::Error::Other) of origin `key serialization`, [`Error::CollectionNotFound`](crate::Error::CollectionNotFound).
    pub async fn query(self) -> Result<Vec<OwnedDocument>> {
        if !self.after.is_empty() {
            let selection = self.to_query()?.select(Projection::Documents);
            let page = stream::read_all_async(self.connection, selection).await?;
            return page.into_documents();
        }
        self.connection
            .list_from_collection(self.ids?, self.sort, self.limit, &typed_name::<Cl>())
            .await
    }

    /// Streams the documents from one snapshot, in bounded memory.
    ///
    /// # Errors
    ///
    /// The errors of [`query`](Self::query).
    pub async fn stream(self) -> Result<AsyncStream<OwnedDocument>> {
        self.stream_of(stream::document).await
    }

    pub(crate) async fn stream_of<T>(self, take: NextItem<T>) -> Result<AsyncStream<T>> {
        let selection = self.to_query()?.select(Projection::Documents);
        stream::open_async(self.connection, selection, take).await
    }

    /// Returns the query, for the reads that the `_from_collection` methods of a connection cannot express.
    fn to_query(&self) -> Result<Query> {
        let ids = self.ids.as_ref().map_err(Clone::clone)?;
        let mut query = Query::list(&typed_name::<Cl>(), ids, self.sort, self.limit);
        if self.is_prefix
            && let Bound::Included(prefix) = &ids.start
        {
            query.prefix = prefix[..].into();
        }
        query.after.clone_from(&self.after);
        Ok(query)
    }
}

#[cfg(feature = "async")]
impl<Cn, Cl, PrimaryKey: ?Sized> AsyncList<'_, Cn, Cl, PrimaryKey> {
    /// Moves the builder out from behind a reference.
    pub(crate) fn take(&mut self) -> Self {
        Self {
            ids: std::mem::replace(&mut self.ids, Ok(Range::default())),
            after: std::mem::take(&mut self.after),
            running: None,
            ..*self
        }
    }
}

#[cfg(feature = "async")]
awaitable! {
    impl ['a, Cn, Cl, PrimaryKey] for AsyncList<'a, Cn, Cl, PrimaryKey> => Vec<OwnedDocument>,
    |this| this.take(), query
    where
        Cn: AsyncLowLevelConnection,
        Cl: schema::Collection + 'a,
        PrimaryKey: KeyEncoding<Cl::PrimaryKey> + PartialEq + ?Sized + 'a,
        Cl::PrimaryKey: Borrow<PrimaryKey> + PartialEq<PrimaryKey>,
}
