//! Lists of the documents that match a [filter](bonsaidb_core::filter), such as `total > 10`.
//!
//! Each document is read for it. So a page may have less than there is room for, after [`SCAN`], and goes on behind the last one that was read.

use std::time::{Duration, Instant};

use async_trait::async_trait;
use bonsaidb_core::Error;
use bonsaidb_core::filter::{Budget, Filter};
use bonsaidb_core::json::Json;

use super::lists::{Item, Items};
use super::{Problem, Query};
use crate::block_in_place::at_work;
use crate::lookup::Collection;

/// How long documents are read for one page.
const SCAN: Duration = Duration::from_secs(1);
/// How long documents are tested before the request can be cancelled, and other tasks run.
const SLICE: Duration = Duration::from_millis(10);

pub fn take_filter(query: &mut Query, collection: &Collection) -> Result<Option<Filter>, Problem> {
    let Some(text) = query.take("where") else {
        return Ok(None);
    };
    let filter = text
        .parse::<Filter>()
        .map_err(|error| Problem::invalid(error.to_string()))?;
    at_work(text.len() * 64, || collection.check_filter(&filter))
        .map_err(|error| Problem::invalid(Problem::from(error).detail))?;
    Ok(Some(filter))
}

/// Whether the filter is true of the document of an item. One that cannot be read is listed, with its error.
fn matches(filter: &Filter, item: &Item) -> Result<bool, Error> {
    let fields = Json::parse(&item.json)?.fields().unwrap_or_default();
    let Some((_, document)) = fields.into_iter().find(|(name, _)| name == "doc") else {
        return Ok(true);
    };
    filter
        .matches(document, &mut Budget::for_document(document))
        .map_err(|error| Error::InvalidRequest(format!("filter: {error}")))
}

/// Those of `items` that match.
pub struct Matching<I> {
    items: I,
    filter: Filter,
    /// Those that were read and are not tested yet.
    untested: std::vec::IntoIter<Item>,
    /// How many more are wanted.
    left: usize,
    /// When to stop reading, for a page.
    until: Option<Instant>,
    /// The place of the last one that was tested, as long as there may be more.
    tested_to: Option<Vec<u8>>,
}

impl<I> Matching<I> {
    pub fn new(items: I, filter: Filter, limit: Option<u32>, is_page: bool) -> Self {
        Self {
            items,
            filter,
            untested: Vec::new().into_iter(),
            left: limit.map_or(usize::MAX, |limit| limit as usize),
            until: is_page.then(|| Instant::now() + SCAN),
            tested_to: None,
        }
    }

    /// Tests items for one [`SLICE`], and returns those that match.
    fn test_some(&mut self) -> Result<Vec<Item>, Error> {
        let (begun, mut found) = (Instant::now(), Vec::new());
        for item in self.untested.by_ref() {
            self.tested_to = Some(item.place.clone());
            if matches(&self.filter, &item)? {
                found.push(item);
                self.left -= 1;
            }
            if self.left == 0 || begun.elapsed() >= SLICE {
                break;
            }
        }
        Ok(found)
    }
}

#[async_trait]
impl<I: Items> Items for Matching<I> {
    /// Returns after each slice, also without a match, so that a stream gives up its worker.
    async fn next(&mut self) -> Result<Option<Vec<Item>>, Error> {
        let is_late = self.until.is_some_and(|until| Instant::now() >= until);
        if self.left == 0 || (is_late && self.tested_to.is_some()) {
            return Ok(None);
        }
        if self.untested.len() == 0 {
            let Some(items) = self.items.next().await? else {
                self.tested_to = None;
                return Ok(None);
            };
            self.untested = items.into_iter();
        }
        let found = at_work(usize::MAX, || self.test_some())?;
        tokio::task::yield_now().await;
        Ok(Some(found))
    }

    fn stopped_at(&self) -> Option<&[u8]> {
        self.tested_to.as_deref()
    }
}
