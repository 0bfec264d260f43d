//! Full-text indexes in a build without the feature `search`. It drops them, because they would miss its writes.

use std::sync::Arc;

use bonsaidb_core::schema::{CollectionName, Schematic};
use bonsaidb_store::Snapshot;

use crate::Result;
use crate::context::Context;
use crate::index::{Index, IndexKind, StoredIndex, TableUpdate};
use crate::tables::{SEARCH_PREFIX, drop_tables};

/// The indexes that `#[search]` declares.
pub struct FullText;

impl IndexKind for FullText {
    fn follows_changes(&self, _: &Schematic, _: &CollectionName) -> bool {
        false
    }

    fn table_update(&self, _: Option<&Schematic>) -> TableUpdate {
        Box::new(|plan, scope| drop_tables(plan, scope, &|name, _| name.starts_with(SEARCH_PREFIX)))
    }

    fn open(&self, _: &Context, _: &Snapshot) -> Result<Vec<Arc<dyn Index>>> {
        Ok(Vec::new())
    }

    fn stored(&self, _: &Snapshot) -> Result<Vec<Box<dyn StoredIndex>>> {
        Ok(Vec::new())
    }
}
