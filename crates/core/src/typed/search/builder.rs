//! The typed builder of a search. It wraps that of a query by filter, and returns hits instead of documents.

use bonsaidb_macros::twin;

use super::{HasSearchIndex, Hit, SearchPage};
use crate::Result;
use crate::expr::syntax::{Filter, Order};
use crate::request::query::SearchQuery;
use crate::request::query::{Projection, Query};
#[cfg(feature = "async")]
use crate::typed::connection::{AsyncLowLevelConnection, AsyncStream};
use crate::typed::connection::{LowLevelConnection, Stream};
use crate::typed::field::{Columns, IntoCondition, Orders, Root};
use crate::typed::find::select;
use crate::typed::find::select::Pager;
use crate::typed::find::{
    Aggregates, Explanation, Find, Findable, Grouped, LiveQuery, PageToken, Select,
};
#[cfg(feature = "async")]
use crate::typed::find::{AsyncFind, AsyncGrouped, AsyncLiveQuery, AsyncSelect};
use crate::typed::schema::SerializedCollection;

/// The start of a [full-text search](super). Every collection with `#[search(..)]` implements it.
#[twin(optional, methods)]
pub trait Searchable: SerializedCollection + Sized + 'static {
    /// Returns the search for a text in the [search syntax](super#syntax), by descending score and then by ascending id.
    fn search_async<'a, Cn: AsyncLowLevelConnection>(
        connection: &'a Cn,
        text: &str,
    ) -> AsyncSearch<'a, Cn, Self> {
        AsyncSearch {
            find: Self::find_async(connection),
            is_live: false,
        }
        .with(|search| *search = SearchQuery::new(text))
    }
}

impl<C: HasSearchIndex + 'static> Searchable for C {}

/// A search of the collection `C`, from [`Searchable::search_async`]. Nothing happens until a method such as [`hits`](Self::hits)
/// runs it. It sees every write that was acknowledged before, and waits for the index if that is behind.
///
/// # Errors
///
/// No text is invalid. Every method that runs the search has the errors of [`AsyncFind`], and fails if the database has no
/// full-text index of the collection.
#[must_use]
#[twin(optional)]
pub struct AsyncSearch<'a, Cn, C> {
    find: AsyncFind<'a, Cn, C>,
    /// Whether it is the run of a live query, whose pages are always current.
    is_live: bool,
}

#[twin(optional)]
impl<'a, Cn, C: 'static> AsyncSearch<'a, Cn, C> {
    /// Makes the last word a prefix, unless it is excluded, or a space or a closing quote follows it.
    pub fn as_you_type(self) -> Self {
        self.with(|search| search.as_you_type = true)
    }

    /// Makes `-` before a word or a phrase exclude it. Otherwise it is punctuation, so that "at -18 degrees" finds itself.
    pub fn with_exclusions(self) -> Self {
        self.with(|search| search.has_exclusions = true)
    }

    /// Gives each hit a [`Snippet`](super::Snippet) of each searched field, of up to `words` words. With 0 there are none.
    pub fn snippets(self, words: u16) -> Self {
        self.with(|search| search.snippet_words = words)
    }

    /// Adds a condition. Those of several calls must all hold. One on the field of `within` selects the partitions to search.
    pub fn filter<R: IntoCondition<C>>(
        self,
        condition: impl FnOnce(&'static Root<C>) -> R,
    ) -> Self {
        self.map(|find| find.filter(condition))
    }

    /// Adds a condition that the compiler has not checked, such as a parsed one.
    pub fn matching(self, filter: Filter) -> Self
    where
        Cn: crate::catalog::HasSchema,
    {
        self.map(|find| find.matching(filter))
    }

    /// Sorts by [fields](AsyncFind::order_by) instead of by score. This reads every matching document.
    pub fn order_by<O: Orders<C>>(self, keys: impl FnOnce(&'static Root<C>) -> O) -> Self {
        self.map(|find| find.order_by(keys))
    }

    /// Adds sort keys that the compiler has not checked, such as parsed ones.
    pub fn ordered(self, keys: impl IntoIterator<Item = Order>) -> Self
    where
        Cn: crate::catalog::HasSchema,
    {
        self.map(|find| find.ordered(keys))
    }

    /// Selects at most `count` hits. The index then skips documents that cannot be among the best.
    pub fn limit(self, count: u64) -> Self {
        self.map(|find| find.limit(count))
    }

    /// Omits the first `count` hits.
    pub fn skip(self, count: u64) -> Self {
        self.map(|find| find.skip(count))
    }

    /// Begins after the token of a page or stream with the same text, filter and order. An empty token is the beginning.
    ///
    /// Only [`page`](Self::page) reads the snapshot of the token. Other methods read the current documents.
    pub fn after(self, token: impl PageToken) -> Self {
        self.map(|find| find.after(token))
    }

    /// Omits damaged and undecodable documents, instead of failing.
    pub fn skip_unreadable(self) -> Self {
        self.map(AsyncFind::skip_unreadable)
    }

    /// Fails instead of reading more than `rows` documents, or blocks and words of the index, on one shard. It cannot raise the
    /// budget of a session.
    pub fn scan_budget(self, rows: u64) -> Self {
        self.map(|find| find.scan_budget(rows))
    }

    /// Returns the untyped form.
    #[doc(hidden)]
    pub fn into_query(self) -> Query {
        self.find.query
    }

    fn map(mut self, change: impl FnOnce(AsyncFind<'a, Cn, C>) -> AsyncFind<'a, Cn, C>) -> Self {
        self.find = change(self.find);
        self
    }

    fn with(mut self, change: impl FnOnce(&mut SearchQuery)) -> Self {
        change(self.find.query.search.get_or_insert_default());
        self
    }
}

#[twin(optional)]
#[allow(clippy::missing_errors_doc)] // listed at the type
impl<'a, Cn: AsyncLowLevelConnection, C: SerializedCollection + 'static> AsyncSearch<'a, Cn, C> {
    /// Returns all hits.
    pub async fn hits(self) -> Result<Vec<Hit<C>>> {
        self.whole().rows().await
    }

    /// Returns the first hit.
    pub async fn first(self) -> Result<Option<Hit<C>>> {
        self.whole().first().await
    }

    /// Returns up to `size` hits after a token, and the token of the next page. The search must have no limit, and
    /// [`skip`](Self::skip) applies only to the first page.
    ///
    /// Later pages read the snapshot of the first, until it [is lost](SearchPage::is_snapshot_lost). Even then, a document that
    /// has not changed keeps its score, and appears exactly once.
    pub async fn page(self, size: u32, after: impl PageToken) -> Result<SearchPage<Hit<C>>> {
        let mut query = self.find.query;
        let skips = query.skip_unreadable;
        let pager = Pager::new(&mut query, size, after.into_token())?;
        query.search.get_or_insert_default().is_paged = !self.is_live;
        let mut page =
            select::read_async(&self.find.connection, query, Projection::Documents).await?;
        let next = pager.finish(&mut page);
        SearchPage::decode(page, next, skips)
    }

    /// Streams the hits from one snapshot, in bounded memory.
    pub async fn stream(self) -> Result<AsyncStream<Hit<C>>> {
        self.whole().stream().await
    }

    fn whole(self) -> AsyncSelect<'a, Cn, Hit<C>> {
        self.find.project(Projection::Documents, Hit::take)
    }

    /// Returns whether the end of the text is ignored. Pages and hits say so themselves; counts and aggregates need this call.
    pub async fn is_truncated(self) -> Result<bool> {
        let find = self.find.limit(0);
        let page = select::read_async(&find.connection, find.query, Projection::Headers).await?;
        Ok(page.search.is_some_and(|results| results.is_truncated))
    }

    /// Returns the number of hits.
    pub async fn count(self) -> Result<u64> {
        self.find.count().await
    }

    /// Returns aggregates of the hits: `.aggregate(|i| (count(), max(i.votes)))`.
    pub async fn aggregate<A: Aggregates<C>>(
        self,
        functions: impl FnOnce(&'static Root<C>) -> A,
    ) -> Result<A::Output> {
        self.find.aggregate(functions).await
    }

    /// Groups the hits by a field, or by a tuple of fields: `.group_by(|i| i.status).count()` returns a facet.
    pub fn group_by<S: Columns<C>>(
        self,
        fields: impl FnOnce(&'static Root<C>) -> S,
    ) -> AsyncGrouped<'a, Cn, C, S::Output> {
        self.find.group_by(fields)
    }

    /// Runs the search, and returns its plan and its counters instead.
    pub async fn explain(self) -> Result<Explanation> {
        self.find.explain().await
    }
}

impl<Cn, C> Search<'_, Cn, C>
where
    Cn: LowLevelConnection + Send + Sync,
    C: SerializedCollection + 'static,
{
    /// Yields the [hits](Self::hits) now, and after each change of a document that matches the filter, whatever its words.
    pub fn watch<'b>(self) -> LiveQuery<'b, Vec<Hit<C>>>
    where
        Cn: 'b,
    {
        self.watch_with(Search::hits)
    }

    /// Like [`watch`](Self::watch), for any result of the search: `watch_with(|s| s.count())`.
    pub fn watch_with<'b, T>(
        self,
        mut run: impl FnMut(Search<'b, Cn, C>) -> Result<T> + Send + 'b,
    ) -> LiveQuery<'b, T>
    where
        Cn: 'b,
    {
        self.find.watch_with(move |find| {
            run(Search {
                find,
                is_live: true,
            })
        })
    }
}

#[cfg(feature = "async")]
impl<Cn: AsyncLowLevelConnection, C: SerializedCollection + 'static> AsyncSearch<'_, Cn, C> {
    /// Yields the [hits](Self::hits) now, and after each change of a document that matches the filter, whatever its words.
    pub fn watch<'b>(self) -> AsyncLiveQuery<'b, Vec<Hit<C>>>
    where
        Cn: 'b,
    {
        self.watch_with(AsyncSearch::hits)
    }

    /// Like [`watch`](Self::watch), for any result of the search: `watch_with(|s| s.count())`.
    pub fn watch_with<'b, T, Running>(
        self,
        mut run: impl FnMut(AsyncSearch<'b, Cn, C>) -> Running + Send + 'b,
    ) -> AsyncLiveQuery<'b, T>
    where
        Cn: 'b,
        Running: Future<Output = Result<T>> + Send,
    {
        self.find.watch_with(move |find| {
            run(AsyncSearch {
                find,
                is_live: true,
            })
        })
    }
}

#[twin(optional)]
impl<Cn, C> Clone for AsyncSearch<'_, Cn, C> {
    fn clone(&self) -> Self {
        Self {
            find: self.find.clone(),
            ..*self
        }
    }
}

#[twin(optional)]
impl<Cn, C> std::fmt::Debug for AsyncSearch<'_, Cn, C> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.find.fmt(f)
    }
}
