//! The hook that runs when a Raft follower applies a log entry. It records the changed documents in unreplicated
//! tables, so that this node's own indexes can catch up.
//!
//! Documents and eager views arrive as rows. Each node derives its own change logs, and the auxiliary rows of its
//! indexes.

use std::collections::BTreeMap;

use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::expr::evaluate::ChangedFields;
use bonsaidb_store::{self as store, Entry, Plan, Read, Scope, TableId};

use crate::catalog::index_kinds::KINDS;
use crate::documents::change_log::{Before, ChangeList, LoggedChange};
use crate::documents::{fill, natural_ids, replaced, type_rows};
use crate::tables::{ABSENT, META_TABLE, change_log_table, collection_of};

/// Whether an entry changes the recorded types of a collection, or the state of its fill.
pub fn changes_types(plan: &Plan<'_>, entry: &Entry) -> bool {
    let prefixes = [
        type_rows::KEY_PREFIX,
        fill::KEY_PREFIX,
        natural_ids::KEY_PREFIX,
    ];
    let mut is_found = false;
    entry.visit(|table, key, _| {
        is_found |= prefixes.iter().any(|one| key.starts_with(one.as_bytes()))
            && plan.find_table(META_TABLE, Scope::Replicated) == Some(table);
    });
    is_found
}

/// Adds the node-local rows to an entry from another leader.
pub fn apply_remote_entry(plan: &mut Plan<'_>, entry: &Entry) -> Result<(), store::Error> {
    let mut changed = BTreeMap::<TableId, Vec<DocumentId>>::new();
    entry.visit(|table, key, _| {
        let ids = changed.entry(table).or_default();
        ids.extend(DocumentId::try_from(key).ok()); // A key that is no valid id belongs to another table.
    });
    let tables = plan.tables().filter_map(|(name, table)| {
        let ids = changed.get(&table)?;
        let collection = collection_of(name)?;
        let change_log = plan.find_table(&change_log_table(&collection), Scope::Node)?;
        let replaced = plan.find_table(&replaced::table_name(&collection), Scope::Node);
        Some((table, change_log, replaced, ids))
    });
    for (documents, change_log, replaced, ids) in tables.collect::<Vec<_>>() {
        let mut list = ChangeList::default();
        for id in ids {
            let stored = replaced.and_then(|_| plan.get(documents, id).ok());
            let change = match &stored {
                Some(stored) => LoggedChange::new(id, stored.as_deref(), ChangedFields::ALL),
                None => LoggedChange {
                    id,
                    before: Before::Short, // Its row is unknown.
                    fields: ChangedFields::ALL,
                },
            };
            list.push(change, stored.as_ref().and_then(Option::as_deref));
        }
        list.append_to(plan, change_log, replaced.unwrap_or(ABSENT));
    }
    let written = changed.into_keys().collect::<Vec<_>>();
    KINDS
        .iter()
        .try_for_each(|kind| kind.apply_remote_entry(plan, entry, &written))
}
