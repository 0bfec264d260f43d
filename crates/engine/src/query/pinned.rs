//! [`Pinned`]: one snapshot for many queries, with the state of each index that they have used.
//!
//! A lazy index lags behind the snapshot, and cannot catch up within it. If it lags by much, a newer state of the index is pinned
//! instead. Either way, the queries evaluate the documents directly that have changed between the two.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use bonsaidb_core::document::DocumentId;
use bonsaidb_store::Snapshot;

use crate::context::Context;
use crate::sync::lock;
use crate::views::{ViewIndex, ViewSnapshot};
use crate::{Error, Result};

/// The most changes by which an index may lag. Evaluating their documents costs less than catching up.
pub(super) const LAG_MAX: usize = 24;

pub struct Pinned {
    /// The snapshot of the documents.
    pub documents: Snapshot,
    indexes: Mutex<Vec<(Arc<ViewIndex>, Arc<PinnedIndex>)>>,
    /// Whether its queries must update no index and no reduce tree, because they run within a commit or within another query.
    pub(super) is_frozen: bool,
}

/// A state of an index.
pub(super) struct PinnedIndex {
    pub snapshot: ViewSnapshot,
    /// The documents whose entries there may not be those of the pinned documents.
    pub changed: BTreeSet<DocumentId>,
}

impl Pinned {
    pub const fn new(documents: Snapshot) -> Self {
        Self {
            documents,
            indexes: Mutex::new(Vec::new()),
            is_frozen: false,
        }
    }

    /// Returns a copy whose queries use only the indexes that are pinned by now, or that need no update.
    pub fn frozen(&self) -> Self {
        Self {
            documents: self.documents.clone(),
            indexes: lock(&self.indexes).clone().into(),
            is_frozen: true,
        }
    }

    /// Returns its approximate memory.
    pub fn bytes(&self) -> usize {
        let indexes = lock(&self.indexes);
        let changed = indexes.iter().map(|(_, index)| index.changed.len());
        changed.sum::<usize>() * 2 * size_of::<DocumentId>()
    }

    /// Returns the state of an index, if that takes no update.
    pub(super) fn ready_index(
        &self,
        context: &Context,
        view: &Arc<ViewIndex>,
    ) -> Result<Option<Arc<PinnedIndex>>> {
        let all = lock(&self.indexes);
        if let Some((_, known)) = all.iter().find(|(one, _)| Arc::ptr_eq(one, view)) {
            return Ok(Some(Arc::clone(known)));
        }
        drop(all);
        let lag = view.lag(context, &self.documents, LAG_MAX)?;
        let snapshot = || ViewSnapshot::of(self.documents.clone(), true);
        Ok(lag.map(|changed| self.pin(view, snapshot(), changed)))
    }

    /// Returns the state of an index. The first call may update it.
    pub(super) fn index(
        &self,
        context: &Context,
        view: &Arc<ViewIndex>,
    ) -> Result<Arc<PinnedIndex>> {
        if let Some(ready) = self.ready_index(context, view)? {
            return Ok(ready);
        }
        let outdated = || Error::OutdatedView {
            view: view.name.clone(),
        };
        if self.is_frozen {
            return Err(outdated());
        }
        let snapshot = view.caught_up(context)?;
        let table = context.collection(&view.name.collection)?.documents;
        let log = &context.transaction_log;
        let changed = log.changed_between([&self.documents, &snapshot.documents], table)?;
        Ok(self.pin(view, snapshot, changed.ok_or_else(outdated)?))
    }

    fn pin(
        &self,
        view: &Arc<ViewIndex>,
        snapshot: ViewSnapshot,
        changed: BTreeSet<DocumentId>,
    ) -> Arc<PinnedIndex> {
        let index = Arc::new(PinnedIndex { snapshot, changed });
        lock(&self.indexes).push((Arc::clone(view), Arc::clone(&index)));
        index
    }
}
