//! The planning of deletions and field updates that run at the data.
//!
//! They read the head, so each builds on earlier writes that still wait for their sync, and joins their group commit.

use std::collections::BTreeSet;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core as core;

use bonsaidb_core::document::{DocumentId, OwnedDocument, Revision};
use bonsaidb_core::internal::catalog::ViewKind;
use bonsaidb_core::internal::expr::evaluate::{Edited, Predicate, Updater};
use bonsaidb_core::internal::expr::syntax::{Joined, Segment};
use bonsaidb_core::internal::request::query::{Query, values};
use bonsaidb_core::internal::request::write::{Modification, Modified, Mutation, Target};
use bonsaidb_core::serialization::Value;
use bonsaidb_core::transaction::OperationResult;
use bonsaidb_store::Plan;

use super::Writer;
use super::contents::LONG_BYTES;
use super::head_join::HeadJoin;
use super::head_query::{HeadQuery, Matcher, check_collection};
use super::revisions::not_found;
use super::transaction::{TransactionPlanner, check_natural_id};
use crate::documents::{Collection, packed};
use crate::query::scope::parent_lookup;
use crate::query::{is_plain, point};
use crate::{Error, Result, user_code};

/// The approximate memory of one changed document in a transaction, beyond its contents.
const DOCUMENT_BYTES: usize = 512;
/// The least memory that the modifications of a transaction may take.
const MEMORY_BYTES_MIN: usize = 16 << 20;
/// The size to which updates may grow a document. Many small requests must not make one that no response can hold.
const GROWN_BYTES_MAX: usize = 64 << 20;

/// A modification that is bound to its collection.
pub(super) struct Modifier<'a> {
    modification: &'a Modification,
    candidates: Candidates<'a>,
    /// The filter that the candidates must still pass.
    matcher: Option<Matcher<'a>>,
    /// `None` for a deletion.
    updater: Option<Updater>,
}

enum Candidates<'a> {
    Ids(Vec<DocumentId>),
    Query(Box<HeadQuery<'a>>),
    Joined(Box<HeadJoin>),
}

impl<'a> Modifier<'a> {
    /// Binds the filter and the update, outside of a plan.
    pub fn new(
        writer: &'a Writer,
        collection: &'a Collection,
        modification: &'a Modification,
    ) -> Result<Self> {
        let context = &writer.context;
        let updater = match &modification.mutation {
            Mutation::Update(update) => Some(user_code::call("binding an update", || {
                context
                    .schematic
                    .evaluator(&collection.name)?
                    .update(update)
            })?),
            Mutation::Delete => None,
        };
        let tests_parents =
            matches!(&modification.target, Target::Query(query) if parent_lookup(query).is_some());
        let (candidates, matcher) = match &modification.target {
            target if modification.has_joins() || tests_parents => {
                let mut query = limited(writer, target.to_query(&collection.name));
                check_collection(&query, collection)?;
                if !matches!(target, Target::Query(_)) {
                    query.restrict_budget(super::work::rows_max(context));
                }
                (
                    Candidates::Joined(HeadJoin::new(writer, query, &modification.mutation)?),
                    None,
                )
            }
            Target::Id(id) => (Candidates::Ids(vec![id.clone()]), None),
            Target::Ids(ids, filter) => {
                let mut seen = BTreeSet::new();
                let distinct = ids
                    .iter()
                    .filter(|id| seen.insert(*id))
                    .cloned()
                    .collect_vec();
                (
                    Candidates::Ids(distinct),
                    Some(Matcher::new(context, collection, filter)?),
                )
            }
            Target::Query(query) => {
                check_collection(query, collection)?;
                query.refuse_search()?;
                let matcher = Matcher::new(context, collection, &query.filter)?;
                if let Some(id) = only_id(&matcher.predicate).filter(|_| is_plain(query)) {
                    (Candidates::Ids(vec![id]), Some(matcher))
                } else {
                    let query = limited(writer, query.clone());
                    (
                        Candidates::Query(Box::new(HeadQuery::new(writer, matcher, query)?)),
                        None,
                    )
                }
            }
        };
        Ok(Self {
            modification,
            candidates,
            matcher,
            updater,
        })
    }

    /// Plans one attempt, on the collection at `position` of the transaction.
    pub fn plan(
        &mut self,
        writes: &mut TransactionPlanner<'_>,
        plan: &mut Plan<'_>,
        position: u32,
    ) -> Result<OperationResult> {
        let (context, collection) = (
            &writes.writer.context,
            writes.collections[position as usize].collection,
        );
        if !matches!(self.candidates, Candidates::Ids(_)) {
            plan.note_snapshot();
        }
        let joined;
        let mut inputs = Vec::new();
        let ids = match &mut self.candidates {
            Candidates::Ids(ids) => &ids[..],
            Candidates::Joined(query) => {
                (joined, inputs) = query.run(writes, plan)?;
                if let (Target::Id(id), []) = (&self.modification.target, &joined[..]) {
                    return Err(not_found(collection, id));
                }
                &joined[..]
            }
            Candidates::Query(query) => query.run(plan, &mut writes.work)?,
        };
        let (returning, is_single) = (
            self.modification.returning,
            matches!(self.modification.target, Target::Id(_)),
        );
        let needs_contents = returning
            || self.matcher.is_some()
            || self.updater.is_some()
            || context.transaction_log.history.is_some()
            || writes.hook.is_some();
        let mut modified = Modified::default();
        writes.modified_bytes += ids.len() * DOCUMENT_BYTES;
        for (number, id) in ids.iter().enumerate() {
            // Checked before each document, so that a single one may have any size.
            check_memory(writes, collection)?;
            let stored = match writes.collections[position as usize].read_existing(plan, id) {
                Err(Error::Core(core::Error::DocumentNotFound(..))) if !is_single => continue,
                stored => stored?,
            };
            let mut document = needs_contents
                .then(|| packed::document(plan, &collection.packing, &stored, id.clone()))
                .transpose()?;
            if let Some((hook, old)) = writes.hook.as_ref().zip(document.as_ref())
                && !hook.is_visible(plan, &collection.name, old)?
            {
                if is_single {
                    return Err(not_found(collection, id));
                }
                continue;
            }
            writes.modified_bytes += document.as_ref().map_or(0, |old| old.contents.len());
            if let (Some(matcher), Some(document)) = (&mut self.matcher, &document) {
                let matches = matcher.matches(document)?;
                writes.work.spend_steps(context, matcher.take_steps())?;
                if !matches {
                    continue;
                }
            }
            let revision = document.as_ref().map(|old| old.header.revision);
            let result = if let (Some(updater), Some(document)) = (&self.updater, &mut document) {
                let inputs = inputs
                    .get(number)
                    .map(|row| values(&row.contents))
                    .transpose()?;
                update(
                    writes,
                    plan,
                    position,
                    (updater, inputs.as_deref()),
                    &stored,
                    document,
                )?
            } else {
                if let Some((hook, old)) = writes.hook.as_mut().zip(document.as_ref()) {
                    hook.check_removal(plan, &collection.name, old)?;
                }
                writes.collections[position as usize].delete(plan, id, &stored)?;
                OperationResult::DocumentDeleted {
                    collection: collection.name.clone(),
                    id: id.clone(),
                }
            };
            if self.updater.is_none()
                || document.as_ref().map(|new| new.header.revision) != revision
            {
                writes.record_change(position, id, self.updater.is_none());
            }
            writes.with_hook(|hook, writes| hook.plan_follow_ups(writes, plan))?;
            if is_single && !returning {
                return Ok(result);
            }
            modified.count += 1;
            modified.documents.extend(document.filter(|_| returning));
        }
        Ok(OperationResult::Modified(Box::new(modified)))
    }
}

/// Updates `document`, whose row is `stored`, and plans its write.
fn update(
    writes: &mut TransactionPlanner<'_>,
    plan: &mut Plan<'_>,
    position: u32,
    (updater, inputs): (&Updater, Option<&[Value]>),
    stored: &[u8],
    document: &mut OwnedDocument,
) -> Result<OperationResult> {
    let planner = &mut writes.collections[position as usize];
    let (collection, id) = (planner.collection, &document.header.id);
    planner.check_known(id, &document.contents)?;
    let is_only_writer = planner.is_only_writer(plan)?;
    let (edited, steps) = user_code::call("the update", || {
        updater.apply_to(&collection.name, document, inputs, is_only_writer)
    })?;
    writes.work.spend_steps(&writes.writer.context, steps)?;
    let contents = planner.keep_edit(plan, id, &document.contents, edited)?;
    if contents.len() > GROWN_BYTES_MAX.max(document.contents.len()) {
        let name = core::internal::error::display::Document(&collection.name, id);
        return Err(core::Error::limit_exceeded(format!(
            "a field update may not grow {name} beyond {} MiB",
            GROWN_BYTES_MAX >> 20
        ))
        .into());
    }

    let contents = planner.with_id(plan, id, &contents)?.unwrap_or(contents);
    let contents = match &mut writes.hook {
        Some(hook) => match hook.check_update(plan, &collection.name, document, &contents)? {
            checked if checked == contents => contents,
            checked => {
                let kept = planner.keep_edit(plan, id, &contents, Edited::to(checked))?;
                planner.with_id(plan, id, &kept)?.unwrap_or(kept)
            }
        },
        None => contents,
    };
    check_natural_id(
        &collection.name,
        id,
        collection.natural_id(Some(id), &contents).as_deref(),
    )?;
    writes.modified_bytes += contents.len().saturating_sub(document.contents.len());
    let result = planner.replace(
        plan,
        id.clone(),
        stored,
        Revision::new(&contents),
        &contents,
    );
    // An `#[index]` decodes what it maps. Updates of a hot document run one after another, so a second pass would limit their rate.
    let is_decoded = result.is_ok()
        && planner
            .eager
            .views
            .iter()
            .any(|view| view.kind != ViewKind::Custom);
    if !is_decoded || contents.len() >= LONG_BYTES {
        writes
            .writer
            .check_contents(&collection.name, Some(id), &contents)?;
    }
    let result = result?;
    if let OperationResult::DocumentUpdated { header, .. } = &result {
        (document.header.revision, document.contents) = (header.revision, contents.into());
    }
    Ok(result)
}

/// Limits a query to the documents that a transaction can hold. One too many is enough to fail.
fn limited(writer: &Writer, mut query: Query) -> Query {
    let excess = (memory_bytes(writer) / DOCUMENT_BYTES + 1) as u64;
    query.limit = Some(query.limit.map_or(excess, |limit| limit.min(excess)));
    query
}

/// Returns the memory that the documents which a transaction selects may take.
pub(super) fn memory_bytes(writer: &Writer) -> usize {
    (writer.context.store.memory().bytes() / 2).max(MEMORY_BYTES_MIN)
}

fn check_memory(writes: &TransactionPlanner<'_>, collection: &Collection) -> Result<()> {
    let limit = memory_bytes(writes.writer);
    if writes.modified_bytes <= limit {
        return Ok(());
    }
    Err(core::Error::limit_exceeded(format!(
        "changing these documents of `{}` in one transaction needs more than {} MiB: set a \
         `limit`, or use `non_atomic()`",
        collection.name,
        limit >> 20
    ))
    .into())
}

/// Returns the one id that a predicate allows. Its modification needs no snapshot, and guards only that row.
fn only_id(predicate: &Predicate) -> Option<DocumentId> {
    match predicate {
        Predicate::And(all) => all.iter().find_map(only_id),
        Predicate::Ranges(test) if test.path() == [Segment::Id] && !test.is_each() => {
            match test.ranges() {
                [only] => point(only)?[..].try_into().ok(),
                _ => None,
            }
        }
        _ => None,
    }
}
