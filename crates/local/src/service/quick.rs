//! The choice of the requests that are quick enough to be checked and planned in an async caller's own task.

use bonsaidb_core::internal::request::write::Write;
use bonsaidb_core::internal::request::write::reads::ClosureRead;
use bonsaidb_core::transaction::{Command, Operation};

use crate::Database;

/// The most operations, ids or topics in such a request.
pub(super) const INLINE_ITEMS_MAX: usize = 16;
/// The limit on its document bytes. The validation of a longer document calls `map` functions.
const INLINE_BYTES_MAX: usize = 64 << 10;
/// The most documents that it reads for a closure.
const INLINE_READS_MAX: usize = 4 * INLINE_ITEMS_MAX;

/// Whether planning a write is short, and calls no `map` function.
pub(super) fn is_quick_to_plan(database: &Database, write: &Write) -> bool {
    let keys = write.keys.as_ref();
    let collections = write.operations.iter().map(|one| &one.collection);
    is_small(&write.operations)
        && write.view_deletion.is_none()
        && keys.is_none_or(|keys| keys.names().count() <= INLINE_ITEMS_MAX)
        && write.referrers().is_none()
        && write.collections_of_options().count() <= INLINE_ITEMS_MAX
        && is_ready(database)
        && !collections
            .chain(write.collections_of_options())
            .any(|name| database.state.writer.has_side_effects(name))
}

/// Whether the read of a closure is short.
pub(super) fn is_quick_to_read(database: &Database, read: &ClosureRead) -> bool {
    !read.is_query() && read.count_items() <= INLINE_READS_MAX && is_ready(database)
}

fn is_ready(database: &Database) -> bool {
    let engine = &database.state.engine;
    !engine.store.submit_would_block() && engine.writer.are_rules_ready()
}

pub(super) fn is_small(operations: &[Operation]) -> bool {
    let contents = operations.iter().map(|operation| match &operation.command {
        Command::Insert { contents, .. }
        | Command::Update { contents, .. }
        | Command::Overwrite { contents, .. }
        | Command::Save { contents, .. } => contents.len(),
        Command::Upsert(upsert) => upsert.contents.len(),
        Command::Delete { .. } | Command::Check { .. } => 0,
        // The sizes of its documents are unknown.
        Command::Modify(_) => INLINE_BYTES_MAX,
    });
    operations.len() <= INLINE_ITEMS_MAX && contents.sum::<usize>() < INLINE_BYTES_MAX
}

#[cfg(test)]
mod tests {
    use bonsaidb_core::schema::{CollectionName, Qualified};

    use super::*;

    /// Regression: a large document delayed the small writes of all other tasks.
    #[test]
    fn transactions_with_large_documents_are_not_small() {
        let insert = |bytes| Operation::insert(CollectionName::private("a"), None, vec![0; bytes]);
        assert!(is_small(&[insert(10), insert(1_000)]));
        assert!(!is_small(&[insert(INLINE_BYTES_MAX)]));
        assert!(!is_small(&vec![insert(0); INLINE_ITEMS_MAX + 1]));
    }
}
