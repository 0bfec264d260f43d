//! The dictionary of a collection's field names: where it is stored, and its cache.
//!
//! Invariants:
//! 1. It is extended by the transaction that writes the first document which needs that. So it is as durable, encrypted and replicated
//!    as the documents.
//! 2. It is stored twice, in front of the documents and behind them, so that one damaged page does not cost a whole collection.
//! 3. Only committed states are cached. Each is a prefix of all later ones.

use std::sync::{PoisonError, RwLock, RwLockReadGuard};

use bonsaidb_core::schema::{CollectionName, Qualified, versions};
use bonsaidb_pot::{Dictionary, Unstripped};
use bonsaidb_store::{Database, Plan, Read, TableId};

use super::META_TABLE;
use crate::Error;

/// The name of the table with the second copy, and the key of both.
pub(super) fn names_name(collection: &CollectionName) -> String {
    format!("names/{}", collection.encoded())
}

#[derive(Debug, Default)]
pub(crate) struct Names {
    /// Those of the two that exist.
    tables: Vec<TableId>,
    key: Vec<u8>,
    cached: RwLock<Dictionary>,
}

impl Names {
    pub fn new(collection: &CollectionName, find_table: impl Fn(&str) -> Option<TableId>) -> Self {
        let name = names_name(collection);
        let tables = [META_TABLE, &name]
            .into_iter()
            .filter_map(find_table)
            .collect();
        Self {
            tables,
            key: name.into_bytes(),
            cached: RwLock::default(),
        }
    }

    fn cached(&self) -> RwLockReadGuard<'_, Dictionary> {
        self.cached.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Reads the longer of the copies that are intact.
    fn load(&self, reader: &impl Read) -> Result<Dictionary, Error> {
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
        let mut cached = self.cached.write().unwrap_or_else(PoisonError::into_inner);
        if reader.is_committed() && cached.as_bytes().len() < dictionary.as_bytes().len() {
            cached.clone_from(&dictionary);
        }
        Ok(dictionary)
    }

    /// Appends contents with their names. Returns false if they are damaged.
    #[inline]
    pub fn restore(
        &self,
        reader: &impl Read,
        stripped: &[u8],
        length: usize,
        contents: &mut Vec<u8>,
    ) -> Result<bool, Error> {
        let is_restored = self.cached().restore(stripped, length, contents);
        Ok(is_restored || self.load(reader)?.restore(stripped, length, contents))
    }

    /// Returns contents without their names, or `None` if they are stored as they are. `own` is the dictionary as this plan has it,
    /// from its first document with unknown names on.
    pub fn strip(
        &self,
        store: &Database,
        plan: &mut Plan<'_>,
        own: &mut Option<Dictionary>,
        contents: &[u8],
    ) -> Option<Vec<u8>> {
        let start = contents.len() - versions::split(contents).1.len();
        if own.is_none() {
            match self.cached().strip(contents, start) {
                Err(Unstripped::Unknown) if self.tables.len() == 2 => {}
                stripped => return stripped.ok(),
            }
            let committed = self.load(&store.snapshot().ok()?).ok()?;
            plan.guard(self.tables[0], &self.key);
            // If the committed one is longer, the plan will conflict. Until then it must agree with the cache.
            *own = [committed, self.load(plan).ok()?]
                .into_iter()
                .max_by_key(|one| one.as_bytes().len());
        }
        let dictionary = own.as_mut()?;
        let before = dictionary.as_bytes().len();
        let stripped = dictionary.learn(contents, start);
        if dictionary.as_bytes().len() > before {
            self.store(plan, dictionary);
        }
        stripped
    }

    /// Replaces a copy that is damaged or lost by the other one.
    pub fn mend(&self, plan: &mut Plan<'_>) {
        if let Ok(dictionary) = self.load(plan) {
            self.store(plan, &dictionary);
        }
    }

    fn store(&self, plan: &mut Plan<'_>, dictionary: &Dictionary) {
        for table in &self.tables {
            match plan.get_guarded(*table, &self.key) {
                Ok(copy) if copy.as_deref().unwrap_or_default() == dictionary.as_bytes() => {}
                // A write into a damaged page would stop all checkpoints.
                Err(bonsaidb_store::Error::Corrupted { .. }) => {}
                _ => plan.put(*table, self.key.clone(), dictionary.as_bytes().to_vec()),
            }
        }
    }
}
