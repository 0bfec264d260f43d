//! The reads of closure transactions, and their validation. [`core::internal::request::write::reads`] has the protocol.
//!
//! Validation is by value: a document must have the same revision, and a query the same result. The transaction log saves that work
//! for documents and collections that nobody has changed.

use std::collections::BTreeSet;
use std::time::Duration;

use bonsaidb_core as core;
use bonsaidb_core::document::{DocumentId, Revision};
use bonsaidb_core::internal::catalog::CallerTypes;
use bonsaidb_core::internal::request::query::Query;
use bonsaidb_core::internal::request::write::reads::{
    ClosureRead, NEW_IDS_MAX, Output, QueryRead, Read, ReadResult, ReadSet, ReadSets, ReadVersion,
};
use bonsaidb_core::serialization;
use bonsaidb_store::{ALL_KEYS, Plan};

use super::head_query::{HeadQuery, check_query_count, conflict, read_live};
use super::hook::Hook;
use super::work::Work;
use super::{PendingWrite, Writer};
use crate::callers::TypeCheck;
use crate::documents::{Collection, Documents, IdAssigner};
use crate::limits::Budget;
use crate::query::{Overlay, Prepared};
use crate::sync::WaitPolicy;
use crate::views::Expired;
use crate::{Result, alarm, varint};

/// The changes in the log that are worth reading to save the validation of one document, and of one query.
const CHANGES_PER_DOCUMENT: usize = 2;
const CHANGES_PER_QUERY: usize = 1_024;

/// The validation of the read sets of one request.
pub(super) struct Validator<'a> {
    writer: &'a Writer,
    parts: Vec<Part<'a>>,
    /// The start of the request, since the Unix epoch.
    began: Duration,
}

/// The read set of one collection.
struct Part<'a> {
    collection: &'a Collection,
    reads: &'a ReadSet,
    /// Each query with the digest of its result, once they are prepared.
    queries: Vec<HeadQuery<'a, [u8; 32]>>,
}

impl<'a> Validator<'a> {
    pub fn new(writer: &'a Writer, reads: &'a ReadSets) -> Result<Self> {
        let mut parts = Vec::new();
        for (name, reads) in &reads.0 {
            parts.push(Part {
                collection: writer.context.collection(name)?,
                reads,
                queries: Vec::new(),
            });
        }
        Ok(Self {
            writer,
            parts,
            began: alarm::now(),
        })
    }

    /// Fails with a conflict if a document has expired during this request, since the validation may have seen it alive.
    pub fn check_expiry(
        &self,
        plan: &Plan<'_>,
        collection: &Collection,
        id: &DocumentId,
    ) -> Result<()> {
        match Expired::now(collection, plan)? {
            Some(expired) if expired.time_of(plan, id)? > Some(self.began) => {
                Err(conflict(&self.writer.context, collection))
            }
            _ => Ok(()),
        }
    }

    /// Prepares all queries, outside of a plan.
    pub fn prepare(&mut self) -> Result<()> {
        for part in &mut self.parts {
            for (read, _) in &part.reads.queries {
                part.queries
                    .push(prepare(self.writer, part.collection, read)?);
            }
        }
        Ok(())
    }

    /// Fails with a conflict unless all reads hold in `plan`, and guards them. The queries must be prepared.
    pub fn validate(&mut self, plan: &mut Plan<'_>, hook: Option<&dyn Hook>) -> Result<()> {
        let mut work = Work::default();
        for part in &mut self.parts {
            let changed = part.changes(self.writer, plan)?;
            part.validate(self.writer, hook, plan, changed.as_ref(), &mut work)?;
            let table = part.collection.documents;
            for id in part.reads.documents.keys() {
                plan.guard(table, id);
            }
            if !part.reads.queries.is_empty() {
                plan.guard_range(table, ALL_KEYS);
            }
        }
        Ok(())
    }

    /// Validates without guards. Returns false if the queries must be prepared first.
    fn try_validate(&mut self, plan: &mut Plan<'_>, hook: Option<&dyn Hook>) -> Result<bool> {
        let mut work = Work::default();
        for part in &mut self.parts {
            let changed = part.changes(self.writer, plan)?;
            if part.queries.len() < part.reads.queries.len()
                && !changed.as_ref().is_some_and(BTreeSet::is_empty)
            {
                return Ok(false);
            }
            part.validate(self.writer, hook, plan, changed.as_ref(), &mut work)?;
        }
        Ok(true)
    }

    /// Executes a read on the head, if the earlier reads hold there. Waits for no commit.
    ///
    /// A read of the last durable state would be outdated for the whole sync of each write to a contended document.
    fn read(
        mut self,
        collection: &'a Collection,
        read: &Read,
        hook: Option<&dyn Hook>,
    ) -> Result<ReadResult> {
        let (writer, mut query, mut own) = (self.writer, None, Overlay::new());
        if let Read::Query(read) = read {
            let parts = self
                .parts
                .iter()
                .filter(|part| part.collection.name == collection.name);
            for (earlier, _) in parts.flat_map(|part| &part.reads.queries) {
                own.extend(earlier.writes.iter().cloned());
            }
            own.extend(read.writes.iter().cloned());
            query = Some((prepare(writer, collection, read)?, &read.output));
        }
        loop {
            let result = writer.context.store.speculate(|plan| -> Result<_> {
                if !self.try_validate(plan, hook)? {
                    return Ok(None);
                }
                let mut result = read_by_id(writer, hook, plan, collection, read)?;
                if let Some((query, output)) = &mut query {
                    let (digest, encoded) =
                        query.run(plan, &own, &mut Work::default(), |prepared, overlay| {
                            let mut encoded = Vec::new();
                            Ok((
                                execute(writer, prepared, output, overlay, Some(&mut encoded))?,
                                encoded,
                            ))
                        })?;
                    (result.digest, result.output) = (*digest, encoded.clone().into());
                }
                Ok(Some(result))
            })??;
            match result {
                Some(result) => return Ok(result),
                None => self.prepare()?,
            }
        }
    }

    /// Ends a transaction without writes. If its reads are of this incarnation, they only have to become durable.
    fn confirm(mut self, hook: Option<&dyn Hook>, wait: WaitPolicy) -> Result<PendingWrite<()>> {
        let (writer, incarnation) = (self.writer, self.writer.incarnation());
        let is_known = self
            .parts
            .iter()
            .all(|part| part.reads.version.incarnation == incarnation);
        if !is_known {
            self.prepare()?;
        } else if writer.context.options.read_only {
            return Ok(PendingWrite::Done(Some(())));
        }
        let pending = writer
            .context
            .store
            .try_submit(wait != WaitPolicy::Inline, |plan| {
                match self.parts.first() {
                    // Without guards it cannot conflict, so a reader never takes the planning lease.
                    _ if !is_known => self.validate(plan, hook).map(|()| plan.discard()),
                    Some(part) if writer.incarnation() != incarnation => {
                        Err(conflict(&writer.context, part.collection))
                    }
                    _ => Ok(()),
                }
            })?;
        Ok(PendingWrite::Submitted(pending).map(drop))
    }
}

impl Part<'_> {
    /// Returns the documents that have changed since the last validation, or `None` if any may have.
    fn changes(&self, writer: &Writer, plan: &Plan<'_>) -> Result<Option<BTreeSet<DocumentId>>> {
        let ReadSet {
            version,
            documents,
            queries,
            ..
        } = self.reads;
        // A document expires without a transaction.
        if version.incarnation != writer.incarnation()
            || Expired::find(self.collection, plan)?.is_some()
        {
            return Ok(None);
        }
        let limit = documents.len() * CHANGES_PER_DOCUMENT + queries.len() * CHANGES_PER_QUERY;
        writer.context.transaction_log.changed_since(
            plan,
            version.sequence,
            self.collection.documents,
            limit,
        )
    }

    fn validate(
        &mut self,
        writer: &Writer,
        hook: Option<&dyn Hook>,
        plan: &mut Plan<'_>,
        changed: Option<&BTreeSet<DocumentId>>,
        work: &mut Work,
    ) -> Result<()> {
        if let Some(referrers) = &self.reads.referrers {
            writer.validate_referrers(plan, self.collection, referrers, hook, work)?;
        }
        if changed.is_some_and(BTreeSet::is_empty) {
            return Ok(());
        }
        let collection = self.collection;
        for (id, seen) in &self.reads.documents {
            if changed.is_none_or(|changed| changed.contains(id))
                && revision(plan, hook, collection, id)? != *seen
            {
                return Err(conflict(&writer.context, collection));
            }
        }
        let mut own = Overlay::new();
        for (query, (read, seen)) in self.queries.iter_mut().zip(&self.reads.queries) {
            own.extend(read.writes.iter().cloned());
            check_scopes(writer, hook, plan, collection, &read.query)?;
            let digest = query.run(plan, &own, work, |prepared, overlay| {
                execute(writer, prepared, &read.output, overlay, None)
            })?;
            if digest != seen {
                return Err(conflict(&writer.context, collection));
            }
        }
        Ok(())
    }
}

impl Writer {
    /// Executes a read of a closure. It waits for no commit.
    pub fn read(&self, read: &ClosureRead, caller: Option<&CallerTypes>) -> Result<ReadResult> {
        self.read_with(read, caller, None)
    }

    pub(super) fn read_with(
        &self,
        read: &ClosureRead,
        caller: Option<&CallerTypes>,
        hook: Option<&dyn Hook>,
    ) -> Result<ReadResult> {
        check_query_count(read.count_queries())?;
        let execute = || {
            let validator = Validator::new(self, &read.earlier)?;
            validator.read(self.context.collection(&read.collection)?, &read.read, hook)
        };
        let check = TypeCheck::new(&self.context, caller);
        check.map_or_else(execute, |check| check.closure_read(read, &execute))
    }

    /// Ends a closure that writes nothing.
    pub(super) fn confirm(
        &self,
        reads: &ReadSets,
        hook: Option<&dyn Hook>,
        wait: WaitPolicy,
    ) -> Result<PendingWrite<()>> {
        check_query_count(reads.count_queries())?;
        Validator::new(self, reads)?.confirm(hook, wait)
    }

    /// Returns [`ReadVersion::incarnation`].
    fn incarnation(&self) -> u64 {
        let store = &self.context.store;
        self.first_incarnation
            .wrapping_add(store.rollbacks() + store.foreign_writes())
    }
}

fn is_hidden(
    hook: Option<&dyn Hook>,
    plan: &Plan<'_>,
    collection: &Collection,
    id: &DocumentId,
) -> Result<bool> {
    hook.map_or(Ok(false), |hook| hook.is_hidden(plan, &collection.name, id))
}

/// Fails with a conflict if the scopes of the caller have changed since the query was confined to them.
fn check_scopes(
    writer: &Writer,
    hook: Option<&dyn Hook>,
    plan: &Plan<'_>,
    collection: &Collection,
    query: &Query,
) -> Result<()> {
    match hook {
        Some(hook) if hook.scopes(plan, &collection.name)? != query.scopes => {
            Err(conflict(&writer.context, collection))
        }
        _ => Ok(()),
    }
}

/// Reads documents, or reserves ids.
fn read_by_id(
    writer: &Writer,
    hook: Option<&dyn Hook>,
    plan: &mut Plan<'_>,
    collection: &Collection,
    read: &Read,
) -> Result<ReadResult> {
    let mut result = ReadResult::default();
    // The version counts the writes of all scopes.
    if hook.is_none() {
        result.version = ReadVersion {
            incarnation: writer.incarnation(),
            sequence: plan.sequence().as_u64(),
        };
    }
    match read {
        Read::Documents(ids) => {
            let mut budget = Budget::RESPONSE;
            for id in ids.iter().collect::<BTreeSet<_>>() {
                if is_hidden(hook, plan, collection, id)? {
                    continue;
                }
                let document = read_live(plan, collection, id)?;
                budget.spend(document.as_ref().map_or(0, |found| found.contents.len()))?;
                result.documents.extend(document);
            }
        }
        Read::NewIds(count) if *count > NEW_IDS_MAX => {
            return Err(core::Error::limit_exceeded(format!(
                "a request may reserve {NEW_IDS_MAX} ids"
            ))
            .into());
        }
        Read::NewIds(count) => {
            let mut ids = IdAssigner::default();
            for _ in 0..*count {
                result
                    .ids
                    .push(ids.next(plan, collection, writer.context.id_share(collection))?);
            }
        }
        Read::Query(read) => check_scopes(writer, hook, plan, collection, &read.query)?,
    }
    Ok(result)
}

fn revision(
    plan: &Plan<'_>,
    hook: Option<&dyn Hook>,
    collection: &Collection,
    id: &DocumentId,
) -> Result<Option<Revision>> {
    if Expired::is_expired(collection, plan, id)? || is_hidden(hook, plan, collection, id)? {
        return Ok(None);
    }
    let found = Documents {
        reader: plan,
        collection,
    }
    .header_and_size(id)?;
    Ok(found.map(|(header, _)| header.revision))
}

fn prepare<'a, T>(
    writer: &'a Writer,
    collection: &'a Collection,
    read: &QueryRead,
) -> Result<HeadQuery<'a, T>> {
    let aggregation = match &read.output {
        Output::Groups(aggregation) => Some(aggregation.clone()),
        Output::Rows(_) => None,
    };
    HeadQuery::new(writer, collection, &read.query, aggregation)
}

/// Executes a query, and returns the digest of its result. Rows count by their headers: a selected hash map has no stable encoding.
fn execute(
    writer: &Writer,
    prepared: &mut Prepared,
    output: &Output,
    overlay: &Overlay,
    encoded: Option<&mut Vec<u8>>,
) -> Result<[u8; 32]> {
    let mut digested = Vec::new();
    if let Output::Rows(projection) = output {
        let page = prepared.rows(&writer.context, projection, overlay, Budget::RESPONSE)?;
        for row in &page.documents {
            varint::push_bytes(&row.header.id, &mut digested);
            digested.extend(row.header.revision.id.to_le_bytes());
            digested.extend(row.header.revision.sha256);
        }
        if let Some(encoded) = encoded {
            *encoded = serialization::to_vec(&page)?;
        }
    } else {
        digested = serialization::to_vec(&prepared.groups(&writer.context, overlay)?)?;
        if let Some(encoded) = encoded {
            encoded.clone_from(&digested);
        }
    }
    Ok(Revision::new(&digested).sha256)
}
