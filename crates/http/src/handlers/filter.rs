//! Scans that apply a [filter](bonsaidb_core::filter), such as `total > 10`, to a list of documents.
//!
//! A scan reads every document. After [`SCAN_TIMEOUT`] it returns a short page, whose cursor is the last document
//! scanned.

use std::time::{Duration, Instant};

use async_trait::async_trait;
use bonsaidb_core::Error;
use bonsaidb_core::filter::{Budget, Filter};
use bonsaidb_core::json::Json;

use super::lists::{Item, Items};
use super::{Problem, Query, Result};
use crate::block_in_place::run_cpu_bound;
use crate::lookup::Collection;

/// The time limit of the scan for one page.
const SCAN_TIMEOUT: Duration = Duration::from_secs(1);
/// The time slice after which a scan yields, and can be cancelled.
const SLICE: Duration = Duration::from_millis(10);

pub fn take_filter(query: &mut Query, collection: &Collection) -> Result<Option<Filter>> {
    let Some(text) = query.take("where") else {
        return Ok(None);
    };
    let filter = text
        .parse::<Filter>()
        .map_err(|error| Problem::invalid(error.to_string()))?;
    run_cpu_bound(text.len() * 64, || collection.check_filter(&filter))
        .map_err(|error| Problem::invalid(Problem::from(error).detail))?;
    Ok(Some(filter))
}

/// Returns whether an item's document matches. An unreadable one does, so that its error is listed.
fn matches(filter: &Filter, item: &Item) -> Result<bool, Error> {
    let fields = Json::parse(&item.json)?.fields().unwrap_or_default();
    let Some((_, document)) = fields.into_iter().find(|(name, _)| name == "doc") else {
        return Ok(true);
    };
    filter
        .matches(document, &mut Budget::for_document(document))
        .map_err(|error| Error::InvalidRequest(format!("filter: {error}")))
}

/// A source of items with a filter.
pub struct FilteredItems<I> {
    items: I,
    filter: Filter,
    /// Items that were read and not yet tested.
    pending: std::vec::IntoIter<Item>,
    /// The remaining limit.
    remaining: usize,
    /// The deadline of a page.
    deadline: Option<Instant>,
    /// The cursor of the last item tested, until the source is exhausted.
    last_cursor: Option<Vec<u8>>,
}

impl<I> FilteredItems<I> {
    pub fn new(items: I, filter: Filter, limit: Option<u32>, is_page: bool) -> Self {
        Self {
            items,
            filter,
            pending: Vec::new().into_iter(),
            remaining: limit.map_or(usize::MAX, |limit| limit as usize),
            deadline: is_page.then(|| Instant::now() + SCAN_TIMEOUT),
            last_cursor: None,
        }
    }

    /// Tests items for one [`SLICE`], and returns those that match.
    fn filter_slice(&mut self) -> Result<Vec<Item>, Error> {
        let (begun, mut found) = (Instant::now(), Vec::new());
        for item in self.pending.by_ref() {
            self.last_cursor = Some(item.cursor.clone());
            if matches(&self.filter, &item)? {
                found.push(item);
                self.remaining -= 1;
            }
            if self.remaining == 0 || begun.elapsed() >= SLICE {
                break;
            }
        }
        Ok(found)
    }
}

#[async_trait]
impl<I: Items> Items for FilteredItems<I> {
    /// Returns after each slice, even without a match, so that a stream releases its worker.
    async fn next(&mut self) -> Result<Option<Vec<Item>>, Error> {
        let is_timed_out = self
            .deadline
            .is_some_and(|deadline| Instant::now() >= deadline);
        if self.remaining == 0 || (is_timed_out && self.last_cursor.is_some()) {
            return Ok(None);
        }
        if self.pending.len() == 0 {
            let Some(items) = self.items.next().await? else {
                self.last_cursor = None;
                return Ok(None);
            };
            self.pending = items.into_iter();
        }
        let found = run_cpu_bound(usize::MAX, || self.filter_slice())?;
        tokio::task::yield_now().await;
        Ok(Some(found))
    }

    fn stopped_at(&self) -> Option<&[u8]> {
        self.last_cursor.as_deref()
    }
}
