//! An open database whose tables other nodes change.
//!
//! [`Engine`] holds the ids of tables. When the leader makes or drops some, or a copy takes the place of the files, it is *outdated*, and the
//! storage opens a successor. Handles find that by [`Engine::newest`].

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use bonsaidb_core::schema::ViewName;
use bonsaidb_store::{self as store, Scope, Snapshot, TableId};

use super::Engine;
use super::engine::update_replicated_tables;
use crate::Error;
use crate::sync::lock;
use crate::transactions::history;
use crate::views::ViewIndex;

/// What was last seen of the writes of other nodes.
pub(super) struct Observed {
    tables: Tables,
    is_outdated: AtomicBool,
    /// How many commits there were when the tables were compared.
    compared_at: AtomicU64,
    /// How many writes of others there were when this node brought the tables in line with its schema, and when it counted them.
    prepared_at: AtomicU64,
    counted_at: AtomicU64,
    keeps_history: bool,
}

/// How many replicated tables there are, and the newest. No id is used twice, so any change shows.
type Tables = (usize, Option<TableId>);

const NEVER: u64 = u64::MAX;

fn tables(snapshot: &Snapshot) -> Tables {
    let tables = snapshot.tables().map(|(_, table)| table);
    let replicated = tables.filter(|table| table.scope() == Scope::Replicated);
    replicated.fold((0, None), |(count, newest), table| {
        (count + 1, newest.max(Some(table)))
    })
}

impl Observed {
    pub fn new(snapshot: &Snapshot, keeps_history: bool) -> Self {
        Self {
            tables: tables(snapshot),
            is_outdated: AtomicBool::new(false),
            compared_at: AtomicU64::new(NEVER),
            prepared_at: AtomicU64::new(NEVER),
            counted_at: AtomicU64::new(0),
            keeps_history,
        }
    }
}

impl Engine {
    /// This, or what took its place.
    pub fn newest(self: &Arc<Self>) -> Arc<Self> {
        let newest = lock(&self.in_use).upgrade();
        newest.unwrap_or_else(|| Arc::clone(self))
    }

    /// Whether the database has to be opened anew.
    #[inline]
    pub fn is_outdated(&self) -> bool {
        self.store.is_replicated() && (self.store.is_replaced() || self.has_other_tables())
    }

    fn has_other_tables(&self) -> bool {
        let (observed, commits) = (&self.observed, self.store.commits());
        if observed.compared_at.load(Ordering::Acquire) != commits
            && let Ok(snapshot) = self.store.snapshot()
        {
            if tables(&snapshot) != observed.tables {
                observed.is_outdated.store(true, Ordering::Release);
            }
            observed.compared_at.store(commits, Ordering::Release);
        }
        observed.is_outdated.load(Ordering::Acquire)
    }

    /// Gives a successor the views whose tables stay, so that one run at a time writes each index. Closes the others.
    pub(super) fn hand_over(&self, views: &mut BTreeMap<ViewName, Arc<ViewIndex>>) {
        for (name, former) in &self.views {
            match views.get_mut(name) {
                Some(view)
                    if !self.store.is_replaced()
                        && (!view.policy.is_eager()
                            || view.tables().ok() == former.tables().ok()) =>
                {
                    *view = Arc::clone(former);
                }
                _ => former.close(),
            }
        }
    }

    /// Whether no other node has written since [`prepare`](Self::prepare).
    pub fn is_prepared(&self) -> bool {
        self.observed.prepared_at.load(Ordering::Acquire) == self.store.writes_of_others()
    }

    /// Brings the tables in line with the schema of this node, which leads. That may leave this outdated.
    pub fn prepare(self: &Arc<Self>) -> Result<(), Error> {
        if !self.store.takes_writes() {
            let database = self.name.clone();
            return Err(store::Error::NotLeading { database }.into());
        }
        if !self.is_prepared() {
            let now = self.store.writes_of_others();
            self.key_value.leave_memory(self)?;
            update_replicated_tables(&self.store, &self.schematic)?;
            history::update(&self.store, self.observed.keeps_history)?;
            self.observed.prepared_at.store(now, Ordering::Release);
            // Otherwise its successor does.
            if !self.is_outdated() {
                self.start_housekeeping();
            }
        }
        Ok(())
    }

    /// Counts what other nodes have written as changes, so that this node trims its own records.
    pub fn count_writes_of_others(self: &Arc<Self>) {
        let now = self.store.writes_of_others();
        let count = now.saturating_sub(self.observed.counted_at.swap(now, Ordering::Relaxed));
        if count > 0 {
            for view in self.views().filter(|view| view.policy.is_eager()) {
                view.count_noted(count);
            }
            self.changed(count);
        }
    }
}
