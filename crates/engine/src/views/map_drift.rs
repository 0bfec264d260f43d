//! Detection of an index that is stale because the application changed its map function without raising the view's
//! version.
//!
//! Code cannot be compared, but its results can. At the first use of a view after opening, a sample of the documents is
//! mapped again. If the output for one differs from the index, the index is rebuilt. The sample has every document of a
//! small collection. Only a leader checks an eager view, and it does so again after each other leader.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

use bonsaidb_collections::IteratorExt;
use bonsaidb_store::{Direction, Read, Snapshot, TableId};

use crate::Result;
use crate::views::entry::{self, Layout};
use crate::views::update::Indexer;
use crate::views::{State, StoredView};

/// The number of documents sampled at each end of the collection.
const SAMPLES_PER_END: usize = 64;
/// The number of evenly spaced samples between the ends.
const INTERVALS: u128 = 32;
/// The number of view keys whose first document is sampled, to catch rare enum variants.
const SAMPLED_KEYS: usize = 32;

impl Indexer<'_> {
    /// Compares the index with the map function, once after opening. Schedules a rescan and returns true if they
    /// differ.
    pub fn rescan_if_stale(&self) -> Result<bool> {
        let (index, context) = (self.index, self.context);
        let is_follower = index.policy.is_eager() && context.is_follower();
        if index.is_map_checked.load(Ordering::Acquire) || is_follower {
            return Ok(false);
        }
        let (snapshot, state) = self.read_state()?;
        let is_stale = self.sample_differs(&snapshot, &state)?;
        if is_stale {
            tracing::info!(
                view = %index.name,
                "the index differs from its map function: it is rebuilt"
            );
            self.write_state(&state.rescan(&snapshot), |_| Ok(()))?;
            index.current_before.store(0, Ordering::Release);
        }
        index.is_map_checked.store(true, Ordering::Release);
        Ok(is_stale)
    }

    fn sample_differs(&self, snapshot: &Snapshot, state: &State) -> Result<bool> {
        let index = self.index;
        let stored = StoredView {
            name: index.name.clone(),
            state: state.clone(),
            description: None,
        };
        let compare = || {
            let mut ids = sample_ids(snapshot, self.collection.documents)?;
            ids.extend(first_ids_of_keys(
                snapshot,
                index.tables()?.entries,
                index.layout,
            )?);
            stored.map_differs(snapshot, self.view, &ids)
        };
        match compare() {
            // A query that reads the damaged pages reports them.
            Err(error) if error.is_damaged_data() => Ok(false),
            differs => differs,
        }
    }
}

/// Returns the ids at both ends of a collection, and some between them.
fn sample_ids(snapshot: &Snapshot, documents: TableId) -> Result<BTreeSet<Vec<u8>>> {
    let take = |from: &[u8], direction, count| {
        let range = entry::bounds(from, None);
        snapshot.range(documents, range, direction)?.keys(count)
    };
    let mut ids = BTreeSet::new();
    ids.extend(take(&[], Direction::Ascending, SAMPLES_PER_END)?);
    ids.extend(take(&[], Direction::Descending, SAMPLES_PER_END)?);
    if let (Some(first), Some(last)) = (ids.first(), ids.last()) {
        for point in points_between(first, last) {
            ids.extend(take(&point, Direction::Ascending, 1)?);
        }
    }
    Ok(ids)
}

/// Returns byte strings at even distances between two ids.
fn points_between(first: &[u8], last: &[u8]) -> Vec<Vec<u8>> {
    let common = first.iter().zip(last).take_while(|(a, b)| a == b).count();
    let number = |id: &[u8]| {
        u128::from_be_bytes(std::array::from_fn(|at| {
            id.get(common + at).copied().unwrap_or(0)
        }))
    };
    let (low, step) = (number(first), (number(last) - number(first)) / INTERVALS);
    (1..INTERVALS)
        .map(|n| [&first[..common], &(low + n * step).to_be_bytes()].concat())
        .collect_vec()
}

/// Returns the first document of each of the first keys of an index.
fn first_ids_of_keys(
    snapshot: &Snapshot,
    entries: TableId,
    layout: Layout,
) -> Result<Vec<Vec<u8>>> {
    let (mut ids, mut from) = (Vec::new(), Vec::new());
    while ids.len() < SAMPLED_KEYS
        && let Some(row) = snapshot.range_from(entries, &from)?.next()
    {
        let (key, value) = row?;
        let Some((source, part)) = layout.source(&key, &value).zip(entry::key_part(&key)) else {
            break;
        };
        ids.push(source.id.to_vec());
        from = entry::after(part);
    }
    Ok(ids)
}
