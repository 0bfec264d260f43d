//! The integrity check of a view, which compares its index entries with the documents.
//!
//! 1. The index has exactly the emitted entries, and lists unreadable documents as [skipped](super::skipped).
//! 2. Entries have their document's revision, or an earlier one if the view is stale.
//! 3. Entries match the map function, if the program has that version of the view.
//! 4. The [reduce tree](super::reduce_tree) matches the entries.
//!
//! A view under construction is verified up to its cursor.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::sync::atomic::AtomicBool;

use bonsaidb_collections::{IteratorExt, LiteMap};
use bonsaidb_core::document::{BorrowedDocument, DocumentId, Header, OwnedDocument};
use bonsaidb_core::schema::{Schematic, view};
use bonsaidb_store::{self as store, Read, Scope, Snapshot, TableId};

use crate::documents::packed::UNKNOWN;
use crate::documents::{Packing, change_log, packed};
use crate::tables::{change_log_table, continue_if, scan, table_name};
use crate::views::entry::Layout;
use crate::views::index::Tables;
use crate::views::mapping::{Emissions, map};
use crate::views::reduce_tree::{DirtyLog, RereduceChecks, TreeMaintainer, approx_eq};
use crate::views::{StoredView, emitted};
use crate::{Error, Result};

/// The most bytes of documents that a sample reads.
const BYTES_MAX: usize = 8 << 20;
/// The number of equal results after which a map function counts as deterministic. A two-element set passes with
/// probability 2^-32.
const REPETITIONS: usize = 32;
/// With a backlog this large, every document counts as changed.
const CHANGED_MAX: usize = 16_384;

/// The problems of an index, each with the number of affected documents and the first one.
#[derive(Debug, Default)]
pub struct Differences {
    /// Whether the reduce tree differs from the entries.
    pub reduce_tree: bool,
    pub documents: LiteMap<Difference, (u64, DocumentId)>,
}

/// A mismatch between a document and an index.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Difference {
    /// Its row in the reverse index is unreadable.
    Unreadable,
    /// It is skipped, but not listed.
    Unlisted,
    /// Some of its entries are missing.
    Missing,
    /// It has entries that it did not emit.
    Surplus,
    /// Its entries have an old revision.
    Outdated,
    /// It is deleted, but has entries.
    Deleted,
    /// The map function emits something else.
    MapMismatch,
}

impl Differences {
    fn add(&mut self, difference: Difference, id: &[u8]) -> Result<()> {
        let id = DocumentId::try_from(id)?;
        self.documents.entry(difference).or_insert((0, id)).0 += 1;
        Ok(())
    }
}

/// The verification of one view in one snapshot.
struct Verifier<'a> {
    view: &'a StoredView,
    snapshot: &'a Snapshot,
    layout: Layout,
    tables: Tables,
    documents: TableId,
    packing: Packing,
    /// The number of entries that documents account for.
    expected: u64,
    /// The documents whose changes the index does not have yet.
    changed: BTreeSet<Vec<u8>>,
    found: Differences,
}

impl StoredView {
    /// Compares the index with its documents, and with the functions in `schematic`. `read` receives numbers of rows
    /// read.
    pub(super) fn differences(
        &self,
        snapshot: &Snapshot,
        schematic: Option<&Schematic>,
        read: &mut dyn FnMut(u64),
    ) -> Result<Differences> {
        let mut verifier = self.verifier(snapshot)?;
        verifier.check_emitted(read)?;
        let view = schematic.and_then(|schematic| schematic.view_by_name(&self.name).ok());
        let view = view.filter(|view| {
            view.version() == self.state.version && view.update_policy() == self.state.policy
        });
        if let Some(view) = view {
            verifier.remap_all(view, read)?;
        }
        if self.state.cursor.scan_from.is_none() {
            verifier.check_surplus(view, read)?;
        }
        if let Some(view) = view {
            verifier.check_reduce_tree(view)?;
        }
        Ok(verifier.found)
    }

    /// Whether the map function disagrees with the index for one of these documents.
    pub(super) fn map_differs(
        &self,
        snapshot: &Snapshot,
        view: &dyn view::Serialized,
        ids: &BTreeSet<Vec<u8>>,
    ) -> Result<bool> {
        let mut verifier = self.verifier(snapshot)?;
        let mut bytes = 0;
        for id in ids {
            if bytes < BYTES_MAX
                && verifier.is_scanned(id)
                && let Some(value) = snapshot.get(verifier.documents, id)?
            {
                let document = packed::document(
                    snapshot,
                    &verifier.packing,
                    &value,
                    DocumentId::try_from(&id[..])?,
                )?;
                bytes += document.contents.len();
                verifier.remap(view, document)?;
            }
        }
        Ok(!verifier.found.documents.is_empty())
    }

    fn verifier<'a>(&'a self, snapshot: &'a Snapshot) -> Result<Verifier<'a>> {
        let documents = snapshot.find_table(&table_name(&self.name.collection), Scope::Replicated);
        let tables = Tables::find(snapshot, &self.name, &self.state);
        let (Some(documents), Some(tables)) = (documents, tables) else {
            return Err(Error::damaged(format!(
                "the tables of view `{}`",
                self.name
            )));
        };
        Ok(Verifier {
            view: self,
            snapshot,
            layout: self.layout(),
            tables,
            documents,
            packing: Packing::for_reading(snapshot, &self.name.collection),
            expected: 0,
            changed: self.changed(snapshot)?,
            found: Differences::default(),
        })
    }

    /// Calls `visit` with each indexed id, perhaps repeatedly. Does nothing for a stale index, which may list deleted documents.
    pub fn visit_indexed_ids(
        &self,
        snapshot: &Snapshot,
        visit: &mut dyn FnMut(&[u8]) -> Result<()>,
    ) -> Result<()> {
        let Some(tables) = Tables::find(snapshot, &self.name, &self.state) else {
            return Ok(());
        };
        if self.state.cursor.scan_from.is_some() || !self.changed(snapshot)?.is_empty() {
            return Ok(());
        }
        scan(snapshot, tables.emitted)?.visit(|id, _| visit(id).map(ControlFlow::Continue))?;
        if !self.state.derives_keys {
            return Ok(());
        }
        scan(snapshot, tables.entries)?.visit(|key, value| {
            let source = self.layout().source(key, value);
            source
                .map_or(Ok(()), |source| visit(&source.id))
                .map(ControlFlow::Continue)
        })
    }

    /// Returns up to [`CHANGED_MAX`] documents that have changed since they were indexed.
    fn changed(&self, snapshot: &Snapshot) -> Result<BTreeSet<Vec<u8>>> {
        let table = snapshot.find_table(&change_log_table(&self.name.collection), Scope::Node);
        let mut changed = BTreeSet::new();
        if let Some(table) = table.filter(|_| !self.state.policy.is_eager()) {
            change_log::visit(
                snapshot,
                table,
                self.state.cursor.next_change,
                |_, change| {
                    changed.insert(change.id.to_vec());
                    Ok(continue_if(changed.len() < CHANGED_MAX))
                },
            )?;
        }
        Ok(changed)
    }
}

impl Verifier<'_> {
    /// Whether a document with this id is indexed, if the view is being built.
    fn is_scanned(&self, id: &[u8]) -> bool {
        self.view.state.cursor.has_scanned(id)
    }

    /// Compares the reverse index with the entries and the documents.
    fn check_emitted(&mut self, read: &mut dyn FnMut(u64)) -> Result<()> {
        let mut rows = scan(self.snapshot, self.tables.emitted)?;
        rows.visit_all(|id, row| {
            read(1);
            // The checksum pass reports damaged rows.
            if let Ok(row) = row
                && self.is_scanned(id)
            {
                self.expected += self.check_emitted_row(id, row)?;
            }
            Ok::<_, Error>(ControlFlow::Continue(()))
        })
    }

    /// Returns the number of the document's entries.
    fn check_emitted_row(&mut self, id: &[u8], row: &[u8]) -> Result<u64> {
        let document = DocumentId::try_from(id)?;
        let Some(keys) = emitted::decode(row) else {
            self.found.add(Difference::Unreadable, id)?;
            return Ok(0);
        };
        let stored = match self.snapshot.get(self.documents, id) {
            Err(store::Error::Corrupted { .. }) => return Ok(keys.len() as u64),
            stored => stored?,
        };
        if emitted::is_unreadable(row) && self.snapshot.get(self.tables.skipped, id)?.is_none() {
            self.found.add(Difference::Unlisted, id)?;
        }
        let revision = stored
            .map(|stored| packed::revision(self.snapshot, &self.packing, &stored, id))
            .transpose()?;
        if revision.is_none() && self.changed.is_empty() {
            self.found.add(Difference::Deleted, id)?;
        }
        let (mut is_missing, mut is_outdated) = (false, false);
        for key in &keys {
            let entry = self.layout.entry_key(key, &document);
            let stored = match self.tables.entry_for(self.snapshot, &entry, &document) {
                Err(Error::Store(store::Error::Corrupted { .. })) => continue,
                stored => stored?,
            };
            let source = stored.and_then(|stored| self.layout.source(&entry, &stored));
            match source.filter(|source| source.id == document) {
                None => is_missing = true,
                Some(source) => {
                    is_outdated |= source.revision != UNKNOWN
                        && revision.is_some_and(|revision| revision != source.revision);
                }
            }
        }
        if is_missing {
            self.found.add(Difference::Missing, id)?;
        }
        if is_outdated && self.changed.is_empty() {
            self.found.add(Difference::Outdated, id)?;
        }
        Ok(keys.len() as u64)
    }

    /// Looks for entries that no document emitted, if there are more than expected.
    fn check_surplus(
        &mut self,
        view: Option<&dyn view::Serialized>,
        read: &mut dyn FnMut(u64),
    ) -> Result<()> {
        let mut count = 0;
        let mut entries = scan(self.snapshot, self.tables.entries)?;
        entries.visit_all(|_, _| {
            read(1);
            count += 1;
            Ok::<_, Error>(ControlFlow::Continue(()))
        })?;
        if count <= self.expected {
            return Ok(());
        }
        let mut entries = scan(self.snapshot, self.tables.entries)?;
        entries.visit_all(|key, value| {
            let source = value.ok().and_then(|value| self.layout.source(key, value));
            if let Some(source) = source {
                let row = self.snapshot.get(self.tables.emitted, &source.id)?;
                if row.is_none() && self.view.state.derives_keys {
                    return self
                        .check_derived_entry(view, key, &source.id)
                        .map(ControlFlow::Continue);
                }
                // An unreadable row is reported already.
                let keys = emitted::decode(row.as_deref().unwrap_or_default());
                let is_emitted = keys.is_none_or(|keys| {
                    let mut keys = keys.into_iter();
                    keys.any(|emitted| self.layout.entry_key(emitted, &source.id) == key)
                });
                if !is_emitted {
                    self.found.add(Difference::Surplus, &source.id)?;
                }
            }
            Ok::<_, Error>(ControlFlow::Continue(()))
        })
    }

    /// Checks that the document of an entry exists, and emits it. It has no row in the reverse index.
    fn check_derived_entry(
        &mut self,
        view: Option<&dyn view::Serialized>,
        entry: &[u8],
        id: &DocumentId,
    ) -> Result<()> {
        let row = match self.snapshot.get(self.documents, id) {
            _ if !self.is_unchanged(id) => return Ok(()),
            Err(store::Error::Corrupted { .. }) => return Ok(()),
            row => row?,
        };
        let Some(row) = row else {
            return self.found.add(Difference::Deleted, id);
        };
        let emissions = view.and_then(|view| {
            let OwnedDocument { header, contents } =
                packed::unhashed_document(self.snapshot, &self.packing, &row, id.clone()).ok()?;
            let contents = contents.into();
            map(
                view,
                &self.view.name,
                &BorrowedDocument { header, contents },
            )
            .ok()
        });
        let is_entry = |key| self.layout.entry_key(key, id) == entry;
        if emissions
            .as_ref()
            .is_some_and(|emissions| !emissions.keys().any(is_entry))
        {
            self.found.add(Difference::Surplus, id)?;
        }
        Ok(())
    }

    fn is_unchanged(&self, id: &[u8]) -> bool {
        self.changed.len() < CHANGED_MAX && !self.changed.contains(id)
    }

    /// Compares the index with the output of the map function.
    fn remap_all(&mut self, view: &dyn view::Serialized, read: &mut dyn FnMut(u64)) -> Result<()> {
        scan(self.snapshot, self.documents)?.visit_all(|id, value| {
            if !self.is_scanned(id) {
                return Ok(ControlFlow::Break(()));
            }
            let document = value.map_err(Error::from).and_then(|value| {
                packed::document(self.snapshot, &self.packing, value, id.try_into()?)
            });
            if !document.as_ref().is_err_and(Error::is_damaged_value) {
                read(1);
                self.remap(view, document?)?;
            }
            Ok(ControlFlow::Continue(()))
        })
    }

    fn remap(&mut self, view: &dyn view::Serialized, document: OwnedDocument) -> Result<()> {
        let document = BorrowedDocument {
            header: document.header,
            contents: document.contents.into(),
        };
        // Such a document is skipped, or stops the indexer.
        let Ok(emissions) = map(view, &self.view.name, &document) else {
            return Ok(());
        };
        let id = &document.header.id;
        let row = match self.snapshot.get(self.tables.emitted, id) {
            Err(store::Error::Corrupted { .. }) => return Ok(()),
            row => row?,
        };
        let is_derived = row.is_none() && self.view.state.derives_keys && emissions.is_short;
        if is_derived && !self.is_unchanged(id) {
            return Ok(());
        }
        let row = row.or_else(|| emitted::row(&emissions, false).filter(|_| is_derived));
        let row = row.as_deref().unwrap_or_default();
        let Some(keys) = emitted::decode(row).filter(|_| !emitted::is_unreadable(row)) else {
            return Ok(());
        };
        let mut is_same = emissions.keys().eq(keys.iter().copied());
        let mut is_exact = true;
        for mappings in emissions.entries() {
            if !is_same {
                break;
            }
            let entry = self.layout.entry_key(&mappings[0].key, id);
            let Ok(stored) = self.tables.entry_for(self.snapshot, &entry, id) else {
                return Ok(()); // Reported already.
            };
            let is_own = |stored: &Vec<u8>| {
                let source = self.layout.source(&entry, stored);
                source.is_some_and(|source| self.is_source(&source, &document.header))
            };
            let Some(stored) = stored.filter(is_own) else {
                // Otherwise it has changed since, or is reported already.
                return if is_derived {
                    self.found.add(Difference::MapMismatch, id)
                } else {
                    Ok(())
                };
            };
            self.expected += u64::from(is_derived);
            let values = self.layout.values(&stored)?;
            is_same = values.iter().count() == mappings.len()
                && values.iter().zip(mappings).all(|(value, mapping)| {
                    is_exact &= *value == *mapping.value;
                    approx_eq(value, &mapping.value, &[], &[])
                });
        }
        if is_same && !is_exact {
            // Only a function whose bytes vary, as those of a `HashSet` do, may differ from what is stored.
            let values = |emissions: &Emissions| {
                let mappings = emissions.entries().flatten();
                mappings.map(|mapping| mapping.value.to_vec()).collect_vec()
            };
            let first = values(&emissions);
            is_same = (0..REPETITIONS).any(|_| {
                map(view, &self.view.name, &document).is_ok_and(|again| values(&again) != first)
            });
        }
        if !is_same && (self.changed.is_empty() || self.indexes_revision(&document, &keys)) {
            self.found.add(Difference::MapMismatch, id)?;
        }
        Ok(())
    }

    /// Whether an entry was made of this revision of a document.
    fn is_source(&self, source: &Header, document: &Header) -> bool {
        source == document
            || (source.revision == UNKNOWN
                && source.id == document.id
                && self.is_unchanged(&document.id))
    }

    /// Whether the entries under `keys` are of this revision of the document.
    fn indexes_revision(&self, document: &BorrowedDocument<'_>, keys: &[&[u8]]) -> bool {
        let id = &document.header.id;
        keys.first().is_some_and(|key| {
            let entry = self.layout.entry_key(key, id);
            let stored = self.snapshot.get(self.tables.entries, &entry).ok();
            let source = stored.and_then(|stored| self.layout.source(&entry, &stored?));
            source.is_some_and(|source| self.is_source(&source, &document.header))
        })
    }

    fn check_reduce_tree(&mut self, view: &dyn view::Serialized) -> Result<()> {
        let dirty_log = DirtyLog {
            tables: self.tables,
            is_eager: self.view.state.policy.is_eager(),
        };
        let (warned, checks) = (AtomicBool::new(true), RereduceChecks::default());
        let name = &self.view.name;
        let maintainer = TreeMaintainer::new(dirty_log, self.layout, view, name, &warned, &checks);
        // Damage is reported already, and other differences explain a wrong tree.
        self.found.reduce_tree = match maintainer.verify(self.snapshot) {
            Err(error) if error.is_damaged_value() => false,
            is_intact => !is_intact? && self.found.documents.is_empty(),
        };
        Ok(())
    }
}
