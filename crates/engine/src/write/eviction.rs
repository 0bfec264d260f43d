//! The deletion of expired documents: by a transaction that needs their ids or unique keys, and in background batches.
//!
//! The plan decides that a document has expired, and guards its row, so a concurrent extension causes a conflict. The log
//! holds ordinary deletions, and applying it asks no clock.

use std::collections::BTreeSet;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::catalog::reference_field::OnDelete;
use bonsaidb_core::schema::CollectionName;
use bonsaidb_core::transaction::{Command, Operation};
use bonsaidb_store::Plan;

use super::{Writer, expiry_fence};

use super::transaction::TransactionPlanner;
use crate::Result;
use crate::sync::WaitPolicy;

/// The number of documents in a background transaction, without their cascades.
pub(crate) const EVICTION_BATCH: usize = 1_000;
/// The bytes at which such a transaction ends early.
const BATCH_BYTES: usize = 2 << 20;

impl Writer {
    /// Deletes those of `ids` that have expired, or the first ones if they are large.
    pub(crate) fn evict(&self, collection: &CollectionName, ids: &[DocumentId]) -> Result<()> {
        self.commit_eviction(collection, &|writes, plan, position| {
            for id in ids {
                if writes.implied_bytes < BATCH_BYTES {
                    writes.evict(plan, position, id)?;
                }
            }
            Ok(false)
        })
        .map(drop)
    }

    /// Applies one batch of an expired document's cascade, which is too large for one transaction. Returns whether it made progress.
    pub(crate) fn prune(&self, collection: &CollectionName, id: &DocumentId) -> Result<bool> {
        self.commit_eviction(collection, &|writes, plan, position| {
            writes.prune(plan, position, id)
        })
    }

    fn commit_eviction(&self, collection: &CollectionName, evict: &Eviction<'_>) -> Result<bool> {
        let mut writes = TransactionPlanner::new(self, None);
        let position = writes.position(collection)?;
        let pending = writes.submit(WaitPolicy::Block, |writes, plan| {
            let output = evict(writes, plan, position)?;
            if writes.changed > 0 {
                writes.finish(plan)?;
            }
            Ok(output)
        });
        pending?.wait()
    }
}

/// Returns the id that a command has chosen for a document that it may create.
pub(super) fn chosen_id(command: &Command) -> Option<&DocumentId> {
    match command {
        Command::Insert { id, .. } => id.as_ref(),
        Command::Overwrite { id, .. }
        | Command::Save {
            id, revision: None, ..
        } => Some(id),
        Command::Upsert(upsert) => upsert.id.as_ref(),
        _ => None,
    }
}

/// Plans deletions from the collection at a position.
type Eviction<'e> = dyn Fn(&mut TransactionPlanner<'_>, &mut Plan<'_>, u32) -> Result<bool> + 'e;

impl TransactionPlanner<'_> {
    /// Deletes the expired documents whose ids the operations reuse. These deletions count as earlier than all other
    /// changes, so the new documents inherit no references, and keep those that the transaction adds.
    pub(super) fn free_ids(&mut self, plan: &mut Plan<'_>, operations: &[Operation]) -> Result<()> {
        for operation in operations {
            if let Some(id) = chosen_id(&operation.command) {
                let position = self.position(&operation.collection)?;
                if self.writer.context.was_governed() {
                    self.check_not_queued(plan, &operation.collection, id)?;
                }
                let is_evicted = match self.evict(plan, position, id) {
                    // An overwrite repairs a damaged document.
                    Err(error) if error.is_damaged_value() => false,
                    evicted => evicted?,
                };
                if is_evicted
                    && let Some(deferred) = &mut self.collections[position as usize].deferred
                    && let Some(change) = deferred.deleted.get_mut(id)
                {
                    *change = 0;
                }
            }
        }
        Ok(())
    }

    /// Deletes the expired documents whose unique keys the transaction needs. Returns whether there were any.
    pub(super) fn free_unique_keys(&mut self, plan: &mut Plan<'_>) -> Result<bool> {
        let mut has_evicted = false;
        for position in (0..).take(self.collections.len()) {
            let writes = &self.collections[position as usize];
            if writes.collection.expiry.get().is_some() {
                for holder in writes.eager.key_rivals(plan)? {
                    has_evicted |= self.evict(plan, position, &holder)?;
                }
            }
        }
        Ok(has_evicted)
    }

    /// Deletes a document if it has expired, and returns whether it did.
    fn evict(&mut self, plan: &mut Plan<'_>, position: u32, id: &DocumentId) -> Result<bool> {
        Ok(self.collections[position as usize].is_expired(plan, id)?
            && self.delete_implied(plan, position, id)?)
    }

    /// Searches the cascade of `root` depth first, and removes its leaves. That leaves no dangling reference.
    fn prune(&mut self, plan: &mut Plan<'_>, position: u32, root: &DocumentId) -> Result<bool> {
        let (constraints, writes) = (
            &self.writer.constraints,
            &self.collections[position as usize],
        );
        let collection = writes.collection;
        plan.guard(collection.documents, root);
        if !writes.is_expired(plan, root)? {
            return Ok(false);
        }
        expiry_fence::write(plan, collection);
        let (mut stack, mut found) = (vec![(&collection.name, root.clone(), None)], 0);
        let found_max = self.lookahead();
        let is_full = |this: &Self| this.implied_bytes >= BATCH_BYTES || this.lookahead() == 1;
        let mut visited = BTreeSet::new();
        while let Some((name, id, reached_by)) = stack.pop()
            && found < found_max
            && !is_full(self)
        {
            if !visited.insert((name.clone(), id.clone())) {
                continue;
            }
            let depth = stack.len();
            for link in constraints
                .get(name)
                .iter()
                .flat_map(|constraints| &constraints.incoming)
            {
                for referrer in link.referrers(plan, &id, EVICTION_BATCH)? {
                    // The schema allows no restriction below an expiry.
                    let OnDelete::Clear(clear) = link.key.on_delete else {
                        stack.push((link.source(), referrer, Some(link)));
                        found += 1;
                        continue;
                    };
                    self.clear(
                        plan,
                        link,
                        clear,
                        &referrer,
                        &std::iter::once(id.clone()).collect_set(),
                    )?;
                    if is_full(self) {
                        return Ok(true);
                    }
                }
            }
            if let Some(link) = reached_by.filter(|_| stack.len() == depth) {
                self.delete_referrer(plan, link, &id)?;
            }
        }
        Ok(self.changed > 0)
    }
}
