//! The state of an open full-text index: its loading, its publication to searches, and its memory.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bonsaidb_store::{Scope, Usage};

use super::index::SearchIndex;
use super::manifest::{Manifest, main_table, segment_number};
use crate::Result;
use crate::context::Context;
use crate::tables::drop_tables;

/// The divisor of the memory budget that gives the cached entries of all databases, beyond which no more lengths are cached.
const CACHE_DIVISOR: usize = 12;

/// The state of an index in memory and in its tables.
#[derive(Clone)]
pub(super) struct State {
    pub current: Arc<Manifest>,
    pub stored: Arc<Manifest>,
    /// The number of changed documents between the two.
    pub unflushed: usize,
}

impl State {
    pub fn flushed(manifest: Manifest) -> Self {
        let stored = Arc::new(manifest);
        Self {
            current: Arc::clone(&stored),
            stored,
            unflushed: 0,
        }
    }

    /// Keeps the lengths of documents in memory, as far as the budget allows.
    pub fn cache_lengths(&mut self, context: &Context) {
        let memory = context.store.memory();
        let mut room =
            (memory.bytes() / CACHE_DIVISOR).saturating_sub(memory.reserved_bytes(Usage::Entries));
        if let Ok(snapshot) = context.store.snapshot() {
            for segment in &mut Arc::make_mut(&mut self.current).segments {
                // A search reports the error if it needs that part.
                let _ = segment.cache_lengths(&snapshot, &mut room);
            }
        }
    }
}

impl SearchIndex {
    pub(super) fn state(&self) -> Option<State> {
        self.state.lock().clone()
    }

    /// Returns the state, and reads it the first time. The caller has a flight.
    pub(super) fn load(&self, context: &Context) -> Result<State> {
        if let Some(state) = self.state() {
            return Ok(state);
        }
        let snapshot = context.store.snapshot()?;
        let stored = match self
            .table
            .map(|table| Manifest::read(&snapshot, table))
            .transpose()
        {
            Err(error) if error.is_damaged_value() => {
                tracing::warn!(view = %self.name, %error, "rebuilding the index");
                None
            }
            stored => stored?,
        };
        let state = State::flushed(stored.unwrap_or_else(|| Manifest::empty(snapshot.index())));
        self.publish(&state);
        self.drop_unused_tables(context, &state.stored);
        self.merges.request();
        Ok(state)
    }

    pub(super) fn publish(&self, state: &State) {
        let resident = state
            .current
            .segments
            .iter()
            .map(|segment| 2 * segment.deletions.bytes() + segment.cached_lengths.len());
        self.memory
            .resize(resident.sum::<usize>() + state.current.unflushed_bytes());
        let before = self.state.lock().replace(state.clone());
        drop(before); // Not under the latch.
    }

    /// Returns to the stored state, which needs almost no memory, unless it is uncertain or in use.
    pub(super) fn evict(&self) {
        if let Some(_flight) = self.updates.try_begin()
            && let Some(state) = self.state()
            && self.merges.is_idle()
            && !self.flushes.has_failed_within(Duration::MAX)
        {
            let mut manifest = Arc::unwrap_or_clone(state.stored);
            for segment in &mut manifest.segments {
                segment.cached_lengths = Arc::default();
            }
            self.is_checked.store(false, Ordering::Release);
            self.publish(&State::flushed(manifest));
        }
    }

    /// Drops the segments that neither the stored manifest has, nor a merge is writing. The caller has a flight.
    pub(super) fn drop_unused_tables(&self, context: &Context, stored: &Manifest) {
        let (main, outputs) = (main_table(&self.name.collection), self.merges.outputs());
        let is_unused = |name: &str, table| {
            segment_number(&main, name).is_some()
                && stored.segment(table).is_none()
                && !outputs.contains(&table)
        };
        if !context.options.read_only
            && context
                .store
                .snapshot()
                .is_ok_and(|now| now.tables().any(|(name, table)| is_unused(name, table)))
        {
            context.warn_if_failed(
                "dropping segments",
                context
                    .store
                    .derive(|plan| drop_tables(plan, Scope::Node, &is_unused)),
            );
        }
    }
}
