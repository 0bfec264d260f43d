//! The registry of index types, such as map/reduce views, and the listing, migration and dropping of indexes across all
//! types.

#[cfg(test)]
mod tests;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::schema::Schematic;
use bonsaidb_store::{Plan, Scope, Snapshot};

use crate::Result;
use crate::index::{IndexKind, StoredIndex, TableUpdate};
use crate::search::FullText;
use crate::views::MapReduce;

/// All kinds of index in this build. With a line here, a kind is migrated, built, trimmed, replicated, verified and repaired.
///
/// That does not make it usable. It also needs a declaration in the schema, a clause in `Query`, an access path in the planner, and a
/// merge of its results across shards. Full-text search shows each of them.
pub(crate) const KINDS: &[&dyn IndexKind] = &[
    &MapReduce,
    &FullText,
    #[cfg(test)]
    &tests::Words,
];

/// Returns whether a table holds index entries that the store should prefix-compress.
pub fn is_packed_table(name: &str) -> bool {
    name == crate::kv::EXPIRATIONS_TABLE || KINDS.iter().any(|kind| kind.packs_table(name))
}

/// Lists the indexes in a snapshot.
pub fn stored_indexes(snapshot: &Snapshot) -> Result<Vec<Box<dyn StoredIndex>>> {
    let mut indexes = Vec::new();
    for kind in KINDS {
        indexes.extend(kind.stored(snapshot)?);
    }
    Ok(indexes)
}

/// Plans to drop the index tables of one scope. The next opening rebuilds the indexes.
pub fn drop_indexes(plan: &mut Plan<'_>, scope: Scope) -> Result<()> {
    table_update(None)(plan, scope)
}

pub(super) fn table_update(schematic: Option<&Schematic>) -> TableUpdate {
    let update = |kind: &&dyn IndexKind| kind.table_update(schematic);
    let updates = KINDS.iter().map(update).collect_vec();
    Box::new(move |plan, scope| updates.iter().try_for_each(|update| update(plan, scope)))
}
