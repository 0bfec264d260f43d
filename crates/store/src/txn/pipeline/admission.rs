//! Admission: validates a transaction's read set and assigns its position in the commit order.
//!
//! This is the validation phase of optimistic concurrency control, and does no I/O. A draft is checked against the
//! write sets admitted since its plan began, mostly before the admission lock is taken.

use std::sync::Arc;

use super::{Pipeline, ReadView};
use crate::error::{Error, Result};
use crate::ids::{Scope, TableId};
use crate::mvcc::table_missing;
use crate::sync::lock;
use crate::txn::{CommitQueueEntry, Draft, Quorum, WriteKind};

/// The outcome of admission.
pub(crate) enum Admission {
    /// The draft is queued. The caller must call [`Pipeline::wait_for`].
    Admitted(Arc<CommitQueueEntry>),
    /// The draft changes nothing, and was valid as of this entry.
    Unchanged(Arc<CommitQueueEntry>),
    /// It must be planned again.
    Conflict,
    /// It must wait for the end of the priority with this number, and be planned again.
    Delayed(u64),
    /// The draft is invalid as of this entry.
    Refused(Arc<CommitQueueEntry>, Error),
}

impl Pipeline {
    /// Admits a draft, and inserts its writes into the memtable.
    pub(crate) fn admit(&self, mut draft: Draft, head: &ReadView) -> Result<Admission> {
        // Most of the validation happens here, outside the lock.
        let Some(seen) = draft.validate_after(&head.tail) else {
            return Ok(Admission::Conflict);
        };
        let admission = self.admit_locked(draft, &seen)?;
        if let Admission::Admitted(entry) = &admission {
            entry.insert_into_memtable();
        }
        Ok(admission)
    }

    /// Validates a draft against the entries after `seen`, and queues it, under the admission lock.
    fn admit_locked(&self, mut draft: Draft, seen: &Arc<CommitQueueEntry>) -> Result<Admission> {
        let mut timeline = self.admission_lock();
        let Some(tail) = draft.validate_after(seen) else {
            return Ok(Admission::Conflict);
        };
        let change = draft.catalog.as_ref();
        if change.is_some_and(|change| !Arc::ptr_eq(&change.before, &tail.catalog)) {
            return Ok(Admission::Conflict);
        }
        draft.resolve_merges();
        if draft.is_empty() {
            return Ok(Admission::Unchanged(tail));
        }
        if draft.kind == WriteKind::Transaction
            && let Some(number) = self.priorities.delaying(&draft)
        {
            return Ok(Admission::Delayed(number));
        }
        let is_replicated = draft.is_replicated();
        if let Err(error) = self.check_draft(&draft, &tail, is_replicated) {
            return Ok(Admission::Refused(tail, error));
        }
        let quorum = self.quorum();
        timeline.admit(
            &mut draft,
            tail.progress.sequence,
            quorum.map_or(0, Quorum::term),
        );
        let progress = draft.assign_progress(tail.progress, is_replicated);

        let catalog = match draft.catalog.take() {
            Some(change) => {
                draft.writes.append(change.writes);
                Arc::new(change.after)
            }
            None => Arc::clone(&tail.catalog),
        };
        #[cfg(debug_assertions)]
        draft.writes.check();
        let is_proposed = is_replicated && draft.kind == WriteKind::Transaction;
        let proposed = quorum.filter(|_| is_proposed);
        let proposed =
            proposed.map(|quorum| (quorum, crate::wal::encode_replicated(&draft.writes)));
        // A replicated database logs the Raft entry first, and the node-local part after the commit.
        let wal = self.wal.as_ref().filter(|_| quorum.is_none());
        let is_local = draft.kind == WriteKind::Internal;
        let record = wal.map(|(_, stream)| {
            let mut record = crate::wal::encode(*stream, progress, &draft.writes, is_local);
            record.encrypt(self.keys.get());
            record.uses_reserve = draft.uses_reserve;
            record
        });
        let mut state = lock(&self.state);
        self.check(&state)?;
        if tail.rollback_cause.get().is_some() {
            return Ok(Admission::Conflict);
        }
        // Only an empty entry can have been appended since validation.
        let mut commit_point = state.tail.commit_point;
        if let (Some((wal, stream)), Some(record)) = (wal, record) {
            let is_synced = draft.kind == WriteKind::Transaction;
            match wal.enqueue(*stream, progress.records, record, is_synced) {
                Ok(Some(number)) => commit_point = number,
                Ok(None) => {}
                Err(failure) => {
                    drop(state);
                    return Err(self.failed(&failure));
                }
            }
        }
        if let Some((quorum, writes)) = proposed
            && !quorum.propose(progress, writes)
        {
            return Err(Error::NotLeading {
                database: self.database.clone(),
            });
        }
        if quorum.is_some() && is_replicated {
            commit_point = progress.index.as_u64();
        }
        let entry = state.tail.extend(
            progress,
            commit_point,
            catalog,
            draft.writes,
            &state.writable,
        );
        state.tail = Arc::clone(&entry);
        state.check();
        Ok(Admission::Admitted(entry))
    }

    fn check_draft(
        &self,
        draft: &Draft,
        tail: &CommitQueueEntry,
        is_replicated: bool,
    ) -> Result<()> {
        if draft.kind == WriteKind::Internal {
            return Ok(());
        }
        let bytes = draft.bytes();
        let limit = self.limits.transaction;
        let is_foreign = matches!(draft.kind, WriteKind::Foreign(_));
        if bytes > limit && !is_foreign && !draft.is_unlimited {
            return Err(Error::TransactionTooLarge { bytes, limit });
        }
        let change = draft.catalog.as_ref();
        let catalog = change.map_or(&*tail.catalog, |change| &change.after);
        // Raft entries also write the term and the membership to a system table.
        for table in draft
            .tables()
            .filter(|table| !is_foreign || *table >= TableId::FIRST)
        {
            if !catalog.contains(table) {
                let state = lock(&self.state);
                return Err(table_missing(state.published.info(), table));
            }
            if draft.kind == WriteKind::Derived && table.scope() == Scope::Replicated {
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
