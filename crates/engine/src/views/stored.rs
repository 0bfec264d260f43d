//! Views as they are stored, for readers without their schema.

use std::ops::{Bound, ControlFlow};

use bonsaidb_core::connection::Sort;
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::schema::ViewName;
use bonsaidb_core::schema::view::ViewUpdatePolicy;
use bonsaidb_core::schema::view::map::Serialized;
use bonsaidb_store::{Direction, Read, Scope, Snapshot};

use crate::Error;
use crate::description::{Description, view_row};
use crate::documents::{changes, changes_name, table_name};
use crate::views::entry::Layout;
use crate::views::index::Tables;
use crate::views::layout::Kind;
use crate::views::{LAZY_VIEWS_TABLE, STRICT_VIEWS_TABLE, State, revisions};

/// A view that has an index.
pub struct StoredView {
    pub name: ViewName,
    pub state: State,
    pub description: Option<Description>,
}

/// How many documents were stored or changed that the index of a view does not have, up to `limit`.
pub fn behind(
    view: &ViewName,
    state: &State,
    snapshot: &Snapshot,
    limit: u64,
) -> Result<u64, Error> {
    let collection = &view.collection;
    let mut behind = 0;
    let mut add_one = || {
        behind += 1;
        if behind < limit {
            ControlFlow::Continue(())
        } else {
            ControlFlow::Break(())
        }
    };
    if let Some(from) = &state.scan_from
        && let Some(documents) = snapshot.find_table(&table_name(collection), Scope::Replicated)
    {
        let rest = (Bound::Included(&from[..]), Bound::Unbounded);
        let mut rows = snapshot.range(documents, rest, Direction::Ascending)?;
        rows.visit_all(|_, _| Ok::<_, Error>(add_one()))?;
    }
    // Transactions themselves write the others.
    if state.policy == ViewUpdatePolicy::Lazy
        && let Some(changed) = snapshot.find_table(&changes_name(collection), Scope::Node)
    {
        changes::visit(snapshot, changed, state.next_change, |_, id| {
            let is_counted = state.scan_from.as_ref().is_some_and(|from| id >= &from[..]);
            Ok(if is_counted {
                ControlFlow::Continue(())
            } else {
                add_one()
            })
        })?;
    }
    Ok(behind.min(limit))
}

/// All views that have an index, in the order of their names.
pub fn stored_views(snapshot: &Snapshot) -> Result<Vec<StoredView>, Error> {
    let mut views = Vec::new();
    for (table, scope) in [
        (STRICT_VIEWS_TABLE, Scope::Replicated),
        (LAZY_VIEWS_TABLE, Scope::Node),
    ] {
        let Some(states) = snapshot.find_table(table, scope) else {
            continue;
        };
        let all = (Bound::Unbounded, Bound::Unbounded);
        for row in snapshot.range(states, all, Direction::Ascending)? {
            let (key, _) = row?;
            let name = std::str::from_utf8(&key).ok();
            // The other rows are descriptions.
            let Some(name) = name.and_then(|name| name.parse::<ViewName>().ok()) else {
                continue;
            };
            if let Some(state) = State::read(snapshot, states, &key)? {
                views.push(StoredView {
                    name,
                    state,
                    description: Description::read(snapshot, states, &view_row(&key))?,
                });
            }
        }
    }
    crate::sort::sort_by(&mut views, |a, b| a.name.cmp(&b.name));
    Ok(views)
}

impl StoredView {
    pub(super) const fn layout(&self) -> Layout {
        match self.state.policy {
            ViewUpdatePolicy::Unique => Layout::Unique,
            _ => Layout::Shared,
        }
    }

    /// The approximate size of all tables of the index.
    pub fn bytes(&self, snapshot: &Snapshot) -> Result<u64, Error> {
        let tables = Tables::find(snapshot, &self.name, &self.state)
            .into_iter()
            .flat_map(Tables::all);
        tables
            .filter(|table| snapshot.has_table(*table))
            .map(|table| Ok(snapshot.table_bytes(table)?))
            .sum()
    }

    /// The mappings of at most `limit` entries in the order of their keys, from a key and a document on.
    pub fn mappings(
        &self,
        snapshot: &Snapshot,
        from: Bound<(&[u8], &DocumentId)>,
        limit: usize,
    ) -> Result<Vec<Serialized>, Error> {
        let layout = self.layout();
        let name = Kind::Entries.name(&self.name, &self.state);
        let Some(entries) = snapshot.find_table(&name, Kind::Entries.scope(&self.state)) else {
            return Ok(Vec::new());
        };
        let from = from.map(|(key, document)| layout.entry_key(key, document));
        let range = (from.as_ref().map(Vec::as_slice), Bound::Unbounded);
        let documents = snapshot.find_table(&table_name(&self.name.collection), Scope::Replicated);
        let mut mappings = Vec::new();
        for row in snapshot
            .range(entries, range, Direction::Ascending)?
            .take(limit)
        {
            let (key, value) = row?;
            let _ = layout.decode(
                &self.name,
                (&key, &value),
                Sort::Ascending,
                |mut mapping| {
                    if let Some(documents) = documents {
                        revisions::fill(snapshot, documents, &mut mapping.source)?;
                    }
                    mappings.push(mapping);
                    Ok(ControlFlow::Continue(()))
                },
            )?;
        }
        Ok(mappings)
    }
}
