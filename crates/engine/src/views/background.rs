//! The cases in which an index is brought up to date although no query asks for it.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use bonsaidb_core::schema::view::ViewKind;

use crate::Error;
use crate::database::Engine;
use crate::views::ViewIndex;
use crate::views::build::IMPORTED_MIN;
use crate::views::rescan::{count_rows, has_at_most};

/// How often an `#[index]` follows many changes after a query. For a longer bulk write, one rebuild is cheaper.
const FOLLOWS: u8 = 16;

impl ViewIndex {
    /// Whether the index has to look at all documents, and these are too many for a request to wait for.
    pub fn needs_long_build(&self, data: &Engine) -> Result<bool, Error> {
        let snapshot = data.store.snapshot()?;
        let state = self.state(&snapshot, data.view_states.of(self.policy))?;
        Ok((data.store.takes_writes() || !self.policy.is_eager())
            && state.is_some_and(|state| {
                state.scan_from.is_some() || state.format.is_outdated(self.kind)
            })
            && !has_at_most(
                &snapshot,
                data.collection(&self.name.collection)?.documents,
                IMPORTED_MIN,
            )?)
    }

    /// Whether the index is far behind, and most of its documents are gone.
    pub fn is_mostly_deleted(&self, data: &Engine) -> Result<bool, Error> {
        let snapshot = data.store.snapshot()?;
        if self
            .state(&snapshot, data.view_states.lazy)?
            .is_none_or(|state| state.scan_from.is_none())
        {
            return Ok(false);
        }
        let indexed = count_rows(&snapshot, self.tables()?.emitted, usize::MAX)?;
        Ok(indexed > IMPORTED_MIN
            && has_at_most(
                &snapshot,
                data.collection(&self.name.collection)?.documents,
                indexed / 2,
            )?)
    }

    pub(super) fn note_query(&self) {
        if self.kind != ViewKind::Custom
            && !self.policy.is_eager()
            && self.follows_left.load(Ordering::Relaxed) != FOLLOWS
        {
            self.follows_left.store(FOLLOWS, Ordering::Relaxed);
        }
    }

    /// Has an `#[index]` that was queried lately catch up in the background, so that its next query need not.
    pub fn follow_if_used(self: &Arc<Self>, data: &Arc<Engine>) {
        if self
            .follows_left
            .fetch_update(Ordering::Relaxed, Ordering::Relaxed, |left| {
                left.checked_sub(1)
            })
            .is_ok()
        {
            // One at a time: each run pins memtables, and each thread has an arena of the allocator.
            let (view, later) = (Arc::clone(self), Arc::clone(data));
            data.jobs.spawn_long(Instant::now(), move || {
                later.warn_if_failed("indexing", view.check(&later));
            });
        }
    }
}
