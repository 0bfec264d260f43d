//! The setting and releasing of the *held* marks of an open collection, and the cache of its recorded types.
//!
//! Invariants:
//! 1. A transaction that stores a document has set the mark of its writer, or has found it and guards the row.
//! 2. An engine never releases its own type. So once that mark is committed, its writes skip the row, unless the database is
//!    replicated: another leader has another type.
//! 3. A release takes two transactions, with the rewriting of all documents between them. A type that writes meanwhile stays held.

use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock, RwLock};

use bonsaidb_core::internal::value::types::DocumentType;
use bonsaidb_core::schema::CollectionName;
use bonsaidb_store::{Database, Plan, Read, TableId};

use super::recorded_types::Mark;
use super::{RecordedTypes, TypeRows, dropped_alias};
use crate::Result;
use crate::sync::{read, write};

/// A release that has [begun](TypeMarks::begin_release): the log index that its transaction saw.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Release(pub u64);

/// The marks of one collection.
pub struct TypeMarks {
    collection: CollectionName,
    rows: TypeRows,
    own: Arc<DocumentType>,
    /// Set by the engine. Without it, each call reads the row.
    pub(crate) store: Option<Database>,
    /// The first committed state in which the own type was seen held.
    with_own: OnceLock<Arc<RecordedTypes>>,
    /// Whether a plan has made another change than to hold the own type. It is set before that plan can commit.
    has_changed: AtomicBool,
    /// The row of marks that was read last, and its types.
    last: RwLock<Option<(Vec<u8>, Arc<RecordedTypes>)>>,
}

impl TypeMarks {
    pub(super) fn new(meta: TableId, collection: &CollectionName, own: &Arc<DocumentType>) -> Self {
        Self {
            collection: collection.clone(),
            rows: TypeRows::new(meta, collection),
            own: Arc::clone(own),
            store: None,
            with_own: OnceLock::new(),
            has_changed: AtomicBool::new(false),
            last: RwLock::default(),
        }
    }

    /// Returns the database, if only this engine writes to it.
    #[inline]
    fn unshared_store(&self) -> Option<&Database> {
        self.store.as_ref().filter(|store| !store.is_replicated())
    }

    /// Returns the types that `reader` sees. An old snapshot may get the own type as held too early.
    #[inline]
    pub(super) fn read(&self, reader: &dyn Read) -> Result<Arc<RecordedTypes>> {
        match self.with_own.get() {
            Some(types)
                if !self.has_changed.load(Ordering::Acquire) && self.unshared_store().is_some() =>
            {
                Ok(Arc::clone(types))
            }
            _ => self.load(reader),
        }
    }

    fn load(&self, reader: &dyn Read) -> Result<Arc<RecordedTypes>> {
        let marks = self.rows.marks(reader)?;
        let cached = match &*read(&self.last) {
            Some((row, types)) if *row == marks => Some(Arc::clone(types)),
            _ => None,
        };
        let types = if let Some(types) = cached {
            types
        } else {
            let types = Arc::new(match TypeRows::only_own(&marks, &self.own) {
                Some(types) => types,
                None => self.rows.read_intact(reader)?,
            });
            *write(&self.last) = Some((marks, Arc::clone(&types)));
            types
        };
        if reader.is_committed() && types.mark(&self.own) == Some(Mark::Held) {
            self.with_own.get_or_init(|| Arc::clone(&types));
        }
        Ok(types)
    }

    /// Holds the type that writes a document in this plan. One that is not recorded is held as opaque.
    #[inline]
    pub fn hold(&self, plan: &mut Plan<'_>, writer: Option<&Arc<DocumentType>>) -> Result<()> {
        let is_own = writer.is_some_and(|writer| {
            Arc::ptr_eq(writer, &self.own) || writer.fingerprint() == self.own.fingerprint()
        });
        if is_own && self.with_own.get().is_some() && self.unshared_store().is_some() {
            return Ok(());
        }
        match self.hold_in_row(plan, writer, is_own) {
            // A salvage loses the rows, and the collection then holds an opaque type.
            Err(error) if error.is_damaged_data() => Ok(()),
            held => held,
        }
    }

    #[inline(never)]
    fn hold_in_row(
        &self,
        plan: &mut Plan<'_>,
        writer: Option<&Arc<DocumentType>>,
        is_own: bool,
    ) -> Result<()> {
        static OPAQUE: OnceLock<Arc<DocumentType>> = OnceLock::new();
        self.rows.guard(plan);
        let types = self.load(plan)?;
        let writer = match writer {
            _ if is_own => &self.own,
            Some(writer) if types.position(writer).is_some() => writer,
            _ => OPAQUE.get_or_init(|| Arc::new(DocumentType::opaque(0))),
        };
        if types.mark(writer) != Some(Mark::Held) {
            dropped_alias::check(&self.collection, &types, writer)?;
            self.has_changed.fetch_or(!is_own, Ordering::AcqRel);
            self.rows.update(plan, &mut |types| types.hold(writer))?;
        } else if let Some(store) = self.unshared_store().filter(|_| is_own) {
            self.load(&store.snapshot()?)?;
        }
        Ok(())
    }

    fn change(
        &self,
        plan: &mut Plan<'_>,
        change: &mut dyn FnMut(&mut RecordedTypes),
    ) -> Result<()> {
        let has_written = self.rows.update(plan, change)?;
        self.has_changed.fetch_or(has_written, Ordering::AcqRel);
        Ok(())
    }

    /// Adds the types of documents that this plan brings from a backup or from another collection.
    pub fn adopt(&self, plan: &mut Plan<'_>, adopted: &RecordedTypes) -> Result<()> {
        let mut adopted = adopted.clone();
        adopted.hold_some();
        self.change(plan, &mut |types| {
            types.merge(&adopted);
            types.trim(&self.own);
        })
    }

    /// Begins to release all types but the own. After the commit of `plan`, the caller rewrites all documents.
    pub fn begin_release(&self, plan: &mut Plan<'_>) -> Result<Release> {
        let now = plan.index().as_u64();
        self.change(plan, &mut |types| {
            for entry in &mut types.entries {
                entry.mark = match entry.mark {
                    mark if entry.fingerprint == self.own.fingerprint() => mark,
                    Mark::Free => Mark::Free,
                    Mark::Releasing(since) => Mark::Releasing(since.min(now)),
                    Mark::Held => Mark::Releasing(now),
                };
            }
        })?;
        Ok(Release(now))
    }

    /// Releases the types that have not written since `release` began, and holds the own type in their place. Those for which
    /// `is_needed` is true stay held, as when documents still have their fields.
    pub fn finish_release(
        &self,
        plan: &mut Plan<'_>,
        release: Release,
        is_needed: &dyn Fn(&DocumentType) -> bool,
    ) -> Result<()> {
        self.change(plan, &mut |types| {
            let mut has_released = false;
            for entry in &mut types.entries {
                if matches!(entry.mark, Mark::Releasing(since) if since <= release.0)
                    && entry.fingerprint != self.own.fingerprint()
                    && !is_needed(&entry.ty)
                {
                    (entry.mark, has_released) = (Mark::Free, true);
                }
            }
            if has_released {
                types.hold(&self.own);
                types.trim(&self.own);
            }
        })
    }
}

impl fmt::Debug for TypeMarks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.rows.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use bonsaidb_core::internal::value::types::Type;
    use bonsaidb_core::schema::Qualified;
    use bonsaidb_store::{Options, Store};
    use bonsaidb_testkit::disk::FaultyFolder;

    use super::*;
    use crate::tables::META_TABLE;

    fn version(version: u16) -> Arc<DocumentType> {
        Arc::new(DocumentType::new(version, Type::Any, Vec::new()))
    }

    /// Returns the marks of a program with version 3, in a collection that holds version 1.
    fn open() -> (Database, TypeMarks) {
        let store = Store::open(Arc::new(FaultyFolder::new(0)), Options::default());
        let store = store.unwrap().database("db").unwrap();
        let meta = store.table(META_TABLE).unwrap();
        let mut marks = TypeMarks::new(meta, &CollectionName::private("notes"), &version(3));
        let first = RecordedTypes::holding(version(1));
        store
            .transact(|plan| {
                marks
                    .rows
                    .update(plan, &mut |types| types.clone_from(&first))
            })
            .unwrap();
        marks.store = Some(store.clone());
        (store, marks)
    }

    fn held(store: &Database, marks: &TypeMarks) -> Vec<u16> {
        let types = marks.read(&store.snapshot().unwrap()).unwrap();
        let mut versions: Vec<_> = types.held().map(|ty| ty.version).collect();
        versions.sort_unstable();
        versions
    }

    #[test]
    fn only_a_committed_write_holds_its_type() {
        let (store, marks) = open();
        let dry_run = |plan: &mut Plan<'_>| {
            marks.hold(plan, Some(&version(3)))?;
            marks.hold(plan, Some(&version(3)))?;
            plan.discard();
            Result::<()>::Ok(())
        };
        store.transact(dry_run).unwrap();
        assert_eq!(held(&store, &marks), [1]);
        for (writer, expected) in [(3, &[1, 3][..]), (2, &[0, 1, 3][..])] {
            let hold = |plan: &mut Plan<'_>| marks.hold(plan, Some(&version(writer)));
            store.transact(hold).unwrap();
            assert_eq!(held(&store, &marks), expected);
        }
    }

    #[test]
    fn a_type_that_writes_during_a_release_stays_held() {
        let (store, marks) = open();
        let begin = || store.transact(|plan| marks.begin_release(plan)).unwrap().0;
        let finish = |release, is_needed| {
            let finish = |plan: &mut Plan<'_>| marks.finish_release(plan, release, &|_| is_needed);
            store.transact(finish).unwrap();
            held(&store, &marks)
        };
        let first = begin();
        let hold = |plan: &mut Plan<'_>| marks.hold(plan, Some(&version(1)));
        store.transact(hold).unwrap();
        let second = begin();
        assert_eq!(finish(first, false), [1]);
        assert_eq!(finish(second, true), [1]);
        assert_eq!(finish(second, false), [3]);
    }
}
