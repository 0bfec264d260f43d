//! [`Pinned`]: one snapshot for many queries, with the state of each index that they have used.
//!
//! A lazy index lags behind the snapshot, and cannot catch up within it. If it lags by much, a newer state of the index is pinned
//! instead. Either way, the queries evaluate the documents directly that have changed between the two.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::sync::Arc;

use bonsaidb_core::document::DocumentId;
use bonsaidb_store::Snapshot;

use crate::context::Context;
use crate::views::{ViewIndex, ViewSnapshot};
use crate::{Error, Result};

/// The most changes by which an index may lag. Evaluating their documents costs less than catching up.
const LAG_MAX: usize = 24;

pub struct Pinned {
    /// The snapshot of the documents.
    pub documents: Snapshot,
    indexes: RefCell<Vec<(Arc<ViewIndex>, Arc<PinnedIndex>)>>,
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
            indexes: RefCell::new(Vec::new()),
        }
    }

    /// Returns its approximate memory.
    pub fn bytes(&self) -> usize {
        let indexes = self.indexes.borrow();
        let changed = indexes.iter().map(|(_, index)| index.changed.len());
        changed.sum::<usize>() * 2 * size_of::<DocumentId>()
    }

    /// Returns the state of an index, if that takes no update.
    pub(super) fn ready_index(
        &self,
        context: &Context,
        view: &Arc<ViewIndex>,
    ) -> Result<Option<Arc<PinnedIndex>>> {
        let all = self.indexes.borrow();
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
        let snapshot = view.caught_up(context)?;
        let table = context.collection(&view.name.collection)?.documents;
        let log = &context.transaction_log;
        let changed = log.changed_between([&self.documents, &snapshot.documents], table)?;
        let changed = changed.ok_or_else(|| Error::OutdatedView {
            view: view.name.clone(),
        })?;
        Ok(self.pin(view, snapshot, changed))
    }

    fn pin(
        &self,
        view: &Arc<ViewIndex>,
        snapshot: ViewSnapshot,
        changed: BTreeSet<DocumentId>,
    ) -> Arc<PinnedIndex> {
        let index = Arc::new(PinnedIndex { snapshot, changed });
        (self.indexes.borrow_mut()).push((Arc::clone(view), Arc::clone(&index)));
        index
    }
}
