//! The transaction planner, which turns operations on documents into a write set and results.
//!
//! A conflict causes another attempt, so contents are hashed once, beforehand.

use bonsaidb_collections::IteratorExt;
use bonsaidb_core as core;
use bonsaidb_core::document::{DocumentId, Revision};
use bonsaidb_core::internal::catalog::CallerTypes;
use bonsaidb_core::internal::request::write::reads::{Before, Known};
use bonsaidb_core::internal::request::write::{Modification, Write};
use bonsaidb_core::schema::CollectionName;
use bonsaidb_core::transaction::{Command, Operation, OperationResult};
use bonsaidb_store::{Pending, Plan, Snapshot};

use super::charges::Payer;
use super::closures::Validator;
use super::collection::CollectionPlanner;
use super::expiry_fence::fence_reads;
use super::head_query::check_query_count;
use super::hook::Hook;
use super::modify::Modifier;
use super::restored::record_versions;
use super::work::Work;
use super::{Restored, StepCommit, Writer};
use crate::changes::{COLLECTIONS_MAX, Record, history};
use crate::documents::natural_ids;
use crate::idempotency::IdempotentWrite;
use crate::sync::WaitPolicy;
use crate::usage::Quota;
use crate::views::build_eager_views;
use crate::{Error, Result};

/// The state of one transaction across its attempts.
#[allow(clippy::struct_excessive_bools)] // independent properties
pub(super) struct TransactionPlanner<'a> {
    pub writer: &'a Writer,
    pub collections: Vec<CollectionPlanner<'a>>,
    /// The memory of the writes that constraints have added.
    pub implied_bytes: usize,
    /// The memory of the documents that modifications have selected, and that upserts return.
    pub modified_bytes: usize,
    /// The work of all filters and updates.
    pub work: Work,
    /// Set if the transaction commits a closure.
    pub validator: Option<Box<Validator<'a>>>,
    /// Whether an operation is a modification or an upsert, which may change nothing, and may return documents.
    pub has_modifications: bool,
    record: Record,
    /// The number of changed documents and keys.
    pub changed: u64,
    /// The number of deleted documents among them.
    pub deleted: u64,
    /// The documents that a get-or-insert has found after a deletion, each with the position of its collection.
    pub found: Vec<(u32, DocumentId)>,
    /// Whether it also has key-value operations.
    pub has_keys: bool,
    /// See [`Write::defers_indexes`].
    defers_indexes: bool,
    /// Whether cascades may be [deferred](crate::cascades) by now, and whether one is.
    pub may_defer: bool,
    pub has_deferred: bool,
    /// Set if an end user writes.
    pub quota: Option<&'a Quota>,
    /// Whether an attempt has counted for that user's rate of writes.
    pub has_paid_rate: bool,
    /// Whether all operations of that user are deletions.
    pub only_deletes: bool,
    /// Set if the transaction is part of a restore.
    pub restored: Option<&'a Restored>,
    /// Set if the transaction is part of a step.
    pub step: Option<&'a StepCommit>,
    /// The types of the writer, unless they are those of this program.
    pub caller: Option<&'a CallerTypes>,
    /// Set if access rules or validators apply.
    pub hook: Option<&'a mut dyn Hook>,
}

/// An operation with its collection resolved and its contents hashed.
#[derive(Default)]
pub(super) struct Step<'a> {
    pub collection: u32,
    /// The first revision of the contents, if the command has any.
    pub revision: Option<Revision>,
    /// The document that it replaces, if a closure has read that.
    before: Before,
    /// The natural id in the contents, if they have one.
    natural_id: Option<Box<DocumentId>>,
    modifier: Option<Box<Modifier<'a>>>,
}

impl<'a> TransactionPlanner<'a> {
    pub fn new(writer: &'a Writer, restored: Option<&'a Restored>) -> Self {
        Self {
            writer,
            // Few transactions have more than one.
            collections: Vec::with_capacity(1),
            record: Record::default(),
            changed: 0,
            deleted: 0,
            found: Vec::new(),
            has_keys: false,
            defers_indexes: false,
            may_defer: false,
            has_deferred: false,
            quota: None,
            has_paid_rate: false,
            only_deletes: false,
            implied_bytes: 0,
            modified_bytes: 0,
            work: Work::default(),
            validator: None,
            has_modifications: false,
            hook: None,
            caller: None,
            step: None,
            restored,
        }
    }

    /// Prepares the queries of a write, finds its collections, and hashes its contents.
    pub fn prepare(&mut self, write: &'a Write, wait: WaitPolicy) -> Result<Vec<Step<'a>>> {
        check_query_count(write.count_queries())?;
        self.has_keys = write.keys.is_some();
        self.defers_indexes = write.defers_indexes;
        if let Some(reads) = &write.reads {
            self.validator = Some(Box::new(Validator::new(self.writer, reads, wait)?));
        }
        for name in write.collections_of_options() {
            self.position(name)?;
        }
        let runs = write
            .operations
            .chunk_by(|one, next| one.collection == next.collection);
        self.collections.reserve(runs.take(8).count());
        let (mut steps, known) = (Vec::with_capacity(write.operations.len()), write.known());
        for Operation {
            collection,
            command,
        } in &write.operations
        {
            let position = self.position(collection)?;
            if let Command::Modify(modification) = command {
                steps.push(self.prepare_modification(position, modification)?);
                continue;
            }
            let writes = &mut self.collections[position as usize];
            // A validator may replace a document after the validation of the reads.
            writes.is_validated = !known.is_empty() && self.hook.is_none();
            let (id, contents) = match command {
                Command::Insert { contents, id } => {
                    writes.ids.pushes += usize::from(id.is_none());
                    (id.as_ref(), Some(contents))
                }
                Command::Update { header, contents } => (Some(&header.id), Some(contents)),
                Command::Overwrite { id, contents } | Command::Save { id, contents, .. } => {
                    (Some(id), Some(contents))
                }
                Command::Upsert(upsert) => {
                    self.has_modifications = true;
                    (upsert.id.as_ref(), Some(&upsert.contents))
                }
                _ => (None, None),
            };
            let number = self
                .restored
                .and_then(|restored| restored.revisions.get(steps.len()));
            let known = known.get(steps.len());
            let revision = contents.map(|contents| match known {
                Some(&Known { sha256, .. }) => {
                    debug_assert_eq!(sha256, Revision::new(contents).sha256);
                    Revision { id: 0, sha256 }
                }
                None => Revision::with_id(number.copied().unwrap_or(0), contents),
            });
            steps.push(Step {
                collection: position,
                revision,
                before: known.map_or(Before::Unknown, |known| known.before),
                natural_id: contents
                    .and_then(|contents| writes.collection.natural_id(id, contents)),
                modifier: None,
            });
        }
        Ok(steps)
    }

    #[inline(never)]
    fn prepare_modification(
        &mut self,
        position: u32,
        modification: &'a Modification,
    ) -> Result<Step<'a>> {
        self.has_modifications = true;
        let collection = self.collections[position as usize].collection;
        let modifier = Modifier::new(self.writer, collection, modification)?;
        Ok(Step {
            collection: position,
            modifier: Some(Box::new(modifier)),
            ..Step::default()
        })
    }

    /// Runs `run` if there is a hook. What it plans does not pass the hook again.
    #[inline]
    pub fn with_hook<T>(
        &mut self,
        run: impl FnOnce(&mut dyn Hook, &mut Self) -> Result<T>,
    ) -> Result<Option<T>> {
        let Some(hook) = self.hook.take() else {
            return Ok(None);
        };
        let output = run(&mut *hook, self);
        self.hook = Some(hook);
        output.map(Some)
    }

    /// Returns the position of a collection in this transaction, adding it if needed.
    pub fn position(&mut self, name: &CollectionName) -> Result<u32> {
        let has_name = |one: &CollectionPlanner<'_>| one.collection.name == *name;
        let position = if let Some(position) = self.collections.iter().rposition(has_name) {
            position
        } else {
            let collection = self.writer.context.collection(name)?;
            let writer = match self.caller {
                Some(caller) => caller.collections.get(name),
                None => Some(&collection.document_type),
            };
            let mut planner = CollectionPlanner::new(
                &self.writer.context,
                collection,
                writer,
                self.writer.eager_views(name),
                self.writer.constraints.get(name),
            );
            planner.is_restore = self.restored.is_some();
            planner.payer = self.quota.map(Payer::Writer);
            // A node that forwards a write may have left the check to its leader.
            let is_foreign = self.caller.is_some_and(|caller| !caller.is_this_program)
                || self.writer.context.store.is_replicated();
            planner.checker = is_foreign.then_some(self.writer);
            self.collections.push(planner);
            self.collections.len() - 1
        };
        match u32::try_from(position) {
            // The transaction log numbers collections with 16 bits.
            Ok(position) if self.collections.len() <= COLLECTIONS_MAX => Ok(position),
            _ => Err(Error::TransactionTooLarge),
        }
    }

    /// Adds a changed document to the log record, and numbers the change for the foreign keys.
    pub fn record_change(&mut self, collection: u32, id: &DocumentId, is_deleted: bool) {
        let writes = &mut self.collections[collection as usize];
        self.record
            .push(writes.collection.documents, id, is_deleted);
        self.changed += 1;
        self.deleted += u64::from(is_deleted);
        if let Some(deferred) = &mut writes.deferred {
            deferred.record_change(id, is_deleted, self.changed);
        }
    }

    /// Plans the options of a write, and then its operations in order.
    pub fn plan(
        &mut self,
        plan: &mut Plan<'_>,
        steps: &mut [Step<'_>],
        write: &Write,
    ) -> Result<Vec<OperationResult>> {
        let operations = &write.operations;
        for (name, id) in &write.id_counters {
            let position = self.position(name)?;
            self.collections[position as usize].raise_id_counter(plan, id)?;
        }
        for name in &write.unchecked_references {
            let position = self.position(name)?;
            if let Some(deferred) = &mut self.collections[position as usize].deferred {
                deferred.checks_references = false;
            }
        }
        if !self.writer.constraints.is_empty() {
            self.free_ids(plan, operations)?;
            // At once, so that the operations may also reuse the ids of the documents that this deletes.
            self.apply_referential_actions(plan)?;
            if let Some(hook) = &self.hook {
                hook.check_ids(plan, operations)?;
            }
        }
        if let Some(restored) = self.restored {
            record_versions(plan, &self.writer.context, operations)?;
            restored.adopt_types(plan, &self.writer.context, operations)?;
        }
        let mut results = Vec::with_capacity(steps.len());
        for (step, operation) in steps.iter_mut().zip(operations) {
            if let Some(restored) = self.restored {
                let payer = restored.payers.get(&results.len()).copied();
                self.collections[step.collection as usize].payer = payer.map(Payer::Restored);
            }
            let result = if let Some(modifier) = &mut step.modifier {
                modifier.plan(self, plan, step.collection)
            } else if let Command::Upsert(upsert) = &operation.command {
                self.plan_upsert(plan, step, upsert)
            } else {
                self.plan_step(plan, step, operation)
            };
            results.push(result.map_err(|error| locate(error, results.len()))?);
        }
        if !self.writer.constraints.is_empty() {
            self.record_checked(steps, write);
            let read = self.validator.iter().flat_map(|one| one.collections());
            fence_reads(plan, &self.writer.context, write, read)?;
        }
        Ok(results)
    }

    /// Plans an operation on one document, through the hook if that takes it.
    #[inline]
    pub fn plan_step(
        &mut self,
        plan: &mut Plan<'_>,
        step: &Step<'_>,
        operation: &Operation,
    ) -> Result<OperationResult> {
        if let Some(deferred) = &mut self.collections[step.collection as usize].deferred {
            deferred.record_command(&operation.command, self.changed + 1, false);
        }
        if let Some(Some(result)) =
            self.with_hook(|hook, planner| hook.plan_operation(planner, plan, step, operation))?
        {
            return Ok(result);
        }
        let writes = &mut self.collections[step.collection as usize];
        writes.check_raw(plan, &operation.command)?;
        writes.before = step.before;
        self.plan_command(
            plan,
            step.collection,
            &operation.command,
            step.revision,
            step.natural_id.as_deref(),
        )
    }

    /// Plans a command on one document, given the first revision and the natural id of its contents.
    #[inline]
    pub fn plan_command(
        &mut self,
        plan: &mut Plan<'_>,
        position: u32,
        command: &Command,
        revision: Option<Revision>,
        natural_id: Option<&DocumentId>,
    ) -> Result<OperationResult> {
        let collection = &mut self.collections[position as usize];
        let result = collection.plan(plan, command, revision)?;
        match &result {
            OperationResult::Success
            | OperationResult::Modified(_)
            | OperationResult::Upserted(_) => {}
            OperationResult::DocumentUpdated { header, .. } => {
                match check_natural_id(&collection.collection.name, &header.id, natural_id) {
                    // A restore accepts documents that predate this check.
                    Err(_) if self.restored.is_some() => {
                        natural_ids::record_mismatch(plan, collection.collection);
                    }
                    checked => checked?,
                }
                self.record_change(position, &header.id, false);
            }
            OperationResult::DocumentDeleted { id, .. } => {
                self.record_change(position, id, true);
            }
        }
        Ok(result)
    }

    /// Submits the deletion of documents that are unchanged since `snapshot`, and returns their number.
    pub fn delete_all(
        mut self,
        collection: &CollectionName,
        ids: &[DocumentId],
        snapshot: &Snapshot,
        mut idempotent: Option<IdempotentWrite<'_>>,
    ) -> Result<Pending<u64, Error>> {
        let position = self.position(collection)?;
        self.submit(WaitPolicy::Block, |writes, plan| {
            if let Some(idempotent) = &mut idempotent
                && let Some(applied) = idempotent.find(plan)?
            {
                return Ok(applied.count());
            }
            for id in ids {
                if writes.collections[position as usize].delete_as_of(plan, snapshot, id)? {
                    writes.record_change(position, id, true);
                }
            }
            let selected = writes.changed;
            writes.finish(plan)?;
            if let Some(idempotent) = &idempotent {
                idempotent.record_count(plan, selected);
            }
            Ok(selected)
        })
    }

    /// Submits the transaction. `plan_all` runs once for each attempt, and ends with [`finish`](Self::finish).
    pub fn submit<T>(
        mut self,
        wait: WaitPolicy,
        mut plan_all: impl FnMut(&mut Self, &mut Plan<'_>) -> Result<T>,
    ) -> Result<Pending<T, Error>> {
        let views = self
            .collections
            .iter()
            .flat_map(CollectionPlanner::affected_views);
        let may_lease = wait != WaitPolicy::Inline;
        if !may_lease
            && self
                .collections
                .iter()
                .any(CollectionPlanner::has_full_backlog)
        {
            return Err(bonsaidb_store::Error::WouldBlock.into());
        }
        build_eager_views(&self.writer.context, views)?;
        let store = &self.writer.context.store;
        let has_hook = self.hook.is_some();
        let attempt = |plan: &mut Plan<'_>| {
            self.begin();
            if let Some(restored) = self.restored {
                restored.plan(plan, &self.writer.context)?;
                self.has_deferred = !restored.cascades.is_empty();
            }
            if let Some(hook) = &mut self.hook {
                hook.begin(plan)?;
            }
            plan_all(&mut self, plan).map_err(|error| match &self.hook {
                Some(hook) => hook.redact(plan, error),
                None => error,
            })
        };
        let pending = if has_hook && may_lease {
            store.submit_with_short_leases(attempt)
        } else {
            store.try_submit(may_lease, attempt)
        }?;
        Ok(pending.map(|planned| match planned {
            Ok((output, index)) => {
                if let Some(index) = index {
                    for one in &self.collections {
                        one.collection.record_change(index);
                        if let Some(time) = one
                            .deferred
                            .as_ref()
                            .and_then(|deferred| deferred.next_expiry)
                        {
                            self.writer.expiry_alarm.request(time);
                        }
                    }
                }
                if self.has_deferred {
                    self.writer.expiry_alarm.request(std::time::Duration::ZERO);
                }
                self.writer.context.count_writes(self.changed);
                for one in self.collections.iter().filter(|_| !self.defers_indexes) {
                    // Keys stay locked until the commit.
                    one.add_to_backlog(may_lease && !self.has_keys);
                }
                Ok(output)
            }
            Err(error) => {
                self.release_ids();
                Err(error)
            }
        }))
    }

    fn release_ids(self) {
        for one in self.collections {
            one.ids.release(one.collection);
        }
    }

    fn begin(&mut self) {
        for one in &mut self.collections {
            one.begin();
        }
        self.record = Record::default();
        self.changed = 0;
        self.deleted = 0;
        self.found.clear();
        (self.may_defer, self.has_deferred) = (false, false);
        self.implied_bytes = 0;
        self.modified_bytes = 0;
        self.work = Work::default();
    }

    /// Plans the effects of the whole transaction, including its log record.
    pub fn finish(&mut self, plan: &mut Plan<'_>) -> Result<()> {
        if self.changed > 0 && self.deleted == self.changed && !self.has_keys {
            plan.use_reserve();
        }
        if !self.writer.constraints.is_empty() {
            self.keeping_found(plan, Self::enforce_constraints)?;
        }
        let mut has_charges = false;
        for one in &mut self.collections {
            one.finish(plan)?;
            has_charges |= one.charges.is_some();
        }
        if has_charges {
            self.plan_charges(plan)?;
        }
        let record = std::mem::take(&mut self.record);
        let context = &self.writer.context;
        let step = self.step.map(|step| step.plan(plan, context.meta));
        let step = step.transpose()?;
        record.append_to(plan, context.transaction_log.table, context.meta);
        if let Some(history) = context.transaction_log.history {
            let before_images = self
                .collections
                .iter()
                .map(CollectionPlanner::before_images)
                .chain(step.as_deref());
            history::append(plan, history, &before_images.collect_vec().concat());
        }
        Ok(())
    }
}

/// Names the operation in a refusal.
fn locate(mut error: Error, index: usize) -> Error {
    if let Error::Core(core::Error::Refused(refusal)) = &mut error {
        refusal.operation = Some(index);
    }
    error
}

/// Fails if contents with this natural id are stored under another id.
#[inline]
pub(super) fn check_natural_id(
    collection: &CollectionName,
    id: &DocumentId,
    natural_id: Option<&DocumentId>,
) -> Result<()> {
    let Some(natural_id) = natural_id.filter(|natural| *natural != id) else {
        return Ok(());
    };
    Err(core::Error::NaturalIdMismatch {
        collection: collection.clone(),
        id: Box::new(id.clone()),
        natural_id: Box::new(natural_id.clone()),
    }
    .into())
}
