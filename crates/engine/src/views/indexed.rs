//! The lookup of the keys under which documents are indexed, before their entries are replaced.
//!
//! They come from the [reverse index](super::emitted), or are [derived](crate::documents::replaced) from the former revision of a
//! short document. If that is gone or unreadable, or has other keys in this program, a scan of the entries finds them.

use std::collections::{BTreeMap, HashSet};
use std::hash::BuildHasher;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::document::{BorrowedDocument, DocumentId, OwnedDocument};
use bonsaidb_core::internal::error::display;
use bonsaidb_core::schema::view;
use bonsaidb_store::Plan;

use crate::tables::{continue_if, scan};
use crate::views::mapping::{Emissions, map};
use crate::views::{ViewIndex, emitted};
use crate::{Error, Result};

/// View keys. Those of one revision ascend.
pub(super) type Keys = Vec<Vec<u8>>;

/// The new mappings of a document.
#[derive(Debug)]
pub(super) struct Replacement {
    pub id: DocumentId,
    pub emissions: Emissions,
    /// The keys of its former short revisions, or `None` if they are unknown.
    pub former: Option<Keys>,
    /// Whether none of these revisions need be indexed: they follow its insertion, or the index is [ahead](Ahead) of them.
    pub may_lack_entries: bool,
}

impl From<(DocumentId, Emissions)> for Replacement {
    fn from((id, emissions): (DocumentId, Emissions)) -> Self {
        Self {
            id,
            emissions,
            former: Some(Keys::new()),
            may_lack_entries: false,
        }
    }
}

impl Replacement {
    /// Adds the keys of a former revision, which is `None` if it is gone.
    pub fn add_former(
        &mut self,
        index: &ViewIndex,
        view: &dyn view::Serialized,
        document: Option<&OwnedDocument>,
    ) {
        let emissions = document.and_then(|OwnedDocument { header, contents }| {
            let document = BorrowedDocument {
                header: header.clone(),
                contents: contents[..].into(),
            };
            map(view, &index.name, &document).ok()
        });
        match (&mut self.former, emissions) {
            (Some(keys), Some(emissions)) => keys.extend(emissions.keys().map(<[u8]>::to_vec)),
            (former, _) => *former = None,
        }
    }
}

/// The most documents that a flight remembers.
const AHEAD_DOCUMENTS_MAX: usize = 65_536;

/// The documents that a flight has indexed, perhaps ahead of their changes in its later batches. This program has written their
/// entries, so a missing one needs no scan.
#[derive(Default)]
pub(super) struct Ahead {
    /// Set by a build from the start.
    pub has_all: bool,
    /// The hashes of their ids.
    hashes: HashSet<u64>,
}

impl Ahead {
    pub fn add(&mut self, id: &DocumentId) {
        if !self.has_all && self.hashes.len() < AHEAD_DOCUMENTS_MAX {
            self.hashes.insert(self.hashes.hasher().hash_one(id));
        }
    }

    pub fn contains(&self, id: &DocumentId) -> bool {
        self.has_all || self.hashes.contains(&self.hashes.hasher().hash_one(id))
    }
}

/// The state of a document in an index.
#[derive(Debug, Default)]
pub(super) struct Indexed {
    /// Its row in the reverse index.
    pub row: Option<Vec<u8>>,
    /// The keys of its entries, ascending.
    pub keys: Keys,
}

/// The relation of an index to the former revisions of replacements.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Former {
    /// It has exactly their keys.
    Indexed,
    /// It may have the keys of any of them, or of a later revision. With `counts`, an entry must not be added twice.
    Uncertain { counts: bool },
}

impl ViewIndex {
    /// Returns the state of each document, given its row in the reverse index.
    pub(super) fn read_indexed(
        &self,
        plan: &Plan<'_>,
        replacements: &[Replacement],
        rows: Vec<Option<Vec<u8>>>,
        former: Former,
    ) -> Result<Vec<Indexed>> {
        let (mut all, mut unknown) = (Vec::with_capacity(rows.len()), BTreeMap::new());
        for (replacement, row) in replacements.iter().zip(rows) {
            let keys = emitted::decode(row.as_deref().unwrap_or_default()).ok_or_else(|| {
                let (id, view) = (display::Id(&replacement.id), &self.name);
                Error::damaged(format!("the keys of document {id} in view `{view}`"))
            })?;
            let mut keys = keys.into_iter().map(<[u8]>::to_vec).collect_vec();
            if self.derives_keys && (row.is_none() || former != Former::Indexed) {
                match self.confirm(plan, replacement, former)? {
                    Some(derived) => keys.extend(derived),
                    None => _ = unknown.insert(&replacement.id[..], all.len()),
                }
            }
            all.push(Indexed { row, keys });
        }
        if !unknown.is_empty() {
            #[cfg(test)]
            tests::SCANS.set(tests::SCANS.get() + 1);
            let (mut entries, mut key) = (scan(plan, self.tables()?.entries)?, Vec::new());
            entries.bypass_cache();
            let mut add = |row: &[u8], value: &[u8]| {
                if let Some(number) = unknown.get(self.split_entry(row, value, &mut key)?) {
                    all[*number].keys.push(key.clone());
                }
                Ok(())
            };
            entries.visit(|row, value| add(row, value).map(|()| continue_if(true)))?;
            self.tables()?.visit_rivals(plan, &mut add)?;
        }
        for Indexed { keys, .. } in all.iter_mut().filter(|one| one.keys.len() > 1) {
            keys.sort_unstable();
            keys.dedup();
        }
        Ok(all)
    }

    /// Returns the derived keys that have entries, or `None` if the document may have others.
    fn confirm(
        &self,
        plan: &Plan<'_>,
        replacement: &Replacement,
        former: Former,
    ) -> Result<Option<Keys>> {
        let Replacement { id, emissions, .. } = replacement;
        let Some(derived) = &replacement.former else {
            return Ok(None);
        };
        let has_entry = |key: &[u8]| {
            let entry = self.layout.entry_key(key, id);
            let stored = self.tables()?.entry_for(plan, &entry, id)?;
            let source = stored.and_then(|stored| self.layout.source(&entry, &stored));
            Ok::<_, Error>(source.is_some_and(|source| source.id == *id))
        };
        let Former::Uncertain { counts } = former else {
            for key in derived {
                if !has_entry(key)? {
                    return Ok(None);
                }
            }
            return Ok(Some(derived.clone()));
        };
        let mut found = Keys::new();
        for key in derived {
            found.extend(has_entry(key)?.then(|| key.clone()));
        }
        let is_missing = !derived.is_empty() && found.is_empty() && !replacement.may_lack_entries;
        for key in emissions.keys().filter(|_| counts || is_missing) {
            found.extend(has_entry(key)?.then(|| key.to_vec()));
        }
        Ok(Some(found).filter(|found| !(is_missing && found.is_empty())))
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::sync::Arc;

    use bonsaidb_core::connection::AccessPolicy;
    use bonsaidb_core::schema::Collection;
    use bonsaidb_store::{MemoryFolder, Options, Store};
    use serde::{Deserialize, Serialize};

    use crate::testing::TestDatabase;

    thread_local!(pub static SCANS: Cell<u32> = const { Cell::new(0) });

    #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "jobs")]
    #[index(due)]
    struct Job {
        due: u32,
    }

    /// A batch has 1,024 documents, and the backlog is too small for a round.
    #[test]
    fn a_deletion_in_a_later_batch_than_the_insertion_needs_no_scan() {
        let options = Options::default().memory_bytes(2 << 20);
        let store = Store::open(Arc::new(MemoryFolder::default()), options).unwrap();
        let db = TestDatabase::open_in::<Job>(store, |_| {});
        let indexed = || db.keys(&JobByDue, AccessPolicy::UpdateBefore).len();
        db.push((0..10).map(|due| Job { due }));
        assert_eq!(indexed(), 10);
        db.push((0..1_100).map(|due| Job { due }));
        db.apply((11..=110).filter_map(|id| db.deletion::<Job>(&id)));
        assert_eq!((indexed(), SCANS.get()), (1_010, 0));
    }
}
