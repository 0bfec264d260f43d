//! The registration of full-text indexes as a kind of index, and the setup of their tables.

use std::sync::Arc;

use bonsaidb_core::internal::catalog::search::SearchDefinition;
use bonsaidb_core::schema::{CollectionName, Schematic};
use bonsaidb_store::{Plan, Scope, Snapshot};

use super::index::SearchIndex;
use super::manifest::{Identity, main_table, segment_number};
use super::stored::StoredSearch;
use crate::Result;
use crate::context::Context;
use crate::index::{Index, IndexKind, StoredIndex, TableUpdate};
use crate::tables::{SEARCH_PREFIX, drop_tables, stored_collections};

/// The indexes that `#[search]` declares.
pub struct FullText;

impl IndexKind for FullText {
    fn follows_changes(&self, schematic: &Schematic, collection: &CollectionName) -> bool {
        schematic.search_definition(collection).is_some()
    }

    fn table_update(&self, schematic: Option<&Schematic>) -> TableUpdate {
        let wanted = schematic.into_iter().flat_map(definitions);
        let wanted = wanted
            .map(|(collection, definition)| (main_table(collection), definition.clone()))
            .collect::<Vec<_>>();
        Box::new(move |plan, scope| match scope {
            Scope::Node => update_tables(plan, &wanted),
            Scope::Replicated => Ok(()),
        })
    }

    fn open(&self, context: &Context, snapshot: &Snapshot) -> Result<Vec<Arc<dyn Index>>> {
        let open = |(collection, definition)| {
            Ok(Arc::new(SearchIndex::open(
                context, snapshot, collection, definition,
            )?) as _)
        };
        definitions(&context.schematic).map(open).collect()
    }

    fn stored(&self, snapshot: &Snapshot) -> Result<Vec<Box<dyn StoredIndex>>> {
        let stored = stored_collections(snapshot)
            .filter_map(|(collection, _)| StoredSearch::find(snapshot, &collection));
        Ok(stored.map(|index| Box::new(index) as _).collect())
    }
}

fn definitions(
    schematic: &Schematic,
) -> impl Iterator<Item = (&CollectionName, &SearchDefinition)> {
    schematic
        .collections()
        .filter_map(|name| Some((name, schematic.search_definition(name)?)))
}

/// Keeps the indexes whose identity is unchanged, drops all others, and creates the missing ones.
fn update_tables(plan: &mut Plan<'_>, wanted: &[(String, SearchDefinition)]) -> Result<()> {
    let (mut kept, mut missing) = (Vec::new(), Vec::new());
    for (name, definition) in wanted {
        let identity = Identity::of(definition)?;
        match plan.find_table(name, Scope::Node) {
            Some(table) if identity.matches(plan, table)? => kept.push(name),
            _ => missing.push((name, identity)),
        }
    }
    drop_tables(plan, Scope::Node, &|name, _| {
        name.starts_with(SEARCH_PREFIX)
            && kept
                .iter()
                .all(|main| *main != name && segment_number(main, name).is_none())
    })?;
    for (name, identity) in missing {
        let table = plan.table(name, Scope::Node)?;
        identity.initialize(plan, table)?;
    }
    Ok(())
}
