//! Query plans: their enumeration, their ranking without counts, and their cost with counts.

use std::sync::Arc;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::internal::expr::evaluate::Predicate;

use super::access_path::{AccessPath, Conjuncts, IndexInfo, REPEATED_BYTES_MAX, bit, bytes_of};
use super::bind::{BoundQuery, conjuncts};
use super::reduce::ReducePlan;
use crate::views::ViewIndex;

/// The most runs that are merged, apart from one for each scope. The entries of more are sorted.
const MERGED_RUNS_MAX: usize = 256;
/// The most branches of disjunctions that the planner examines for one query.
const BRANCHES_MAX: usize = 1_024;

/// The costs of one row in each step, in arbitrary units.
const SCAN_COST: u64 = 10;
const ENTRY_COST: u64 = 4;
const FETCH_COST: u64 = 16;
const SORT_COST: u64 = 4;
/// The factor by which a read in result order may take longer to reach its limit than with evenly spread matches.
const SKEW: u64 = 4;

/// A way to execute a query.
pub(super) struct Plan {
    /// The union of these has all matches.
    pub paths: Vec<AccessPath>,
    /// The conjuncts that narrow the ranges.
    pub bounded: Conjuncts,
    /// The conjuncts that need no test on the document. The others are the *residual filter*.
    pub covered: Conjuncts,
    pub strategy: Strategy,
    /// The number of sort fields that all entries have.
    pub entry_fields: usize,
    /// The way to get the aggregates from the index's reduce tree.
    pub reduce: Option<ReducePlan>,
    pub fallback: Option<Box<Fallback>>,
}

/// The plan that replaces a read in result order, if that does not reach its limit as early as expected.
pub(super) struct Fallback {
    /// It sorts a range of known size.
    pub plan: Plan,
    /// The index of each path.
    pub views: Vec<Option<Arc<ViewIndex>>>,
    /// The number of documents that the first plan may read. They cost as much as this plan.
    pub after: u64,
}

/// The way from index entries to the order of the result. Merging and sorting also remove duplicates.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Strategy {
    /// The documents are read in the order of their ids, and sorted.
    SortDocuments,
    /// The entries are sorted, so that only the documents up to the limit are read.
    SortEntries,
    /// The runs are merged by this many sort fields. A top-k sort reads on until no later row can precede its last.
    Incremental(usize),
    /// The runs are merged.
    Merge,
    /// The runs are read one after another: the order does not matter, and there are no duplicates.
    Concatenate,
}

/// Returns the useful plans. Without scopes, the first reads the primary index.
pub(super) fn candidates(bound: &BoundQuery, indexes: &[IndexInfo<'_>]) -> Vec<Plan> {
    let mut planner = Planner {
        bound,
        indexes,
        // A union could pass a hidden document so often that the time would reveal it.
        branches_left: if bound.tests_parents() {
            0
        } else {
            BRANCHES_MAX
        },
        repeated_left: REPEATED_BYTES_MAX,
        required: bound.is_scoped().into(),
    };
    if let Some(branches) = bound.branches() {
        return Vec::from_iter(planner.union_of_grants(branches));
    }
    planner.plans(&bound.conjuncts().iter().collect_vec(), 0)
}

struct Planner<'a> {
    bound: &'a BoundQuery,
    indexes: &'a [IndexInfo<'a>],
    branches_left: usize,
    repeated_left: usize,
    /// The number of leading conjuncts that come from access rules.
    required: usize,
}

impl Planner<'_> {
    /// Returns the plans for a conjunction. Only the disjunctions from `first` on become unions.
    fn plans(&mut self, all: &[&Predicate], first: usize) -> Vec<Plan> {
        let (bound, mut plans) = (self.bound, Vec::new());
        for path in self
            .indexes
            .iter()
            .filter_map(|index| AccessPath::new(bound, (all, self.required), index))
        {
            let reduce = (first == 0)
                .then(|| ReducePlan::new(bound, &path))
                .flatten();
            let gives_order =
                path.order.is_total || (path.order.presorted > 0 && bound.query.limit.is_some());
            if path.index.is_none() || path.narrowness() > 0 || gives_order || reduce.is_some() {
                plans.push(Plan {
                    reduce,
                    ..Plan::new(bound, path.bounded | path.folded, path.covered, vec![path])
                });
            }
        }
        for (position, one) in all.iter().enumerate().skip(first) {
            if let Predicate::Or(branches) = one {
                plans.extend(self.union(all, bit(position), branches));
            }
        }
        plans
    }

    /// Returns the union of the best plan for each branch of the scopes, whose conjuncts take the place of the query's first.
    fn union_of_grants(&mut self, branches: &[Predicate]) -> Option<Plan> {
        let filter = &self.bound.conjuncts()[1..];
        let of_query = bit(filter.len() + 1).wrapping_sub(1);
        let (mut paths, mut bounded, mut covered) = (Vec::new(), of_query, of_query);
        for branch in branches {
            self.required = conjuncts(branch).len();
            let all = conjuncts(branch).iter().chain(filter).collect_vec();
            let best = self
                .plans(&all, self.required)
                .into_iter()
                .max_by_key(Plan::rank)?;
            let implied = (1..).zip(filter).filter(|(_, one)| branch.implies(one));
            let implied = implied.fold(bit(0), |set, (position, _)| set | bit(position));
            bounded &= best.bounded >> self.required << 1 | implied;
            covered &= best.covered >> self.required << 1 | implied;
            paths.extend(best.paths);
        }
        Some(Plan::new(self.bound, bounded, covered, paths))
    }

    /// Returns the union of the best plan for each branch, if an index narrows every branch.
    fn union(
        &mut self,
        outer: &[&Predicate],
        conjunct: Conjuncts,
        branches: &[Predicate],
    ) -> Option<Plan> {
        self.branches_left = self.branches_left.checked_sub(branches.len())?;
        let constants = outer.iter().map(|one| match one {
            Predicate::Ranges(test) => bytes_of(test.ranges()),
            _ => size_of::<Predicate>(),
        });
        self.repeated_left = self
            .repeated_left
            .checked_sub(constants.sum::<usize>().saturating_mul(branches.len()))?;
        let of_outer = bit(outer.len()).wrapping_sub(1);
        let (mut paths, mut bounded, mut covered) = (Vec::new(), of_outer, of_outer);
        for branch in branches {
            let all = outer.iter().copied().chain(conjuncts(branch)).collect_vec();
            let plans = self.plans(&all, outer.len()).into_iter();
            let best = plans
                .filter(|plan| plan.bounded & !of_outer != 0)
                .max_by_key(Plan::rank)?;
            let is_exact =
                (outer.len()..all.len()).all(|position| best.covered & bit(position) != 0);
            bounded &= best.bounded | conjunct;
            covered &= best.covered | if is_exact { conjunct } else { 0 };
            self.repeated_left = self
                .repeated_left
                .checked_sub(best.paths.iter().map(|path| path.bytes).sum())?;
            paths.extend(best.paths);
        }
        Some(Plan::new(self.bound, bounded, covered, paths))
    }
}

impl Plan {
    fn new(
        bound: &BoundQuery,
        bounded: Conjuncts,
        covered: Conjuncts,
        paths: Vec<AccessPath>,
    ) -> Self {
        let (fields, has_limit) = (bound.order.fields.len(), bound.query.limit.is_some());
        let orders = || paths.iter().map(|path| &path.order);
        let entry_fields = orders()
            .map(|order| order.slots.len())
            .fold(fields, usize::min);
        let presorted = orders()
            .map(|order| order.presorted)
            .fold(fields, usize::min);
        let scopes = bound
            .query
            .scopes
            .as_ref()
            .map_or(0, |scopes| scopes.keys().count());
        let can_merge =
            paths.iter().map(AccessPath::runs).sum::<usize>() <= MERGED_RUNS_MAX + scopes;
        let strategy = match &paths[..] {
            [only] if !bound.needs_order() && !only.has_duplicates() => Strategy::Concatenate,
            _ if can_merge && orders().all(|order| order.is_total) => Strategy::Merge,
            _ if can_merge && has_limit && presorted > 0 => Strategy::Incremental(presorted),
            _ if entry_fields == fields => Strategy::SortEntries,
            _ => Strategy::SortDocuments,
        };
        let entry_fields = if strategy == Strategy::SortDocuments {
            0
        } else {
            entry_fields
        };
        Self {
            paths,
            bounded,
            covered,
            strategy,
            entry_fields,
            reduce: None,
            fallback: None,
        }
    }

    /// Returns a value that is greater for plans that are likely better.
    pub fn rank(&self) -> impl Ord + use<> {
        (
            self.is_lookup(),
            self.reduce.is_some(),
            self.narrowness(),
            self.strategy,
            self.covered.count_ones(),
            self.primary().is_some(),
        )
    }

    /// Whether `other` may read less than this plan, judged without counts.
    pub fn may_lose_to(&self, other: &Self, bound: &BoundQuery) -> bool {
        let stops_early = self.strategy >= Strategy::Incremental(0) && bound.query.limit.is_some();
        // Sorting the matches of a scan costs as much as fetching them in order.
        let saves_sort =
            self.strategy == Strategy::Merge && other.strategy == Strategy::SortDocuments;
        other.bounded & !self.bounded != 0
            || (other.strategy > self.strategy && other.bounded == self.bounded)
            || (!stops_early
                && (other.strategy > self.strategy
                    || (other.primary().is_some() && self.needs_documents(bound) && !saves_sort)))
    }

    /// Returns the cost if the ranges have `rows` entries, and at most `matches` documents match the filter.
    pub fn cost(&self, bound: &BoundQuery, rows: u64, matches: u64) -> u64 {
        let needed = bound.rows_needed().unwrap_or(u64::MAX);
        let until_limit =
            rows.min(needed.saturating_mul(SKEW).saturating_mul(rows) / matches.max(1));
        let (entry, fetch) = match self.primary() {
            Some(_) => (0, SCAN_COST),
            None => (
                ENTRY_COST,
                FETCH_COST * u64::from(self.needs_documents(bound)),
            ),
        };
        match self.strategy {
            Strategy::Merge | Strategy::Concatenate => until_limit * (entry + fetch),
            Strategy::Incremental(_) => until_limit * (entry + fetch + SORT_COST),
            Strategy::SortEntries => rows * (entry + SORT_COST) + until_limit * fetch,
            Strategy::SortDocuments => {
                rows * (2 * entry + fetch) + matches.min(needed) * (SORT_COST + FETCH_COST)
            }
        }
    }

    /// Returns the number of its `rows` after which it should [fall back](Fallback) to a plan with `other_rows`, if that can pay.
    pub fn falls_back_after(
        &self,
        bound: &BoundQuery,
        rows: u64,
        other: &Self,
        other_rows: u64,
    ) -> Option<u64> {
        let query = &bound.query;
        // Unreadable documents would be listed twice.
        let may_stop = self.strategy >= Strategy::Incremental(0)
            && query.limit.is_some()
            && !query.skip_unreadable;
        (may_stop && other.strategy <= Strategy::SortEntries).then_some(())?;
        let row_cost = self
            .primary()
            .map_or(ENTRY_COST + FETCH_COST, |_| SCAN_COST);
        let after = other.cost(bound, other_rows, other_rows) / row_cost;
        // The factors allow for batches, and for documents that are read again.
        let fits = query
            .scan_budget
            .is_none_or(|budget| 2 * (after + other_rows) <= budget);
        (fits && 2 * after + other_rows < rows).then_some(after)
    }

    fn needs_documents(&self, bound: &BoundQuery) -> bool {
        !bound.is_count() || self.residual(bound).next().is_some()
    }

    /// Returns the conjuncts that each document must pass.
    pub fn residual<'b>(
        &self,
        bound: &'b BoundQuery,
    ) -> impl Iterator<Item = &'b Predicate> + use<'b> {
        uncovered(bound, self.covered)
    }

    /// Returns the only path, if it reads the table of documents.
    pub fn primary(&self) -> Option<&AccessPath> {
        self.paths
            .first()
            .filter(|path| path.index.is_none() && self.paths.len() == 1)
    }

    pub fn is_lookup(&self) -> bool {
        self.paths.iter().all(AccessPath::is_lookup)
    }

    pub fn narrowness(&self) -> usize {
        self.paths
            .iter()
            .map(AccessPath::narrowness)
            .fold(usize::MAX, usize::min)
    }

    /// Whether the plan may read the whole collection for a small result. What other users publish must not decide that.
    pub fn is_scan(&self, bound: &BoundQuery) -> bool {
        let returns_all_it_reads = bound.conjuncts().is_empty()
            && self.strategy >= Strategy::Incremental(0)
            && (bound.aggregation.is_none() || bound.query.limit.is_some());
        self.narrowness() == 0
            && self.reduce.is_none()
            && !returns_all_it_reads
            && !bound.tests_parents()
    }
}

/// Returns the conjuncts that are not in `covered`.
#[inline]
pub(super) fn uncovered(
    bound: &BoundQuery,
    covered: Conjuncts,
) -> impl Iterator<Item = &Predicate> {
    let all = bound.conjuncts().iter().enumerate();
    all.filter_map(move |(position, one)| (covered & bit(position) == 0).then_some(one))
}
