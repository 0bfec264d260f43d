//! [`Attempt`]: one run of a closure, with its snapshot, its reads, and the writes that its queries have brought.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use bonsaidb_core as core;
use bonsaidb_core::document::{DocumentId, Header, OwnedDocument, Revision};
use bonsaidb_core::internal::expr::syntax::Joined;
use bonsaidb_core::internal::request::page::Page;
use bonsaidb_core::internal::request::query::{Aggregation, Group, Projection, Query, Scopes};
use bonsaidb_core::internal::request::write::reads::{
    AttemptId, Output, OwnWrite, QueryRead, Read, ReadValue,
};
use bonsaidb_core::internal::support::one_or_many::OneOrMany;
use bonsaidb_core::schema::CollectionName;
use bonsaidb_core::serialization;
use bonsaidb_store::Error::WouldBlock;
use bonsaidb_store::{Priority, Read as _, Snapshot, TableId, environment};

use super::ReadRules;
use super::contention::{ContentionManager, QueueId, Turn};
use super::joined::KeptJoin;
use super::new_scopes::NewScopes;
use super::priority::{Caller, Failures, Share};
use crate::context::Context;
use crate::documents::Collection;
use crate::limits::Budget;
use crate::query::scope::Reach;
use crate::query::{Base, Delta, Lookup, Pinned, Prepared};
use crate::sync::WaitPolicy;
use crate::views::{EntryRange, Expired, ViewIndex};
use crate::write::Writer;
use crate::write::head_query::conflict;
use crate::write::modify::memory_bytes;
use crate::{Result, alarm};

/// The memory that the attempt of another process gets however much the others take.
const BYTES_MIN: usize = 256 << 10;

pub(super) struct Attempt {
    /// It is dropped first.
    turn: Option<Turn>,
    /// The queue that its conflict heats.
    queue: Option<QueueId>,
    key: [u64; 3],
    pub caller: Caller,
    pub pinned: Pinned,
    /// The time since the Unix epoch. Documents expire by it in all reads.
    pub began: Duration,
    /// False if it writes nothing.
    records_reads: bool,
    pub parts: Vec<Part>,
    pub joins: Vec<KeptJoin>,
    pub new_scopes: NewScopes,
    /// The number of the last read.
    last_read: u64,
    failures: Failures,
    priority: Option<(Priority, Share)>,
    /// The memory of the reads, without the own writes.
    pub read_bytes: usize,
    /// The memory that it has added to that of all attempts of other processes.
    counted: Option<(Arc<AtomicUsize>, usize)>,
}

/// The part of an attempt that is in one collection.
pub(super) struct Part {
    pub name: CollectionName,
    pub table: TableId,
    /// The revision of each document that was read by id, or `None` if it was absent.
    pub documents: Vec<(DocumentId, Option<Revision>)>,
    /// The ids and unique keys that queries have looked up, and the ranges of late queries. Any change there is a conflict.
    pub lookups: Vec<(Option<Arc<ViewIndex>>, EntryRange)>,
    /// The other queries.
    pub queries: Vec<KeptQuery>,
    pub own: Delta,
    /// The plan of the last query by a unique key.
    last_lookup: Option<Box<Lookup>>,
}

/// A query that the commit may have to run again.
pub(super) struct KeptQuery {
    pub prepared: Prepared,
    /// The number of own writes before it.
    pub writes: usize,
    /// The parts of its rows that are compared.
    pub projection: Projection,
}

impl Attempt {
    /// Begins on the head: the state that includes the commits which wait for their sync. The last durable one would be outdated for
    /// the whole sync of each write to a contended document.
    pub fn begin(
        writer: &Writer,
        caller: Caller,
        failures: Failures,
        queue: Option<QueueId>,
        wait: WaitPolicy,
    ) -> Result<Box<Self>> {
        let (store, may_wait) = (&writer.context.store, wait != WaitPolicy::Inline);
        if failures.earn_priority() && !may_wait {
            return Err(WouldBlock.into());
        }
        // A simulation has no real time to wait in.
        let has_time = environment::simulator().is_none();
        let lease = failures.lease(caller).filter(|_| has_time);
        let queue = queue.filter(|_| has_time);
        let turn = match queue.filter(|_| lease.is_none()) {
            Some(queue) => {
                (writer.attempts.contention.take(queue, may_wait)).or(Err(WouldBlock))?
            }
            None => None,
        };
        let priority = lease.and_then(|lease| {
            let share = writer.attempts.shares.claim(caller, lease)?;
            Some((store.take_priority(&failures.tables, lease), share))
        });
        let mut attempt = Self::new(
            writer,
            caller,
            writer.new_key(caller, priority.is_some()),
            store.head_snapshot()?,
        );
        (attempt.failures, attempt.priority) = (failures, priority);
        (attempt.turn, attempt.queue) = (turn, queue);
        Ok(attempt)
    }

    /// Begins on the last durable state.
    pub fn on_durable(writer: &Writer, caller: Caller, records_reads: bool) -> Result<Box<Self>> {
        let key = writer.new_key(caller, false);
        let mut attempt = Self::new(writer, caller, key, writer.context.store.snapshot()?);
        attempt.records_reads = records_reads;
        Ok(attempt)
    }

    /// The key is older than the snapshot, so that it notices a rollback between the two.
    fn new(writer: &Writer, caller: Caller, key: [u64; 3], snapshot: Snapshot) -> Box<Self> {
        Box::new(Self {
            turn: None,
            queue: None,
            key,
            caller,
            pinned: Pinned::new(snapshot),
            began: alarm::now(),
            records_reads: true,
            parts: Vec::new(),
            joins: Vec::new(),
            new_scopes: NewScopes::default(),
            last_read: 0,
            failures: Failures::default(),
            priority: None,
            read_bytes: 0,
            counted: (!caller.is_local).then(|| (Arc::clone(&writer.attempts.bytes), 0)),
        })
    }

    pub const fn id(&self) -> AttemptId {
        AttemptId {
            key: self.key,
            state: None,
        }
    }

    pub const fn snapshot(&self) -> &Snapshot {
        &self.pinned.documents
    }

    pub fn is_durable(&self) -> bool {
        self.snapshot().is_committed()
    }

    /// Returns its priority, until that expires.
    pub fn priority(&self) -> Option<&Priority> {
        let (priority, _) = self.priority.as_ref()?;
        priority.is_held().then_some(priority)
    }

    pub const fn records_reads(&self) -> bool {
        self.records_reads
    }

    /// Whether it takes the read with this number from this caller.
    pub fn admits(&mut self, caller: Caller, number: u64) -> bool {
        let is_same = (caller.owner, caller.is_restricted);
        let admits =
            is_same == (self.caller.owner, self.caller.is_restricted) && number >= self.last_read;
        if admits {
            self.last_read = number;
        }
        admits
    }

    /// Returns the failures of its transaction, with this one.
    pub fn into_failures(mut self: Box<Self>, contention: &ContentionManager) -> Failures {
        if let Some(queue) = self.queue {
            contention.record_conflict(queue);
        }
        drop(self.turn.take());
        let mut failures = std::mem::take(&mut self.failures);
        let tables = self.parts.iter().map(|part| part.table);
        failures.add(alarm::now().saturating_sub(self.began), tables);
        failures
    }

    /// Executes a read, and records it.
    pub fn read(
        &mut self,
        writer: &Writer,
        read: &Read,
        rules: Option<&dyn ReadRules>,
    ) -> Result<ReadValue> {
        self.check_memory(writer)?;
        let found = Expired::as_of(self.began, || match read {
            Read::Documents(keys) => self.documents(writer, keys, rules),
            Read::Query(read) if (&read.query, &read.output.yields()).has_joins() => {
                self.joined_query(writer, read, rules)
            }
            Read::Query(read) => self.query(writer, read, rules),
            Read::NewIds(..) => Err(crate::Error::InternalCommunication),
        });
        self.check_memory(writer)?;
        match found {
            // The log no longer tells the snapshot from a newer state of the index.
            Err(crate::Error::OutdatedView { view }) => Err(writer.lost(&view.collection)),
            found => found,
        }
    }

    pub const fn response_budget(&self) -> Budget {
        if self.caller.is_local {
            Budget::UNLIMITED
        } else {
            Budget::RESPONSE
        }
    }

    fn documents(
        &mut self,
        writer: &Writer,
        keys: &[(CollectionName, DocumentId)],
        rules: Option<&dyn ReadRules>,
    ) -> Result<ReadValue> {
        let (context, mut budget) = (&writer.context, self.response_budget());
        let mut read = |(name, id): &(CollectionName, DocumentId)| {
            let collection = context.collection(name)?;
            self.part(context, collection)?;
            let mut document = collection.read_live(self.snapshot(), id)?;
            if let (Some(rules), Some(stored)) = (rules, &document) {
                if !rules.may_read(self.snapshot(), name, stored)? {
                    document = None;
                } else if !rules.may_read(&context.store.snapshot()?, name, stored)? {
                    return Err(conflict(context, collection)); // A snapshot outlasts no membership.
                }
            }
            budget.spend(document.as_ref().map_or(0, |found| found.contents.len()))?;
            self.record(
                collection,
                id,
                document.as_ref().map(|one| one.header.revision),
            );
            Ok(document)
        };
        Ok(ReadValue::Documents(match keys {
            [only] => OneOrMany::One(read(only)?),
            _ => keys.iter().map(read).collect::<Result<_>>()?,
        }))
    }

    /// Adds a document to the read set.
    pub fn record(&mut self, collection: &Collection, id: &DocumentId, revision: Option<Revision>) {
        if self.records_reads {
            self.read_bytes += size_of::<(DocumentId, Option<Revision>)>() + id.len();
            let position = self.position(collection);
            self.parts[position].documents.push((id.clone(), revision));
        }
    }

    /// Returns the position of a collection that is about to be read.
    fn part(&mut self, context: &Context, collection: &Collection) -> Result<usize> {
        let names = &collection.packing.names;
        // Only a durable state fills the cache.
        if !self.is_durable() && !names.is_cached() {
            names.covering(&context.store.snapshot()?)?;
        }
        Ok(self.position(collection))
    }

    fn position(&mut self, collection: &Collection) -> usize {
        let found = (self.parts.iter()).rposition(|part| part.table == collection.documents);
        found.unwrap_or_else(|| {
            self.parts.push(Part {
                name: collection.name.clone(),
                table: collection.documents,
                documents: Vec::new(),
                lookups: Vec::new(),
                queries: Vec::new(),
                own: Delta::default(),
                last_lookup: None,
            });
            self.parts.len() - 1
        })
    }

    /// Returns the scopes that a query of a collection reads. A snapshot outlasts no membership.
    pub fn scopes(
        &self,
        context: &Context,
        rules: &dyn ReadRules,
        reach: Reach<'_>,
    ) -> Result<Option<Box<Scopes>>> {
        let scopes = rules.scopes_at(self.snapshot(), reach)?;
        match (&scopes, rules.scopes_at(&context.store.snapshot()?, reach)?) {
            (Some(then), Some(now)) if !then.are_within(&now) => {
                Err(conflict(context, context.collection(reach.collection())?))
            }
            _ => Ok(scopes),
        }
    }

    /// Adds the own writes that a query has brought, and returns the position of their part.
    pub fn add_writes(
        &mut self,
        context: &Context,
        collection: &Collection,
        writes: &[OwnWrite],
        rules: Option<&dyn ReadRules>,
    ) -> Result<usize> {
        let position = self.part(context, collection)?;
        for write in writes {
            let document = write.new.clone().map(|(revision, contents)| {
                let id = write.id.clone();
                let header = Header { id, revision };
                OwnedDocument { header, contents }
            });
            let mut is_stored = write.is_stored;
            if let Some(rules) = rules {
                let (snapshot, name) = (&self.pinned.documents, &collection.name);
                // The keys of a hidden document must not decide which queries evaluate this write.
                is_stored = is_stored
                    && (collection.read_live(snapshot, &write.id)?)
                        .map_or(Ok(false), |stored| rules.may_read(snapshot, name, &stored))?;
                let key = (name.clone(), write.id.clone());
                self.read_bytes +=
                    (self.new_scopes).record((rules, snapshot), &key, document.as_ref())?;
            }
            (self.parts[position].own).push(write.id.clone(), document, is_stored);
        }
        Ok(position)
    }

    fn query(
        &mut self,
        writer: &Writer,
        read: &QueryRead,
        rules: Option<&dyn ReadRules>,
    ) -> Result<ReadValue> {
        let context = &writer.context;
        let collection = context.collection(&read.query.collection)?;
        let scopes = rules.map_or(Ok(None), |rules| {
            self.scopes(context, rules, Reach::Query(&read.query))
        })?;
        if scopes
            .as_ref()
            .is_some_and(|scopes| scopes.parent.is_some())
        {
            return self.joined_query(writer, read, rules);
        }
        let position = self.add_writes(context, collection, &read.writes, rules)?;
        if rules.is_none()
            && let Some(page) = self.repeat_lookup((writer, collection), position, read)
        {
            let bytes = page.documents.iter().map(|one| one.contents.len());
            self.response_budget().spend(bytes.sum())?;
            return Ok(ReadValue::Page(page));
        }
        let mut query = read.query.clone();
        (query.pauses_at_budget, query.scopes) = (false, scopes);
        self.new_scopes.check(&query, &query.collection)?;
        let projection = match &read.output {
            Output::Rows(projection) => projection,
            Output::Groups(aggregation) => {
                let groups = self.groups(writer, position, query, aggregation);
                return groups.map(ReadValue::Groups);
            }
        };
        // What is unreadable depends on the projection.
        let compared = query.skip_unreadable.then_some(projection);
        let mut prepared = Prepared::at(context, &writer.views, &self.pinned, query, None)?;
        let budget = self.response_budget();
        let page = self.run(writer, position, &mut prepared, |prepared, overlay| {
            prepared.rows(context, projection, overlay, budget)
        });
        self.record_query((writer, collection), position, prepared, compared);
        page.map(ReadValue::Page)
    }

    /// Executes a query with the plan of the one before it, if both look up the same unique index.
    fn repeat_lookup(
        &mut self,
        (writer, collection): (&Writer, &Collection),
        position: usize,
        read: &QueryRead,
    ) -> Option<Page> {
        let part = &mut self.parts[position];
        let (Some(lookup), Output::Rows(Projection::Documents)) = (&part.last_lookup, &read.output)
        else {
            return None;
        };
        let base = Base {
            context: &writer.context,
            collection,
            snapshot: &self.pinned.documents,
        };
        let (page, range) = lookup.run(base, &mut part.own, &read.query)?;
        if self.records_reads {
            self.read_bytes += range_bytes(&range);
            part.lookups.push((Some(Arc::clone(lookup.view())), range));
        }
        Some(page)
    }

    fn groups(
        &mut self,
        writer: &Writer,
        position: usize,
        query: Query,
        aggregation: &Aggregation,
    ) -> Result<Vec<Group>> {
        let (context, views) = (&writer.context, &writer.views);
        let collection = context.collection(&query.collection)?;
        let prepare =
            |pinned: &Pinned, query| Prepared::at(context, views, pinned, query, Some(aggregation));
        let mut prepared = prepare(&self.pinned, query)?;
        if let Some(query) = prepared.edge_query() {
            let mut edge = prepare(&self.pinned, query)?;
            let groups = self.run(writer, position, &mut edge, |edge, own| {
                edge.groups(context, own)
            });
            // The first row may have no value.
            if let Ok(groups) = groups
                && groups
                    .iter()
                    .flat_map(|one| &one.results)
                    .all(crate::query::has_extreme)
            {
                self.record_query((writer, collection), position, edge, None);
                return Ok(groups);
            }
        }
        let groups = self.run(writer, position, &mut prepared, |prepared, overlay| {
            prepared.pinned_groups(context, overlay)
        });
        self.record_query((writer, collection), position, prepared, None);
        groups
    }

    /// Calls `execute` with the own writes that the query must see.
    fn run<T>(
        &mut self,
        writer: &Writer,
        position: usize,
        prepared: &mut Prepared,
        execute: impl FnOnce(&mut Prepared, &crate::query::Overlay) -> Result<T>,
    ) -> Result<T> {
        let part = &mut self.parts[position];
        let base = Base {
            context: &writer.context,
            collection: writer.context.collection(&part.name)?,
            snapshot: &self.pinned.documents,
        };
        let count = part.own.len();
        let overlay = prepared.overlay(base, (&mut part.own, count), true)?;
        execute(prepared, &overlay)
    }

    fn record_query(
        &mut self,
        (writer, collection): (&Writer, &Collection),
        position: usize,
        prepared: Prepared,
        compared: Option<&Projection>,
    ) {
        let part = &mut self.parts[position];
        // Ranges take a twentieth of the memory of a query, and conflict more often.
        let is_escalated = self.read_bytes > memory_bytes(writer) / 4;
        let has_only_ranges =
            prepared.query().scopes.is_none() && collection.expiry.get().is_none();
        if has_only_ranges && (prepared.is_lookup() || is_escalated) {
            for (view, range) in prepared.ranges().filter(|_| self.records_reads) {
                self.read_bytes += range_bytes(range);
                part.lookups.push((view.cloned(), range.clone()));
            }
            if let Some(lookup) = Lookup::of(prepared) {
                part.last_lookup = Some(Box::new(lookup));
            }
        } else if self.records_reads {
            self.read_bytes += prepared.bytes();
            if !self.caller.is_local {
                self.read_bytes += prepared.filter_bytes();
            }
            let compared_bytes =
                |projection| serialization::to_vec(projection).map_or(0, |all| all.len());
            self.read_bytes += 4 * compared.map_or(0, compared_bytes);
            part.queries.push(KeptQuery {
                prepared,
                writes: part.own.len(),
                projection: compared.cloned().unwrap_or(Projection::Headers),
            });
        }
    }

    fn check_memory(&mut self, writer: &Writer) -> Result<()> {
        let own = self.parts.iter().map(|part| part.own.bytes());
        let bytes = self.read_bytes + self.pinned.bytes() + own.sum::<usize>();
        let limit = memory_bytes(writer);
        let mut total = bytes;
        if let Some((all, counted)) = &mut self.counted {
            let more = bytes - std::mem::replace(counted, bytes);
            total = all.fetch_add(more, Relaxed) + more;
        }
        if bytes <= BYTES_MIN || total <= limit {
            return Ok(());
        }
        let others = if bytes > limit {
            ""
        } else {
            ", with those of other clients,"
        };
        Err(core::Error::limit_exceeded(format!(
            "the reads of the transaction{others} need more than {} MiB: use several \
             transactions, or `transact_read_only`, or raise `memory_bytes`",
            limit >> 20
        ))
        .into())
    }
}

/// Returns about the memory of a range in a read set.
const fn range_bytes(range: &EntryRange) -> usize {
    size_of::<EntryRange>() + 64 + 2 * range.start.len()
}

impl Drop for Attempt {
    fn drop(&mut self) {
        if let Some((all, counted)) = &self.counted {
            all.fetch_sub(*counted, Relaxed);
        }
    }
}
