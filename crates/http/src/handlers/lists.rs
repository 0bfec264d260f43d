//! Cursor pagination and NDJSON streaming of lists, and the list of a range of ids.

use std::cmp::Ordering;

use async_trait::async_trait;
use bonsaidb_core::Error;
use bonsaidb_core::connection::{AsyncLowLevelConnection, Bound, Range, Sort};
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::request::page::{AsyncPages, Page, Selection, SnapshotId};
use bonsaidb_core::key::KeyLayout;
use bonsaidb_local::AsyncDatabase;
use data_encoding::HEXLOWER;

use super::{BodyStream, Problem, Query, Request, Response, Result};
use crate::lookup::Collection;
use crate::message::LIVE;

/// The default and maximum number of items per page.
const PAGE_DEFAULT: u32 = 100;
const PAGE_MAX: u32 = 1_000;
/// A page ends early at this size.
pub const PAGE_BYTES: usize = 16 << 20;

/// An item of a list.
pub struct Item {
    pub json: Vec<u8>,
    /// The cursor from which the list continues after this item.
    pub cursor: Vec<u8>,
}

/// A source of items, in batches.
#[async_trait]
pub trait Items: Send {
    async fn next(&mut self) -> Result<Option<Vec<Item>>, Error>;
}

/// The pagination parameters of a request.
pub struct Pagination {
    pub order: Sort,
    /// The exclusive start cursor.
    pub after: Option<Vec<u8>>,
    /// The snapshot of the cursor, and after the first read the current one.
    snapshot: Option<SnapshotId>,
    /// The maximum number of items, or `None` for all.
    limit: Option<u32>,
}

impl Pagination {
    pub fn take(request: &Request, query: &mut Query) -> Result<Self> {
        let order = take_order(query)?;
        let (after, snapshot) = query
            .take("after")
            .as_deref()
            .map(parse_cursor)
            .transpose()?
            .unzip();
        let limit = take_limit(request, query)?;
        Ok(Self {
            order,
            after,
            snapshot: snapshot.flatten(),
            limit,
        })
    }

    /// Returns the number of items to read. A page reads one extra, to detect a next page.
    pub fn read_limit(&self, request: &Request) -> Option<u32> {
        if request.accepts_ndjson() {
            self.limit
        } else {
            self.limit.map(|limit| limit + 1)
        }
    }

    /// Starts reading a selection. Fails if the cursor is from another history of the database.
    pub async fn read(&mut self, database: &AsyncDatabase, selection: Selection) -> Result<Pages> {
        let selection = selection.continuing(self.snapshot.take());
        let pages = match Pages::start(database, selection).await {
            Err(error @ Error::Expired(_)) => {
                return Err(Problem::new(410, "other-history", error.to_string()));
            }
            pages => pages?,
        };
        self.snapshot = pages.peek().map(|page| page.snapshot.clone());
        Ok(pages)
    }

    /// Builds the response from `items`.
    pub async fn respond(
        &self,
        request: &Request,
        mut items: impl Items + 'static,
    ) -> Result<Response> {
        if request.accepts_ndjson() {
            return Ok(Response::ndjson(NdjsonBody(items)));
        }
        let limit = self.limit.unwrap_or(PAGE_DEFAULT) as usize;
        let mut read = Vec::new();
        let mut bytes = 0;
        while bytes < PAGE_BYTES
            && let Some(more) = items.next().await?
        {
            bytes += more.iter().map(|item| item.json.len()).sum::<usize>();
            read.extend(more);
        }
        let has_more = read.len() > limit || bytes >= PAGE_BYTES;
        read.truncate(limit);
        let snapshot = self.snapshot.clone().unwrap_or_default();
        let after = read
            .last()
            .filter(|_| has_more)
            .map(|last| format!("{}.{snapshot}", HEXLOWER.encode(&last.cursor)));
        Ok(page_response(
            request,
            read.iter().map(|item| &*item.json),
            after.as_deref(),
            [],
        ))
    }
}

/// Takes the maximum number of items. Only NDJSON may have none.
pub fn take_limit(request: &Request, query: &mut Query) -> Result<Option<u32>> {
    let limit = query.take_number("limit")?;
    match request.accepts_ndjson() {
        true => Ok(limit),
        false if limit > Some(PAGE_MAX) => Err(Problem::invalid(format!(
            "a page is limited to {PAGE_MAX} items; NDJSON responses have no limit"
        ))),
        false => Ok(Some(limit.unwrap_or(PAGE_DEFAULT))),
    }
}

/// Builds a page from the JSON of its items, the token of the next page, and the names of the flags that are set.
pub fn page_response<'a>(
    request: &Request,
    items: impl Iterator<Item = &'a [u8]>,
    after: Option<&str>,
    flags: impl IntoIterator<Item = &'a str>,
) -> Response {
    let mut body = br#"{"items":["#.to_vec();
    for item in items {
        body.extend_from_slice(item);
        body.push(b',');
    }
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

/// Parses `after`: a hexadecimal cursor, a dot and the snapshot.
fn parse_cursor(text: &str) -> Result<(Vec<u8>, Option<SnapshotId>)> {
    let parse = || {
        let (cursor, snapshot) = match text.split_once('.') {
            Some((cursor, snapshot)) => (cursor, Some(SnapshotId::parse(snapshot)?)),
            None => (text, None),
        };
        Some((HEXLOWER.decode(cursor.as_bytes()).ok()?, snapshot))
    };
    parse()
        .ok_or_else(|| Problem::invalid("`after` must be the field `after` of the previous page"))
}

/// Pages, of which the first one has been read.
pub struct Pages {
    first: Option<Page>,
    rest: Option<Box<dyn AsyncPages>>,
}

impl From<Page> for Pages {
    fn from(only: Page) -> Self {
        Self {
            first: Some(only),
            rest: None,
        }
    }
}

impl Pages {
    /// Reads the first page, so that its error can still set the status.
    pub async fn start(database: &AsyncDatabase, selection: Selection) -> Result<Self, Error> {
        let mut rest = database.read_in_pages(selection).await?;
        let first = rest.next_page().await?;
        Ok(Self {
            first,
            rest: Some(rest),
        })
    }

    /// Returns the first page, unless it has been taken.
    pub const fn peek(&self) -> Option<&Page> {
        self.first.as_ref()
    }

    pub async fn next_page(&mut self) -> Result<Option<Page>, Error> {
        match (self.first.take(), &mut self.rest) {
            (None, Some(rest)) => rest.next_page().await,
            (first, _) => Ok(first),
        }
    }
}

struct NdjsonBody<I>(I);

#[async_trait]
impl<I: Items> BodyStream for NdjsonBody<I> {
    async fn next(&mut self) -> Result<Option<Vec<u8>>, Error> {
        let items = self.0.next().await?;
        Ok(items.map(|items| {
            let mut lines = Vec::new();
            for item in items {
                lines.extend_from_slice(&item.json);
                lines.push(b'\n');
            }
            lines
        }))
    }
}

pub fn take_order(query: &mut Query) -> Result<Sort> {
    Ok(if query.take_flag("desc")? {
        Sort::Descending
    } else {
        Sort::Ascending
    })
}

/// Takes the key range from `key`, `prefix`, or `from` and `to`. The default is unbounded.
pub fn take_range(query: &mut Query, layout: &KeyLayout) -> Result<Range<Vec<u8>>> {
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

/// Lists or counts a range of ids. It evaluates no document, so an unreadable one keeps its position, and a count needs no
/// permission to list.
pub async fn list_range(
    request: &Request,
    database: &AsyncDatabase,
    collection: Collection,
    query: &mut Query,
) -> Result<Response> {
    let range = take_range(query, &collection.layout)?;
    let mut ids = range.map_result(|id| DocumentId::try_from(&*id))?;
    if query.take_flag("count")? {
        query.finish()?;
        let count = database
            .count_from_collection(ids, &collection.name)
            .await?;
        return Ok(Response::new(200, count.to_string()));
    }
    let mut pagination = Pagination::take(request, query)?;
    if let Some(after) = &pagination.after {
        let after = DocumentId::try_from(&**after)?;
        let (bound, beyond) = match pagination.order {
            Sort::Ascending => (&mut ids.start, Ordering::Greater),
            Sort::Descending => (&mut ids.end, Ordering::Less),
        };
        // A cursor before the range does not widen it.
        if !matches!(&*bound, Bound::Included(id) | Bound::Excluded(id) if id.cmp(&after) == beyond)
        {
            *bound = Bound::Excluded(after);
        }
    }
    let limit = pagination.read_limit(request);
    let selection = Selection::documents(&collection.name, ids, pagination.order, limit, true);
    let pages = pagination.read(database, selection).await?;
    pagination
        .respond(request, Documents { collection, pages })
        .await
}

struct Documents {
    collection: Collection,
    pages: Pages,
}

#[async_trait]
impl Items for Documents {
    async fn next(&mut self) -> Result<Option<Vec<Item>>, Error> {
        let page = self.pages.next_page().await?;
        Ok(page.map(|page| self.items(&page)))
    }
}

impl Documents {
    /// Converts a page. An unreadable document appears in its position, with its error.
    fn items(&self, page: &Page) -> Vec<Item> {
        let mut damaged = page.damaged.iter().peekable();
        let mut items = Vec::with_capacity(page.documents.len() + page.damaged.len());
        for index in 0..=page.documents.len() {
            while let Some(one) = damaged.next_if(|damaged| damaged.after <= index) {
                items.push(self.unreadable(&one.id, &one.error));
            }
            let Some(document) = page.documents.get(index) else {
                continue;
            };
            let header = &document.header;
            let mut json = Vec::new();
            let (id, revision) = (&header.id, header.revision);
            let contents = &document.contents;
            let written = self
                .collection
                .write_item(id, revision, contents, &mut json);
            items.push(match written {
                Ok(()) => Item {
                    json,
                    cursor: id.to_vec(),
                },
                Err(error) => self.unreadable(id, &error),
            });
        }
        items
    }

    fn unreadable(&self, id: &DocumentId, error: &Error) -> Item {
        Item {
            json: self.collection.error_item(id, error),
            cursor: id.to_vec(),
        }
    }
}
