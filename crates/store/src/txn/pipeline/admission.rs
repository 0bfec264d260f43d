//! Admission: validates a transaction's read set and assigns its position in the commit order.
//!
//! This is the validation phase of optimistic concurrency control, and does no I/O. A draft is checked against the
//! write sets admitted since its plan began, mostly before the admission lock is taken.

use std::sync::Arc;

use super::{Head, Pipeline};
use crate::error::Error;
use crate::ids::{Scope, TableId};
use crate::mvcc::missing;
use crate::sync::lock;
use crate::txn::{Draft, Kind, Node};

/// The outcome of admission.
pub(crate) enum Admission {
    /// The draft is queued. The caller must call [`Pipeline::wait_for`].
    Admitted(Arc<Node>),
    /// The draft changes nothing, and was valid as of this entry.
    Nothing(Arc<Node>),
    /// It must be planned again.
    Conflict,
    /// The draft is invalid as of this entry.
    Refused(Arc<Node>, Error),
}

impl Pipeline {
    /// Admits a draft, and inserts its writes into the memtable.
    pub(crate) fn admit(&self, mut draft: Draft, head: &Head) -> Result<Admission, Error> {
        // Most of the validation happens here, outside the lock.
        let Some(seen) = draft.meet_all_after(&head.tail) else {
            return Ok(Admission::Conflict);
        };
        let admission = self.admit_locked(draft, &seen)?;
        if let Admission::Admitted(node) = &admission {
            node.enter();
        }
        Ok(admission)
    }

    /// Validates a draft against the entries after `seen`, and queues it, under the admission lock.
    fn admit_locked(&self, mut draft: Draft, seen: &Arc<Node>) -> Result<Admission, Error> {
        let _section = self.section();
        let Some(tail) = draft.meet_all_after(seen) else {
            return Ok(Admission::Conflict);
        };
        let change = draft.catalog.as_ref();
        if change.is_some_and(|change| !Arc::ptr_eq(&change.before, &tail.catalog)) {
            return Ok(Admission::Conflict);
        }
        draft.resolve_raises();
        if draft.is_empty() {
            return Ok(Admission::Nothing(tail));
        }
        let is_replicated = draft.is_replicated();
        if let Err(error) = self.check_draft(&draft, &tail, is_replicated) {
            return Ok(Admission::Refused(tail, error));
        }
        let progress = draft.place(tail.progress, is_replicated);

        let catalog = match draft.catalog.take() {
            Some(change) => {
                draft.writes.append(change.writes);
                Arc::new(change.after)
            }
            None => Arc::clone(&tail.catalog),
        };
        #[cfg(debug_assertions)]
        draft.writes.check();
        let group = self.group();
        let is_proposed = is_replicated && draft.kind == Kind::Transaction;
        let proposed = group.filter(|_| is_proposed);
        let proposed = proposed.map(|group| (group, crate::wal::encode_replicated(&draft.writes)));
        // A replicated database logs the Raft entry first, and the node-local part after the commit.
        let log = self.log.as_ref().filter(|_| group.is_none());
        let is_own = draft.kind == Kind::Swept;
        let record = log.map(|(_, stream)| {
            let mut record = crate::wal::encode(*stream, progress, &draft.writes, is_own);
            if let Some(keys) = self.keys.get() {
                record.encrypt(keys);
            }
            record
        });
        let mut state = lock(&self.state);
        self.check(&state)?;
        if tail.undone.get().is_some() {
            return Ok(Admission::Conflict);
        }
        // Only an empty entry can have been appended since validation.
        let mut awaited = state.tail.awaited;
        if let (Some((log, stream)), Some(record)) = (log, record) {
            match log.hand_in(*stream, progress.records, record, draft.kind.is_synced()) {
                Ok(Some(number)) => awaited = number,
                Ok(None) => {}
                Err(failure) => {
                    drop(state);
                    return Err(self.failed(&failure));
                }
            }
        }
        if let Some((group, writes)) = proposed
            && !group.propose(progress, writes)
        {
            return Err(Error::NotLeading {
                database: self.database.clone(),
            });
        }
        if group.is_some() && is_replicated {
            awaited = progress.index.as_u64();
        }
        let node = state
            .tail
            .extend(progress, awaited, catalog, draft.writes, &state.filling);
        state.tail = Arc::clone(&node);
        state.check();
        Ok(Admission::Admitted(node))
    }

    fn check_draft(&self, draft: &Draft, tail: &Node, is_replicated: bool) -> Result<(), Error> {
        if draft.kind == Kind::Swept {
            return Ok(());
        }
        let bytes = draft.bytes();
        let limit = self.limits.transaction;
        let is_followed = matches!(draft.kind, Kind::Followed(_));
        if bytes > limit && !is_followed {
            return Err(Error::TransactionTooLarge { bytes, limit });
        }
        let change = draft.catalog.as_ref();
        let catalog = change.map_or(&*tail.catalog, |change| &change.after);
        // Raft entries also write the term and the membership to a system table.
        for table in draft
            .tables()
            .filter(|table| !is_followed || *table >= TableId::FIRST)
        {
            if !catalog.contains(table) {
                let state = lock(&self.state);
                return Err(missing(state.published.identity(), table));
            }
            if draft.kind == Kind::Derived && table.scope() == Scope::Replicated {
                return Err(Error::ReplicatedInDerived { table });
            }
        }
        match draft.appends.first() {
            // Without a replicated write it would have no unique number.
            Some(append) if !is_replicated => {
                let table = append.table;
                Err(Error::AppendInDerived { table })
            }
            _ => Ok(()),
        }
    }
}
