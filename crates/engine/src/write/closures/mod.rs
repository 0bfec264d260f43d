//! The database's side of closure transactions. [`core::internal::request::write::reads`] has the protocol.
//!
//! An [`Attempt`] reads one snapshot, and records what it has read. Its commit [validates](validation) that by value. The
//! [registry](registry) keeps the attempts of callers in other processes, each under a lease.
//!
//! Invariants:
//! 1. A read never fails because of another writer. Only the loss of its attempt, or of a membership, is a conflict.
//! 2. Only attempts whose commits have failed lead to a priority, or to [turns](contention). A read-only closure has neither.
//! 3. An attempt belongs to one incarnation of the database.

mod attempt;
mod contention;
mod joined;
mod new_scopes;
mod priority;
mod registry;
mod validation;

use std::cell::Cell;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use bonsaidb_core as core;
use bonsaidb_core::document::OwnedDocument;
use bonsaidb_core::internal::catalog::CallerTypes;
use bonsaidb_core::internal::request::query::Scopes;
use bonsaidb_core::internal::request::write::Write;
use bonsaidb_core::internal::request::write::reads::{
    self as protocol, AttemptId, ClosureRead, NEW_IDS_MAX, Read, ReadResult, ReadValue, Reads,
};
use bonsaidb_core::schema::CollectionName;
use bonsaidb_store::{Snapshot, environment};

use self::attempt::Attempt;
use self::contention::QueueId;
use self::priority::Caller;
pub(super) use self::registry::Registry;
pub(super) use self::validation::Validator;
use super::head_query::conflict;
use super::{PendingWrite, Writer};
use crate::Result;
use crate::callers::TypeCheck;
use crate::documents::{Collection, IdAssigner};
use crate::sync::WaitPolicy;

/// The access rules of a caller, as the reads of its closure need them.
pub(super) trait ReadRules {
    /// Whether the caller may read a document, by the memberships of a snapshot.
    fn may_read(
        &self,
        snapshot: &Snapshot,
        collection: &CollectionName,
        document: &OwnedDocument,
    ) -> Result<bool>;

    /// Returns the scopes in which the caller may read a collection, or `None` for all.
    fn scopes_at(
        &self,
        snapshot: &Snapshot,
        reach: crate::query::scope::Reach<'_>,
    ) -> Result<Option<Box<Scopes>>>;

    /// Returns the collections in which a written document needs, or gives, a scope that the caller lacks in a snapshot.
    fn widened_by(
        &self,
        snapshot: &Snapshot,
        collection: &CollectionName,
        document: &OwnedDocument,
    ) -> Result<Vec<CollectionName>>;
}

impl Writer {
    /// Executes a read of a closure. It waits for no commit, but the first one of an attempt may wait for its priority or its turn.
    pub fn read(
        &self,
        read: &ClosureRead,
        caller: Option<&CallerTypes>,
        wait: WaitPolicy,
    ) -> Result<ReadResult> {
        self.read_with(read, caller, wait, None)
    }

    pub(super) fn read_with(
        &self,
        read: &ClosureRead,
        caller: Option<&CallerTypes>,
        wait: WaitPolicy,
        rules: Option<&dyn ReadRules>,
    ) -> Result<ReadResult> {
        let result = match TypeCheck::new(&self.context, caller) {
            None => self.execute_read(read, wait, rules)?,
            Some(check) => {
                let begun = Cell::new(None);
                let checked = check.closure_read(read, &|read| {
                    (self.execute_read(read, wait, rules))
                        .inspect(|result| begun.set(result.attempt.clone()))
                });
                // The caller does not learn of that attempt.
                checked.inspect_err(|_| _ = begun.take().map(|id| self.attempts.remove(&id)))?
            }
        };
        // After a failed read, the next one must find the failures again.
        if let protocol::Attempt::Begin(Some(failed)) = &read.attempt {
            self.attempts.remove(failed);
        }
        Ok(result)
    }

    fn execute_read(
        &self,
        request: &ClosureRead,
        wait: WaitPolicy,
        rules: Option<&dyn ReadRules>,
    ) -> Result<ReadResult> {
        let name = request.read.collection();
        let name = name.ok_or_else(|| core::Error::invalid_request("the read has no ids"))?;
        let lost = || self.lost(name);
        let result = |found| ReadResult {
            attempt: None,
            is_confirmed: false,
            found,
        };
        let caller = Caller {
            owner: request.owner,
            is_local: request.is_local,
            is_restricted: rules.is_some(),
        };
        let mut attempt = match (&request.read, &request.attempt) {
            (Read::NewIds(name, count), _) => return self.reserve_ids(name, *count).map(result),
            (read, protocol::Attempt::Continue(id, number)) => {
                let attempt = self.attempts.borrow(id).filter(|_| self.is_current(id));
                let mut attempt = attempt.ok_or_else(lost)?;
                if !attempt.admits(caller, *number) {
                    return Err(lost());
                }
                let found = attempt.read(self, read, rules);
                return self.check_current(id, name).and(found).map(result);
            }
            (_, protocol::Attempt::Begin(failed)) => {
                let failures = failed.as_ref().map(|id| self.attempts.failures(id, caller));
                let queue = QueueId::of(&request.read, caller);
                Attempt::begin(self, caller, failures.unwrap_or_default(), queue, wait)?
            }
            (_, protocol::Attempt::BeginReadOnly) => Attempt::on_durable(self, caller, false)?,
        };
        let found = attempt.read(self, &request.read, rules);
        let found = self.check_current(&attempt.id(), name).and(found)?;
        Ok(ReadResult {
            // Whether a commit was under way would tell of other scopes.
            is_confirmed: attempt.is_durable()
                && rules.is_none()
                && !self.context.store.is_replicated(),
            attempt: Some(self.attempts.insert(attempt)),
            found,
        })
    }

    /// Begins an attempt on the last durable state, with the documents that `list` finds there in its read set.
    pub(crate) fn begin_with<E: From<crate::Error>>(
        &self,
        collection: &Collection,
        list: impl FnOnce(&Snapshot) -> Result<Vec<OwnedDocument>, E>,
    ) -> Result<(AttemptId, Vec<OwnedDocument>), E> {
        let mut attempt = Attempt::on_durable(self, Caller::PROGRAM, true)?;
        let documents = list(attempt.snapshot())?;
        for document in &documents {
            let header = &document.header;
            attempt.record(collection, &header.id, Some(header.revision));
        }
        Ok((self.attempts.insert(attempt), documents))
    }

    /// Fails if a rollback may have removed rows from the snapshot of an attempt.
    fn check_current(&self, id: &AttemptId, name: &CollectionName) -> Result<()> {
        if self.is_current(id) {
            Ok(())
        } else {
            Err(self.lost(name))
        }
    }

    fn lost(&self, name: &CollectionName) -> crate::Error {
        match self.context.collection(name) {
            Ok(collection) => conflict(&self.context, collection),
            Err(error) => error,
        }
    }

    fn reserve_ids(&self, name: &CollectionName, count: usize) -> Result<ReadValue> {
        if count > NEW_IDS_MAX {
            let text = format!("a request may reserve {NEW_IDS_MAX} ids");
            return Err(core::Error::limit_exceeded(text).into());
        }
        let (context, collection) = (&self.context, self.context.collection(name)?);
        context.store.speculate(|plan| {
            let (mut assigner, mut ids) = (IdAssigner::default(), Vec::with_capacity(count));
            assigner.pushes = count;
            while ids.len() < count {
                match assigner.next(plan, collection, context.id_share(collection)) {
                    Ok(id) => ids.push(id),
                    Err(error) if ids.is_empty() => return Err(error),
                    Err(_) => break, // The closure may not need more.
                }
            }
            Ok(ReadValue::Ids(ids))
        })?
    }

    /// Ends a closure that writes nothing. If its snapshot is of this incarnation, that only has to become durable.
    pub(super) fn confirm(&self, write: &Write, wait: WaitPolicy) -> Result<PendingWrite<()>> {
        let Some(Reads::Attempt(name, id, _)) = write.reads.as_deref() else {
            let text = "a write that has reads must change something";
            return Err(core::Error::invalid_request(text).into());
        };
        let is_durable = self.attempts.remove(id) && !self.context.store.is_replicated();
        let check = || self.check_current(id, name);
        if is_durable || self.context.options.read_only {
            return check().map(|()| PendingWrite::Done(Some(())));
        }
        let pending = (self.context.store).try_submit(wait != WaitPolicy::Inline, |_| check())?;
        Ok(PendingWrite::Submitted(pending).map(drop))
    }

    /// Whether a write commits an attempt that has priority. It must not queue behind the writes that it delays.
    pub fn has_priority(&self, write: &Write) -> bool {
        let attempt = write.attempt().and_then(|id| self.attempts.borrow(id));
        attempt.is_some_and(|attempt| attempt.priority().is_some())
    }

    /// Returns the key of a new attempt: its owner, a random number, and a seal of that number and of the incarnation.
    fn new_key(&self, caller: Caller, has_priority: bool) -> [u64; 3] {
        let number = if caller.is_local {
            0
        } else {
            environment::random() << 1
        } | u64::from(has_priority);
        [caller.owner.unwrap_or_default(), number, self.seal(number)]
    }

    fn is_current(&self, id: &AttemptId) -> bool {
        let [_, number, seal] = id.key;
        seal == self.seal(number)
    }

    /// It differs after a restart, a rollback or a failover, each of which may reuse transaction ids. It does not reveal their number.
    fn seal(&self, number: u64) -> u64 {
        let store = &self.context.store;
        let changes = store.rollbacks() + store.foreign_writes();
        let incarnation = self.first_incarnation.wrapping_add(changes);
        if number == 0 {
            return incarnation;
        }
        BuildHasherDefault::<DefaultHasher>::new().hash_one((incarnation, number))
    }
}
