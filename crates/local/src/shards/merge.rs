//! Merging the sorted pages of all shards. One page of each is in memory.

use std::collections::VecDeque;

use bonsaidb_core::connection::Sort;

use crate::pages::PAGE_BYTES;
use crate::{Database, Error, Pages};

/// What shards answer in order.
pub(super) trait Item: Send + 'static {
    /// The key, if there is one, and the id of the document.
    fn position(&self) -> (&[u8], &[u8]);

    /// How much room it takes in a page.
    fn bytes(&self) -> usize;
}

/// What is left of the answer of one shard.
struct Source<T> {
    page: VecDeque<T>,
    rest: Pages<Vec<T>>,
}

/// Returns the first `limit` items of all shards. Each must have been asked for as many.
pub(super) fn merge<T: Item>(
    database: &Database,
    shards: Vec<Pages<Vec<T>>>,
    order: Sort,
    limit: Option<u32>,
) -> Pages<Vec<T>> {
    let sources = shards.into_iter().map(|rest| Source {
        page: VecDeque::new(),
        rest,
    });
    let mut sources = sources.collect::<Vec<_>>();
    let mut left = limit.map_or(u64::MAX, u64::from);
    Pages::new(database.clone(), move |_, room| {
        let mut items = Vec::new();
        while left > 0
            && let Some(page) = next_page(&mut sources, order)?
            && page.front().is_some_and(|item| room.take(item.bytes()))
        {
            items.extend(page.pop_front());
            left -= 1;
        }
        Ok(items)
    })
}

/// Returns the page that begins with the next item.
fn next_page<T: Item>(
    sources: &mut [Source<T>],
    order: Sort,
) -> Result<Option<&mut VecDeque<T>>, Error> {
    for Source { page, rest } in &mut *sources {
        while page.is_empty() && !rest.has_ended() {
            *page = rest.take_next(PAGE_BYTES)?.into();
        }
    }
    let pages = sources.iter_mut().map(|source| &mut source.page);
    Ok(pages.filter(|page| !page.is_empty()).min_by(|one, other| {
        let ordering = one
            .front()
            .map(T::position)
            .cmp(&other.front().map(T::position));
        match order {
            Sort::Ascending => ordering,
            Sort::Descending => ordering.reverse(),
        }
    }))
}
