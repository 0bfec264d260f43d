//! The subscribed filters of one database: their quotas, their leases, and their invalidation by commits.

use std::collections::BTreeMap;

use bonsaidb_collections::{IteratorExt, LiteMap};
use bonsaidb_core as core;
use bonsaidb_core::document::OwnedDocument;
use bonsaidb_core::internal::expr::evaluate::{Contents, Evaluator, Predicate};
use bonsaidb_core::internal::expr::syntax::Filter;
use bonsaidb_core::internal::request::change::Matching;
use bonsaidb_core::limits::LIST_TRANSACTIONS_MAX_RESULTS;
use bonsaidb_core::schema::CollectionName;
use bonsaidb_core::transaction::DocumentChanges;
use bonsaidb_store::Snapshot;
use bonsaidb_store::environment;

use super::predicate_index::{Entry, PredicateIndex};
use crate::changes::{FilterHash, Topic, Waiters};
use crate::context::Context;
use crate::documents::Documents;
use crate::query::scope::is_in_scope;
use crate::{Result, user_code};

/// The estimated memory that the subscriptions of one owner may take, and those of all owners.
const OWNER_BYTES_MAX: usize = 32 << 20;
const BYTES_MAX: usize = 256 << 20;
/// The steps of the evaluator for one owner in one batch of commits. Further candidates count as changed, which moves
/// the work to the owner's own queries.
const OWNER_STEPS_MAX: u64 = 1 << 23;

/// The identity that is charged for a subscription. `None` has no quota.
type Owner = Option<u64>;

#[derive(Default)]
pub(super) struct Subscriptions {
    by_version: BTreeMap<u64, Subscription>,
    versions: BTreeMap<(Owner, FilterHash, Topic), u64>,
    collections: LiteMap<CollectionName, (Evaluator, PredicateIndex)>,
    /// The memory of each owner.
    bytes: BTreeMap<u64, usize>,
    /// The steps for each owner in this batch.
    steps: BTreeMap<Owner, u64>,
}

struct Subscription {
    owner: Owner,
    filter: FilterHash,
    /// The topic of its waiters.
    topic: Topic,
    collection: CollectionName,
    predicate: Predicate,
    /// The documents that the owner may read. No other one ends the subscription, even beyond its quota.
    scope: Predicate,
    entry: Entry,
    /// Whether it was polled or waited for since the last [`Subscriptions::expire`].
    is_renewed: bool,
}

impl Subscription {
    /// Whether a document may be in the owner's scopes.
    fn may_see(&self, evaluator: &mut Evaluator, document: &OwnedDocument) -> bool {
        is_in_scope(
            evaluator,
            &self.scope,
            &document.header.id,
            &document.contents,
        )
        .unwrap_or(true)
    }
}

/// Estimates the memory of a subscription. Bound constants are much larger than serialized ones.
const fn memory(filter: FilterHash) -> usize {
    512 + 32 * filter.bytes
}

impl Subscriptions {
    pub fn is_empty(&self) -> bool {
        self.by_version.is_empty()
    }

    /// Renews or creates a subscription, and returns its version.
    pub fn subscribe(
        &mut self,
        context: &Context,
        documents: &Matching,
        topic: Topic,
        scope: &Filter,
    ) -> Result<u64> {
        let (owner, filter) = (documents.owner, FilterHash::of(documents)?);
        if let Some(version) = self.versions.get(&(owner, filter, topic))
            && let Some(subscription) = self.by_version.get_mut(version)
        {
            subscription.is_renewed = true;
            return Ok(*version);
        }
        let collection = documents.collection.clone();
        let evaluator = context.schematic.evaluator(&collection)?;
        let bind = |filter| user_code::call("binding a filter", || evaluator.predicate(filter));
        let (predicate, scope) = (bind(&documents.filter)?, bind(scope)?);
        if let Some(owner) = owner {
            self.reserve(owner, memory(filter), &context.waiters)?;
        }
        let version = environment::random();
        let watched = self.collections.entry(collection.clone());
        let (_, index) = watched.or_insert((evaluator, PredicateIndex::default()));
        let entry = index.insert(&predicate, version);
        self.versions.insert((owner, filter, topic), version);
        let subscription = Subscription {
            owner,
            filter,
            topic,
            collection,
            predicate,
            scope,
            entry,
            is_renewed: true,
        };
        self.by_version.insert(version, subscription);
        Ok(version)
    }

    /// Removes the subscriptions that were not used since the last call.
    pub fn expire(&mut self, waiters: &Waiters) {
        self.remove_where(waiters, |one| {
            let was_renewed = std::mem::replace(&mut one.is_renewed, waiters.contains(one.topic));
            !was_renewed && !one.is_renewed
        });
    }

    pub fn clear(&mut self, waiters: &Waiters) {
        self.remove_where(waiters, |_| true);
    }

    /// Removes the subscriptions that a changed document matches, before or after its commit.
    pub fn invalidate(&mut self, context: &Context, commits: Vec<[Snapshot; 2]>) -> Result<()> {
        self.steps.clear();
        let log = &context.transaction_log;
        for images in commits {
            let [mut position, end] = images.each_ref().map(|image| image.sequence().as_u64());
            while position < end && !self.is_empty() {
                let change =
                    log.after(&images[1], position, None, LIST_TRANSACTIONS_MAX_RESULTS)?;
                change.check(position).map_err(core::Error::from)?;
                position = change.position;
                for executed in &change.executed {
                    if let Some(changes) = executed.changes.documents() {
                        self.test_changes(context, changes, &images)?;
                    }
                }
            }
        }
        Ok(())
    }

    fn test_changes(
        &mut self,
        context: &Context,
        changes: &DocumentChanges,
        images: &[Snapshot; 2],
    ) -> Result<()> {
        let waiters = &context.waiters;
        for (name, changed) in changes {
            context.check_open()?;
            if !self.collections.contains_key(name) {
                continue;
            }
            let collection = context.collection(name)?;
            let [before, after] = images
                .each_ref()
                .map(|reader| Documents { reader, collection }.get(&changed.id));
            let (before, after) = (before?, after?);
            // The log also lists a write of identical contents.
            if before.as_ref().map(|old| &old.header) == after.as_ref().map(|new| &new.header) {
                continue;
            }
            for image in before.into_iter().chain(after) {
                if let Ok(versions) =
                    user_code::call("testing a filter", || self.matching(name, &image))
                {
                    self.remove(versions, waiters);
                } else {
                    let mut evaluator = context.schematic.evaluator(name)?;
                    self.remove_where(waiters, |one| {
                        one.collection == *name && one.may_see(&mut evaluator, &image)
                    });
                }
            }
        }
        Ok(())
    }

    /// Returns the versions of the subscriptions that a document may match.
    fn matching(
        &mut self,
        collection: &CollectionName,
        document: &OwnedDocument,
    ) -> core::Result<Vec<u64>> {
        let Some((evaluator, index)) = self.collections.get_mut(collection) else {
            return Ok(Vec::new());
        };
        let mut row = evaluator.row(&document.header.id, Contents::Plain(&document.contents));
        // All scopes come first, since a filter may use up the steps of the row.
        let mut versions = Vec::new();
        for version in index.candidates(&mut row)? {
            if row.matches(&self.by_version[&version].scope)? {
                versions.push(version);
            }
        }
        versions.retain(|version| {
            let candidate = &self.by_version[version];
            let (spent, before) = (self.steps.entry(candidate.owner).or_default(), row.steps());
            let is_over_quota = candidate.owner.is_some() && *spent > OWNER_STEPS_MAX;
            let may_match = is_over_quota || row.matches(&candidate.predicate).unwrap_or(true);
            *spent += 1 + row.steps() - before;
            may_match
        });
        Ok(versions)
    }

    /// Charges memory to an owner, whose idle subscriptions make room if necessary.
    fn reserve(&mut self, owner: u64, bytes: usize, waiters: &Waiters) -> Result<()> {
        let fits = |used: &BTreeMap<u64, usize>| {
            used.get(&owner).unwrap_or(&0) + bytes <= OWNER_BYTES_MAX
                && used.values().sum::<usize>() + bytes <= BYTES_MAX
        };
        if !fits(&self.bytes) {
            self.remove_where(waiters, |one| {
                one.owner == Some(owner) && !waiters.contains(one.topic)
            });
            if !fits(&self.bytes) {
                let text = "there are too many different live queries on this database: end some, \
                            or shorten their filters";
                return Err(core::Error::limit_exceeded(text).into());
            }
        }
        *self.bytes.entry(owner).or_default() += bytes;
        Ok(())
    }

    fn remove_where(&mut self, waiters: &Waiters, mut test: impl FnMut(&mut Subscription) -> bool) {
        let all = self.by_version.iter_mut();
        let versions = all
            .filter_map(|(version, one)| test(one).then_some(*version))
            .collect_vec();
        self.remove(versions, waiters);
    }

    fn remove(&mut self, versions: Vec<u64>, waiters: &Waiters) {
        for removed in versions
            .into_iter()
            .filter_map(|version| self.by_version.remove(&version))
        {
            self.versions
                .remove(&(removed.owner, removed.filter, removed.topic));
            if let Some((_, index)) = self.collections.get_mut(&removed.collection) {
                index.remove(&removed.entry);
                if index.is_empty() {
                    self.collections.remove(&removed.collection);
                }
            }
            if let Some(owner) = removed.owner
                && let Some(bytes) = self.bytes.remove(&owner)
                && bytes > memory(removed.filter)
            {
                self.bytes.insert(owner, bytes - memory(removed.filter));
            }
            waiters.wake(removed.topic);
        }
    }
}
