//! The *rounds* in which the indexes of a collection follow its writes in the background. One runs at a time for each collection,
//! from a [backlog](super::backlog) on.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use bonsaidb_core::schema::CollectionName;

use super::Housekeeper;
use super::backlog::ROUND_CHANGES_MIN;
use crate::index::Index;
use crate::{Error, Result};

impl Housekeeper {
    /// Counts the backlogs in the change logs, which have the writes of earlier processes and of other nodes too.
    pub(crate) fn count_backlogs(self: &Arc<Self>) -> Result<()> {
        for (collection, backlog) in &self.backlogs {
            for index in self.followers(collection) {
                let snapshot = self.context.store.snapshot()?;
                if backlog.raise_to(index.backlog(&snapshot, ROUND_CHANGES_MIN)?) {
                    self.start_rounds(collection.clone());
                }
            }
        }
        Ok(())
    }

    pub(super) fn start_rounds(self: &Arc<Self>, collection: CollectionName) {
        let (this, backlog) = (Arc::clone(self), self.backlogs.get(&collection));
        let is_queued = self.context.options.jobs.spawn(move || {
            // Another thread would take the memory of a round from an allocator arena of its own.
            while this.run_round(&collection) {
                if this.context.options.jobs.has_waiting(1) || this.context.check_open().is_err() {
                    return this.start_rounds(collection);
                }
            }
        });
        if !is_queued && let Some(backlog) = backlog {
            backlog.cancel_round();
        }
    }

    /// Lets the indexes follow the writes so far. Returns whether the caller has to run another round.
    fn run_round(self: &Arc<Self>, collection: &CollectionName) -> bool {
        let Some(backlog) = self.backlogs.get(collection) else {
            return false;
        };
        let changes = backlog.changes();
        // Writes are counted when they are admitted, and an empty transaction waits until they are visible.
        let _ = self.context.store.transact(|_| Ok::<_, Error>(()));
        if !self.follow_writes(collection, changes) {
            self.queue_builds();
        }
        let has_next = backlog.end_round(changes);
        self.context
            .warn_if_failed("trimming", self.trimmer.trim_change_logs());
        self.reclaim_when_idle();
        has_next
    }

    fn followers(&self, collection: &CollectionName) -> impl Iterator<Item = &dyn Index> {
        let indexes = self.indexes.iter().map(|index| &**index);
        indexes
            .filter(move |index| index.follows_writes() && index.name().collection == *collection)
    }

    /// Catches up the indexes of a collection, one at a time, for a backlog of so many `changes`. Returns false if one needs a long
    /// build instead.
    pub(super) fn follow_writes(&self, collection: &CollectionName, changes: u64) -> bool {
        let (context, mut are_built) = (&self.context, true);
        // On a full disk, their rows would take the room that deletions need.
        for index in self
            .followers(collection)
            .filter(|_| !context.store.is_disk_full())
        {
            let followed = index.follow(context, changes);
            context.warn_if_failed("indexing", followed.map(|is_built| are_built &= is_built));
        }
        are_built
    }

    fn queue_builds(self: &Arc<Self>) {
        if self.is_build_queued.swap(true, Ordering::Relaxed) {
            return;
        }
        let (this, jobs) = (Arc::clone(self), &self.context.options.jobs);
        let is_queued = jobs.spawn_long(Instant::now(), move || {
            let indexes = this.indexes.iter().filter(|index| index.follows_writes());
            indexes.for_each(|index| this.build(&**index));
            this.is_build_queued.store(false, Ordering::Relaxed);
        });
        if !is_queued {
            self.is_build_queued.store(false, Ordering::Relaxed);
        }
    }
}
