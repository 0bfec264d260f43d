//! A thread-local cache that saves deserializing a document during a write. It remembers just-serialized documents
//! whose id is known to match the primary key field in their contents (the *natural id*).
//!
//! The planner would otherwise decode them again, which adds a quarter to the cost of an embedded write. A miss costs only that decode.

use std::cell::RefCell;
use std::hash::BuildHasher;

use foldhash::HashSet;

use crate::value::document::DocumentId;
use crate::value::names::CollectionName;

/// The maximum number of entries. A thread that serializes for a server or another thread never consumes them.
const CAPACITY: usize = 4096;

thread_local! {
    /// Randomly seeded 64-bit hashes of collection, id and contents.
    static CHECKED: RefCell<HashSet<u64>> = RefCell::default();
}

/// Records that the natural id in `contents` is `id`.
pub(crate) fn insert(collection: &CollectionName, id: &DocumentId, contents: &[u8]) {
    with(collection, id, contents, |checked, hash| {
        if checked.len() == CAPACITY {
            checked.clear();
        }
        checked.insert(hash)
    });
}

/// Returns whether this thread has checked that the natural id in `contents` is `id`, and removes the entry.
#[must_use]
pub fn take(collection: &CollectionName, id: &DocumentId, contents: &[u8]) -> bool {
    with(collection, id, contents, |checked, hash| {
        checked.remove(&hash)
    })
}

fn with(
    collection: &CollectionName,
    id: &DocumentId,
    contents: &[u8],
    action: fn(&mut HashSet<u64>, u64) -> bool,
) -> bool {
    let done = CHECKED.try_with(|checked| {
        let mut checked = checked.borrow_mut();
        let hash = checked.hasher().hash_one((collection, &**id, contents));
        action(&mut checked, hash)
    });
    done.unwrap_or(false)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::typed::schema::Qualified;

    #[test]
    fn only_the_same_collection_id_and_contents_hit() {
        let (users, notes) = (
            CollectionName::private("users"),
            CollectionName::private("notes"),
        );
        let (one, two) = (DocumentId::from_u64(1), DocumentId::from_u64(2));
        insert(&users, &one, b"a");
        assert!(
            !take(&notes, &one, b"a") && !take(&users, &two, b"a") && !take(&users, &one, b"b")
        );
        assert!(take(&users, &one, b"a"));
        assert!(!take(&users, &one, b"a"));
    }
}
