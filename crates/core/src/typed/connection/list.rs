//! The query builder for id range scans of a collection, which return documents in serialized form.

use std::borrow::Borrow;
use std::marker::PhantomData;

use bonsaidb_macros::twin;

use crate::Result;
use crate::request::page::Selection;
use crate::request::page::{NextItem, Source, ids_after};
#[cfg(feature = "async")]
use crate::support::awaitable::{Running, awaitable};
#[cfg(feature = "async")]
use crate::typed::connection::{AsyncLowLevelConnection, AsyncStream};
use crate::typed::connection::{LowLevelConnection, Range, RangeRef, Sort, Stream, stream};
use crate::typed::document::{DocumentId, Header, OwnedDocument};
use crate::typed::schema;
use crate::value::key::KeyEncoding;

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
            sort: Sort::Ascending,
            limit: None,
            after: String::new(),
            types: PhantomData,
            #[only(async)]
            running: None,
        }
    }

    crate::setters! {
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
    pub async fn count(mut self) -> Result<u64> {
        let ids = self.checked_ids().await?;
        let count = self
            .connection
            .count_from_collection(ids, &Cl::collection_name())
            .await?;
        Ok(self.limit.map_or(count, |limit| count.min(limit.into())))
    }

    /// Returns the headers of the documents.
    ///
    /// # Errors
    ///
    /// [`Error::Other`](crate::Error::Other) of origin `key serialization`, [`Error::CollectionNotFound`](crate::Error::CollectionNotFound).
    pub async fn headers(mut self) -> Result<Vec<Header>> {
        let ids = self.checked_ids().await?;
        self.connection
            .list_headers_from_collection(ids, self.sort, self.limit, &Cl::collection_name())
            .await
    }

    /// Returns the documents.
    /// @async Awaiting the builder does the same.
    ///
    /// # Errors
    ///
    /// [`Error::Other`](crate::Error::Other) of origin `key serialization`, [`Error::CollectionNotFound`](crate::Error::CollectionNotFound).
    pub async fn query(mut self) -> Result<Vec<OwnedDocument>> {
        let ids = self.checked_ids().await?;
        self.connection
            .list_from_collection(ids, self.sort, self.limit, &Cl::collection_name())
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

    /// Returns the ids after the token, and checks the token's history.
    async fn checked_ids(&mut self) -> Result<Range<DocumentId>> {
        let ids = self.ids_after()?;
        if !self.after.is_empty() {
            let collection = Cl::collection_name();
            let first = Selection::documents(&collection, ids.clone(), self.sort, Some(1), true);
            stream::first_page_async(self.connection, first, &self.after).await?;
        }
        Ok(ids)
    }

    /// Returns the ids after the token.
    fn ids_after(&mut self) -> Result<Range<DocumentId>> {
        let ids = std::mem::replace(&mut self.ids, Ok(Range::default()));
        let source = Source::new(&Cl::collection_name());
        ids_after(&self.after, source, ids?, self.sort)
    }

    pub(crate) async fn stream_of<T>(mut self, take: NextItem<T>) -> Result<AsyncStream<T>> {
        let (collection, ids) = (Cl::collection_name(), self.ids_after()?);
        let selection = Selection::documents(&collection, ids, self.sort, self.limit, true);
        stream::open_async(self.connection, selection, self.after, take).await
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
