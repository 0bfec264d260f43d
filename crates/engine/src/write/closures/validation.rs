//! [`Validator`]: the check of a write's reads within its plan.
//!
//! It is by value: a document must have the same revision, and a query the same result. The transaction log names the documents that
//! have changed since the snapshot. A query runs again only if one of these is in its ranges, and matches before or after.

use std::collections::BTreeSet;
use std::time::Duration;

use bonsaidb_core::document::{DocumentId, OwnedDocument, Revision};
use bonsaidb_core::internal::request::query::Projection;
use bonsaidb_core::internal::request::write::reads::Reads;
use bonsaidb_core::schema::CollectionName;
use bonsaidb_core::serialization;
use bonsaidb_store::{ALL_KEYS, Plan};

use super::attempt::{Attempt, KeptQuery, Part};
use super::registry::Borrowed;
use crate::documents::{Collection, Documents, push_revision};
use crate::limits::Budget;
use crate::query::{Base, Delta, Overlay, Prepared};
use crate::sync::WaitPolicy;
use crate::views::Expired;
use crate::write::Writer;
use crate::write::head_query::conflict;
use crate::write::hook::Hook;
use crate::write::modify::memory_bytes;
use crate::write::work::Work;
use crate::{Result, alarm};

/// The changes in the log that are worth reading to save the validation of one document.
const CHANGES_PER_DOCUMENT: usize = 8;
/// The most changes since the snapshot of a query. Beyond that, the closure runs again.
const CHANGES_MAX: usize = 1 << 20;
/// The most documents that the task of an async caller validates.
const INLINE_READS_MAX: usize = 64;

/// The validation of the reads of one write.
pub(in crate::write) struct Validator<'a> {
    writer: &'a Writer,
    reads: &'a Reads,
    /// Unless it is lost, or the reads are of another kind.
    attempt: Option<Borrowed>,
    /// The start of the request, since the Unix epoch.
    began: Duration,
}

impl<'a> Validator<'a> {
    pub fn new(writer: &'a Writer, reads: &'a Reads, wait: WaitPolicy) -> Result<Self> {
        let attempt = match reads {
            Reads::Attempt(_, id, _) => writer.attempts.borrow(id),
            Reads::Referrers(..) => None,
        };
        let parts = attempt.iter().flat_map(|attempt| &attempt.parts);
        let size = |part: &Part| {
            part.documents.len() + (part.lookups.len() + part.queries.len()) * INLINE_READS_MAX * 2
        };
        let has_joins = attempt
            .as_ref()
            .is_some_and(|attempt| !attempt.joins.is_empty());
        if wait == WaitPolicy::Inline
            && (has_joins || parts.map(size).sum::<usize>() > INLINE_READS_MAX)
        {
            return Err(bonsaidb_store::Error::WouldBlock.into());
        }
        Ok(Self {
            writer,
            reads,
            attempt: attempt.filter(|attempt| attempt.records_reads()),
            began: alarm::now(),
        })
    }

    /// Returns the collections that were read.
    pub fn collections(&self) -> impl Iterator<Item = &CollectionName> {
        let (Reads::Attempt(first, ..) | Reads::Referrers(first, _)) = self.reads;
        let parts = self.attempt.iter().flat_map(|attempt| &attempt.parts);
        let others = parts
            .map(|part| &part.name)
            .filter(move |name| *name != first);
        std::iter::once(first).chain(others)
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

    /// Fails with a conflict unless all reads hold in `plan`, and guards them.
    pub fn validate(&mut self, plan: &mut Plan<'_>, hook: Option<&dyn Hook>) -> Result<()> {
        let writer = self.writer;
        match (self.reads, &mut self.attempt) {
            (Reads::Referrers(name, read), _) => {
                let collection = writer.context.collection(name)?;
                writer.validate_referrers(plan, collection, read, hook, &mut Work::default())
            }
            (Reads::Attempt(_, id, _), Some(attempt)) if writer.is_current(id) => {
                validate_attempt(writer, plan, hook, attempt)
            }
            (Reads::Attempt(name, ..), _) => Err(writer.lost(name)),
        }
    }
}

fn validate_attempt(
    writer: &Writer,
    plan: &mut Plan<'_>,
    hook: Option<&dyn Hook>,
    attempt: &mut Attempt,
) -> Result<()> {
    let context = &*writer.context;
    if let Some(priority) = attempt.priority() {
        plan.use_priority(priority);
    }
    let (changes, mut work) = (changes(writer, plan, attempt)?, Work::default());
    for (position, part) in attempt.parts.iter_mut().enumerate() {
        let collection = context.collection(&part.name)?;
        let mut check = Check {
            writer,
            hook,
            base: Base {
                context,
                collection,
                snapshot: &attempt.pinned.documents,
            },
            began: attempt.began,
            changed: changes.as_ref().map(|all| &all[position]),
            // A document expires without a transaction.
            has_expired: Expired::find(collection, plan)?.is_some(),
            work: &mut work,
        };
        if !check.documents_hold(plan, part)? || !check.queries_hold(plan, part)? {
            return Err(conflict(context, collection));
        }
        guard(plan, part);
    }
    if attempt.joins.is_empty() {
        return Ok(());
    }
    attempt.validate_joins(writer, plan, hook, &mut work)
}

/// Returns the documents of each part that have changed since the snapshot, or `None` if any may have.
fn changes(
    writer: &Writer,
    plan: &Plan<'_>,
    attempt: &Attempt,
) -> Result<Option<Vec<BTreeSet<DocumentId>>>> {
    let parts = &attempt.parts;
    let limit = if parts.iter().any(has_queries) {
        CHANGES_MAX
    } else {
        let documents = parts.iter().map(|part| part.documents.len());
        documents.sum::<usize>() * CHANGES_PER_DOCUMENT
    };
    let mut changed = vec![BTreeSet::new(); parts.len()];
    let range = [attempt.snapshot().sequence(), plan.sequence()];
    let log = &writer.context.transaction_log;
    let is_complete = log.visit_changes(plan, range, limit, &mut |table, id| {
        if let Some(position) = parts.iter().position(|part| part.table == table) {
            changed[position].insert(id);
        }
    })?;
    Ok(is_complete.then_some(changed))
}

const fn has_queries(part: &Part) -> bool {
    !(part.lookups.is_empty() && part.queries.is_empty())
}

/// Makes a concurrent write to what a part has read cause another plan. An index does not tell which ids a write would need for that.
fn guard(plan: &mut Plan<'_>, part: &Part) {
    let mut guard = |is_indexed: bool, range: &crate::views::EntryRange| {
        plan.guard_range(
            part.table,
            if is_indexed { ALL_KEYS } else { range.bounds() },
        );
        is_indexed
    };
    let mut ranges = part.queries.iter().flat_map(|kept| kept.prepared.ranges());
    if (part.lookups.iter()).any(|(view, range)| guard(view.is_some(), range))
        || ranges.any(|(view, range)| guard(view.is_some(), range))
    {
        return;
    }
    for (id, _) in &part.documents {
        plan.guard(part.table, id);
    }
}

/// The validation of one part.
struct Check<'a> {
    writer: &'a Writer,
    hook: Option<&'a dyn Hook>,
    base: Base<'a>,
    began: Duration,
    changed: Option<&'a BTreeSet<DocumentId>>,
    has_expired: bool,
    work: &'a mut Work,
}

impl Check<'_> {
    fn documents_hold(&self, plan: &Plan<'_>, part: &Part) -> Result<bool> {
        // A membership hides documents without changing them.
        let changed = self
            .changed
            .filter(|_| !self.has_expired && self.hook.is_none());
        for (id, seen) in &part.documents {
            if changed.is_none_or(|all| all.contains(id)) && self.revision(plan, id)? != *seen {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn revision(&self, plan: &Plan<'_>, id: &DocumentId) -> Result<Option<Revision>> {
        let collection = self.base.collection;
        let is_hidden = |hook: &dyn Hook| hook.is_hidden(plan, &collection.name, id);
        if Expired::is_expired(collection, plan, id)? || self.hook.map_or(Ok(false), is_hidden)? {
            return Ok(None);
        }
        let reader = plan;
        let found = Documents { reader, collection }.header_and_size(id)?;
        Ok(found.map(|(header, _)| header.revision))
    }

    fn queries_hold(&mut self, plan: &Plan<'_>, part: &mut Part) -> Result<bool> {
        if !has_queries(part) {
            return Ok(true);
        }
        if let Some(hook) = self.hook {
            for query in part.queries.iter().map(|kept| kept.prepared.query()) {
                if hook.scopes(plan, crate::query::scope::Reach::Query(query))? != query.scopes {
                    return Ok(false);
                }
            }
        }
        let Some(changed) = self.changed else {
            return Ok(false);
        };
        if changed.is_empty() && !self.has_expired {
            return Ok(true);
        }
        let Some(mut others) = self.delta(plan, part, changed)? else {
            return Ok(false);
        };
        for (view, range) in &part.lookups {
            if others.touches(self.base, view.as_ref(), range)? {
                return Ok(false);
            }
        }
        for kept in &mut part.queries {
            match self.query_holds(kept, &mut part.own, &mut others) {
                Ok(true) => {}
                // The next attempt meets the error, if its own snapshot has the cause.
                Ok(false) | Err(_) => return Ok(false),
            }
        }
        Ok(true)
    }

    /// Returns the changed documents that a query may read, as they are in `plan`, unless they take too much memory.
    fn delta(
        &self,
        plan: &Plan<'_>,
        part: &Part,
        changed: &BTreeSet<DocumentId>,
    ) -> Result<Option<Delta>> {
        let lookups = part
            .lookups
            .iter()
            .map(|(view, range)| (view.as_ref(), range));
        let mut ranges = lookups.chain(part.queries.iter().flat_map(|kept| kept.prepared.ranges()));
        // Ranges of ids select among the changes without reading them.
        let mut selected = BTreeSet::new();
        let are_ids = ranges.all(|(view, range)| {
            if view.is_none() && !range.is_empty() && selected.len() < changed.len() {
                selected.extend(changed.range(range.id_bounds()));
            }
            view.is_none()
        });
        let mut delta = Delta::default();
        for id in changed
            .iter()
            .filter(|id| !are_ids || selected.contains(id))
        {
            delta.push(id.clone(), self.base.collection.read_live(plan, id)?, true);
            if delta.bytes() > memory_bytes(self.writer) {
                return Ok(None);
            }
        }
        Ok(Some(delta))
    }

    fn query_holds(
        &mut self,
        kept: &mut KeptQuery,
        own: &mut Delta,
        others: &mut Delta,
    ) -> Result<bool> {
        let (query, count) = (&mut kept.prepared, kept.writes);
        let (base, all) = (self.base, others.len());
        let (mut evaluator, mut relevant, mut balance) = (query.evaluator(), Overlay::new(), 0_i64);
        let mut matches = |document: Option<&OwnedDocument>| {
            document.map_or(Ok(false), |one| {
                query.matches(&mut evaluator, base.collection, one)
            })
        };
        let mut is_count = query.is_whole_count() && !self.has_expired;
        for (id, new) in query.overlay(base, (others, all), false)? {
            if own.has(&id, count) {
                continue;
            }
            let old = Expired::as_of(self.began, || base.collection.read_live(base.snapshot, &id))?;
            match (matches(old.as_ref()), matches(new.as_ref())) {
                (Ok(false), Ok(false)) => continue,
                (Ok(old), Ok(new)) => balance += i64::from(new) - i64::from(old),
                _ => is_count = false,
            }
            relevant.insert(id, new);
        }
        if is_count || relevant.is_empty() && !self.has_expired {
            return Ok(balance == 0);
        }
        let began = self.began;
        let mut run = |mut overlay: Overlay| {
            query.refresh_expiry(base.collection)?;
            overlay.extend(query.overlay(base, (&mut *own, count), true)?);
            let result = result(base, query, &kept.projection, &overlay)?;
            if query.has_budget() {
                self.work.spend_rows(base.context, query.rows_read() / 2)?;
            }
            Result::<_>::Ok(result)
        };
        Ok(Expired::as_of(began, || run(Overlay::new()))? == run(relevant)?)
    }
}

/// Returns the result of a query in a form that can be compared. A row counts by its header, or by its chosen fields.
fn result(
    base: Base<'_>,
    query: &mut Prepared,
    projection: &Projection,
    overlay: &Overlay,
) -> Result<Vec<u8>> {
    Ok(if query.is_aggregate() {
        serialization::to_vec(&query.groups(base.context, overlay)?)?
    } else {
        let rows = query.rows(base.context, projection, overlay, Budget::UNLIMITED)?;
        let mut bytes = Vec::new();
        for OwnedDocument { header, contents } in &rows.documents {
            crate::varint::push_bytes(&header.id, &mut bytes);
            push_revision(header.revision, &mut bytes);
            if !matches!(projection, Projection::Documents) {
                crate::varint::push_bytes(contents, &mut bytes);
            }
        }
        bytes
    })
}
