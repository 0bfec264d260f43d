//! Joins. A plan reads one collection, and each of its rows looks up related documents: a target by its id, and referrers by a
//! correlated subquery. To start from the other side, the [planner](planner) first narrows the plan to some ids.
//!
//! Invariants:
//! 1. All collections are read in one pinned snapshot, with the same uncommitted writes on top.
//! 2. Only the collections that the request names can be read, and each only within its scopes.
//! 3. A hidden or expired target gives the same value, and spends the same budget, as a missing one.
//! 4. A lookup updates no index.

mod include;
mod lookups;
mod ordered;
mod parent;
mod pinned_query;
mod planner;
mod reference;

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, OnceLock, Weak};

use bonsaidb_collections::LiteMap;
use bonsaidb_core as core;
use bonsaidb_core::internal::catalog::index::Entries;
use bonsaidb_core::internal::expr::syntax::{Join, Joined, Referrers, Segment};
use bonsaidb_core::internal::request::query::{Query, Yields};
use bonsaidb_core::schema::CollectionName;
use bonsaidb_pot::Dictionary;
use bonsaidb_store::environment::random;

pub(super) use self::include::Includes;
pub(crate) use self::pinned_query::PinnedQuery;
use self::reference::Reference;
use super::access_path::has_field;
use super::bind::BoundQuery;
use super::prepared::find_expired;
use super::rows::Counters;
use super::scope::parent_collections;
use super::{Delta, Pinned, Prepared, Views};
use crate::context::Context;
use crate::views::{Expired, ViewIndex};
use crate::{Error, Result};

/// The uncommitted writes of each collection that has any.
pub(crate) type Deltas = Arc<Mutex<LiteMap<CollectionName, Delta>>>;

/// The state that a query with joins shares with all its lookups.
pub(super) struct Joins {
    context: Weak<Context>,
    pinned: Pinned,
    deltas: Option<Deltas>,
    sides: LiteMap<CollectionName, Side>,
    scan_budget: Option<u64>,
    /// The part of that budget which is spent. Planning and execution have one each.
    spent: AtomicU64,
    /// The number of hidden documents that its scans have passed, and the limit of that.
    hidden: AtomicU64,
    hidden_max: OnceLock<u64>,
    entries: AtomicU64,
    documents: AtomicU64,
    /// The steps that the planner has taken, for an explanation.
    steps: Mutex<Vec<String>>,
}

/// One of the collections.
struct Side {
    /// The query of all its visible documents.
    all: BoundQuery,
    /// Set if the snapshot may have expired documents.
    expired: Option<Expired>,
    /// The test for uncommitted documents, which may have expired even if no stored one has.
    expired_writes: Option<Expired>,
    names: Arc<Dictionary>,
    is_target: bool,
    /// Set if `all` lacks the documents that only their parent makes visible.
    parent: Option<parent::Parent>,
    /// Each field by which its documents are looked up as referrers.
    references: Vec<Reference>,
}

impl Joins {
    /// Opens the collections of a query, and pins the indexes of its subqueries.
    fn open(
        context: &Arc<Context>,
        views: &Views,
        pinned: &Pinned,
        (query, yields): (&Query, Yields<'_>),
        deltas: Option<Deltas>,
    ) -> Result<Arc<Self>> {
        let (parts, mut joins) = ((query, &yields), Vec::new());
        parts.visit_joins(&mut |join| joins.push(join));
        let open = |name| Side::open(context, pinned, query, name);
        let mut sides = LiteMap::new_vec();
        sides.insert(query.collection.clone(), open(&query.collection)?);
        for join in joins {
            let name = join.collection();
            let mut side = sides.remove(name).map_or_else(|| open(name), Ok)?;
            match join {
                Join::Referrers(Referrers { field, .. }, _) => {
                    if side.references.iter().all(|known| known.field != *field) {
                        let new = Reference::open(
                            context,
                            views,
                            pinned,
                            (&side, field),
                            deltas.is_some(),
                        );
                        side.references.push(new?);
                    }
                }
                Join::Target(..) | Join::Documents(_) => side.is_target = true,
            }
            sides.insert(name.clone(), side);
        }
        for parent in parent_collections(query) {
            if !sides.contains_key(parent) {
                sides.insert(parent.clone(), open(parent)?);
            }
        }
        Ok(Arc::new(Self {
            context: Arc::downgrade(context),
            pinned: pinned.frozen(),
            deltas,
            sides,
            scan_budget: query.scan_budget,
            spent: 0.into(),
            hidden: 0.into(),
            hidden_max: OnceLock::new(),
            entries: 0.into(),
            documents: 0.into(),
            steps: Mutex::default(),
        }))
    }

    fn side(&self, name: &CollectionName) -> Result<&Side> {
        self.sides.get(name).ok_or(Error::InternalCommunication)
    }

    /// Returns the query with which a plan can start from a collection. There is none if each lookup tests a parent.
    fn query(&self, name: &CollectionName) -> Result<Query> {
        let side = self.side(name)?;
        side.parent
            .is_none()
            .then(|| side.all.query.clone())
            .ok_or(Error::InternalCommunication)
    }

    /// Charges the work of a lookup, which is at least one row.
    fn spend(&self, counters: &Counters) -> Result<()> {
        self.entries.fetch_add(counters.entries, Relaxed);
        self.documents.fetch_add(counters.documents, Relaxed);
        self.spent.fetch_add(counters.spent().max(1), Relaxed);
        if !self.is_over_budget() {
            return Ok(());
        }
        Err(core::Error::limit_exceeded(format!(
            "the query reads more related documents than its scan budget of {} allows: narrow \
             the filter, set a limit, or raise the budget",
            self.scan_budget.unwrap_or_default()
        ))
        .into())
    }

    /// Counts a hidden document. Their limit is random and cannot be lowered, so that reaching it does not tell their number.
    fn pass_hidden(&self, context: &Context, name: &CollectionName) -> Result<()> {
        let limit = self.hidden_max.get_or_init(|| {
            let budget = self
                .scan_budget
                .unwrap_or(u64::MAX)
                .max(context.options.scan_budget);
            budget.saturating_add(random() % budget.max(1))
        });
        if self.hidden.fetch_add(1, Relaxed) < *limit {
            return context.check_open();
        }
        Err(core::Error::limit_exceeded(format!(
            "the query passes more hidden documents of `{name}` than the scan budget allows: name \
             their parent, add an index, or raise the budget"
        ))
        .into())
    }

    pub fn is_over_budget(&self) -> bool {
        self.scan_budget
            .is_some_and(|budget| self.spent.load(Relaxed) > budget)
    }

    /// Adds its steps and its counters to the explanation of a plan that begins with `reads` steps of its own.
    pub fn describe(&self, explanation: &mut core::find::Explanation, reads: usize) {
        let mut lookups = Vec::new();
        for (name, side) in &self.sides {
            lookups.extend(side.is_target.then(|| format!("look up `{name}` by id")));
            for reference @ Reference { views, .. } in &side.references {
                lookups.push(reference.describe(&side.all));
                explanation
                    .indexes
                    .retain(|index| !views.contains_key(index));
                explanation.indexes.extend(views.keys().cloned());
            }
        }
        explanation.steps.splice(reads..reads, lookups);
        explanation
            .steps
            .splice(..0, crate::sync::lock(&self.steps).clone());
        explanation.entries_read += self.entries.load(Relaxed);
        explanation.documents_read += self.documents.load(Relaxed);
    }
}

impl Side {
    fn open(
        context: &Context,
        pinned: &Pinned,
        outer: &Query,
        name: &CollectionName,
    ) -> Result<Self> {
        let (collection, mut all) = (context.collection(name)?, Query::new(name.clone()));
        let joined = outer.joined_scopes.iter().find(|(other, _)| other == name);
        let own = outer.scopes.as_ref().filter(|_| *name == outer.collection);
        all.scopes = joined.map(|(_, scopes)| scopes).or(own).cloned();
        (all.scan_budget, all.skip_unreadable, all.require_index) = (
            outer.scan_budget,
            outer.skip_unreadable,
            outer.require_index,
        );
        let lookup = all.scopes.as_mut().and_then(|scopes| scopes.parent.take());
        let all = Prepared::bind(context, collection, all, None, None)?;
        Ok(Self {
            expired: find_expired(&all, collection, &pinned.documents)?,
            expired_writes: Expired::now(collection, &pinned.documents)?,
            names: collection.packing.names.covering(&pinned.documents)?,
            is_target: false,
            parent: lookup
                .map(|one| parent::Parent::bind(&all, one))
                .transpose()?,
            references: Vec::new(),
            all,
        })
    }

    /// Returns the query of all its visible documents.
    fn query(&self) -> Query {
        let mut query = self.all.query.clone();
        if let Some((scopes, parent)) = query.scopes.as_mut().zip(self.parent.as_ref()) {
            scopes.parent = Some(parent.lookup.clone());
        }
        query
    }
}

/// Whether a view is an index of a collection that has no condition, these first columns, and no further one that omits documents.
fn begins_with(view: &ViewIndex, collection: &CollectionName, fields: &[&[Segment]]) -> bool {
    view.name.collection == *collection
        && view.definition.as_ref().is_some_and(|index| {
            let mut columns = index.columns.iter();
            index.condition.is_none()
                && fields.iter().all(|field| {
                    columns
                        .next()
                        .is_some_and(|column| has_field(column, field))
                })
                && columns.all(|column| column.entries == Entries::One)
        })
}
