//! Background merges of stored segments. Searches and updates go on meanwhile, and so do merges of other segments.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Condvar};
use std::time::{Duration, Instant};

use bonsaidb_search::{Location, Merge, Segment, choose_full_merge, choose_merge};
use bonsaidb_store::environment::yield_while;
use bonsaidb_store::{TableId, Usage};

use super::backoff::Backoff;
use super::index::SearchIndex;
use super::manifest::table_of;
use super::segment_table::SegmentTable;
use super::update::Update;
use crate::context::Context;
use crate::sync::Latch;
use crate::{Result, user_code};

/// A larger merge runs on the thread for long jobs.
const SHORT_MERGE_BYTES: u64 = 4 << 20;
/// The pause after a failed merge.
const BACKOFF: Duration = Duration::from_secs(5 * 60);
/// The number of small segments at which a search merges them itself. Programs that end at once never finish a background merge.
const BACK_PRESSURE_SEGMENTS: usize = 24;
/// The number at which they are merged although nobody searches. One wide merge rewrites less than several narrow ones.
const FRAGMENTED_SEGMENTS: usize = 16;
/// The memory budget for each document of the largest segment. A merge takes 8 bytes of it, and each prefix in a query 4.
const BUDGET_PER_DOCUMENT: usize = 128;

/// A function that chooses among segments, given the most documents of the result.
type Policy = fn(&[Segment], u32) -> Vec<usize>;

/// The due and running merges of an index.
#[derive(Default)]
pub(super) struct MergeQueue {
    is_requested: AtomicBool,
    /// The inputs of running merges.
    busy: Latch<BTreeSet<TableId>>,
    /// The tables that they write.
    outputs: Latch<BTreeSet<TableId>>,
    finished: Condvar,
    backoff: Backoff,
}

impl MergeQueue {
    pub fn is_idle(&self) -> bool {
        self.busy.lock().is_empty()
    }

    pub fn outputs(&self) -> BTreeSet<TableId> {
        self.outputs.lock().clone()
    }

    /// Makes the next search look for merges.
    pub fn request(&self) {
        self.is_requested.store(true, Ordering::Relaxed);
    }
}

/// The exclusive right to merge some segments.
struct Claim<'a>(&'a MergeQueue, Vec<TableId>);

impl Drop for Claim<'_> {
    fn drop(&mut self) {
        self.0.busy.lock().retain(|table| !self.1.contains(table));
        self.0.finished.notify_all();
    }
}

impl SearchIndex {
    /// Starts the merges that are due since the last flush.
    pub(super) fn schedule_merges(self: &Arc<Self>, context: &Arc<Context>) {
        let is_requested = &self.merges.is_requested;
        if !(is_requested.load(Ordering::Relaxed)
            && is_requested.swap(false, Ordering::Relaxed)
            && self.is_merge_due(context))
        {
            return;
        }
        let small = self
            .stored_segments()
            .into_iter()
            .filter(|segment| segment.info.bytes < SHORT_MERGE_BYTES);
        if small.count() >= BACK_PRESSURE_SEGMENTS && !user_code::is_inside() {
            context.warn_if_failed(
                "merging segments",
                self.merge(context, 16 * SHORT_MERGE_BYTES),
            );
        }
        let (index, later) = (Arc::clone(self), Arc::clone(context));
        context.options.jobs.spawn(move || {
            later.warn_if_failed("merging segments", index.merge(&later, SHORT_MERGE_BYTES));
            if index.is_merge_due(&later) {
                Arc::clone(&later.options.jobs).spawn_long(Instant::now(), move || {
                    later.warn_if_failed("merging segments", index.merge(&later, u64::MAX));
                });
            }
        });
    }

    /// Whether a load has left so many segments that the next search might have to merge them.
    pub(super) fn is_fragmented(&self, context: &Context) -> bool {
        self.merges.is_idle()
            && self.stored_segments().len() >= FRAGMENTED_SEGMENTS
            && self.is_merge_due(context)
    }

    pub(super) fn is_merge_due(&self, context: &Context) -> bool {
        !self
            .choose(context, choose_merge, &self.merges.busy.lock())
            .is_empty()
    }

    /// Runs the due merges on this thread, until the inputs of one exceed `bytes_max`.
    pub(super) fn merge(&self, context: &Context, bytes_max: u64) -> Result<()> {
        if self.merges.backoff.has_failed_within(BACKOFF) {
            return Ok(());
        }
        self.merge_by(context, choose_merge, bytes_max, usize::MAX)
    }

    /// Waits for the running merges, and merges the segments into as few as possible. Concurrent writes do not prolong it.
    pub(super) fn merge_fully(&self, context: &Context) -> Result<()> {
        let running = self.merges.busy.lock().clone();
        yield_while(|| !self.merges.busy.lock().is_disjoint(&running));
        let mut busy = self.merges.busy.lock();
        while !busy.is_disjoint(&running) {
            busy = busy.wait(&self.merges.finished);
        }
        drop(busy);
        let segments = self.stored_segments();
        let documents = segments
            .iter()
            .map(|segment| segment.live_documents() as usize)
            .sum::<usize>();
        let merges_max =
            segments.len().div_ceil(16) + 2 * documents / (documents_max(context) as usize).max(1);
        self.merge_by(context, choose_full_merge, u64::MAX, merges_max)
    }

    fn merge_by(
        &self,
        context: &Context,
        policy: Policy,
        bytes_max: u64,
        merges_max: usize,
    ) -> Result<()> {
        for _ in 0..merges_max {
            context.check_open()?;
            let mut busy = self.merges.busy.lock();
            let inputs = self.choose(context, policy, &busy);
            if inputs.is_empty()
                || inputs
                    .iter()
                    .map(|input| input.info.bytes)
                    .fold(0, u64::saturating_add)
                    > bytes_max
            {
                return Ok(());
            }
            let claim = Claim(&self.merges, inputs.iter().filter_map(table_of).collect());
            busy.extend(&claim.1);
            drop(busy);
            if !self.merges.backoff.record(self.merge_segments(
                context,
                Merge::new(inputs),
                &claim.1,
            ))? {
                return Ok(());
            }
        }
        Ok(())
    }

    pub(super) fn stored_segments(&self) -> Vec<Segment> {
        self.state()
            .map_or_else(Vec::new, |state| state.stored.segments.clone())
    }

    fn choose(&self, context: &Context, policy: Policy, busy: &BTreeSet<TableId>) -> Vec<Segment> {
        let mut idle = self
            .state()
            .map_or_else(Vec::new, |state| state.current.segments.clone());
        idle.retain(|segment| {
            !context.options.read_only
                && table_of(segment).is_some_and(|table| !busy.contains(&table))
        });
        let chosen = policy(&idle, documents_max(context));
        chosen
            .into_iter()
            .map(|index| idle[index].clone())
            .collect()
    }

    /// Returns false if an input was removed meanwhile, so that the merge is abandoned.
    fn merge_segments(
        &self,
        context: &Context,
        mut merge: Merge,
        inputs: &[TableId],
    ) -> Result<bool> {
        // A flush would take the new table for an unused one.
        let flight = self.updates.begin();
        let mut table = SegmentTable::create(context, &self.name.collection)?;
        self.merges.outputs.lock().insert(table.id);
        drop(flight);
        let written = self.write_merged(context, &mut merge, &mut table);

        let _flight = self.updates.begin();
        self.merges.outputs.lock().remove(&table.id);
        let mut update = Update::begin(self, context)?;
        let manifest = update.manifest();
        let current = inputs
            .iter()
            .map(|table| manifest.segment(*table).cloned())
            .collect::<Option<Vec<_>>>();
        let (current, mut merged) = match (current, written) {
            (Some(current), Ok(merged)) => (current, merged),
            (current, written) => {
                let _ = context.store.derive(|plan| plan.drop_table(table.id)); // Or else the next flush does.
                return current.map_or(Ok(false), |_| written.map(|_| false));
            }
        };
        merge.carry_deletions(&context.store.snapshot()?, &current, &mut merged)?;
        let is_input =
            |segment: &Segment| table_of(segment).is_some_and(|table| inputs.contains(&table));
        let position = manifest.segments.iter().position(is_input).unwrap_or(0);
        manifest.segments.retain(|segment| !is_input(segment));
        manifest.segments.insert(position, merged);
        update.flush()?;
        Ok(true)
    }

    fn write_merged(
        &self,
        context: &Context,
        merge: &mut Merge,
        table: &mut SegmentTable<'_>,
    ) -> Result<Segment> {
        let memory = context.store.memory().reserve(Usage::Imports);
        memory.resize(merge.bytes());
        let info = merge.write(
            &context.store.snapshot()?,
            &self.weights,
            &mut |key, value| Ok(table.put(key, value)?),
        );
        let info = info.map_err(|error| self.error(error))?;
        table.flush()?;
        Ok(Segment::new(info, Location::Table(table.id)))
    }
}

fn documents_max(context: &Context) -> u32 {
    u32::try_from(context.store.memory().bytes() / BUDGET_PER_DOCUMENT)
        .unwrap_or(u32::MAX)
        .min(Segment::DOCUMENTS_MAX)
}
