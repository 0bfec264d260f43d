//! The execution of a query on a [pinned](super::pinned) snapshot with a [delta](super::delta) on top, as in a closure.

use std::ops::ControlFlow;
use std::sync::Arc;

use bonsaidb_core::document::OwnedDocument;
use bonsaidb_core::internal::expr::evaluate::{Contents, Evaluator};
use bonsaidb_core::internal::request::query::{Group, Partial, Query};
use bonsaidb_core::serialization;

use super::delta::{Base, Candidate, Delta, each};
use super::plan::Strategy;
use super::prepared::{Overlay, Prepared};
use crate::context::Context;
use crate::documents::Collection;
use crate::views::{EntryRange, Expired, ViewIndex, key_part};
use crate::{Result, user_code};

/// The number of times that a reduce tree is read, if writers of its collection commit meanwhile.
const TREE_READS_MAX: usize = 4;

impl Prepared {
    /// Returns the ranges that its plan reads, each with its index.
    pub(crate) fn ranges(
        &self,
    ) -> impl DoubleEndedIterator<Item = (Option<&Arc<ViewIndex>>, &EntryRange)> {
        let ranges = self.ranges.get_or_init(|| {
            let mut all = Vec::new();
            for (number, path) in self.plan.paths.iter().enumerate() {
                all.extend(path.all_ranges().map(|range| (number, range)));
            }
            all
        });
        (ranges.iter()).map(|(number, range)| (self.sources.tables[*number].view.as_ref(), range))
    }

    /// Whether it reads only the documents that have some ids or unique keys.
    pub(crate) fn is_lookup(&self) -> bool {
        self.plan.is_lookup()
    }

    /// Whether its result is the number of all matches.
    pub(crate) fn is_whole_count(&self) -> bool {
        self.bound.is_count() && !self.bound.query.is_partial()
    }

    pub(crate) const fn is_aggregate(&self) -> bool {
        self.bound.aggregation.is_some()
    }

    pub(crate) const fn has_budget(&self) -> bool {
        self.bound.query.scan_budget.is_some()
    }

    pub(crate) const fn query(&self) -> &Query {
        &self.bound.query
    }

    /// Returns about the memory of its expressions. That takes a pass over them.
    pub(crate) fn filter_bytes(&self) -> usize {
        let query = &self.bound.query;
        let columns = self.bound.aggregation.as_ref();
        let columns = columns.map_or(0, |one| one.group_by.len() + one.aggregates.len());
        4 * serialization::to_vec(query).map_or(0, |bytes| bytes.len()) + 512 * columns
    }

    /// Returns about the memory that it takes, if its expressions are small.
    pub(crate) fn bytes(&self) -> usize {
        let constants = self.plan.paths.iter().map(|path| path.bytes);
        size_of::<Self>() + 1_024 + 4 * constants.sum::<usize>() + 64 * self.sources.unindexed.len()
    }

    /// Returns the documents among the first `count` versions of `delta` that can affect the result. With `may_stop`, it omits
    /// those that sort after enough matches of their own.
    pub(crate) fn overlay(
        &self,
        base: Base<'_>,
        (delta, count): (&mut Delta, usize),
        may_stop: bool,
    ) -> Result<Overlay> {
        let mut overlay = Overlay::new();
        if count == 0 {
            return Ok(overlay);
        }
        let expired = Expired::now(base.collection, base.snapshot)?;
        let is_ordered = matches!(&self.plan.paths[..], [only] if only.runs() == 1)
            && !self.plan.paths[0].definition.is_expiry() // Clamped times are in no order.
            && self.plan.strategy >= Strategy::Merge
            && self.bound.after.is_none();
        let mut missing = self.bound.rows_needed().filter(|_| may_stop && is_ordered);
        let order = self.plan.paths.first().map(|path| &path.order);
        let is_backward = order.is_some_and(|order| order.is_backward);
        let (mut evaluator, mut last_key) = (None, Vec::new());
        let mut visit = |candidate: Candidate<'_>| {
            // Entries with one key may be read against their order.
            let ties = key_part(candidate.entry).filter(|_| order.is_some_and(|o| o.reverses_ties));
            if missing == Some(0) && ties.is_none_or(|key| *key != *last_key) {
                return Ok(ControlFlow::Break(()));
            }
            let mut document = candidate.document;
            if let (Some(expired), Some(written)) = (&expired, document)
                && expired.covers(written)?
            {
                document = None;
            }
            let is_new = (overlay.insert(candidate.id.clone(), document.cloned())).is_none();
            if let (Some(missing @ 1..), Some(document)) = (&mut missing, document)
                && is_new
                && candidate.is_current
                && let evaluator = evaluator.get_or_insert_with(|| self.evaluator())
                && (self.matches(evaluator, base.collection, document)).unwrap_or(false)
            {
                *missing -= 1;
                ties.unwrap_or_default().clone_into(&mut last_key);
            }
            Ok(ControlFlow::Continue(()))
        };
        let _ = each(self.ranges(), is_backward, |(view, range)| {
            delta.visit(base, (view, range, is_backward), count, &mut visit)
        })?;
        Ok(overlay)
    }

    /// Returns an evaluator for [`matches`](Self::matches).
    pub(crate) fn evaluator(&self) -> Evaluator {
        self.bound.evaluator.clone()
    }

    /// Whether a document is within the scopes, and passes the filter.
    pub(crate) fn matches(
        &self,
        evaluator: &mut Evaluator,
        collection: &Collection,
        document: &OwnedDocument,
    ) -> Result<bool> {
        let OwnedDocument { header, contents } = document;
        let mut row = || {
            (evaluator.row(&header.id, Contents::Plain(contents))).matches(&self.bound.predicate)
        };
        Ok(self.admits(collection, document)? && user_code::call("a filter", &mut row)?)
    }

    /// Like [`groups`](Self::groups), but uses the reduce tree of its index if it can. It may update that tree.
    pub(crate) fn pinned_groups(
        &mut self,
        context: &Arc<Context>,
        overlay: &Overlay,
    ) -> Result<Vec<Group>> {
        // The tree lacks the documents that its index has skipped.
        let has_tree =
            self.plan.reduce.is_some() && self.sources.unindexed.len() == self.sources.changed;
        if has_tree && let Some(groups) = self.corrected_tree(context, overlay)? {
            return Ok(groups);
        }
        self.groups(context, overlay)
    }

    /// Returns the groups of the newest tree, if the documents in which it differs do not match. A count is corrected by those that do.
    fn corrected_tree(
        &self,
        context: &Arc<Context>,
        overlay: &Overlay,
    ) -> Result<Option<Vec<Group>>> {
        let collection = context.collection(&self.bound.query.collection)?;
        let (log, table) = (&context.transaction_log, collection.documents);
        let (mut before, mut reads) = (context.store.snapshot()?, 0);
        let (mut groups, tree) = loop {
            let Some((groups, _)) = self.read_tree(context)? else {
                return Ok(None);
            };
            let after = context.store.snapshot()?;
            match log.changed_between([&before, &after], table)? {
                Some(ids) if ids.is_empty() => break (groups, after),
                _ if reads == TREE_READS_MAX => return Ok(None),
                _ => (before, reads) = (after, reads + 1),
            }
        };
        let Some(mut ids) = log.changed_between([self.snapshot(), &tree], table)? else {
            return Ok(None);
        };
        ids.extend(overlay.keys().cloned());
        let mut evaluator = self.evaluator();
        let mut count = |document: Option<&OwnedDocument>| {
            document.map_or(Ok(false), |one| {
                self.matches(&mut evaluator, collection, one)
            })
        };
        for id in &ids {
            let is_in_tree = count(collection.read_live(&tree, id)?.as_ref());
            let is_in_result = match overlay.get(id) {
                Some(own) => count(own.as_ref()),
                None => count(collection.read_live(self.snapshot(), id)?.as_ref()),
            };
            match (is_in_tree, is_in_result, &mut groups[..]) {
                (Ok(false), Ok(false), _) => {}
                (Ok(old), Ok(new), [only]) if self.bound.is_count() => {
                    for result in &mut only.results {
                        if let Partial::Count(count) = result {
                            *count = (*count + u64::from(new)).saturating_sub(old.into());
                        }
                    }
                }
                _ => return Ok(None),
            }
        }
        Ok(Some(groups))
    }
}
