//! The implementation of the planner's [`Hook`] by the rules and validators.

use std::mem;

use bonsaidb_core::document::{DocumentId, OwnedDocument};
use bonsaidb_core::internal::request::query::Scopes;
use bonsaidb_core::schema::CollectionName;
use bonsaidb_core::transaction::{Operation, OperationResult};
use bonsaidb_store::{Plan, Snapshot};

use super::Checks;
use super::commands::admit;
use crate::query::scope::Reach;
use crate::rules::Rights;
use crate::write::constraints::NewReference;
use crate::write::eviction::chosen_id;
use crate::write::hook::Hook;
use crate::write::transaction::{Step, TransactionPlanner};
use crate::{Error, Result};

impl Checks<'_> {
    /// Returns the rights for the reads of a closure. They remember no membership, so each decision is on the state of its plan.
    fn current_rights(&self) -> Rights<'_> {
        let mut rights = self.writer.rights_of(self.rights.actor);
        rights.has_own_writes = true;
        rights
    }
}

impl crate::write::closures::ReadRules for Checks<'_> {
    fn may_read(
        &self,
        snapshot: &Snapshot,
        collection: &CollectionName,
        document: &OwnedDocument,
    ) -> Result<bool> {
        self.current_rights()
            .is_visible(snapshot, collection, document)
    }

    fn scopes_at(&self, snapshot: &Snapshot, reach: Reach<'_>) -> Result<Option<Box<Scopes>>> {
        self.current_rights().scopes(snapshot, reach)
    }

    fn widened_by(
        &self,
        snapshot: &Snapshot,
        collection: &CollectionName,
        OwnedDocument { header, contents }: &OwnedDocument,
    ) -> Result<Vec<CollectionName>> {
        self.current_rights()
            .widened_by(snapshot, collection, (&header.id, contents))
    }
}

impl Hook for Checks<'_> {
    fn begin(&mut self, plan: &mut Plan<'_>) -> Result<()> {
        self.count_attempt()?;
        self.rights.reset();
        self.follow_ups.clear();
        self.deleted.clear();
        self.checked_bytes = 0;
        self.rights.actor.user().map_or(Ok(()), |user| {
            self.writer
                .membership_indexes()
                .try_for_each(|index| index.guard(plan, user))
        })
    }

    fn check_ids(&self, plan: &mut Plan<'_>, operations: &[Operation]) -> Result<()> {
        for operation in operations {
            if let Some(id) = chosen_id(&operation.command) {
                self.check_no_orphans(plan, &operation.collection, id)?;
            }
        }
        Ok(())
    }

    fn plan_operation(
        &mut self,
        planner: &mut TransactionPlanner<'_>,
        plan: &mut Plan<'_>,
        step: &Step<'_>,
        operation: &Operation,
    ) -> Result<Option<OperationResult>> {
        let actor = self.rights.actor;
        if !self.writer.concerns(actor, &operation.collection) {
            return Ok(None);
        }
        let writes = &mut planner.collections[step.collection as usize];
        let command = match admit(self, writes, plan, &operation.command) {
            // An operator may replace or delete a damaged document.
            Err(error) if error.is_damaged_value() && actor.is_operator => return Ok(None),
            command => command?,
        };
        let result = planner.plan_rewritten(plan, step, &operation.command, &command)?;
        if planner.caller.is_some() && matches!(result, OperationResult::DocumentUpdated { .. }) {
            // Rules and validators serialize the contents again.
            let collection = planner.collections[step.collection as usize].collection;
            let own = Some(&collection.document_type);
            collection.types.hold(plan, own)?;
        }
        self.plan_follow_ups(planner, plan)?;
        Ok(Some(result))
    }

    fn is_visible(
        &self,
        plan: &Plan<'_>,
        collection: &CollectionName,
        document: &OwnedDocument,
    ) -> Result<bool> {
        self.rights.is_visible(plan, collection, document)
    }

    fn check_update(
        &mut self,
        plan: &mut Plan<'_>,
        collection: &CollectionName,
        old: &OwnedDocument,
        contents: &[u8],
    ) -> Result<Vec<u8>> {
        self.check_write(
            plan,
            collection,
            (&old.header.id, contents),
            Some(&old.contents),
        )
    }

    fn check_removal(
        &mut self,
        plan: &mut Plan<'_>,
        collection: &CollectionName,
        old: &OwnedDocument,
    ) -> Result<()> {
        self.check_deletion(plan, collection, old)
    }

    fn plan_follow_ups(
        &mut self,
        planner: &mut TransactionPlanner<'_>,
        plan: &mut Plan<'_>,
    ) -> Result<()> {
        let operations = mem::take(&mut self.follow_ups);
        // The children that this transaction has added, or whose parent it has deleted, are no orphans.
        plan.before_writes(|plan| self.check_ids(plan, &operations))?;
        operations
            .iter()
            .try_for_each(|operation| planner.plan_follow_up(plan, operation))
    }

    fn may_refer(&self, plan: &Plan<'_>, new: &NewReference<'_>) -> Result<bool> {
        if !self.writer.concerns(self.rights.actor, new.link.source()) {
            return Ok(true);
        }
        self.allows_reference(plan, new.link, &new.id, &new.target)
    }

    fn is_hidden(
        &self,
        plan: &Plan<'_>,
        collection: &CollectionName,
        id: &DocumentId,
    ) -> Result<bool> {
        self.current_rights().is_hidden(plan, collection, id)
    }

    fn scopes(&self, plan: &Plan<'_>, reach: Reach<'_>) -> Result<Option<Box<Scopes>>> {
        self.current_rights().scopes(plan, reach)
    }

    fn redact(&self, plan: &Plan<'_>, error: Error) -> Error {
        self.rights.redact(plan, self.hide_panic(error))
    }
}
