//! The plug-in that registers map/reduce views as one of the engine's index types. It creates, opens and lists their
//! tables, and on followers invalidates the stored aggregates of replicated entries.

use std::sync::Arc;

use bonsaidb_collections::{IteratorExt, LiteMap};
use bonsaidb_core::schema::{CollectionName, Schematic};
use bonsaidb_store::{Scope, Snapshot};

use crate::Result;
use crate::catalog::description::{Description, view_row};
use crate::context::Context;
use crate::index::{Index, IndexKind, StoredIndex, TableUpdate};
use crate::tables::ABSENT;
use crate::views::index::Tables;
use crate::views::table_setup::{self, ViewDefinition};
use crate::views::{EAGER_VIEWS_TABLE, LAZY_VIEWS_TABLE, State, ViewIndex, stored_views};

/// Map/reduce views, including those that `#[index]` declares.
pub struct MapReduce;

impl IndexKind for MapReduce {
    fn packs_table(&self, name: &str) -> bool {
        table_setup::is_view_table(name)
    }

    fn follows_changes(&self, schematic: &Schematic, collection: &CollectionName) -> bool {
        let mut views = schematic.views_in_collection(collection);
        views.any(|view| !view.update_policy().is_eager())
    }

    fn table_update(&self, schematic: Option<&Schematic>) -> TableUpdate {
        let wanted = schematic.map_or_else(Vec::new, ViewDefinition::all);
        Box::new(move |plan, scope| table_setup::update(plan, &wanted, scope))
    }

    fn open(&self, context: &Context, snapshot: &Snapshot) -> Result<Vec<Arc<dyn Index>>> {
        let (schematic, mut views) = (&context.schematic, LiteMap::new_vec());
        for view in schematic.views() {
            let name = view.view_name();
            let Some(collection) = context.collections.get(&name.collection) else {
                continue; // Its collection is not part of the schema.
            };
            let policy = view.update_policy();
            let states = if policy.is_eager() {
                snapshot.find_table(EAGER_VIEWS_TABLE, Scope::Replicated)
            } else {
                snapshot.find_table(LAZY_VIEWS_TABLE, Scope::Node)
            };
            let (states, key) = (states.unwrap_or(ABSENT), State::key(&name));
            let state = State::read(snapshot, states, &key)?;
            // The marks tell it without a page of documents.
            let is_unwritten = || {
                let types = collection.recorded_types(snapshot);
                types.is_ok_and(|types| types.held().next().is_none())
            };
            let is_new = state
                .as_ref()
                .is_some_and(|state| state.cursor.is_at_start() || is_unwritten());
            let expiry = schematic.expiry_index(&name.collection);
            let derives_keys = state.as_ref().is_some_and(|state| state.derives_keys);
            let tables = match state {
                Some(state)
                    if state.version == view.version()
                        && state.policy == policy
                        && (expiry.is_none() || !derives_keys)
                        && Description::of_view(view, schematic).matches_stored(
                            snapshot,
                            states,
                            &view_row(&key),
                        )? =>
                {
                    Tables::find(snapshot, &name, &state)
                }
                _ => None,
            };
            let mut index = ViewIndex::new(view, snapshot, states, collection, tables, is_new);
            (index.has_expiry, index.derives_keys) = (expiry.is_some(), derives_keys);
            if expiry.is_some_and(|expiry| expiry.view_name() == name) {
                collection
                    .expiry
                    .get_or_init(|| Arc::new(index.as_expiry_index(context, snapshot)));
            }
            views.insert(name, Arc::new(index) as _);
        }
        Ok(views.values().cloned().collect_vec())
    }

    fn stored(&self, snapshot: &Snapshot) -> Result<Vec<Box<dyn StoredIndex>>> {
        let views = stored_views(snapshot)?.into_iter();
        Ok(views.map(|view| Box::new(view) as _).collect_vec())
    }

    /// Marks the replicated entries of eager views as dirty in this node's reduce trees.
    #[cfg(feature = "replication")]
    fn apply_remote_entry(
        &self,
        plan: &mut bonsaidb_store::Plan<'_>,
        entry: &bonsaidb_store::Entry,
        written: &[bonsaidb_store::TableId],
    ) -> Result<(), bonsaidb_store::Error> {
        use table_setup::TableRole::{DirtyLog, Entries};
        let tables = plan.tables().filter(|(_, table)| written.contains(table));
        let pairs = tables.filter_map(|(name, entries)| {
            let dirty_log = [DirtyLog.prefix(), name.strip_prefix(Entries.prefix())?].concat();
            Some((entries, plan.find_table(&dirty_log, Scope::Node)?))
        });
        for (entries, dirty_log) in pairs.collect::<Vec<_>>() {
            if plan
                .get_guarded(dirty_log, &super::reduce_tree::TRACKING_MARK)?
                .is_some()
            {
                entry.visit(|table, key, _| {
                    if table == entries {
                        plan.append(dirty_log, key, Vec::new());
                    }
                });
            }
        }
        Ok(())
    }
}
