//! The typed builder of a query by filter, and its methods that return documents.

use std::marker::PhantomData;

use bonsaidb_macros::twin;

#[cfg(feature = "async")]
use super::AsyncSelect;
use super::connection_ref::{ConnectionRef, Targets};
use super::{Explanation, PageToken, ResultPage, Select};
use crate::Result;
use crate::catalog::other_types::typed_name;
use crate::expr::syntax::{Filter, Order};
use crate::request::page::NextItem;
use crate::request::query::{Projection, Query, values};
#[cfg(feature = "async")]
use crate::typed::connection::{AsyncLowLevelConnection, AsyncStream};
use crate::typed::connection::{
    HasSchema, LowLevelConnection, Stream, cannot_watch, collection_document,
};
use crate::typed::document::{CollectionDocument, CollectionHeader};
use crate::typed::field::{Columns, IntoCondition, Orders, Root, root};
use crate::typed::schema::{Collection, SerializedCollection};

/// The start of a [query by filter](super). Every collection implements it.
#[twin(optional, methods)]
pub trait Findable: Collection + Sized + 'static {
    /// Returns the query for all documents of this collection, by ascending id.
    fn find_async<Cn: AsyncLowLevelConnection>(connection: &Cn) -> AsyncFind<'_, Cn, Self> {
        AsyncFind {
            connection: ConnectionRef::Borrowed(connection),
            query: Query::new(typed_name::<Self>()),
            collection: PhantomData,
        }
    }
}

impl<C: Collection + 'static> Findable for C {}

/// A query of the collection `C`, from [`Findable::find_async`]. Nothing happens until a method such as
/// [`documents`](Self::documents) runs it, as one request on one snapshot.
///
/// # Errors
///
/// Every method that runs the query can fail with:
///
/// - [`Error::UnknownField`](crate::Error::UnknownField) for a field that the type does not have.
/// - [`Error::InvalidRequest`](crate::Error::InvalidRequest) for a constant of another type, an overflow, a division by zero, the token of another
///   query, or a scan despite [`require_index`](Self::require_index);
/// - [`Error::Expired`](crate::Error::Expired) for a token from a state that the database has lost;
/// - [`Error::LimitExceeded`](crate::Error::LimitExceeded) beyond the [scan budget](Self::scan_budget);
/// - [`Error::PermissionDenied`](crate::Error::PermissionDenied) unless the session may list the collection and those of referrers, and get
///   all documents that references may name;
/// - [`Error::Unsupported`](crate::Error::Unsupported) for a join in a sharded database;
/// - an error that names a damaged or undecodable document, unless the query [skips these](Self::skip_unreadable).
#[must_use]
#[twin(optional)]
pub struct AsyncFind<'a, Cn, C> {
    pub(crate) connection: ConnectionRef<'a, Cn>,
    pub(crate) query: Query,
    collection: PhantomData<fn() -> C>,
}

#[twin(optional)]
impl<Cn, C: 'static> AsyncFind<'_, Cn, C> {
    /// Adds a condition. Those of several calls must all hold.
    pub fn filter<R: IntoCondition<C>>(
        self,
        condition: impl FnOnce(&'static Root<C>) -> R,
    ) -> Self {
        self.and(condition(root::<C>()).into_condition().into_filter())
    }

    /// Adds a condition that the compiler has not checked, such as a parsed one.
    #[cfg_attr(not(feature = "json"), allow(unused_mut))]
    pub fn matching(self, mut filter: Filter) -> Self
    where
        Cn: HasSchema,
    {
        #[cfg(feature = "json")]
        self.resolve(&mut |evaluator| evaluator.resolve_filter(&mut filter));
        self.and(filter)
    }

    pub(super) fn and(mut self, filter: Filter) -> Self {
        self.query = self.query.and(filter);
        self
    }

    /// Finds the references in parsed text, if the schema has the collection.
    #[cfg(feature = "json")]
    fn resolve(&self, resolve: &mut dyn FnMut(&crate::expr::evaluate::Evaluator))
    where
        Cn: HasSchema,
    {
        let schematic = self.connection.schematic();
        if let Ok(evaluator) = schematic.evaluator(&self.query.collection) {
            resolve(&evaluator);
        }
    }

    /// Adds sort keys: a field, its `desc()`, or a tuple of these. `None` sorts first. The id breaks ties, in the direction of the last key.
    pub fn order_by<O: Orders<C>>(self, keys: impl FnOnce(&'static Root<C>) -> O) -> Self {
        let keys = keys(root::<C>()).into_orders();
        self.with(|query| query.order.extend(keys))
    }

    /// Adds sort keys that the compiler has not checked, such as parsed ones.
    #[cfg_attr(not(feature = "json"), allow(unused_mut))]
    pub fn ordered(self, keys: impl IntoIterator<Item = Order>) -> Self
    where
        Cn: HasSchema,
    {
        let mut keys = Vec::from_iter(keys);
        #[cfg(feature = "json")]
        for key in &mut keys {
            self.resolve(&mut |evaluator| evaluator.resolve_path(&mut key.path));
        }
        self.with(|query| query.order.extend(keys))
    }

    /// Selects at most `count` documents.
    pub fn limit(self, count: u64) -> Self {
        self.with(|query| query.limit = Some(count))
    }

    /// Omits the first `count` documents, in O(`count`) time. A [token](Self::after) is faster, and stable under writes.
    pub fn skip(self, count: u64) -> Self {
        self.with(|query| query.skip = count)
    }

    /// Begins after the token of a page or stream with the same filter and order, but perhaps other bounds of ranges, as in `le(now)`.
    /// An empty token is the beginning.
    pub fn after(self, token: impl PageToken) -> Self {
        self.with(|query| query.after = token.into_token())
    }

    /// Fails instead of scanning the whole collection. The error has the `#[index(..)]` line to add.
    pub fn require_index(self) -> Self {
        self.with(|query| query.require_index = true)
    }

    /// Omits damaged and undecodable documents, instead of failing.
    ///
    /// That includes those in which a newer program has renamed a required field. If the field is optional or has a default, the
    /// document decodes, and still fails with `NewerDocument`. Its other fields can then be [selected](Self::select).
    ///
    /// They do not count towards `skip` and `limit`. But a server cannot always tell from the description of this program's type
    /// that a document fails, as with a hand-written `Deserialize`. Such a one counts towards `skip`, the size of a page and the
    /// limit of a stream. An undecodable target of `include` is an error.
    /// A count or an aggregate that need not decode a document may include it, and so may a change that a newer server executes.
    pub fn skip_unreadable(self) -> Self {
        self.with(|query| query.skip_unreadable = true)
    }

    /// Fails instead of reading more than `rows` documents, or index entries, on one shard. Its joins may read as many again.
    /// It cannot raise the budget of a session.
    pub fn scan_budget(self, rows: u64) -> Self {
        self.with(|query| query.scan_budget = Some(rows))
    }

    /// Returns the untyped form.
    #[doc(hidden)]
    pub fn into_query(self) -> Query {
        self.query
    }

    fn with(mut self, change: impl FnOnce(&mut Query)) -> Self {
        change(&mut self.query);
        self
    }
}

#[twin(optional)]
#[allow(clippy::missing_errors_doc)] // listed at the type
impl<'a, Cn: AsyncLowLevelConnection, C: SerializedCollection + 'static> AsyncFind<'a, Cn, C> {
    /// Returns all documents.
    pub async fn documents(self) -> Result<Vec<CollectionDocument<C>>> {
        self.whole().rows().await
    }

    /// The name that lists and views use.
    #[doc(hidden)]
    #[deprecated = "`find` ends with `documents()`"]
    pub async fn query(self) -> Result<Vec<CollectionDocument<C>>> {
        self.documents().await
    }

    /// Streams the documents from one snapshot, in bounded memory.
    pub async fn stream(self) -> Result<AsyncStream<CollectionDocument<C>>> {
        self.whole().stream().await
    }

    /// Returns the first document.
    pub async fn first(self) -> Result<Option<CollectionDocument<C>>> {
        self.whole().first().await
    }

    /// Returns up to `size` documents after a token, and the token of the next page. The query must have no limit, and
    /// [`skip`](Self::skip) applies only to the first page.
    ///
    /// Each page has its own snapshot. A document that does not change meanwhile appears exactly once.
    pub async fn page(
        self,
        size: u32,
        after: impl PageToken,
    ) -> Result<ResultPage<CollectionDocument<C>>> {
        self.whole().page(size, after).await
    }

    /// Returns the ids and revisions of the documents.
    pub async fn headers(self) -> Result<Vec<CollectionHeader<C::PrimaryKey>>> {
        let page =
            super::select::read_async(&self.connection, self.query, Projection::Headers).await?;
        page.documents
            .into_iter()
            .map(|document| document.header.try_into())
            .collect()
    }

    /// Chooses a field, or a tuple of fields, to return instead of whole documents.
    pub fn select<S: Columns<C>>(
        self,
        fields: impl FnOnce(&'static Root<C>) -> S,
    ) -> AsyncSelect<'a, Cn, S::Output> {
        let projection = Projection::Fields(fields(root::<C>()).paths());
        self.project(projection, |page| {
            page.document(|_, contents| S::decode(&values(&contents)?))
        })
    }

    /// Runs the query for its documents, and returns its plan and its counters instead.
    pub async fn explain(self) -> Result<Explanation> {
        super::aggregate::explain_async(&*self.connection, self.query, None).await
    }

    /// Returns the same query on a clone of the connection. What it includes is added to `targets`.
    pub(super) fn into_owned<'b>(self, targets: &Targets) -> Result<AsyncFind<'b, Cn, C>>
    where
        Cn: 'b,
    {
        let connection = Cn::clone_connection(&self.connection).ok_or_else(cannot_watch)?;
        Ok(AsyncFind {
            connection: ConnectionRef::Owned((connection, targets.clone()).into()),
            query: self.query,
            collection: PhantomData,
        })
    }

    fn whole(self) -> AsyncSelect<'a, Cn, CollectionDocument<C>> {
        self.project(Projection::Documents, collection_document)
    }

    /// Returns the query of a projection, whose rows `take` decodes.
    pub(crate) fn project<T>(
        self,
        projection: Projection,
        take: NextItem<T>,
    ) -> AsyncSelect<'a, Cn, T> {
        AsyncSelect {
            connection: self.connection,
            query: self.query,
            projection,
            take,
        }
    }
}

#[twin(optional)]
impl<Cn, C> Clone for AsyncFind<'_, Cn, C> {
    fn clone(&self) -> Self {
        Self {
            connection: self.connection.clone(),
            query: self.query.clone(),
            collection: PhantomData,
        }
    }
}

#[twin(optional)]
impl<Cn, C> std::fmt::Debug for AsyncFind<'_, Cn, C> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.query.fmt(f)
    }
}
