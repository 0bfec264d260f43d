//! The hook that runs when a Raft follower applies a log entry. It records the changed documents in unreplicated
//! tables, so that this node's own indexes can catch up.
//!
//! Documents and eager views arrive as rows. Each node derives its own change logs, and the auxiliary rows of its
//! indexes.

use std::collections::BTreeMap;

use bonsaidb_core::document::DocumentId;
use bonsaidb_store::{self as store, Entry, Plan, Scope, TableId};

use super::kinds::KINDS;
use crate::documents::changes::ChangeList;
use crate::tables::{change_log_table, collection_of};

/// Adds the node-local rows to an entry from another leader.
pub fn apply_remote_entry(plan: &mut Plan<'_>, entry: &Entry) -> Result<(), store::Error> {
    let mut changed = BTreeMap::<TableId, Vec<DocumentId>>::new();
    entry.visit(|table, key, _| {
        let ids = changed.entry(table).or_default();
        ids.extend(DocumentId::try_from(key).ok()); // A key that is no valid id belongs to another table.
    });
    let tables = plan.tables().filter_map(|(name, table)| {
        let ids = changed.get(&table)?;
        let change_log = plan.find_table(&change_log_table(&collection_of(name)?), Scope::Node)?;
        Some((change_log, ids))
    });
    for (change_log, ids) in tables.collect::<Vec<_>>() {
        let mut list = ChangeList::default();
        for id in ids {
            list.push(id);
        }
        list.append_to(plan, change_log);
    }
    let written = changed.into_keys().collect::<Vec<_>>();
    KINDS
        .iter()
        .try_for_each(|kind| kind.apply_remote_entry(plan, entry, &written))
}
