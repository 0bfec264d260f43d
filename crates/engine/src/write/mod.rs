//! The write path: one transaction over documents, eager views and key-value entries.
//!
//! A write is planned in the caller's thread with optimistic concurrency, and the store plans it again after a conflict. A write with a
//! token is idempotent: a retry gets the recorded result of the first attempt. [`steps`] has the order of the planning, and access
//! rules enter it through a [`Hook`].

mod before_images;
mod blind;
mod charges;
mod closures;
mod collection;
mod constraints;
mod contents;
mod deferred_cascade;
mod eviction;
mod expiry_fence;
mod generated_id;
#[cfg(feature = "access")]
mod governed;
#[cfg(not(feature = "access"))]
#[path = "governed/disabled.rs"]
mod governed;
mod guard;
mod head_join;
mod head_query;
mod hook;
mod integrity;
mod migration;
mod modify;
mod pending;
mod read_back;
mod recreated;
mod referrers;
#[cfg(feature = "replication")]
mod restore_fence;
mod restored;
mod revisions;
mod step_commit;
mod steps;
mod submission;
#[cfg(feature = "replication")]
mod task_fence;
#[cfg(test)]
mod tests;
mod transaction;
mod upsert;
mod work;

use std::sync::Arc;

use bonsaidb_collections::LiteMap;
use bonsaidb_core as core;
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::request::write::{Applied, Write, WriteToken};
use bonsaidb_core::schema::{CollectionName, ViewName};
use bonsaidb_store::environment;
use bonsaidb_store::{Error::WouldBlock, Pending, Snapshot};
use constraints::Constraints;
pub(crate) use eviction::EVICTION_BATCH;
use governed::RuleIndexes;
use hook::Hook;
pub(crate) use migration::{MigrationKind, is_refused_rewrite};
pub use pending::PendingWrite;
#[cfg(feature = "replication")]
pub use restore_fence::Fence;
pub use restored::{IdCounters, Restored};
pub use step_commit::StepCommit;
pub use submission::Submission;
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

/// The results of a [`Write`], or `None` if a key-value condition does not hold.
pub type Submitted = PendingWrite<Option<Applied>>;

/// The entry point for the transactions of one database.
pub struct Writer {
    context: Arc<Context>,
    key_value: Arc<KeyValueStore>,
    views: LiteMap<ViewName, Arc<ViewIndex>>,
    /// A random number, which distinguishes this engine from others of the database.
    first_incarnation: u64,
    /// The attempts of closures.
    attempts: closures::Registry,
    /// Only collections with eager views have an entry.
    eager: LiteMap<CollectionName, Vec<Arc<ViewIndex>>>,
    /// Only collections with expiry or foreign keys have an entry.
    constraints: LiteMap<CollectionName, Constraints>,
    rule_indexes: RuleIndexes,
    rates: charges::Rates,
    outcome_rates: charges::Rates,
    /// The timer that deletes expired documents. Successors share it, since a write may outlast its engine's sweeper.
    pub(crate) expiry_alarm: Arc<Alarm>,
}

impl Writer {
    pub(crate) fn new(
        context: Arc<Context>,
        key_value: Arc<KeyValueStore>,
        views: &LiteMap<ViewName, Arc<ViewIndex>>,
        previous: Option<&Self>,
    ) -> Self {
        let mut eager = LiteMap::<_, Vec<_>>::new();
        let mut constraints = LiteMap::new();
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
            rule_indexes: RuleIndexes::new(&context.schematic, views),
            expiry_alarm: previous.map_or_else(
                || Alarm::new(Arc::clone(&context.options.jobs)),
                |previous| Arc::clone(&previous.expiry_alarm),
            ),
            attempts: closures::Registry::new(Arc::clone(&context.options.jobs)),
            context,
            key_value,
            views: views.clone(),
            rates: charges::Rates::default(),
            outcome_rates: charges::Rates::default(),
            first_incarnation: environment::random(),
            eager,
            constraints,
        }
    }

    /// Returns whether a write to a collection may run `map` functions, cascades, rules or validators.
    pub fn has_side_effects(&self, collection: &CollectionName) -> bool {
        governed::is_governed(&self.context.schematic, collection)
            || self.eager.contains_key(collection)
            || self.constraints.contains_key(collection)
    }

    /// Returns whether access rules can be checked without building an index first.
    #[inline]
    #[allow(clippy::missing_const_for_fn)] // only in a build without them
    pub fn are_rules_ready(&self) -> bool {
        self.rule_indexes.are_ready(&self.context)
    }

    /// Ends the attempts of clients, whose snapshots keep the files open.
    pub fn close(&self) {
        self.attempts.clear();
    }

    /// Returns the eager and unique views of a collection.
    pub fn eager_views(&self, collection: &CollectionName) -> &[Arc<ViewIndex>] {
        self.eager.get(collection).map_or(&[], Vec::as_slice)
    }

    /// Plans a write and enqueues its commit.
    ///
    /// In an unreplicated database, a write locks its keys until it is durable. Under [`WaitPolicy::Block`], this call then leads
    /// that commit. No other call waits for its commit.
    #[inline]
    pub fn submit(&self, submission: Submission<'_>) -> Result<Submitted> {
        self.submit_with(submission, None)
    }

    fn submit_with(
        &self,
        submission: Submission<'_>,
        hook: Option<&mut dyn Hook>,
    ) -> Result<Submitted> {
        let Submission { write, wait, .. } = submission;
        if write.is_confirmation() {
            let confirmed = self.confirm(write, wait)?;
            return Ok(confirmed.map(|()| Some(Applied::default())));
        }
        if wait != WaitPolicy::Inline {
            self.context.store.make_room(); // A write by filter holds a snapshot from here on.
        }
        let token = submission.token.filter(|_| submission.needs_outcome());
        let mut idempotent = token.map(|token| self.idempotent(token, write));
        if let Some(idempotent) = &mut idempotent {
            idempotent.is_rewritten |= hook.is_some() || self.may_generate_fields(write);
        }
        let enqueued = self.enqueue(submission, hook, idempotent.as_mut());
        let is_postponed = matches!(enqueued, Err(Error::KeyLocked | Error::Store(WouldBlock)));
        if let Some(id) = write.attempt().filter(|_| !is_postponed) {
            let error = enqueued.as_ref().map_or_else(Some, PendingWrite::error);
            match error {
                Some(Error::Core(core::Error::TransactionConflict { .. })) => {
                    self.attempts.fail(id);
                }
                _ => _ = self.attempts.remove(id),
            }
        }
        enqueued.or_else(|error| {
            let Some(mut idempotent) = idempotent.filter(|_| !is_postponed) else {
                return Err(error);
            };
            // The first attempt may have committed under an earlier schema, which had the collection or lacked a view.
            let (store, may_lease) = (&self.context.store, wait != WaitPolicy::Inline);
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

    /// Records under its token that a write failed with `error`, or on a key-value condition if that is `None`. A delayed earlier attempt
    /// then fails as well. If another attempt is recorded already, the result is that attempt's.
    ///
    /// The record counts toward the limits of an end user. Beyond them, an HTTP request is throttled, and any other stays undecided.
    pub fn submit_refusal(
        &self,
        submission: Submission<'_>,
        error: Option<core::Error>,
    ) -> Result<Submitted> {
        let token = submission.token.ok_or(Error::InternalCommunication)?;
        let mut idempotent = self.idempotent(token, submission.write);
        let decided = self.context.store.submit(|plan| {
            if let Some(applied) = idempotent.find(plan)? {
                return Ok(Some(applied));
            }
            let bytes = idempotent.record_refusal(plan, error.as_ref())?;
            let admitted = submission.quota.map_or(Ok(()), |quota| {
                self.outcome_rates.admit_outcome(quota, bytes)
            });
            if admitted.is_err() && !token.is_of_request() {
                let text = "this user has written too much: try again later";
                return Err(Error::Core(core::Error::unavailable(text)));
            }
            admitted.map(|()| None)
        })?;
        let error = error.map_or(Error::ConditionFailed, Error::Core);
        Ok(submitted(decided.map(|decided| decided?.0.ok_or(error))))
    }

    /// Deletes documents of `snapshot` in one transaction, and returns their number. Fails if one has changed since.
    ///
    /// This needs far less memory than an operation and a result for each document.
    pub(crate) fn submit_deletions(
        &self,
        write: &Write,
        token: Option<&WriteToken>,
        collection: &CollectionName,
        ids: &[DocumentId],
        snapshot: &Snapshot,
    ) -> Result<PendingWrite<u64>> {
        let idempotent = token.map(|token| self.idempotent(token, write));
        let pending = TransactionPlanner::new(self, None)
            .delete_all(collection, ids, snapshot, idempotent)?;
        Ok(PendingWrite::Submitted(pending))
    }

    /// Returns the number of documents that an earlier attempt of a view deletion has deleted, or 0.
    pub(crate) fn find_deletions(
        &self,
        write: &Write,
        token: Option<&WriteToken>,
    ) -> Result<PendingWrite<u64>> {
        let Some(mut idempotent) = token.map(|token| self.idempotent(token, write)) else {
            return Ok(PendingWrite::Done(Some(0)));
        };
        let found = self.context.store.submit(|plan| idempotent.find(plan))?;
        Ok(PendingWrite::Submitted(found.map(|found| {
            Ok(found?.0.map_or(0, |applied| applied.count()))
        })))
    }

    /// Whether a write may store a generated id or default that its contents lack.
    fn may_generate_fields(&self, write: &Write) -> bool {
        write.operations.iter().any(|operation| {
            let collection = self.context.stored_collection(&operation.collection);
            collection.is_ok_and(|collection| collection.fill.is_some())
        })
    }

    fn idempotent<'a>(&self, token: &'a WriteToken, write: &'a Write) -> IdempotentWrite<'a> {
        IdempotentWrite::new(self.context.idempotency_table, token, write)
    }
}

/// Turns a failed condition, which aborts the plan as an error, into `None`.
#[inline]
fn submitted(pending: Pending<Applied, Error>) -> Submitted {
    PendingWrite::Submitted(pending.map(|applied| match applied {
        Err(Error::ConditionFailed) => Ok(None),
        applied => applied.map(Some),
    }))
}
