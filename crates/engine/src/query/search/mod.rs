//! Queries with a full-text search: the choice of their snapshot, partitions and statistics.
//!
//! A score depends only on its document and the statistics. All pages and shards of a search use the same statistics, so an unchanged
//! document has the same sort key in every snapshot.
//!
//! The scopes of a query are partitions, which have their own dictionaries and statistics.

mod collector;
mod details;

use std::collections::BTreeSet;
use std::ops::Bound::{Excluded, Included, Unbounded};
use std::sync::{Arc, OnceLock};

use bonsaidb_core as core;
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::find::Explanation;
use bonsaidb_core::internal::expr::evaluate::{Column, KeyRange, Predicate};
use bonsaidb_core::internal::expr::syntax::DisplayPath;
use bonsaidb_core::internal::expr::syntax::Joined;
use bonsaidb_core::internal::request::page::Token;
use bonsaidb_core::internal::request::query::{
    HitDetails, SearchContext, SearchResults, SearchStatistics,
};
use bonsaidb_core::internal::request::query::{Query, Yields};
use bonsaidb_core::internal::value::prefix_end;
use bonsaidb_search::{PartitionRange, Searcher, Statistics, Syntax, TextQuery};
use bonsaidb_store::environment::random;
use bonsaidb_store::{Reservation, Usage};

pub(super) use self::details::Details;
use super::access_path::{Conjuncts, bit};
use super::bind::BoundQuery;
use super::choose::{Sources, Views};
use super::plan::{Plan, Strategy};
use super::prepared::{Execution, NO_OVERLAY, Prepared, find_expired};
use super::rows::{Counters, STEP_ROWS_MIN};
use super::scope::{ScopeTest, held_snapshot};
use crate::context::Context;
use crate::index::Indexes;
use crate::search::{PinOwner, SearchIndex, SearchSnapshot};
use crate::{Error, Result};

/// Sorted half-open ranges of the keys of `within`.
type Partitions = Vec<PartitionRange>;

/// A parsed search with its snapshot.
pub(super) struct Search {
    index: Arc<SearchIndex>,
    snapshot: SearchSnapshot,
    text: TextQuery,
    /// `None` for all.
    partitions: Option<Partitions>,
    /// Those of the query's context, or else those of the snapshot, once they are needed.
    statistics: OnceLock<Statistics>,
    /// The pin for the next token. It is unset while a first page does not know whether it needs one.
    pin: OnceLock<u64>,
    owner: PinOwner,
    is_snapshot_lost: bool,
    /// The first documents that the index lacks, each with the reason, for the first page.
    skipped: Vec<(DocumentId, String)>,
}

impl Prepared {
    /// Binds a query with a search. Unless it finds its pinned snapshot, it waits until the search index is current.
    pub fn search(
        context: &Arc<Context>,
        (indexes, views): (&Indexes, &Views),
        query: Query,
        yields: Yields<'_>,
    ) -> Result<Self> {
        let collection = context.collection(&query.collection)?;
        let bound = Self::bind(context, collection, query, yields.aggregation(), None)?;
        let (plan, sources) = Self::plan_search(context, indexes, &bound)?;
        if Self::needs_rebinding(context, collection, &bound)? {
            return Self::search(context, (indexes, views), bound.query, yields);
        }
        let expired = find_expired(&bound, collection, &sources.documents)?;
        let mut prepared = Self::of(bound, (plan, sources), expired);
        if (&prepared.bound.query, &yields).has_joins() {
            prepared.join_hits(context, views, yields)?;
        }
        Ok(prepared)
    }

    fn plan_search(
        context: &Arc<Context>,
        indexes: &Indexes,
        bound: &BoundQuery,
    ) -> Result<(Plan, Sources)> {
        let index = find_index(indexes, &bound.query)?;
        check_within(&bound.query, index.columns().1)?;
        let (covered, partitions) = partitions(bound, index.columns().1).unzip();
        let search = Search::open(context, index, bound, partitions)?;
        let plan = Plan {
            paths: Vec::new(),
            bounded: covered.unwrap_or(0),
            covered: covered.unwrap_or(0),
            strategy: Strategy::SortEntries,
            entry_fields: bound.order.fields.len(),
            reduce: None,
            fallback: None,
        };
        let sources = Sources {
            changed: 0,
            documents: search.snapshot.documents.clone(),
            tables: Vec::new(),
            unindexed: BTreeSet::new(),
            search: Some(Box::new(search)),
        };
        Ok((plan, sources))
    }

    /// Pins the snapshot of a search, and returns its statistics.
    pub fn pin_search(&self, context: &Context, pin: u64) -> Result<SearchStatistics> {
        let is_new = |search: &&Search| search.statistics.get().is_none();
        let search = self
            .sources
            .search
            .as_deref()
            .filter(is_new)
            .ok_or_else(|| {
                core::Error::invalid_request("`pin_search` needs the first page of a search")
            })?;
        let execution = self.execution(context, &NO_OVERLAY)?;
        let (searcher, _memory) = search.searcher(&execution);
        let statistics = search.statistics(&execution, &searcher)?;
        search.pin_as(context, pin);
        Ok(exported(statistics))
    }
}

impl Search {
    fn open(
        context: &Arc<Context>,
        index: Arc<SearchIndex>,
        bound: &BoundQuery,
        partitions: Option<Partitions>,
    ) -> Result<Self> {
        let (query, owner) = (&bound.query, PinOwner::of(bound.query.scopes.as_deref()));
        let search = query.search.as_ref().ok_or(Error::InternalCommunication)?;
        let has_token = !query.after.is_empty();
        let given = search.context.clone();
        let (pinned, pin) = match &given {
            Some(given) if search.is_paged => match index.pins.get(owner, given.pin) {
                None => (None, 0.into()),
                pinned => (pinned, given.pin.into()),
            },
            None if search.is_paged => (None, OnceLock::new()),
            // Only this second phase needs the pin of a shard.
            Some(given) if !has_token => (index.pins.remove(owner, given.pin), 0.into()),
            _ => (None, 0.into()),
        };
        let is_snapshot_lost = has_token && pinned.is_none();
        let snapshot = pinned
            .or_else(|| held_snapshot(query))
            .map_or_else(|| index.snapshot(context), Ok)?;
        let scope = ScopeTest {
            bound,
            collection: context.collection(&query.collection)?,
            snapshot: &snapshot.documents,
        };
        let skipped = match index.unindexed(context, &snapshot, &|id| scope.admits_id(id))? {
            Some(missing) if !query.skip_unreadable => {
                return Err(core::Error::IncompleteView(Box::new(missing)).into());
            }
            Some(missing) if !has_token => missing.documents,
            _ => Vec::new(),
        };
        let fields = index
            .definition
            .fields
            .iter()
            .map(|field| &*field.name)
            .collect::<Vec<_>>();
        Ok(Self {
            text: TextQuery::parse(
                &search.text,
                &index.analyzer,
                Syntax {
                    fields: &fields,
                    as_you_type: search.as_you_type,
                    has_exclusions: search.has_exclusions,
                },
            ),
            statistics: given.map_or_else(OnceLock::new, |given| imported(given.statistics).into()),
            index,
            snapshot,
            partitions,
            pin,
            owner,
            is_snapshot_lost,
            skipped,
        })
    }

    /// Returns the result of a query that only counts, if that takes no scores and no documents.
    pub fn count(&self, execution: &Execution<'_>) -> Result<Option<(u64, Counters)>> {
        let (bound, query) = (execution.bound, &execution.bound.query);
        if !bound.is_count()
            || bound.needs_order()
            || match_budget(execution).is_some()
            || execution.expired.is_some()
            || execution.plan.residual(bound).next().is_some()
        {
            return Ok(None);
        }
        let (searcher, _memory) = self.searcher(execution);
        let all = searcher
            .count()
            .map_err(|error| self.error(execution, error))?;
        let count = all
            .saturating_sub(query.skip)
            .min(query.limit.unwrap_or(u64::MAX));
        let counters = Counters {
            entries: searcher.steps(),
            ..Counters::default()
        };
        Ok(Some((count, counters)))
    }

    /// Completes the hits of a page. If the result `may_continue`, a first page pins its snapshot.
    pub fn results(
        &self,
        context: &Context,
        hits: Vec<HitDetails>,
        may_continue: bool,
    ) -> SearchResults {
        let pin = *self.pin.get_or_init(|| {
            if may_continue && !hits.is_empty() {
                self.pin_as(context, random())
            } else {
                0
            }
        });
        let statistics = self.statistics.get().map(exported).unwrap_or_default();
        SearchResults {
            hits,
            is_truncated: self.text.is_truncated,
            is_snapshot_lost: self.is_snapshot_lost,
            context: SearchContext { pin, statistics },
        }
    }

    /// Adds the first step of the plan.
    pub fn describe(&self, explanation: &mut Explanation) {
        let scope = match (&self.index.definition.within, self.partitions.as_deref()) {
            (_, Some([])) => ", but the filter cannot match".to_owned(),
            (None, _) => String::new(),
            (Some(path), None) => format!(", for every {}", DisplayPath(path)),
            (Some(path), Some([_])) => format!(", 1 range of {}", DisplayPath(path)),
            (Some(path), Some(all)) => format!(", {} ranges of {}", all.len(), DisplayPath(path)),
        };
        explanation
            .steps
            .push(format!("read the search index{scope}"));
        explanation.indexes.push(self.index.name.clone());
    }

    fn pin_as(&self, context: &Context, pin: u64) -> u64 {
        let version = self.snapshot.documents.index().as_u64();
        self.index.pins.insert(
            self.owner,
            pin,
            self.snapshot.clone(),
            version,
            context.change_count(),
        );
        pin
    }

    fn searcher(&self, execution: &Execution<'_>) -> (Searcher<'_>, Reservation) {
        let steps_max = match match_budget(execution) {
            Some(_) => STEP_ROWS_MIN,
            None => execution.bound.query.scan_budget.unwrap_or(u64::MAX),
        };
        let searcher = self
            .snapshot
            .searcher(&self.text, self.partitions.as_deref(), steps_max);
        let memory = execution.context.store.memory().reserve(Usage::Queries);
        memory.resize(searcher.memory_bytes());
        (searcher, memory)
    }

    fn statistics(
        &self,
        execution: &Execution<'_>,
        searcher: &Searcher<'_>,
    ) -> Result<&Statistics> {
        if let Some(known) = self.statistics.get() {
            return Ok(known);
        }
        let counted = searcher
            .statistics()
            .map_err(|error| self.error(execution, error))?;
        Ok(self.statistics.get_or_init(|| counted))
    }

    #[cold]
    fn error(&self, execution: &Execution<'_>, error: bonsaidb_search::Error) -> Error {
        match error {
            bonsaidb_search::Error::OverBudget => {
                Counters::default().over_budget(execution, "reads more index entries")
            }
            bonsaidb_search::Error::StatisticsMismatch => Token::malformed().into(),
            error => self.index.error(error),
        }
    }
}

pub(crate) fn find_index(indexes: &Indexes, query: &Query) -> core::Result<Arc<SearchIndex>> {
    let (mut all, collection) = (indexes.of_type::<SearchIndex>(), &query.collection);
    all.find(|index| index.name.collection == *collection)
        .ok_or_else(|| {
            core::Error::invalid_request(format!(
                "`{collection}` has no search index: name its text fields in `#[search(..)]`"
            ))
        })
}

fn check_within(query: &Query, within: Option<&Column>) -> core::Result<()> {
    match query.scopes.as_ref().and_then(|scopes| scopes.only()) {
        Some(scopes) if within.is_none_or(|column| column.path() != scopes.path) => {
            Err(core::Error::unsupported(format_args!(
                "only an operator can search `{}`, because its ranking would reveal other scopes: \
                 add `within = {}` to `#[search(..)]`",
                query.collection,
                DisplayPath(&scopes.path)
            )))
        }
        _ => Ok(()),
    }
}

/// Returns the budget of a search with scopes, if it is small. It then limits the number of matches, because the steps
/// depend on the segments, and so on the writes of other scopes.
fn match_budget(execution: &Execution<'_>) -> Option<u64> {
    let bound = execution.bound;
    bound
        .query
        .scan_budget
        .filter(|budget| bound.is_scoped() && *budget < STEP_ROWS_MIN)
}

/// Returns the conjunct that restricts the partitions, and these. Binding has merged all ranges of one field.
fn partitions(bound: &BoundQuery, within: Option<&Column>) -> Option<(Conjuncts, Partitions)> {
    if let Some(prefixes) = bound
        .query
        .scopes
        .as_ref()
        .and_then(|scopes| scopes.partitions.as_ref())
        && bound.branches().is_some_and(|all| !all.is_empty())
    {
        let range = |prefix: &Vec<u8>| (prefix.clone(), prefix_end(prefix));
        return Some((bit(0), prefixes.iter().map(range).collect()));
    }
    let mut all = bound.conjuncts().iter().enumerate();
    all.find_map(|(position, one)| {
        let ranges = match one {
            Predicate::Or(branches) if branches.is_empty() => &[],
            Predicate::Ranges(test) if !test.is_each() && test.path() == within?.path() => {
                test.ranges()
            }
            _ => return None,
        };
        Some((bit(position), ranges.iter().map(half_open).collect()))
    })
}

fn half_open((start, end): &KeyRange) -> PartitionRange {
    let successor = |key: &[u8]| [key, &[0]].concat();
    let start = match start {
        Unbounded => Vec::new(),
        Included(key) => key.clone(),
        Excluded(key) => successor(key),
    };
    let end = match end {
        Unbounded => None,
        Included(key) => Some(successor(key)),
        Excluded(key) => Some(key.clone()),
    };
    (start, end)
}

fn imported(given: SearchStatistics) -> Statistics {
    Statistics {
        documents: given.documents,
        words: given.words,
        frequencies: given.frequencies,
    }
}

fn exported(statistics: &Statistics) -> SearchStatistics {
    SearchStatistics {
        documents: statistics.documents,
        words: statistics.words,
        frequencies: statistics.frequencies.clone(),
    }
}
