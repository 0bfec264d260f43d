//! The stored dictionary of a collection's field names, and its in-memory cache. Documents refer to the names by
//! number, which saves space.
//!
//! Invariants:
//! 1. The transaction that first uses a name adds it. The dictionary is thus as durable, encrypted and replicated as
//!    the documents.
//! 2. It is stored twice, before and after the documents, so that one damaged page does not lose the collection.
//! 3. Only committed states are cached. Each is a prefix of all later ones.

use std::sync::{Arc, RwLock};

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::internal::catalog::versions;
use bonsaidb_core::schema::{CollectionName, Qualified};
use bonsaidb_pot::{Dictionary, Unstripped};
use bonsaidb_store::{Database, Plan, Read, Snapshot, TableId};

use crate::sync::{read, write};
use crate::tables::META_TABLE;
use crate::{Error, Result};

/// The name of the table with the second copy, and the key of both.
pub(super) fn field_names_table(collection: &CollectionName) -> String {
    ["names/", &collection.encoded()].concat()
}

#[derive(Debug, Default)]
pub struct FieldNames {
    /// The tables of the copies that exist.
    tables: Vec<TableId>,
    key: Vec<u8>,
    cached: RwLock<Arc<Dictionary>>,
}

impl FieldNames {
    pub fn new(collection: &CollectionName, find_table: impl Fn(&str) -> Option<TableId>) -> Self {
        let name = field_names_table(collection);
        let tables = [META_TABLE, &name]
            .into_iter()
            .filter_map(find_table)
            .collect_vec();
        Self {
            tables,
            key: name.into_bytes(),
            cached: RwLock::default(),
        }
    }

    /// Reads the longer of the copies that are intact.
    fn load(&self, reader: &(impl Read + ?Sized)) -> Result<Dictionary> {
        let (mut longest, mut damage) = (None, None);
        for table in &self.tables {
            match reader.get(*table, &self.key) {
                Ok(copy) => longest = longest.max(copy),
                Err(error) => damage = Some(error),
            }
        }
        if let (None, Some(error)) = (&longest, damage) {
            return Err(error.into());
        }
        let dictionary = Dictionary::from_bytes(longest.as_deref().unwrap_or_default());
        let dictionary =
            dictionary.ok_or_else(|| Error::damaged("the field names of a collection"))?;
        let mut cached = write(&self.cached);
        if reader.is_committed() && cached.as_bytes().len() < dictionary.as_bytes().len() {
            *cached = Arc::new(dictionary.clone());
        }
        Ok(dictionary)
    }

    /// Whether any name is cached.
    pub fn is_cached(&self) -> bool {
        !read(&self.cached).as_bytes().is_empty()
    }

    /// Returns a dictionary with the names of all documents of `snapshot`, for a scan that takes no lock.
    pub fn covering(&self, snapshot: &Snapshot) -> Result<Arc<Dictionary>> {
        let (cached, mut is_complete) = (Arc::clone(&read(&self.cached)), false);
        if let Some(table) = self.tables.first() {
            // After an error, the other copy is loaded.
            let _ = snapshot.visit_value(*table, &self.key, &mut |stored| {
                is_complete = stored.len() <= cached.as_bytes().len();
            });
        }
        if is_complete {
            Ok(cached)
        } else {
            self.load(snapshot).map(Arc::new)
        }
    }

    /// Appends contents with their names. Returns false if they are damaged.
    #[inline]
    pub fn restore(
        &self,
        reader: &(impl Read + ?Sized),
        stripped: &[u8],
        length: usize,
        contents: &mut Vec<u8>,
    ) -> Result<bool> {
        let is_restored = read(&self.cached).restore(stripped, length, contents);
        Ok(is_restored || self.load(reader)?.restore(stripped, length, contents))
    }

    /// Returns the version of stripped contents, if their shape is cached.
    pub fn version(&self, stripped: &[u8]) -> Option<u16> {
        Some(versions::split(read(&self.cached).head_of(stripped)?).0)
    }

    /// Calls `each` with the names of the fields that may differ between two stripped contents. Returns `None` unless both have this
    /// `version`, and the same cached shape.
    pub fn diff(
        &self,
        [one, other]: [&[u8]; 2],
        version: u16,
        each: &mut dyn FnMut(&[u8]),
    ) -> Option<()> {
        let names = read(&self.cached);
        (versions::split(names.head_of(one)?).0 == version).then(|| names.diff(one, other, each))?
    }

    /// Returns the contents without field names, or `None` if they must be stored verbatim. `uncommitted` is the plan's private
    /// dictionary, created at the first unknown name.
    pub fn strip(
        &self,
        store: &Database,
        plan: &mut Plan<'_>,
        uncommitted: &mut Option<Dictionary>,
        contents: &[u8],
    ) -> Option<Vec<u8>> {
        let start = contents.len() - versions::split(contents).1.len();
        if uncommitted.is_none() {
            match read(&self.cached).strip(contents, start) {
                Err(Unstripped::Unknown) if self.tables.len() == 2 => {}
                stripped => return stripped.ok(),
            }
            let snapshot = store.snapshot().ok()?;
            // Copies that differ would be replicated, and on another node the shorter one could replace the longer.
            if !self
                .tables
                .iter()
                .all(|table| snapshot.get(*table, &self.key).is_ok())
            {
                return None;
            }
            let committed = self.load(&snapshot).ok()?;
            for table in &self.tables {
                plan.guard(*table, &self.key);
            }
            // If the committed one is longer, the plan will conflict. Until then it must agree with the cache.
            *uncommitted = [committed, self.load(plan).ok()?]
                .into_iter()
                .max_by_key(|one| one.as_bytes().len());
        }
        let dictionary = uncommitted.as_mut()?;
        let before = dictionary.as_bytes().len();
        let stripped = dictionary.learn(contents, start);
        if dictionary.as_bytes().len() > before {
            for table in &self.tables {
                plan.put(*table, self.key.clone(), dictionary.as_bytes().to_vec());
            }
        }
        stripped
    }

    /// Replaces a copy that a salvage has lost by the other one.
    pub fn repair(&self, plan: &mut Plan<'_>) {
        let mut copies = self.tables.iter().map(|table| plan.get(*table, &self.key));
        let mut next = || copies.next().and_then(Result::ok);
        if next().is_some_and(|one| Some(one) == next()) {
            return;
        }
        let Ok(dictionary) = self.load(plan) else {
            return;
        };
        for table in &self.tables {
            match plan.get_guarded(*table, &self.key) {
                Ok(copy) if copy.as_deref().unwrap_or_default() == dictionary.as_bytes() => {}
                // A write to a damaged page would stop all checkpoints.
                Err(_) => {}
                Ok(_) => plan.put(*table, self.key.clone(), dictionary.as_bytes().to_vec()),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use bonsaidb_store::{Options, Store};
    use bonsaidb_testkit::disk::FaultyFolder;

    use super::*;

    #[derive(serde::Serialize)]
    struct Note {
        text: u8,
    }

    #[test]
    fn no_name_is_added_while_a_copy_is_in_a_damaged_page() {
        let (disk, collection) = (FaultyFolder::new(0), CollectionName::private("notes"));
        let open = || {
            Store::open(Arc::new(disk.clone()), Options::default())
                .unwrap()
                .database("db")
                .unwrap()
        };
        let store = open();
        let tables =
            [META_TABLE, &field_names_table(&collection)].map(|name| store.table(name).unwrap());
        let separate = |plan: &mut Plan<'_>| {
            plan.put(tables[1], vec![0], vec![0; 20_000]);
            plan.put(tables[1], vec![u8::MAX], b"a neighbour".to_vec());
            Ok::<_, Error>(())
        };
        store.transact(separate).unwrap();
        drop(store);
        let mut file = disk.content("db/data.btree").unwrap();
        let is_of_copy = |page: &&mut [u8]| page.windows(11).any(|bytes| bytes == b"a neighbour");
        file.chunks_mut(4_096).find(is_of_copy).unwrap().fill(0);
        disk.set_content("db/data.btree", file);

        let store = open();
        let names = FieldNames::new(&collection, |name| {
            Some(tables[usize::from(name != META_TABLE)])
        });
        let mut first = Dictionary::default();
        first
            .learn(&bonsaidb_pot::to_vec(&(0..1)).unwrap(), 0)
            .unwrap();
        let put = |plan: &mut Plan<'_>| {
            plan.put(tables[0], names.key.clone(), first.as_bytes().to_vec());
            Ok::<_, Error>(())
        };
        store.transact(put).unwrap();
        let contents = bonsaidb_pot::to_vec(&Note { text: 1 }).unwrap();
        let (stripped, _) = store
            .transact(|plan| Ok::<_, Error>(names.strip(&store, plan, &mut None, &contents)))
            .unwrap();
        assert_eq!(stripped, None);
    }
}
