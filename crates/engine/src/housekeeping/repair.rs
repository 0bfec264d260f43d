//! The online repair of damaged index pages, and the retry of the requests that have met them.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use bonsaidb_core as core;
use bonsaidb_store::{self as store, DamagedPage, Scope};

use crate::context::Context;
use crate::index::Indexes;
use crate::sync::{WaitPolicy, lock};
use crate::write::PendingWrite;
use crate::{Error, Result, kv, user_code};

/// The repairer of one database's indexes.
pub struct Repairer {
    context: Arc<Context>,
    indexes: Indexes,
    /// Held during a repair.
    repairing: Mutex<()>,
    /// The number of pages that were replaced.
    repairs: AtomicU64,
    /// Set once the next engine has opened.
    is_retired: AtomicBool,
}

impl Repairer {
    pub(super) fn new(context: Arc<Context>, indexes: Indexes) -> Self {
        Self {
            context,
            indexes,
            repairing: Mutex::default(),
            repairs: AtomicU64::new(0),
            is_retired: AtomicBool::new(false),
        }
    }

    /// Leaves the repairs to the next engine, whose indexes this one does not know. Call it after the opening, which may need a repair.
    pub(super) fn retire(&self) {
        self.is_retired.store(true, Ordering::SeqCst);
    }

    /// Replaces the damaged pages that were found, and logs those that it cannot.
    pub fn repair(&self) {
        let context = &self.context;
        if context.options.read_only || user_code::is_inside() {
            return;
        }
        let _repairing = lock(&self.repairing);
        let pages = context.store.damaged_pages().unwrap_or_default();
        // In this order, none of them has rows of the next engine's indexes.
        if self.is_retired.load(Ordering::SeqCst) {
            return;
        }
        for page in pages {
            match self.replace(page) {
                Ok(true) => _ = self.repairs.fetch_add(1, Ordering::AcqRel),
                Ok(false) => tracing::error!(
                    db.namespace = context.name,
                    "a page is damaged, and cannot be rebuilt: restore or salvage the database"
                ),
                Err(error) => context.warn_if_failed("rebuilding a damaged index", Err(error)),
            }
        }
    }

    /// Returns false if the page has rows that no index of this program can supply.
    fn replace(&self, mut page: DamagedPage) -> Result<bool> {
        if !page.is_derived() {
            return Ok(false);
        }
        let store = &self.context.store;
        let mut supplied = vec![kv::repair(store, &mut page)?];
        for index in self.indexes.iter() {
            supplied.extend(index.repair(&self.context, &mut page)?);
        }
        let is_complete = store.snapshot()?.tables().all(|(_, table)| {
            table.scope() == Scope::Node || !page.touches(table) || supplied.contains(&table)
        });
        if is_complete {
            store.replace_page(&page)?;
        }
        Ok(is_complete)
    }

    /// Repairs what may have caused `error`. Returns whether there have been more repairs than `before`.
    #[cold]
    fn has_repaired(&self, error: &Error, before: u64) -> bool {
        may_be_repairable(error) && {
            self.repair();
            self.repairs.load(Ordering::Acquire) > before
        }
    }

    /// Runs a request, again after each repair.
    #[inline]
    pub fn retry<T>(&self, mut request: impl FnMut() -> Result<T>) -> Result<T> {
        loop {
            let before = self.repairs.load(Ordering::Acquire);
            let result = request();
            if !result
                .as_ref()
                .is_err_and(|error| self.has_repaired(error, before))
            {
                return result;
            }
        }
    }

    /// Like [`retry`](Self::retry) for the planning of a write.
    #[inline]
    pub fn retry_write<T>(
        &self,
        wait: WaitPolicy,
        mut submit: impl FnMut() -> Result<PendingWrite<T>>,
    ) -> Result<PendingWrite<T>> {
        loop {
            let before = self.repairs.load(Ordering::Acquire);
            let result = submit();
            match result.as_ref().map_or_else(Some, PendingWrite::error) {
                Some(error) if wait == WaitPolicy::Inline && may_be_repairable(error) => {
                    return Err(store::Error::WouldBlock.into());
                }
                Some(error) if self.has_repaired(error, before) => {}
                _ => return result,
            }
        }
    }

    /// Runs a request that consumes its arguments. After a repair, its caller has to repeat it.
    #[inline]
    pub fn run_once<T>(&self, request: impl FnOnce() -> Result<T>) -> Result<T> {
        let before = self.repairs.load(Ordering::Acquire);
        let mut result = request();
        if let Err(error) = &mut result
            && self.has_repaired(error, before)
        {
            *error = core::Error::unavailable(format!(
                "an index of database `{}` was damaged, and is rebuilt: try again",
                self.context.name
            ))
            .into();
        }
        result
    }
}

/// Whether a request has met a damaged page, or a table that a repair has dropped.
fn may_be_repairable(error: &Error) -> bool {
    match error {
        Error::Job(shared) => may_be_repairable(shared),
        Error::Core(core::Error::Storage { kind, .. }) => *kind == core::StorageErrorKind::Damaged,
        Error::Store(store::Error::TableMissing { .. }) => true,
        _ => error.is_damaged_page(),
    }
}

#[cfg(test)]
mod tests {
    use bonsaidb_core::connection::AccessPolicy;
    use bonsaidb_core::document::{CollectionDocument, Emit};
    use bonsaidb_core::schema::{Collection, CollectionMapReduce, View, ViewMapResult, ViewSchema};
    use bonsaidb_store::{Folder, MemoryFolder, OpenMode, Options, Store};
    use serde::{Deserialize, Serialize};

    use super::*;
    use crate::tables::has_at_most;
    use crate::testing::TestDatabase;

    const NOTES: u32 = 5_000;
    /// Only the entry in the middle of the view has it.
    const MARKER: &str = "in the middle";

    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "notes")]
    struct Unindexed(u32);

    #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "notes", views = [Notes])]
    struct Note(u32);

    #[derive(Clone, Debug, View, ViewSchema)]
    #[view(collection = Note, key = u32, value = String, name = "notes")]
    struct Notes;

    impl CollectionMapReduce for Notes {
        fn map<'doc>(&self, note: CollectionDocument<Note>) -> ViewMapResult<'doc, Self> {
            let key = note.contents.0;
            let value = if key == NOTES / 2 { MARKER } else { "" };
            note.header.emit_key_and_value(key, value.to_owned())
        }
    }

    fn damage_marker(folder: &MemoryFolder) {
        let file = folder.open("test/data.btree", OpenMode::Write).unwrap();
        let mut bytes = vec![0; usize::try_from(file.length().unwrap()).unwrap()];
        file.read(0, &mut bytes).unwrap();
        for (offset, window) in (0..).zip(bytes.windows(MARKER.len())) {
            if window == MARKER.as_bytes() {
                file.write(offset, b"?").unwrap();
            }
        }
    }

    /// Regression: it replaced the page by an empty one, since none of its own indexes had rows there.
    #[test]
    fn a_predecessor_leaves_a_damaged_page_to_its_successor() {
        let folder = Arc::new(MemoryFolder::default());
        let storage = Store::open(folder.clone(), Options::default()).unwrap();
        let predecessor = TestDatabase::open_in::<Unindexed>(storage, |_| {});
        let db = predecessor.successor::<Note>();
        db.push((0..NOTES).map(Note));
        let keys = || db.keys(&Notes, AccessPolicy::UpdateBefore);
        assert!(keys().into_iter().eq(0..NOTES));
        db.store.compact().unwrap();
        damage_marker(&folder);
        let snapshot = db.store.snapshot().unwrap();
        let is_damaged = |(_, table)| has_at_most(&snapshot, table, 2 * NOTES as usize).is_err();
        assert!(snapshot.tables().any(is_damaged));

        predecessor.housekeeper.repairer.repair();
        db.housekeeper.repairer.repair();
        db.push([Note(NOTES)]); // The view has cached its snapshot.
        assert!(keys().into_iter().eq(0..=NOTES));
        assert!(db.store.verify().unwrap().problems.is_empty());
    }
}
