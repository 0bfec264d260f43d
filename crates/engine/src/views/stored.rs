//! Read access to a view's on-disk index without the application's Rust types, for inspection tools and the integrity
//! check.

use std::ops::{Bound, ControlFlow};

use bonsaidb_collections::sort_by;
use bonsaidb_core::connection::Sort;
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::schema::view::map::Serialized;
use bonsaidb_core::schema::{Schematic, ViewName};
use bonsaidb_store::{Direction, Read, Scope, Snapshot};

use crate::Result;
use crate::catalog::description::{Description, format_ids, view_row};
use crate::documents::Packing;
use crate::index::StoredIndex;
use crate::tables::{scan, table_name};
use crate::views::entry::Layout;
use crate::views::index::Tables;
use crate::views::table_setup::TableRole;
use crate::views::verify::Difference;
use crate::views::{EAGER_VIEWS_TABLE, LAZY_VIEWS_TABLE, State, revisions};

/// A view that has an index.
pub struct StoredView {
    /// The name.
    pub name: ViewName,
    /// The version, policy and cursor.
    pub state: State,
    /// The key type and value format, unless its row is lost.
    pub description: Option<Description>,
}

/// All views that have an index, in the order of their names.
pub fn stored_views(snapshot: &Snapshot) -> Result<Vec<StoredView>> {
    let mut views = Vec::new();
    for (table, scope) in [
        (EAGER_VIEWS_TABLE, Scope::Replicated),
        (LAZY_VIEWS_TABLE, Scope::Node),
    ] {
        let Some(states) = snapshot.find_table(table, scope) else {
            continue;
        };
        for row in scan(snapshot, states)? {
            let (key, _) = row?;
            // The other rows are descriptions.
            let name = std::str::from_utf8(&key)
                .ok()
                .filter(|key| !key.contains('/'));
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
    sort_by(&mut views, |a, b| a.name.cmp(&b.name));
    Ok(views)
}

impl StoredView {
    pub(super) const fn layout(&self) -> Layout {
        Layout::of(self.state.policy)
    }

    /// Whether it is built, and no two documents have one unique key.
    pub fn is_complete(&self, snapshot: &Snapshot) -> Result<bool> {
        let name = TableRole::Rivals.name(&self.name, &self.state);
        let rivals = snapshot.find_table(&name, Scope::Replicated);
        let has_rivals = rivals.map_or(Ok(false), |rivals| {
            crate::tables::has_rows(snapshot, rivals)
        })?;
        Ok(self.state.cursor.scan_from.is_none() && !has_rivals)
    }

    /// The mappings of at most `limit` entries in the order of their keys, from a key and a document on.
    pub fn mappings(
        &self,
        snapshot: &Snapshot,
        from: Bound<(&[u8], &DocumentId)>,
        limit: usize,
    ) -> Result<Vec<Serialized>> {
        let layout = self.layout();
        let name = TableRole::Entries.name(&self.name, &self.state);
        let Some(entries) = snapshot.find_table(&name, TableRole::Entries.scope(&self.state))
        else {
            return Ok(Vec::new());
        };
        let from = from.map(|(key, document)| layout.entry_key(key, document));
        let range = (from.as_ref().map(Vec::as_slice), Bound::Unbounded);
        let documents = snapshot.find_table(&table_name(&self.name.collection), Scope::Replicated);
        let (packing, mut mappings) = (
            Packing::for_reading(snapshot, &self.name.collection),
            Vec::new(),
        );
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
                        revisions::fill(snapshot, documents, &packing, &mut mapping.source)?;
                    }
                    mappings.push(mapping);
                    Ok(ControlFlow::Continue(()))
                },
            )?;
        }
        Ok(mappings)
    }
}

impl StoredIndex for StoredView {
    fn skipped(
        &self,
        snapshot: &Snapshot,
    ) -> Result<Vec<(bonsaidb_core::document::Header, String)>> {
        self.list_skipped(snapshot)
    }

    fn name(&self) -> &ViewName {
        &self.name
    }

    fn bytes(&self, snapshot: &Snapshot) -> Result<u64> {
        let tables = Tables::find(snapshot, &self.name, &self.state)
            .into_iter()
            .flat_map(Tables::all);
        tables
            .filter(|table| snapshot.has_table(*table))
            .map(|table| Ok(snapshot.table_bytes(table)?))
            .sum()
    }

    fn documents_behind(&self, snapshot: &Snapshot, limit: u64) -> Result<u64> {
        let State { cursor, policy, .. } = &self.state;
        cursor.documents_behind(snapshot, &self.name.collection, !policy.is_eager(), limit)
    }

    fn verify(
        &self,
        snapshot: &Snapshot,
        schematic: Option<&Schematic>,
        progress: &mut dyn FnMut(u64),
        problems: &mut Vec<String>,
    ) -> Result<()> {
        let found = self.differences(snapshot, schematic, progress)?;
        let collection = &self.name.collection;
        for (difference, (count, first)) in found.documents {
            let id = format_ids(snapshot, collection, &first, count);
            let what = match difference {
                Difference::Unreadable => {
                    format!("the emitted keys of document {id} cannot be read")
                }
                Difference::Unlisted => format!("document {id} is left out, and not listed"),
                Difference::Missing => format!("entries of document {id} are missing"),
                Difference::Surplus => format!("there are entries that document {id} did not emit"),
                Difference::Outdated => {
                    format!("entries of document {id} are of a former revision")
                }
                Difference::Deleted => {
                    format!("there are entries of document {id}, which is deleted")
                }
                Difference::MapMismatch => {
                    format!("the map function emits something else for document {id}")
                }
            };
            problems.push(format!(
                "{what}: with another `version` the view is rebuilt"
            ));
        }
        if found.reduce_tree {
            let detail = "its partial reductions are not those of its entries: with another \
                          `version` of the view they are rebuilt";
            problems.push(detail.to_owned());
        }
        for (header, _) in self.skipped(snapshot)? {
            if schematic.is_some_and(|schematic| self.can_index(snapshot, schematic, &header.id)) {
                continue;
            }
            let id = format_ids(snapshot, collection, &header.id, 1);
            problems.push(format!(
                "document {id} cannot be read, and is left out; `unreadable_documents` has the \
                 reason"
            ));
        }
        Ok(())
    }
}
