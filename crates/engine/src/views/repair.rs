//! The repair of a view after a page of its tables was found damaged.
//!
//! The entries of an eager view are a function of the documents, so the page is computed again, and nothing else changes.
//! Those of a lazy view depend on revisions that are gone, so it restarts in empty tables.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

use bonsaidb_store::{DamagedPage, Read, Scope, Snapshot, TableId};

use crate::catalog::description::{Description, view_row};
use crate::context::Context;
use crate::index::{Batch, IndexPosition};
use crate::tables::{ABSENT, drop_tables};
use crate::views::index::Tables;
use crate::views::mapping::map_all;
use crate::views::snapshot::UNCACHED;
use crate::views::table_setup::is_table_of;
use crate::views::{State, ViewIndex, emitted, reduce, skipped};
use crate::{Error, Result};

impl ViewIndex {
    /// See [`Index::repair`](crate::index::Index::repair).
    pub(super) fn repair_page(
        &self,
        context: &Context,
        page: &mut DamagedPage,
    ) -> Result<Vec<TableId>> {
        let _flight = self.updates.begin();
        let Ok(tables) = self.tables() else {
            return Ok(Vec::new());
        };
        let touches = |tables: &[TableId]| tables.iter().any(|table| page.touches(*table));
        let changes = context.collection(&self.name.collection)?.changes;
        let (is_eager, mut replicated) = (self.policy.is_eager(), tables.built().to_vec());
        replicated.extend(Some(tables.rivals).filter(|rivals| *rivals != ABSENT));
        let is_touched = touches(&tables.all()) || touches(&replicated);
        if !is_touched && (is_eager || !touches(&[self.states, changes])) {
            return Ok(Vec::new());
        }
        tracing::warn!(
            db.namespace = context.name,
            view = %self.name,
            "a page of the index is damaged: rebuilding it"
        );
        if !is_eager {
            return self.restart(context).map(|()| Vec::new());
        }
        if touches(&[tables.reduce_tree, tables.dirty_log]) {
            reduce::maintainer(self, context)?.abandon(&context.store)?;
        }
        if touches(&replicated) {
            self.refill(context, &context.store.snapshot()?, page)?;
        }
        Ok(replicated)
    }

    /// Replaces the tables and the state of a lazy view, without reading any of them.
    fn restart(&self, context: &Context) -> Result<()> {
        let view = context.schematic.view_by_name(&self.name)?;
        let (version, description) = (
            view.version(),
            Description::of_view(view, &context.schematic).encode()?,
        );
        self.current_before.store(UNCACHED, Ordering::SeqCst);
        let tables = context.store.derive(|plan| {
            plan.use_reserve();
            let cursor = IndexPosition::restart(plan.index());
            let state = State {
                version,
                policy: self.policy,
                generation: 0,
                cursor,
                derives_keys: self.derives_keys,
                read_until: plan.index(),
            };
            drop_tables(plan, Scope::Node, &|name, _| is_table_of(&self.name, name))?;
            plan.put(self.states, self.state_key.clone(), state.encode());
            plan.put(self.states, view_row(&self.state_key), description.clone());
            Tables::create(plan, &self.name, &state)
        })?;
        self.pinned.release_before(u64::MAX);
        self.swap_tables(tables, || Ok(()))
    }

    /// Maps all documents, and gives the page its rows. Fails unless they fit the rest of the index.
    fn refill(&self, context: &Context, snapshot: &Snapshot, page: &mut DamagedPage) -> Result<()> {
        let (tables, collection) = (self.tables()?, context.collection(&self.name.collection)?);
        if self
            .state(snapshot)?
            .is_none_or(|state| state.cursor.scan_from.is_some())
        {
            return Err(self.damaged_entry());
        }
        let mut cursor = IndexPosition::restart(snapshot.index());
        let mut lost_keys = BTreeSet::new();
        while cursor.scan_from.is_some() {
            let batch = Batch::read(snapshot, collection, cursor)?;
            for (id, emissions) in map_all(self, context, &batch.documents)? {
                let keys = emitted::row(&emissions, self.derives_keys);
                match snapshot.get(tables.emitted, &id).map_err(Error::from) {
                    // This program reads or maps the document in another way than the one that indexed it.
                    Ok(stored) if stored != keys => return Err(self.damaged_entry()),
                    Err(error) if !error.is_damaged_page() => return Err(error),
                    _ => {}
                }
                if let Some(keys) = keys {
                    page.put(tables.emitted, &id, keys);
                }
                for mappings in emissions.entries() {
                    let entry = self.layout.encode(mappings, self.compression);
                    if self.derives_keys
                        && matches!(snapshot.get(tables.entries, &entry.key), Ok(None))
                    {
                        return Err(self.damaged_entry());
                    }
                    // The documents do not tell which of those with one unique key is its holder.
                    if tables.rivals != ABSENT {
                        let is_shared = match snapshot.get(tables.entries, &entry.key) {
                            Ok(held) => held
                                .and_then(|held| self.layout.source(&entry.key, &held))
                                .is_some_and(|holder| holder.id != id),
                            Err(_) => !lost_keys.insert(entry.key.clone()),
                        };
                        if is_shared {
                            return Err(self.damaged_entry());
                        }
                    }
                    page.put(tables.entries, &entry.key, entry.value);
                }
                if let Some(unreadable) = emissions.unreadable() {
                    let mut row = Vec::new();
                    skipped::push(unreadable, &mut row);
                    page.put(tables.skipped, &id, row);
                }
            }
            cursor = batch.next;
        }
        Ok(())
    }
}
