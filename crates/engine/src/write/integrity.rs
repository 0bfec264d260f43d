//! Referential integrity: the checks and actions of foreign keys on the end state of a transaction.
//!
//! 1. A new reference guards the row of its target, and a deletion guards the index range of its referrers. Of two such
//!    concurrent transactions, the later one is planned again.
//! 2. Cascades run before clears and restrictions, so the order of operations and of fields does not matter. The exception is a
//!    target that is [deleted and stored again](super::recreated).
//! 3. A deleted document has no index entries, so a cycle of cascades ends.

use std::collections::BTreeSet;
use std::mem::take;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core as core;
use bonsaidb_core::document::{DocumentId, Revision};
use bonsaidb_core::internal::catalog::reference_field::{Clear, OnDelete};
use bonsaidb_core::internal::expr::evaluate::Edited;
use bonsaidb_store::Plan;

use super::constraints::{Link, NewReference};
use super::transaction::TransactionPlanner;
use crate::callers::TypeCheck;
use crate::documents::{Documents, packed};
use crate::tables::has_row;
use crate::views::Expired;
use crate::{Result, user_code};

/// The approximate memory that the write of a small document takes in a plan, with its index entries.
pub(super) const WRITE_BYTES: usize = 2 << 10;
/// Up to this many new references, a repeated lookup is cheaper than a set of the targets.
const FEW_REFERENCES: usize = 4;

impl<'a> TransactionPlanner<'a> {
    /// Returns one more than the number of implied writes that the memory budget still allows.
    pub(super) fn lookahead(&self) -> usize {
        self.writer
            .context
            .store
            .memory()
            .bytes()
            .saturating_sub(self.implied_bytes)
            / WRITE_BYTES
            + 1
    }

    /// Counts a document that refers by `link`, before it is written.
    pub(super) fn admit(&mut self, link: &Link) -> Result<()> {
        let limit = self.writer.context.store.memory().bytes();
        self.implied_bytes += WRITE_BYTES;
        if self.implied_bytes <= limit {
            return Ok(());
        }
        Err(core::Error::limit_exceeded(format!(
            "the deletion would change too many documents through field `{}` of `{}` \
             (`memory_bytes` allows {} small ones): delete or change them first, in several \
             transactions",
            link.key.field,
            link.source(),
            limit / WRITE_BYTES
        ))
        .into())
    }

    /// Applies all constraints, after the last operation.
    pub(super) fn enforce_constraints(&mut self, plan: &mut Plan<'_>) -> Result<()> {
        let stale = self.cascade_stale(plan)?;
        // Taken before the other actions: a new reference to a deleted document is refused, not cascaded.
        let new_references = self.take_new_references(plan)?;
        // From here on, no deleted id is used again.
        self.allow_deferral();
        self.apply_referential_actions(plan)?;
        self.clear_stale(plan, stale)?;
        while self.free_unique_keys(plan)? {
            self.allow_deferral();
            self.apply_referential_actions(plan)?;
        }
        let mut checked = foldhash::HashSet::default();
        for new in &new_references {
            if let Some(hook) = self.hook.as_ref().filter(|_| !new.is_trusted)
                && !hook.may_refer(plan, new)?
            {
                return Err(core::Error::ReferenceNotFound(
                    new.link.key.broken(new.id.clone(), new.target.clone()),
                )
                .into());
            }
            let NewReference {
                link, id, target, ..
            } = new;
            // The documents of a bulk write often share their targets.
            if new_references.len() > FEW_REFERENCES
                && !checked.insert((std::ptr::from_ref(*link), &target[..]))
            {
                continue;
            }
            let collection = self.writer.context.collection(&link.key.target)?;
            plan.guard(collection.documents, target);
            if !has_row(plan, collection.documents, target)?
                || Expired::is_expired(collection, plan, target)?
            {
                if let Some(validator) = &self.validator {
                    validator.check_expiry(plan, collection, target)?;
                }
                return Err(core::Error::ReferenceNotFound(
                    link.key.broken(id.clone(), target.clone()),
                )
                .into());
            }
        }
        Ok(())
    }

    /// Returns the new references that later operations have not removed. A restore reproduces its backup unchecked.
    fn take_new_references(&mut self, plan: &Plan<'_>) -> Result<Vec<NewReference<'a>>> {
        let mut remaining = Vec::new();
        for deferred in self
            .collections
            .iter_mut()
            .filter_map(|one| one.deferred.as_mut())
        {
            if !deferred.checks_references || self.restored.is_some() {
                deferred.new_references.clear();
            } else if !deferred.has_replaced && remaining.is_empty() {
                remaining = take(&mut deferred.new_references);
            }
            remaining.reserve(deferred.new_references.len());
            let (mut all, mut keys) = (take(&mut deferred.new_references).into_iter(), None);
            while let Some(new) = all.next() {
                let remains = !deferred.has_replaced
                    || new.link.refers(plan, &new.id, &new.target, &mut keys)?;
                let next = all.as_slice().first();
                if !next.is_some_and(|next| std::ptr::eq(next.link, new.link) && next.id == new.id)
                {
                    keys = None;
                }
                if remains {
                    remaining.push(new);
                }
            }
        }
        Ok(remaining)
    }

    /// Cascades, clears and restricts for all deletions so far.
    pub(super) fn apply_referential_actions(&mut self, plan: &mut Plan<'_>) -> Result<()> {
        loop {
            let deleted = self.cascade(plan)?;
            if deleted.is_empty() {
                return Ok(());
            }
            for (link, targets) in deleted {
                for target in &targets {
                    match link.key.on_delete {
                        OnDelete::Clear(clear) => {
                            self.each_referrer(plan, link, target, &|this, plan, id| {
                                this.clear(plan, link, clear, id, &targets)
                            })?;
                        }
                        _ => self.restrict(plan, link, target)?,
                    }
                }
            }
        }
    }

    /// Runs all cascades, breadth first. Returns the other foreign keys, each with its deleted targets.
    fn cascade(&mut self, plan: &mut Plan<'_>) -> Result<Vec<(&'a Link, BTreeSet<DocumentId>)>> {
        let mut others = Vec::<(&Link, BTreeSet<_>)>::new();
        while let Some((documents, links, deleted)) = self.collections.iter_mut().find_map(|one| {
            let deferred = one
                .deferred
                .as_mut()
                .filter(|deferred| !deferred.deleted.is_empty())?;
            Some((
                one.collection.documents,
                &deferred.constraints.incoming,
                take(&mut deferred.deleted),
            ))
        }) {
            for link in links {
                self.writer.context.check_renamed(link.source())?;
                if let Some(check) = TypeCheck::new(&self.writer.context, None) {
                    check.references(&link.key, plan)?;
                }
            }
            for target in deleted.into_keys() {
                if has_row(plan, documents, &target)? {
                    continue; // It was stored again, and only its stale references are affected.
                }
                for link in links {
                    if matches!(link.key.on_delete, OnDelete::Cascade) {
                        self.each_referrer(plan, link, &target, &|this, plan, id| {
                            this.delete_referrer(plan, link, id)
                        })?;
                    } else if let Some((_, targets)) = others
                        .iter_mut()
                        .find(|(other, _)| std::ptr::eq(*other, link))
                    {
                        targets.insert(target.clone());
                    } else {
                        others.push((link, std::iter::once(target.clone()).collect_set()));
                    }
                }
            }
        }
        Ok(others)
    }

    /// Fails if a document refers to `target`. Expired ones do not count, and are deleted.
    fn restrict(&mut self, plan: &mut Plan<'_>, link: &Link, target: &DocumentId) -> Result<()> {
        let collection = self.writer.context.collection(link.source())?;
        for limit in [1, self.lookahead()] {
            let referrers = link.referrers(plan, target, limit)?;
            if referrers.is_empty() {
                break;
            }
            for id in referrers {
                if !Expired::is_expired(collection, plan, &id)? {
                    return Err(core::Error::DocumentReferenced(
                        link.key.broken(id, target.clone()),
                    )
                    .into());
                }
                self.delete_referrer(plan, link, &id)?;
            }
        }
        Ok(())
    }

    /// Removes the references to `targets` from a document.
    pub(super) fn clear(
        &mut self,
        plan: &mut Plan<'_>,
        link: &Link,
        clear: Clear,
        id: &DocumentId,
        targets: &BTreeSet<DocumentId>,
    ) -> Result<()> {
        self.admit(link)?;
        let position = self.position(link.source())?;
        let writes = &mut self.collections[position as usize];
        let collection = writes.collection;
        let Some(document) = (Documents {
            reader: plan,
            collection,
        })
        .get(id)?
        else {
            return Ok(());
        };
        let is_selected = |key: &[u8]| {
            let target = link.key.target_id(key).and_then(|id| id.try_into().ok());
            target.is_some_and(|target: DocumentId| targets.contains(&target))
        };
        let contents = user_code::call(
            format_args!("clearing field `{}` of `{}`", link.key.field, link.source()),
            || clear(&document.contents, &is_selected),
        )?;
        let contents = writes.keep_edit(plan, id, &document.contents, Edited::to(contents))?;
        self.implied_bytes += contents.len();
        let keeps_id = collection
            .natural_id(Some(id), &contents)
            .is_none_or(|natural| *natural == *id);
        if let Some(row) = plan.get_guarded(collection.documents, id)? {
            let payer = writes.payer.take(); // No limit may refuse a deletion.
            let replaced =
                writes.replace(plan, id.clone(), &row, Revision::new(&contents), &contents);
            writes.payer = payer;
            replaced?;
        }
        // A serde default can bring the reference back.
        if !keeps_id || link.keys_of(plan, id)?.iter().any(|key| is_selected(key)) {
            return Err(core::Error::user_code(format!(
                "field `{}` of `{}` cannot be cleared: it is part of the natural id, or does not \
                 read back as it was written",
                link.key.field,
                link.source()
            ))
            .into());
        }
        self.record_change(position, id, false);
        Ok(())
    }

    pub(super) fn delete_referrer(
        &mut self,
        plan: &mut Plan<'_>,
        link: &Link,
        id: &DocumentId,
    ) -> Result<()> {
        self.admit(link)?;
        let position = self.position(link.source())?;
        self.delete_implied(plan, position, id).map(drop)
    }

    /// Deletes a document in any revision, and returns whether it existed.
    pub(super) fn delete_implied(
        &mut self,
        plan: &mut Plan<'_>,
        position: u32,
        id: &DocumentId,
    ) -> Result<bool> {
        let writes = &mut self.collections[position as usize];
        let Some(stored) = plan.get_guarded(writes.collection.documents, id)? else {
            return Ok(false);
        };
        self.implied_bytes += id.len();
        if self.writer.context.transaction_log.history.is_some() {
            self.implied_bytes += packed::length(&stored, id)?;
        }
        writes.delete(plan, id, &stored)?;
        self.record_change(position, id, true);
        Ok(true)
    }
}
