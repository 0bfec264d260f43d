//! [`Hook`]: the one interface through which access rules and validators take part in the planning of a write.
//!
//! The planner has no other knowledge of them. A write that they do not concern has no hook.

use bonsaidb_core::document::{DocumentId, OwnedDocument};
use bonsaidb_core::internal::request::query::Scopes;
use bonsaidb_core::schema::CollectionName;
use bonsaidb_core::transaction::{Operation, OperationResult};
use bonsaidb_store::Plan;

use super::constraints::NewReference;
use super::transaction::{Step, TransactionPlanner};
use crate::query::scope::Reach;
use crate::{Error, Result};

/// The checks of one write, or of one read of a closure, for one caller.
pub(super) trait Hook {
    /// Starts an attempt. Fails if there were too many, since a write with a hook takes only short leases.
    fn begin(&mut self, plan: &mut Plan<'_>) -> Result<()>;

    /// Checks the ids that the operations have chosen, before any of them is planned.
    fn check_ids(&self, plan: &mut Plan<'_>, operations: &[Operation]) -> Result<()>;

    /// Checks and plans an operation on one document. Returns `None` if it needs no checks, and is not planned.
    fn plan_operation(
        &mut self,
        planner: &mut TransactionPlanner<'_>,
        plan: &mut Plan<'_>,
        step: &Step<'_>,
        operation: &Operation,
    ) -> Result<Option<OperationResult>>;

    /// Whether a modification may select this document.
    fn is_visible(
        &self,
        plan: &Plan<'_>,
        collection: &CollectionName,
        document: &OwnedDocument,
    ) -> Result<bool>;

    /// Checks the result of a field update, and returns the contents to store.
    fn check_update(
        &mut self,
        plan: &mut Plan<'_>,
        collection: &CollectionName,
        old: &OwnedDocument,
        contents: &[u8],
    ) -> Result<Vec<u8>>;

    /// Checks the deletion of a document that a modification has selected.
    fn check_removal(
        &mut self,
        plan: &mut Plan<'_>,
        collection: &CollectionName,
        old: &OwnedDocument,
    ) -> Result<()>;

    /// Plans the writes that the checks so far have added. They pass no hook.
    fn plan_follow_ups(
        &mut self,
        planner: &mut TransactionPlanner<'_>,
        plan: &mut Plan<'_>,
    ) -> Result<()>;

    /// Whether the caller may add this reference.
    fn may_refer(&self, plan: &Plan<'_>, reference: &NewReference<'_>) -> Result<bool>;

    /// Whether a closure must see this document as absent.
    fn is_hidden(
        &self,
        plan: &Plan<'_>,
        collection: &CollectionName,
        id: &DocumentId,
    ) -> Result<bool>;

    /// Returns the scopes that a closure may read in a collection, or `None` for all.
    fn scopes(&self, plan: &Plan<'_>, reach: Reach<'_>) -> Result<Option<Box<Scopes>>>;

    /// Removes from the error of an attempt what the caller may not learn.
    fn redact(&self, plan: &Plan<'_>, error: Error) -> Error;
}
