//! The write path: one transaction over documents, eager views and key-value entries.
//!
//! A write is planned in the caller's thread with optimistic concurrency, and the store plans it again after a conflict. A write with a
//! token is idempotent: a retry gets the recorded result of the first attempt.

mod collection;
mod constraints;
mod contents;
mod eviction;
mod expiry_fence;
#[cfg(feature = "access")]
mod governed;
mod head_query;
mod integrity;
mod modify;
mod pending;
mod reads;
#[cfg(feature = "replication")]
mod restore_fence;
mod restored;
mod rewrites;
#[cfg(feature = "replication")]
mod task_fence;
#[cfg(test)]
mod tests;
mod transaction;
mod visibility;
mod work;

use std::collections::BTreeMap;
use std::sync::Arc;

use bonsaidb_core as core;
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::request::write::{Mutation, Target, WriteToken};
use bonsaidb_core::keyvalue::{AppliedWithKeys, Command::Get, KeyTransaction};
use bonsaidb_core::schema::{CollectionName, ViewName};
use bonsaidb_core::transaction::{Command, Operation};
use bonsaidb_store::environment;
use bonsaidb_store::{Error::WouldBlock, Pending, Snapshot};
use constraints::Constraints;
pub(crate) use eviction::EVICTION_BATCH;
pub use pending::PendingWrite;
#[cfg(feature = "replication")]
pub use restore_fence::Fence;
pub use restored::{IdCounters, Restored};
#[cfg(feature = "replication")]
pub use task_fence::FencingToken;
use transaction::TransactionPlanner;

use crate::alarm::Alarm;
use crate::context::Context;
use crate::idempotency::IdempotentWrite;
use crate::kv::KeyValueStore;
use crate::sync::WaitPolicy;
use crate::views::ViewIndex;
use crate::{Error, Result};

/// The most times that a modification takes a new snapshot, because the transaction log no longer reaches back to its last one.
const RESTARTS_MAX: u32 = 8;

/// One atomic write.
#[derive(Clone, Copy, Debug, Default)]
pub struct Write<'a> {
    /// The operations on documents, in order.
    pub operations: &'a [Operation],
    /// The conditions and operations on key-value entries.
    pub kv: Option<&'a KeyTransaction>,
    /// The idempotency token.
    pub token: Option<&'a WriteToken>,
    /// The revisions and id counters, if the write is part of a restore.
    pub restored: Option<&'a Restored>,
    /// Set if a background task writes.
    #[cfg(feature = "replication")]
    pub fencing_token: Option<&'a FencingToken>,
    /// The waits that planning may incur.
    pub wait: WaitPolicy,
    /// The session whose rules apply. [`Writer::submit_as`] sets it.
    #[cfg(feature = "access")]
    pub actor: Option<&'a crate::rules::Actor>,
}

/// The results of a [`Write`], or `None` if a key-value condition does not hold.
pub type Submitted = PendingWrite<Option<AppliedWithKeys>>;

/// The entry point for the transactions of one database.
pub struct Writer {
    context: Arc<Context>,
    key_value: Arc<KeyValueStore>,
    views: BTreeMap<ViewName, Arc<ViewIndex>>,
    /// A random number, which distinguishes this engine from others of the database.
    first_incarnation: u64,
    /// Only collections with eager views have an entry.
    eager: BTreeMap<CollectionName, Vec<Arc<ViewIndex>>>,
    /// Only collections with expiry or foreign keys have an entry.
    constraints: BTreeMap<CollectionName, Constraints>,
    /// The indexes of the membership collections.
    #[cfg(feature = "access")]
    memberships: Vec<crate::rules::MembershipView>,
    /// The timer that deletes expired documents.
    pub(crate) expiry_alarm: Arc<Alarm>,
}

impl Writer {
    pub(crate) fn new(
        context: Arc<Context>,
        key_value: Arc<KeyValueStore>,
        views: &BTreeMap<ViewName, Arc<ViewIndex>>,
    ) -> Self {
        let mut eager = BTreeMap::<_, Vec<_>>::new();
        let mut constraints = BTreeMap::new();
        for name in context.schematic.collections() {
            if let Some(found) = Constraints::of(name, &context.schematic, views) {
                constraints.insert(name.clone(), found);
            }
            for view in context.schematic.eager_views_in_collection(name) {
                let index = views.get(&view.view_name()).cloned();
                eager.entry(name.clone()).or_default().extend(index);
            }
        }
        Self {
            #[cfg(feature = "access")]
            memberships: context
                .schematic
                .collections()
                .filter_map(|name| {
                    crate::rules::MembershipView::of(name, &context.schematic, views)
                })
                .collect(),
            expiry_alarm: Alarm::new(Arc::clone(&context.options.jobs)),
            context,
            key_value,
            views: views.clone(),
            first_incarnation: environment::random(),
            eager,
            constraints,
        }
    }

    /// Returns whether a write to a collection may run `map` functions, cascades, rules or validators.
    pub fn has_side_effects(&self, collection: &CollectionName) -> bool {
        #[cfg(feature = "access")]
        if let schematic = &self.context.schematic
            && schematic.is_governed()
            && (schematic.rules(collection).is_some() || schematic.validators(collection).is_some())
        {
            return true;
        }
        self.eager.contains_key(collection) || self.constraints.contains_key(collection)
    }

    /// Returns whether access rules can be checked without building an index first.
    #[inline]
    #[cfg_attr(
        not(feature = "access"),
        allow(clippy::unused_self, clippy::missing_const_for_fn)
    )]
    pub fn are_rules_ready(&self) -> bool {
        #[cfg(feature = "access")]
        if !self.memberships.iter().all(|one| one.view.is_complete()) {
            return false;
        }
        true
    }

    /// Returns the eager and unique views of a collection.
    pub fn eager_views(&self, collection: &CollectionName) -> &[Arc<ViewIndex>] {
        self.eager.get(collection).map_or(&[], Vec::as_slice)
    }

    /// Plans a write and enqueues its commit.
    ///
    /// In an unreplicated database, a write with `kv` locks its keys until it is durable. Under [`WaitPolicy::Block`], this call then leads
    /// that commit. No other call waits for its commit.
    pub fn submit(&self, write: Write<'_>) -> Result<Submitted> {
        if let Some(Command::Validate(_) | Command::Read(_)) =
            write.operations.last().map(|last| &last.command)
        {
            return self.submit_read(write);
        }
        if write.wait != WaitPolicy::Inline {
            self.context.store.make_room(); // A write by filter holds a snapshot from here on.
        }
        let token = write.token.filter(|_| write.needs_outcome());
        let mut idempotent = token.map(|token| self.idempotent(token, write));
        self.plan(write, idempotent.as_mut(), 0).or_else(|error| {
            let is_postponed = matches!(error, Error::KeyLocked | Error::Store(WouldBlock));
            let Some(mut idempotent) = idempotent.filter(|_| !is_postponed) else {
                return Err(error);
            };
            // The first attempt may have committed under an earlier schema, which had the collection or lacked a view.
            let (store, may_lease) = (&self.context.store, write.wait != WaitPolicy::Inline);
            match store.try_submit(may_lease, |plan| idempotent.find(plan)) {
                Ok(found) => {
                    Ok(submitted(found.map(|found| {
                        found.ok().and_then(|(applied, _)| applied).ok_or(error)
                    })))
                }
                Err(WouldBlock) => Err(WouldBlock.into()),
                Err(_) => Err(error),
            }
        })
    }

    fn plan(
        &self,
        write: Write<'_>,
        mut idempotent: Option<&mut IdempotentWrite<'_>>,
        restarts: u32,
    ) -> Result<Submitted> {
        let Write { operations, kv, .. } = write;
        let mut writes = TransactionPlanner::new(self, write.restored);
        let mut steps = writes.prepare(operations)?;
        #[cfg(feature = "access")]
        if let Some(actor) = write.actor {
            writes.act_as(actor, operations);
            if let Some(idempotent) = &mut idempotent {
                idempotent.is_rewritten = true;
            }
        }
        if writes.validator.is_some() && write.is_read_only() {
            // A reader could otherwise scan under the planning lease.
            return Err(reads::misplaced_read());
        }
        let may_restart =
            writes.has_modifications && writes.validator.is_none() && restarts < RESTARTS_MAX;
        let is_dry_run = writes.has_modifications && write.is_dry_run()?;
        let mut conflict = None;
        let pending = writes.submit(repairs(operations), write.wait, |writes, plan| {
            conflict = None;
            if let Some(idempotent) = &mut idempotent
                && let Some(applied) = idempotent.find(plan)?
            {
                return Ok((applied, None));
            }
            #[cfg(feature = "replication")]
            if self.context.store.is_replicated() {
                restore_fence::plan(plan, &self.context, &write)?;
                task_fence::plan(plan, &self.context, &write)?;
            }
            if let Some(validator) = &mut writes.validator {
                match (validator.validate(plan), &idempotent) {
                    // The closure runs again, so a delayed copy of this commit must fail even if its reads hold again by then.
                    (
                        Err(Error::Core(error @ core::Error::TransactionConflict { .. })),
                        Some(idempotent),
                    ) => {
                        idempotent.record_refusal(plan, Some(&error))?;
                        conflict = Some(Box::new(error));
                        return Ok((
                            AppliedWithKeys {
                                documents: Vec::new(),
                                keys: Vec::new(),
                            },
                            None,
                        ));
                    }
                    (validated, _) => validated?,
                }
            }
            let documents = writes.plan(plan, &mut steps, operations)?;
            writes.has_keys = kv.is_some();
            let has_matched_nothing = writes.has_modifications && writes.changed == 0;
            if (kv.is_none() || !operations.is_empty()) && !has_matched_nothing {
                writes.finish(plan)?;
            }
            if is_dry_run {
                plan.discard();
                writes.changed = 0;
            }
            // Last, because no user code may run while keys are locked.
            let (keys, locked) = match kv {
                Some(kv) => self.key_value.plan(plan, kv, write.wait)?,
                None => (Vec::new(), None),
            };
            if locked.is_none() {
                writes.changed += keys.len() as u64; // The cache counts its own writes.
            }
            if let Some(idempotent) = &idempotent {
                idempotent.record(plan, &documents, &keys)?;
            }
            Ok((AppliedWithKeys { documents, keys }, locked))
        })?;
        let (mut locked, mut is_postponed, mut is_outdated) = (None, false, false);
        let mut pending = pending.map(|planned| {
            is_postponed = matches!(planned, Err(Error::KeyLocked));
            is_outdated = may_restart
                && matches!(
                    planned,
                    Err(Error::Core(core::Error::TransactionConflict { .. }))
                );
            let (applied, locks) = planned?;
            locked = locks;
            match conflict {
                Some(conflict) => Err(Error::Core(*conflict)),
                None => Ok(applied),
            }
        });
        match locked.map(|locked| locked.admitted()) {
            None if is_outdated => {
                drop(steps);
                return self.plan(write, idempotent, restarts + 1);
            }
            None if is_postponed => return Err(Error::KeyLocked),
            None => {}
            Some(complete) if write.wait == WaitPolicy::Block => {
                let applied = pending.wait();
                complete(applied.is_ok());
                return Ok(PendingWrite::Done(Some(Some(applied?))));
            }
            Some(complete) => pending.on_completion(complete),
        }
        Ok(submitted(pending))
    }

    /// Records under its token that a write failed with `error`, or on a key-value condition if that is `None`. A delayed earlier attempt
    /// then fails as well. If another attempt is recorded already, the result is that attempt's.
    pub fn submit_refusal(
        &self,
        write: Write<'_>,
        error: Option<core::Error>,
    ) -> Result<Submitted> {
        let mut idempotent =
            self.idempotent(write.token.ok_or(Error::InternalCommunication)?, write);
        let decided = self
            .context
            .store
            .submit(|plan| match idempotent.find(plan)? {
                Some(applied) => Ok(Some(applied)),
                None => idempotent
                    .record_refusal(plan, error.as_ref())
                    .map(|()| None),
            })?;
        let error = error.map_or(Error::ConditionFailed, Error::Core);
        Ok(submitted(decided.map(|decided| decided?.0.ok_or(error))))
    }

    /// Deletes documents of `snapshot` in one transaction, and returns their number. Fails if one has changed since.
    ///
    /// This needs far less memory than an operation and a result for each document.
    pub fn submit_deletions(
        &self,
        collection: &CollectionName,
        ids: &[DocumentId],
        snapshot: &Snapshot,
    ) -> Result<PendingWrite<u64>> {
        if ids.is_empty() {
            return Ok(PendingWrite::Done(Some(0)));
        }
        let pending = TransactionPlanner::new(self, None).delete_all(collection, ids, snapshot)?;
        Ok(PendingWrite::Submitted(pending))
    }

    fn idempotent<'a>(&self, token: &'a WriteToken, write: Write<'a>) -> IdempotentWrite<'a> {
        IdempotentWrite::new(
            self.context.idempotency_table,
            token,
            write.operations,
            write.kv,
        )
    }
}

impl Write<'_> {
    /// Fails for a dry run that is not alone.
    fn is_dry_run(&self) -> Result<bool> {
        let has_dry_run = self.operations.iter().any(is_dry_run);
        if has_dry_run && (self.operations.len() > 1 || self.kv.is_some()) {
            return Err(core::Error::invalid_request(
                "a dry run must be the only operation of its transaction",
            )
            .into());
        }
        Ok(has_dry_run)
    }

    /// Whether its outcome is recorded under its token. A read-only transaction is idempotent anyway, and a record would let a reader commit.
    pub fn needs_outcome(&self) -> bool {
        self.restored.is_some() || !self.is_read_only()
    }

    fn is_read_only(&self) -> bool {
        let mut documents = self.operations.iter();
        let mut keys = self.kv.iter().flat_map(|kv| &kv.operations);
        documents.all(|one| match &one.command {
            Command::Check { .. } | Command::Validate(_) => true,
            Command::Modify(modification) => {
                modification.dry_run
                    || matches!(&modification.target, Target::Ids(ids, _) if ids.is_empty())
            }
            _ => false,
        }) && keys.all(|operation| matches!(operation.command, Get { delete: false }))
    }
}

fn is_dry_run(operation: &Operation) -> bool {
    matches!(&operation.command, Command::Modify(modification) if modification.dry_run)
}

/// Turns a failed condition, which aborts the plan as an error, into `None`.
#[inline]
fn submitted(pending: Pending<AppliedWithKeys, Error>) -> Submitted {
    PendingWrite::Submitted(pending.map(|applied| match applied {
        Err(Error::ConditionFailed) => Ok(None),
        applied => applied.map(Some),
    }))
}

/// Returns the operations if none can insert a document. Such a transaction may repair a unique view.
fn repairs(operations: &[Operation]) -> Option<&[Operation]> {
    let mut commands = operations.iter().map(|operation| &operation.command);
    let only_repairs = commands.all(|command| match command {
        Command::Insert { .. } | Command::Overwrite { .. } => false,
        // The contents after a field update are not known beforehand.
        Command::Modify(modification) => matches!(modification.mutation, Mutation::Delete),
        _ => true,
    });
    only_repairs.then_some(operations)
}
