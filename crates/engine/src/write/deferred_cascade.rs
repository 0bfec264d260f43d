//! The transactions that begin and continue a [deferred cascade](crate::cascades).

use bonsaidb_core::document::DocumentId;
use bonsaidb_core::schema::CollectionName;
use bonsaidb_store::Plan;

use super::Writer;
use super::constraints::Link;
use super::integrity::WRITE_BYTES;
use super::transaction::TransactionPlanner;
use crate::changeset::key_of;
use crate::redact::id_taken;
use crate::sync::WaitPolicy;
use crate::tables::has_row;
use crate::{Result, cascades};

/// The small documents that the cascade of one transaction changes, before it defers the rest.
const BATCH_DOCUMENTS: usize = 2_000;

impl Writer {
    /// Commits one batch of the cascades of queued targets.
    pub(crate) fn continue_cascades(&self, targets: &[cascades::Target]) -> Result<()> {
        let (mut writes, context) = (TransactionPlanner::new(self, None), &self.context);
        let mut known = Vec::new();
        for (name, id) in targets {
            let mut all = context.schematic.collections();
            let present = all.find(|one| self.queued_names(one).any(|queued| queued == name));
            // A program without the collection leaves it to the next one.
            if let Ok(position) = writes.position(present.unwrap_or(name)) {
                known.push((position as usize, id, cascades::key(name, id)));
            }
        }
        let pending = writes.submit(WaitPolicy::Block, |writes, plan| {
            for (position, id, key) in &known {
                let one = &mut writes.collections[*position];
                if plan.get_guarded(context.meta, key)?.is_some() {
                    plan.delete(context.meta, key.clone());
                    one.record_in_history(&key_of(cascades::CASCADES, key));
                    // A restore to an earlier time has the document again.
                    if let Some(deferred) = &mut one.deferred
                        && plan.get_guarded(one.collection.documents, id)?.is_none()
                    {
                        deferred.deleted.insert((*id).clone(), 0);
                    }
                }
            }
            writes.may_defer = true;
            writes.apply_referential_actions(plan)?;
            if writes.changed > 0 {
                writes.finish(plan)?;
            }
            // The next batch is requested after the commit. If that fails, the sweeper pauses.
            Ok(std::mem::take(&mut writes.has_deferred))
        });
        if pending?.wait()? {
            self.expiry_alarm.request(std::time::Duration::ZERO);
        }
        Ok(())
    }

    fn queued_names<'a>(
        &'a self,
        collection: &'a CollectionName,
    ) -> impl Iterator<Item = &'a CollectionName> {
        let renames = self.context.former_names.iter();
        cascades::names(renames.map(|pair| (&pair.0, &pair.1)), collection)
    }
}

impl TransactionPlanner<'_> {
    /// Lets the pending cascades be deferred, if one begins in a collection with access rules or can change one.
    pub(super) fn allow_deferral(&mut self) {
        let mut all = (self.collections.iter()).filter_map(|one| one.deferred.as_ref());
        self.may_defer = self.restored.is_none()
            && all.any(|one| one.constraints.affects_rules && !one.deleted.is_empty());
    }

    /// Calls `act` with each document that refers to a deleted one. Beyond the size of a batch, it may queue the target instead.
    pub(super) fn each_referrer(
        &mut self,
        plan: &mut Plan<'_>,
        link: &Link,
        target: &DocumentId,
        act: &dyn Fn(&mut Self, &mut Plan<'_>, &DocumentId) -> Result<()>,
    ) -> Result<()> {
        let context = &self.writer.context;
        let bytes_max = if self.may_defer && link.is_deferrable {
            (BATCH_DOCUMENTS * WRITE_BYTES).min(context.store.memory().bytes() / 2)
        } else {
            usize::MAX
        };
        let limit = self
            .lookahead()
            .min(bytes_max.saturating_sub(self.implied_bytes) / WRITE_BYTES + 2);
        for id in link.referrers(plan, target, limit)? {
            if self.implied_bytes >= bytes_max {
                plan.put_slices(context.meta, &cascades::key(&link.key.target, target), &[]);
                self.has_deferred = true;
                break;
            }
            act(self, plan, &id)?;
        }
        Ok(())
    }

    /// Fails if a new document would inherit the references to a deleted one.
    pub(super) fn check_not_queued(
        &self,
        plan: &Plan<'_>,
        name: &CollectionName,
        id: &DocumentId,
    ) -> Result<()> {
        let has_queue = self
            .writer
            .constraints
            .get(name)
            .is_some_and(|one| one.incoming.iter().any(|link| link.is_deferrable));
        if !has_queue || self.restored.is_some() {
            return Ok(());
        }
        let context = &self.writer.context;
        for queued_as in self.writer.queued_names(name) {
            // A restore to an earlier time has the document again.
            if has_row(plan, context.meta, &cascades::key(queued_as, id))?
                && !has_row(plan, context.collection(name)?.documents, id)?
            {
                return Err(id_taken(name, id));
            }
        }
        Ok(())
    }
}
