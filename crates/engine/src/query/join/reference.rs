//! [`Reference`]: the way from an id to its referrers.
//!
//! It is an index that begins with their field, after the scope if there are access rules. A foreign key's own index has no scope,
//! and would let hidden documents spend the budget. So without such an index, or if it cannot catch up, one scan builds an
//! *automatic index* in memory, which lasts for the query.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use bonsaidb_collections::IteratorExt;
use bonsaidb_core as core;
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::expr::evaluate::Column;
use bonsaidb_core::internal::expr::syntax::{DisplayPath, Path, Segment};
use bonsaidb_core::internal::request::query::include::Include;
use bonsaidb_core::internal::request::query::{Aggregate, Branch, ParentLookup, Scopes};

use super::Side;
use super::begins_with;
use super::planner::{IDS_MAX, Planner, column, restrict};
use crate::context::Context;
use crate::query::bind::BoundQuery;
use crate::query::matches::Matches;
use crate::query::pinned::LAG_MAX;
use crate::query::rows::Wanted;
use crate::query::{Pinned, Prepared, Views};
use crate::sync::lock;
use crate::tables::continue_if;
use crate::views::ViewIndex;
use crate::{Result, user_code};

/// The most memory of an automatic index. Beyond it, each lookup reads the stored indexes.
const AUTOMATIC_BYTES_MAX: usize = 16 << 20;

static NO_VIEWS: Views = Views::new();

pub(super) struct Reference {
    pub field: Path,
    pub column: Column,
    pub views: Views,
    /// Whether its target is the parent that each lookup tests.
    pub is_to_parent: bool,
    automatic: Mutex<Automatic>,
}

enum Automatic {
    Unneeded,
    Unbuilt,
    /// The ids of targets, each with that of a referrer, sorted.
    Built(Vec<(DocumentId, DocumentId)>),
    TooLarge,
}

impl Reference {
    /// Finds and pins its indexes.
    pub fn open(
        context: &Context,
        views: &Views,
        pinned: &Pinned,
        (Side { all, parent, .. }, field): (&Side, &Path),
        is_in_transaction: bool,
    ) -> Result<Self> {
        let (column, collection) = (column(all, field)?, &all.query.collection);
        let with = |prefix: &[&[Segment]], may_lag: bool| {
            let mut found = views.clone();
            found.retain(|_, view| {
                begins_with(view, collection, prefix) && (may_lag || view.policy.is_eager())
            });
            Some(found).filter(|found| !found.is_empty())
        };
        // In a transaction, the writes in other scopes decide whether an index lags.
        let scope = all.query.scopes.as_deref();
        let parent = parent.as_ref().map(|parent| &parent.lookup);
        let is_to_parent = parent.is_some_and(|parent| parent.path == *field);
        let prefixes = scope
            .filter(|_| parent.is_none() || is_to_parent)
            .map_or_else(|| vec![Vec::new()], |scopes| prefixes(scopes, parent));
        let for_all = |find: &dyn Fn(&[&[Segment]]) -> Option<Views>| {
            let each = prefixes
                .iter()
                .map(|prefix| find(prefix))
                .collect::<Option<Vec<_>>>()?;
            Some(each.into_iter().flatten().collect_lite_map())
        };
        let direct = for_all(&|prefix| {
            if is_to_parent || prefix.contains(&column.path()) {
                return with(prefix, true);
            }
            with(
                &[prefix, &[column.path()]].concat(),
                scope.is_none() || !is_in_transaction,
            )
        });
        // Each lookup would pass the hidden referrers again.
        let direct = direct.filter(|_| parent.is_none() || is_to_parent);
        let mut is_direct = direct.is_some() || *field == [Segment::Id];
        if !is_direct && scope.is_none() {
            return Err(core::Error::invalid_request(format!(
                "the referrers in `{collection}` need an index that begins with `{}`, and has no \
                 condition and no further `each`: add `#[index(..)]`, or make it a foreign key",
                DisplayPath(field)
            ))
            .into());
        }
        let of_scope = || {
            scope.and_then(|_| {
                for_all(&|prefix| {
                    let fields = prefix
                        .iter()
                        .copied()
                        .filter(|path| *path != [Segment::Id])
                        .collect_vec();
                    if fields.is_empty() {
                        Some(Views::new())
                    } else {
                        with(&fields, false).or_else(|| with(&fields, true))
                    }
                })
            })
        };
        let (mut views, mut failure) = (direct.or_else(of_scope).unwrap_or_default(), None);
        views.retain(|_, view| {
            pinned
                .index(context, view)
                .map_err(|error| failure = Some(error))
                .is_ok()
        });
        if let Some(error) = failure.filter(|_| views.is_empty()) {
            return Err(error);
        }
        is_direct &=
            scope.is_some() || views.values().all(|view| is_current(context, pinned, view));
        let automatic = if is_direct {
            Automatic::Unneeded
        } else {
            Automatic::Unbuilt
        };
        Ok(Self {
            field: field.clone(),
            column,
            views,
            is_to_parent,
            automatic: automatic.into(),
        })
    }

    /// Describes its lookups, for an explanation.
    pub fn describe(&self, all: &BoundQuery) -> String {
        let (name, field) = (&all.query.collection, DisplayPath(&self.field));
        let means = match *lock(&self.automatic) {
            Automatic::Unneeded => return format!("look up `{name}` by {field}, with an index"),
            Automatic::Unbuilt | Automatic::Built(_) => "an automatic index",
            Automatic::TooLarge => "a scan each time",
        };
        let remedy = all
            .query
            .scopes
            .as_deref()
            .and_then(Scopes::only)
            .map(|scopes| format!(" for lack of one on {}, {field}", DisplayPath(&scopes.path)));
        format!(
            "look up `{name}` by {field}, with {means}{}",
            remedy.unwrap_or_default()
        )
    }

    /// Plans a query that has the condition of referring to `id`.
    pub fn plan(
        &self,
        planner: &Planner<'_>,
        mut bound: BoundQuery,
        id: &[u8],
    ) -> Result<Prepared> {
        let views = if bound.is_scoped() {
            planner.views
        } else {
            &NO_VIEWS
        };
        let (by_id, mut automatic) = (Planner { views, ..*planner }, lock(&self.automatic));
        if let Automatic::Unbuilt = *automatic {
            *automatic = self.build(&by_id, &bound)?;
        }
        let ids = match &*automatic {
            Automatic::Built(pairs) => {
                let rest = &pairs[pairs.partition_point(|pair| *pair.0 < *id)..];
                let own = &rest[..rest.partition_point(|pair| *pair.0 == *id)];
                (own.len() <= IDS_MAX).then(|| own.iter().map(|pair| pair.1.to_vec()).collect_vec())
            }
            _ => None,
        };
        drop(automatic);
        let Some(ids) = ids else {
            return planner.choose(bound);
        };
        let own_id = column(&bound, &[Segment::Id])?;
        restrict(&mut bound, &own_id, ids)?;
        by_id.choose(bound)
    }

    fn build(&self, planner: &Planner<'_>, lookup: &BoundQuery) -> Result<Automatic> {
        let mut path = self.field.clone();
        path.extend((!self.column.is_key()).then_some(Segment::Each));
        let keys = [user_code::call("the query", || {
            lookup.evaluator.group_key(&path)
        })?];
        let wanted = Wanted {
            keys: &keys,
            ..Wanted::default()
        };
        // As a count, it needs no order.
        let query = planner.joins.side(&lookup.query.collection)?.query();
        let all = planner.choose(planner.bind(query, Some(&Aggregate::Count.into()))?)?;
        let overlay = all.own_writes(planner.context)?;
        let execution = all.execution(planner.context, &overlay)?;

        let (mut matches, mut pairs, mut bytes) =
            (Matches::open(&execution, wanted)?, Vec::new(), 0);
        matches.visit(&execution, wanted, u64::MAX, &mut |id, row| {
            for target in Include::ids(&keys[0], &row.keys[0]) {
                bytes += 2 * size_of::<DocumentId>() + target.len() + id.len();
                if bytes <= AUTOMATIC_BYTES_MAX {
                    pairs.push((target, id.try_into()?));
                }
            }
            Ok(continue_if(bytes <= AUTOMATIC_BYTES_MAX))
        })?;
        planner.joins.spend(&matches.reader.counters)?;
        pairs.sort_unstable_by(|one, other| one.0[..].cmp(&other.0[..]));
        Ok(if bytes <= AUTOMATIC_BYTES_MAX {
            Automatic::Built(pairs)
        } else {
            Automatic::TooLarge
        })
    }
}

/// Returns the fields of each branch.
fn prefixes<'a>(scopes: &'a Scopes, parent: Option<&'a ParentLookup>) -> Vec<Vec<&'a [Segment]>> {
    fn paths(branch: &Branch) -> impl Iterator<Item = &[Segment]> {
        branch.iter().map(|test| &test.path[..])
    }
    let by_parent = parent.into_iter().flat_map(|parent| {
        parent.branches.iter().map(|branch| {
            [&parent.path[..]]
                .into_iter()
                .chain(paths(branch))
                .collect_vec()
        })
    });
    scopes
        .branches
        .iter()
        .map(|branch| paths(branch).collect_vec())
        .chain(by_parent)
        .collect_vec()
}

/// Whether an index lacks so few documents that each lookup can read them.
fn is_current(context: &Context, pinned: &Pinned, view: &Arc<ViewIndex>) -> bool {
    pinned.index(context, view).is_ok_and(|index| {
        let mut lacking = BTreeSet::new();
        let listed = view.list_unindexed(context, &index.snapshot, &|_| Ok(true), &mut lacking);
        listed.is_ok() && lacking.len() + index.changed.len() <= LAG_MAX
    })
}
