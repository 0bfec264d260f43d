//! The referential actions of a target that one transaction deletes and stores again.
//!
//! The actions run at the end of the transaction, but only on the references that are older than the target's last deletion.
//! A restriction holds, because the target exists again.

use std::collections::BTreeMap;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::catalog::reference_field::OnDelete;
use bonsaidb_store::Plan;

use super::constraints::{Link, NewReference};
use super::transaction::TransactionPlanner;
use crate::Result;
use crate::tables::has_row;

/// A reference to a deleted document, whose id belongs to another one now.
pub(super) struct StaleReference<'a> {
    link: &'a Link,
    id: DocumentId,
    target: DocumentId,
}

impl<'a> TransactionPlanner<'a> {
    /// Deletes the documents whose stale references cascade. Returns all stale references, to be cleared after the cascades.
    pub(super) fn cascade_stale(&mut self, plan: &mut Plan<'_>) -> Result<Vec<StaleReference<'a>>> {
        if self.deleted == 0 || self.deleted == self.changed {
            return Ok(Vec::new());
        }
        let stale = self.find_stale(plan)?;
        for one in &stale {
            if matches!(one.link.key.on_delete, OnDelete::Cascade) {
                self.delete_referrer(plan, one.link, &one.id)?;
            }
        }
        Ok(stale)
    }

    /// Clears the stale references that the cascades have left.
    pub(super) fn clear_stale(
        &mut self,
        plan: &mut Plan<'_>,
        stale: Vec<StaleReference<'a>>,
    ) -> Result<()> {
        for StaleReference { link, id, target } in stale {
            if let OnDelete::Clear(clear) = link.key.on_delete
                && link.refers(plan, &id, &target, &mut None)?
            {
                self.clear(
                    plan,
                    link,
                    clear,
                    &id,
                    &std::iter::once(target).collect_set(),
                )?;
            }
        }
        Ok(())
    }

    /// Returns the stale references. One that an overwrite has repeated after the deletion becomes a new reference instead.
    fn find_stale(&mut self, plan: &mut Plan<'_>) -> Result<Vec<StaleReference<'a>>> {
        let (recreated, mut stale) = (self.find_recreated(plan)?, Vec::new());
        if recreated.is_empty() {
            return Ok(stale);
        }
        let (mut added, mut overwritten) = (BTreeMap::new(), BTreeMap::new());
        for one in &self.collections {
            let (collection, Some(deferred)) = (one.collection, &one.deferred) else {
                continue;
            };
            for new in &deferred.new_references {
                let link: &'a Link = new.link;
                added.insert(
                    (&link.key.index, new.id.clone(), new.target.clone()),
                    new.change,
                );
            }
            for (id, overwrite) in &deferred.overwrites {
                overwritten.insert((&collection.name, id.clone()), *overwrite);
            }
        }
        let (written, implied_bytes) = (
            usize::try_from(self.changed).unwrap_or(usize::MAX),
            self.implied_bytes,
        );
        for (link, target, deletion) in recreated {
            // Only written documents can stay, so `admit` fails before this limit hides one.
            let limit = self.lookahead().saturating_add(written);
            for id in link.referrers(plan, &target, limit)? {
                let addition = added.get(&(&link.key.index, id.clone(), target.clone()));
                if addition.is_some_and(|change| *change > deletion) {
                    continue;
                }
                let target = target.clone();
                match overwritten.get(&(link.source(), id.clone())) {
                    Some(overwrite) if overwrite.change > deletion => {
                        let position = self.position(link.source())?;
                        if let Some(deferred) = &mut self.collections[position as usize].deferred {
                            deferred.new_references.push(NewReference {
                                link,
                                id,
                                target,
                                change: overwrite.change,
                                is_trusted: overwrite.is_trusted,
                            });
                        }
                    }
                    _ => {
                        self.admit(link)?;
                        stale.push(StaleReference { link, id, target });
                    }
                }
            }
        }
        self.implied_bytes = implied_bytes; // Each counts again when it is written.
        Ok(stale)
    }

    /// Returns the recreated targets of each foreign key that has an action, with the number of their last deletion.
    fn find_recreated(&self, plan: &Plan<'_>) -> Result<Vec<(&'a Link, DocumentId, u64)>> {
        let mut recreated = Vec::new();
        for one in &self.collections {
            let Some(deferred) = &one.deferred else {
                continue;
            };
            let links: &'a [Link] = &deferred.constraints.incoming;
            for (target, deletion) in &deferred.deleted {
                if has_row(plan, one.collection.documents, target)? {
                    let acting = links.iter().filter(|link| !link.restricts());
                    recreated.extend(acting.map(|link| (link, target.clone(), *deletion)));
                }
            }
        }
        Ok(recreated)
    }
}
