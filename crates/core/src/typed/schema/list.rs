//! The query builder for id range scans of a collection, which return deserialized documents.

use std::borrow::Borrow;

use bonsaidb_macros::twin;

use crate::Result;
#[cfg(feature = "async")]
use crate::typed::awaitable::{Running, awaitable};
use crate::typed::connection;
#[cfg(feature = "async")]
use crate::typed::connection::{AsyncLowLevelConnection, AsyncStream};
use crate::typed::connection::{LowLevelConnection, Stream};
use crate::typed::document::{CollectionDocument, Header, OwnedDocuments};
use crate::typed::schema::SerializedCollection;
use crate::value::key::KeyEncoding;

/// Lists documents of `Cl`, from
/// [`SerializedCollection::list_async`].
///
/// @async Nothing happens until it is awaited.
/// @blocking Nothing happens until a method such as `query` is called.
#[must_use]
#[twin(optional)]
pub struct AsyncList<'a, Cn, Cl, PrimaryKey>
where
    Cl: SerializedCollection,
    PrimaryKey: KeyEncoding<Cl::PrimaryKey> + PartialEq + ?Sized,
    Cl::PrimaryKey: Borrow<PrimaryKey> + PartialEq<PrimaryKey>,
{
    list: connection::AsyncList<'a, Cn, Cl, PrimaryKey>,
    #[only(async)]
    running: Running<'a, Vec<CollectionDocument<Cl>>>,
}

#[twin(optional)]
impl<'a, Cn, Cl, PrimaryKey> AsyncList<'a, Cn, Cl, PrimaryKey>
where
    Cn: AsyncLowLevelConnection,
    Cl: SerializedCollection,
    PrimaryKey: KeyEncoding<Cl::PrimaryKey> + PartialEq + ?Sized,
    Cl::PrimaryKey: Borrow<PrimaryKey> + PartialEq<PrimaryKey>,
{
    pub(crate) const fn new(list: connection::AsyncList<'a, Cn, Cl, PrimaryKey>) -> Self {
        Self {
            list,
            #[only(async)]
            running: None,
        }
    }

    /// Sorts by ascending id.
    pub fn ascending(mut self) -> Self {
        self.list = self.list.ascending();
        self
    }

    /// Sorts by descending id.
    pub fn descending(mut self) -> Self {
        self.list = self.list.descending();
        self
    }

    /// Returns at most `maximum_results` documents.
    pub fn limit(mut self, maximum_results: u32) -> Self {
        self.list = self.list.limit(maximum_results);
        self
    }

    /// Resumes after the last document of an earlier list in the same order, given its
    /// @async [token](AsyncStream::token).
    /// @blocking [token](Stream::token).
    /// An empty token means the beginning.
    pub fn after(mut self, token: &str) -> Self {
        self.list = self.list.after(token);
        self
    }

    /// Returns the number of documents that [`query`](Self::query) would return.
    ///
    /// # Errors
    ///
    /// [`Error::Other`](crate::Error::Other) of origin `key serialization`, [`Error::CollectionNotFound`](crate::Error::CollectionNotFound).
    pub async fn count(self) -> Result<u64> {
        self.list.count().await
    }

    /// Returns the headers of the documents.
    ///
    /// # Errors
    ///
    /// [`Error::Other`](crate::Error::Other) of origin `key serialization`, [`Error::CollectionNotFound`](crate::Error::CollectionNotFound).
    pub async fn headers(self) -> Result<Vec<Header>> {
        self.list.headers().await
    }

    /// Returns the documents.
    /// @async Awaiting the builder does the same.
    ///
    /// # Errors
    ///
    /// [`Error::Other`](crate::Error::Other) of origin `serialization` or `key serialization`,
    /// [`Error::CollectionNotFound`](crate::Error::CollectionNotFound).
    pub async fn query(self) -> Result<Vec<CollectionDocument<Cl>>> {
        self.list.query().await?.collection_documents()
    }

    /// The name that `find` uses.
    #[doc(hidden)]
    #[deprecated = "`all` and `list` end with `query()`, and `find` with `documents()`"]
    pub async fn documents(self) -> Result<Vec<CollectionDocument<Cl>>> {
        self.query().await
    }

    /// Streams the documents from one snapshot, in bounded memory.
    /// @async [`AsyncStream`] has an example.
    /// @blocking [`Stream`] has an example.
    ///
    /// # Errors
    ///
    /// [`Error::Other`](crate::Error::Other) of origin `key serialization`, [`Error::CollectionNotFound`](crate::Error::CollectionNotFound),
    /// [`Error::PermissionDenied`](crate::Error::PermissionDenied).
    pub async fn stream(self) -> Result<AsyncStream<CollectionDocument<Cl>>> {
        self.list.stream_of(connection::collection_document).await
    }
}

#[cfg(feature = "async")]
awaitable! {
    impl ['a, Cn, Cl, PrimaryKey] for AsyncList<'a, Cn, Cl, PrimaryKey>
        => Vec<CollectionDocument<Cl>>,
    |this| AsyncList { list: this.list.take(), running: None }, query
    where
        Cn: AsyncLowLevelConnection,
        Cl: SerializedCollection + Unpin + 'a,
        Cl::PrimaryKey: Borrow<PrimaryKey> + PartialEq<PrimaryKey> + Unpin,
        PrimaryKey: KeyEncoding<Cl::PrimaryKey> + PartialEq + ?Sized + 'a,
}
