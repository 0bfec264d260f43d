//! The response of a list of documents or mappings: a page with its token, or NDJSON from one snapshot.

use async_trait::async_trait;
use bonsaidb_core::Error;
use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_core::connection::{AsyncLowLevelConnection, Bound, Range, Sort};
use bonsaidb_core::internal::request::page::{AsyncPages, Page, Selection};
use bonsaidb_core::key::KeyLayout;
use bonsaidb_local::AsyncDatabase;
use data_encoding::BASE64;

use super::{BodyStream, Problem, Query, Request, Response, Result};
use crate::live::{DEPENDENCIES, Dependencies};
use crate::message::LIVE;

/// The default and maximum number of items per page.
const PAGE_DEFAULT: u32 = 100;
const PAGE_MAX: u32 = 1_000;
/// A page ends early at this size.
const PAGE_BYTES: usize = 16 << 20;

/// The conversion of the rows of a selection to JSON.
pub trait Rows: Send + 'static {
    /// Adds the rows of a page to `items`.
    fn write(&mut self, page: &Page, items: &mut Items) -> Result<(), Error>;

    /// Returns the included documents that the rows so far depend on, if these are known.
    fn dependencies(&self) -> Option<Dependencies> {
        None
    }
}

/// The JSON of the items of a page, or of one chunk of NDJSON.
#[derive(Default)]
pub struct Items {
    /// The size of a page; `None` for NDJSON.
    limit: Option<usize>,
    rows: Vec<Vec<u8>>,
    bytes: usize,
    /// The position of the last row.
    position: Vec<u8>,
    /// Whether a row did not fit.
    is_full: bool,
    /// The items of skipped documents, which have no position and follow the rows.
    pub skipped: Vec<Vec<u8>>,
}

impl Items {
    /// Adds a row, unless the page is full. `json` gets the number of the row.
    pub fn add(
        &mut self,
        position: &[u8],
        json: impl FnOnce() -> Result<Vec<u8>, Error>,
    ) -> Result<(), Error> {
        let is_reached = |limit| self.rows.len() == limit || self.bytes >= PAGE_BYTES;
        self.is_full = self.limit.is_some_and(is_reached);
        if !self.is_full {
            let json = json()?;
            self.bytes += json.len();
            self.rows.push(json);
            position.clone_into(&mut self.position);
        }
        Ok(())
    }

    /// Appends all items to `body`, each followed by `separator`.
    fn write(&self, separator: u8, body: &mut Vec<u8>) {
        for item in self.rows.iter().chain(&self.skipped) {
            body.extend_from_slice(item);
            body.push(separator);
        }
    }
}

/// The parameter `limit`, and the form of the response.
#[derive(Clone, Copy)]
pub enum Limit {
    /// The size of a page.
    Page(u32),
    /// The number of lines of NDJSON, or `None` for all.
    Lines(Option<u32>),
}

impl Limit {
    pub fn take(request: &Request, query: &mut Query) -> Result<Self> {
        match query.take_number("limit")? {
            limit if request.accepts_ndjson() => Ok(Self::Lines(limit)),
            Some(limit) if limit > PAGE_MAX => Err(Problem::invalid(format!(
                "a page is limited to {PAGE_MAX} items; NDJSON responses have no limit"
            ))),
            limit => Ok(Self::Page(limit.unwrap_or(PAGE_DEFAULT))),
        }
    }

    /// Returns the greatest number of items.
    pub const fn items(self) -> Option<u32> {
        match self {
            Self::Page(size) => Some(size),
            Self::Lines(limit) => limit,
        }
    }

    /// Returns the number of rows to read. One more row shows that there is a next page.
    pub const fn rows(self) -> Option<u32> {
        match self {
            Self::Page(size @ 1..) => Some(size + 1),
            _ => self.items(),
        }
    }
}

/// Builds the response from the pages of a selection. A page ends at its limit, at its size in bytes, or at the scan budget.
///
/// `flags` are the names of the fields of a page that are true.
pub async fn respond(
    request: &Request,
    limit: Limit,
    mut pages: Pages,
    mut rows: impl Rows,
    flags: &[&str],
) -> Result<Response, Error> {
    let Limit::Page(size) = limit else {
        return Ok(Response::ndjson(NdjsonBody { pages, rows }));
    };
    let mut items = Items {
        limit: Some(size as usize),
        ..Items::default()
    };
    let mut after = None;
    while after.is_none()
        && let Some(page) = pages.next_page().await?
    {
        rows.write(&page, &mut items)?;
        let end = items.is_full.then_some(&items.position[..]);
        let end = end.or_else(|| page.paused_at.as_ref().map(|key| &key[..]));
        after = end.map(|position| page.token(position).to_string());
    }
    let response = page_response(request, &items, after.as_deref(), flags);
    Ok(match rows.dependencies().filter(|all| !all.is_empty()) {
        Some(all) => {
            response.with_header(DEPENDENCIES, BASE64.encode(&bonsaidb_wire::encode(&all)?))
        }
        None => response,
    })
}

/// Builds a page from its items, the token of the next page, and its flags.
fn page_response(
    request: &Request,
    items: &Items,
    after: Option<&str>,
    flags: &[&str],
) -> Response {
    let mut body = br#"{"items":["#.to_vec();
    items.write(b',', &mut body);
    body.pop_if(|last| *last == b',');
    body.push(b']');
    if let Some(after) = after {
        let next = serde_json::Value::from(next_link(&request.target, after));
        body.extend_from_slice(format!(r#","next":{next},"after":"{after}""#).as_bytes());
    }
    for flag in flags {
        body.extend_from_slice(format!(r#","{flag}":true"#).as_bytes());
    }
    body.push(b'}');
    let response = Response::new(200, body);
    match after.zip(request.header(LIVE)) {
        Some((token, _)) => response.with_header(LIVE, token.to_owned()),
        None => response,
    }
}

/// Returns the query string of the next page.
fn next_link(target: &str, after: &str) -> String {
    let query = target.split_once('?').map_or("", |(_, query)| query);
    let others = query
        .split('&')
        .filter(|pair| !matches!(pair.split('=').next(), Some("" | "after" | "skip")));
    let after = format!("after={after}");
    format!("?{}", others.chain([&*after]).collect::<Vec<_>>().join("&"))
}

/// Pages, of which the first one has been read.
pub struct Pages {
    first: Option<Page>,
    rest: Box<dyn AsyncPages>,
}

impl Pages {
    /// Reads the first page, so that its error can still set the status.
    pub async fn start(database: &AsyncDatabase, selection: Selection) -> Result<Self, Error> {
        let mut rest = database.read_in_pages(selection).await?;
        let first = rest.next_page().await?;
        Ok(Self { first, rest })
    }

    /// Returns the first page, unless it has been taken.
    pub const fn peek(&self) -> Option<&Page> {
        self.first.as_ref()
    }

    pub async fn next_page(&mut self) -> Result<Option<Page>, Error> {
        match self.first.take() {
            None => self.rest.next_page().await,
            first => Ok(first),
        }
    }
}

struct NdjsonBody<R> {
    pages: Pages,
    rows: R,
}

#[async_trait]
impl<R: Rows> BodyStream for NdjsonBody<R> {
    async fn next(&mut self) -> Result<Option<Vec<u8>>, Error> {
        let Some(page) = self.pages.next_page().await? else {
            return Ok(None);
        };
        let (mut items, mut lines) = (Items::default(), Vec::new());
        self.rows.write(&page, &mut items)?;
        items.write(b'\n', &mut lines);
        Ok(Some(lines))
    }
}

pub fn take_order(query: &mut Query) -> Result<Sort> {
    Ok(if query.take_flag("desc")? {
        Sort::Descending
    } else {
        Sort::Ascending
    })
}

/// A range of encoded keys.
pub struct KeyRange {
    pub keys: Range<Bytes>,
    /// The key or the prefix that the range stands for, which binds page tokens. Empty for `from` and `to`.
    pub prefix: Bytes,
}

/// Takes the key range from `key`, `prefix`, or `from` and `to`. The default is unbounded.
pub fn take_range(query: &mut Query, layout: &KeyLayout) -> Result<KeyRange> {
    let has_prefix = query.has_any(&["key", "prefix"]);
    let keys = take_bounds(query, layout)?.map(Bytes::from);
    let prefix = match &keys.start {
        Bound::Included(start) if has_prefix => start.clone(),
        _ => Bytes::default(),
    };
    Ok(KeyRange { keys, prefix })
}

fn take_bounds(query: &mut Query, layout: &KeyLayout) -> Result<Range<Vec<u8>>> {
    let names = ["key", "prefix", "from", "to"];
    let [key, prefix, from, to] = names.map(|name| query.take(name));
    match (key, prefix, from, to) {
        (Some(key), None, None, None) => {
            let key = layout.parse(&key)?;
            Ok((key.clone()..=key).into())
        }
        (None, Some(prefix), None, None) => Ok(layout.parse_prefix(&prefix)?),
        (None, None, from, to) => {
            let bound = |key: Option<String>| match key {
                Some(key) => layout.parse(&key).map(Bound::Included),
                None => Ok(Bound::Unbounded),
            };
            let range = Range {
                start: bound(from)?,
                end: bound(to)?,
            };
            range.check_direction(&|| layout.clone())?;
            Ok(range)
        }
        _ => Err(Problem::invalid(
            "a range is `key`, `prefix`, or `from` and `to`: give one of these",
        )),
    }
}
