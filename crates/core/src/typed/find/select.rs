//! The rows of a query by filter: all of them, the first, a page or a stream.

use bonsaidb_macros::twin;

use super::connection_ref::ConnectionRef;
use crate::request::Request;
use crate::request::page::{NextItem, Page, PageCursor};
use crate::request::query::{Projection, Query};
#[cfg(feature = "async")]
use crate::typed::connection::{AsyncLowLevelConnection, AsyncStream};
use crate::typed::connection::{LowLevelConnection, Stream, stream};
use crate::{Error, Result};

/// One page of a result.
///
/// In a human-readable format, it is a page of the HTTP API: `{"items": [..], "next": "?after=TOKEN", "after": "TOKEN"}`. The last
/// page has only `items`. The link `next` has no other parameter, so a client of a route that has some adds `after` to them itself.
/// A row of `select` or `include` is a tuple, and so a list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ResultPage<T> {
    /// The rows.
    pub items: Vec<T>,
    /// The token of the next page, or `None` on the last one. It is safe in a URL, and reveals the sort keys and the id of the last row.
    pub next: Option<String>,
}

/// A page token, or its absence: text, `None`, an `Option<&str>` or an `&Option<String>`.
#[diagnostic::on_unimplemented(note = "pass an `Option<String>` by reference")]
pub trait PageToken {
    /// Returns the token; empty for the first page.
    fn into_token(self) -> String;
}

macro_rules! impl_page_token {
    ($(|$token:ident: $type:ty| $text:expr;)*) => {$(
        impl PageToken for $type {
            fn into_token(self) -> String {
                let $token = self;
                $text
            }
        }
    )*};
}

impl_page_token! {
    |token: String| token;
    |token: &String| token.clone();
    |token: &str| token.to_owned();
    |token: Option<&str>| token.unwrap_or_default().to_owned();
    |token: &Option<String>| token.clone().unwrap_or_default();
}

/// A query whose rows are chosen fields, from [`AsyncFind::select`](super::AsyncFind::select). It has the errors of that type.
#[must_use]
#[twin(optional)]
pub struct AsyncSelect<'a, Cn, T> {
    pub(super) connection: ConnectionRef<'a, Cn>,
    pub(super) query: Query,
    pub(super) projection: Projection,
    pub(super) take: NextItem<T>,
}

#[twin(optional)]
#[allow(clippy::missing_errors_doc)] // see the type
impl<Cn: AsyncLowLevelConnection, T> AsyncSelect<'_, Cn, T> {
    /// Returns all rows.
    pub async fn rows(mut self) -> Result<Vec<T>> {
        let (skips, wanted) = (self.query.skip_unreadable, row_limit(&self.query));
        loop {
            let retry = Retry::new(&self.query, &self.projection);
            let page = read_async(&self.connection, self.query, self.projection).await?;
            let retry = retry.filter(|retry| retry.is_full(&page));
            let rows = PageCursor::new(page, skips).collect(self.take, wanted)?;
            match retry {
                Some(retry) if rows.len() < wanted => (self.query, self.projection) = retry.widen(),
                _ => return Ok(rows),
            }
        }
    }

    /// Returns the first row.
    pub async fn first(mut self) -> Result<Option<T>> {
        self.query = only_first(self.query);
        Ok(self.rows().await?.pop())
    }

    /// Returns up to `size` rows after a token, as [`AsyncFind::page`](super::AsyncFind::page) does.
    pub async fn page(self, size: u32, after: impl PageToken) -> Result<ResultPage<T>> {
        let mut query = self.query;
        let skips = query.skip_unreadable;
        let pager = Pager::new(&mut query, size, after.into_token())?;
        let mut page = read_async(&self.connection, query, self.projection).await?;
        let next = pager.finish(&mut page);
        Ok(ResultPage {
            items: PageCursor::new(page, skips).collect(self.take, usize::MAX)?,
            next,
        })
    }

    /// Streams the rows from one snapshot, in bounded memory.
    pub async fn stream(self) -> Result<AsyncStream<T>> {
        let query = self.query;
        self.connection.record(&(&query, &self.projection));
        let selection = query.select(self.projection);
        stream::open_async(&*self.connection, selection, self.take).await
    }
}

/// A copy of a query that skips unreadable documents up to a limit. A server cannot predict every failure to decode, so the
/// caller may drop rows that have counted. It then reads again with a greater limit, so that the result still has one snapshot.
struct Retry(Box<(Query, Projection)>);

impl Retry {
    fn new(query: &Query, projection: &Projection) -> Option<Self> {
        (query.skip_unreadable && query.limit.is_some())
            .then(|| Self(Box::new((query.clone(), projection.clone()))))
    }

    /// Whether the limit may have cut the result.
    fn is_full(&self, page: &Page) -> bool {
        page.documents.len() >= row_limit(&self.0.0)
    }

    fn widen(self) -> (Query, Projection) {
        let (mut query, projection) = *self.0;
        query.limit = query.limit.map(|limit| limit.saturating_mul(2));
        (query, projection)
    }
}

fn row_limit(query: &Query) -> usize {
    let limit = query.limit.and_then(|limit| usize::try_from(limit).ok());
    limit.unwrap_or(usize::MAX)
}

/// The reading of one page. It asks for one more row, to learn whether another page follows.
pub(crate) struct Pager {
    size: usize,
}

impl Pager {
    pub fn new(query: &mut Query, size: u32, after: String) -> Result<Self> {
        if size == 0 || query.limit.is_some() {
            return Err(Error::invalid_request(
                "`page` needs a size of at least 1, and a query without `limit`",
            ));
        }
        if !after.is_empty() {
            query.after = after;
        }
        if !query.after.is_empty() {
            query.skip = 0;
        }
        query.limit = Some(u64::from(size) + 1);
        Ok(Self {
            size: size as usize,
        })
    }

    /// Removes the extra row, and returns the next token.
    pub fn finish(self, page: &mut Page) -> Option<String> {
        page.documents.get(self.size)?;
        page.documents.truncate(self.size);
        if let Some(search) = &mut page.search {
            search.hits.truncate(self.size);
        }
        let key = page.sort_keys.get(self.size - 1)?;
        Some(page.token(key).to_string())
    }
}

pub(super) fn only_first(mut query: Query) -> Query {
    query.limit = Some(query.limit.unwrap_or(1).min(1));
    query
}

#[twin(optional)]
pub(crate) async fn read_async(
    connection: &ConnectionRef<'_, impl AsyncLowLevelConnection>,
    query: Query,
    projection: Projection,
) -> Result<Page> {
    connection.record(&(&query, &projection));
    connection
        .execute_request(Request::Select(query.select(projection)))
        .await?
        .try_into()
}
