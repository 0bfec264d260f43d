//! The parallel scan: a long read of the documents, whose order does not matter, is split into ranges of ids that threads take from a queue.
//!
//! A query with a scan budget stays on one thread, so that a session takes no more than its share of the processor.

use std::ops::ControlFlow;
use std::sync::{Arc, Mutex};

use bonsaidb_collections::IteratorExt;
use bonsaidb_store::Read;

use super::entries::direction;
use super::matches::Matches;
use super::prepared::Execution;
use crate::sync::lock;
use crate::views::EntryRange;
use crate::{Error, Result, parallel};

/// The number of documents that the calling thread reads alone. They take several times longer than starting a thread.
const SERIAL_DOCUMENTS: u64 = 8_192;
const THREADS_MAX: usize = 4;
/// The number of ranges. They are many, because ids may be spread unevenly.
const RANGES: u64 = 64;

/// The ranges that no thread has taken yet.
pub(super) type RangeQueue = Arc<Mutex<Vec<EntryRange>>>;

/// A function that visits all of the matches that it is given.
type Consumer<'a, T> = dyn Fn(&mut Matches) -> Result<T> + Sync + 'a;

/// Consumes all matches. If `may_split`, it may do so in parts, and combines their results with `merge`.
pub(super) fn consume<T: Send>(
    execution: &Execution<'_>,
    matches: &mut Matches,
    may_split: bool,
    consumer: &Consumer<'_, T>,
    merge: fn(&mut T, T) -> Result<()>,
) -> Result<T> {
    let (query, threads) = (
        &execution.bound.query,
        execution.context.options.parallelization.min(THREADS_MAX),
    );
    if !may_split || threads == 1 || query.scan_budget.is_some() || query.skip_unreadable {
        return consumer(matches);
    }
    matches.stop_after = matches.reader.counters.documents + SERIAL_DOCUMENTS;
    let mut whole = consumer(matches)?;
    let queue = Arc::new(Mutex::new(match &matches.take_ranges()[..] {
        [] => return Ok(whole),
        [only] => split(execution, only)?,
        several => several.to_vec(),
    }));
    let parts = parallel::map(0..threads, |_| {
        let mut own = Matches::sharing(execution, Arc::clone(&queue));
        let part = consumer(&mut own).map(|part| (part, own.reader.counters.documents));
        // After an error, this stops the other threads.
        lock(&queue).clear();
        part
    });
    for part in parts {
        let (part, documents) = part?;
        matches.reader.counters.documents += documents;
        merge(&mut whole, part)?;
    }
    Ok(whole)
}

/// Splits a range at evenly spaced numbers between its first and its last id.
fn split(execution: &Execution<'_>, range: &EntryRange) -> Result<Vec<EntryRange>> {
    let (mut first, mut last) = (Vec::new(), Vec::new());
    for (edge, is_backward) in [(&mut first, false), (&mut last, true)] {
        let mut rows = execution.sources.documents.range_past_damage(
            execution.collection.documents,
            range.bounds(),
            direction(is_backward),
        )?;
        rows.visit_all(|id, _| {
            edge.extend_from_slice(id);
            Ok::<_, Error>(ControlFlow::Break(()))
        })?;
    }
    let shared = first
        .iter()
        .zip(&last)
        .take_while(|(one, other)| one == other)
        .count();
    let number = |id: &[u8]| {
        u64::from_be_bytes(std::array::from_fn(|at| {
            id.get(shared + at).copied().unwrap_or(0)
        }))
    };
    let step = number(&last).saturating_sub(number(&first)) / RANGES;
    let bound = |part| {
        (1..RANGES).contains(&part).then(|| {
            [
                &first[..shared],
                &(number(&first) + part * step).to_be_bytes(),
            ]
            .concat()
        })
    };
    let part = |part| {
        range.intersection(&EntryRange {
            start: bound(part).unwrap_or_default(),
            end: bound(part + 1),
        })
    };
    Ok((0..RANGES).rev().map(part).collect_vec())
}
