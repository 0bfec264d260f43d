//! [`Delta`]: the documents of a collection that differ from a snapshot, with their index entries in memory.
//!
//! A closure has one for its own writes, and its commit one for the writes of others. A query then overlays only those that lie in the
//! ranges of its plan, so its cost does not grow with all of them.
//!
//! Invariant: an index has the entries of each version of a document, and those of its state in the snapshot. So a document that it
//! omits from a range neither adds a row to a result nor removes one.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::Arc;

use bonsaidb_core::document::{DocumentId, OwnedDocument};
use bonsaidb_store::Snapshot;

use crate::Result;
use crate::context::Context;
use crate::documents::{Collection, Documents};
use crate::views::{EntryRange, ViewIndex};

/// The memory of a version or an entry, apart from its bytes.
const OVERHEAD_BYTES: usize = 96;

#[derive(Default)]
pub struct Delta {
    /// A version's number is its position.
    versions: Vec<Version>,
    /// The number of each document's last version.
    latest: BTreeMap<DocumentId, usize>,
    /// The number of leading versions that access rules have checked.
    checked: usize,
    indexes: Vec<Index>,
    bytes: usize,
}

/// The versions that a read sees.
#[derive(Clone, Copy)]
pub(super) enum Writes {
    All,
    /// Not those of a closure, which no rule has checked yet.
    Checked,
}

struct Version {
    id: DocumentId,
    document: Option<OwnedDocument>,
    previous: Option<usize>,
    /// Whether the snapshot may have the document.
    is_stored: bool,
}

struct Index {
    view: Arc<ViewIndex>,
    entries: BTreeMap<Vec<u8>, Entry>,
    /// The versions whose entries are unknown. They are in every range.
    unreadable: Vec<usize>,
    /// The number of versions that it covers.
    covered: usize,
}

#[derive(Clone, Copy)]
struct Entry {
    /// The last version that has it, or that has replaced the stored document which has it.
    version: usize,
    is_of_version: bool,
}

/// A document in a range.
pub(super) struct Candidate<'a> {
    /// Its entry, or nothing if that is unknown.
    pub entry: &'a [u8],
    pub id: &'a DocumentId,
    pub document: Option<&'a OwnedDocument>,
    /// Whether `document` certainly has that entry.
    pub is_current: bool,
}

/// The state that a delta differs from.
#[derive(Clone, Copy)]
pub struct Base<'a> {
    pub context: &'a Context,
    pub collection: &'a Collection,
    pub snapshot: &'a Snapshot,
}

impl Delta {
    /// Adds a version. `None` is a deletion.
    pub fn push(&mut self, id: DocumentId, document: Option<OwnedDocument>, is_stored: bool) {
        let contents = document.as_ref().map_or(0, |new| new.contents.len());
        self.bytes += size_of::<Version>() + OVERHEAD_BYTES + id.len() + contents;
        let previous = self.latest.insert(id.clone(), self.versions.len());
        self.versions.push(Version {
            id,
            document,
            previous,
            is_stored,
        });
    }

    /// Returns the number of versions.
    pub const fn len(&self) -> usize {
        self.versions.len()
    }

    /// Returns about the memory that it takes.
    pub const fn bytes(&self) -> usize {
        self.bytes
    }

    /// Whether one of the first `count` versions is of this document.
    pub fn has(&self, id: &DocumentId, count: usize) -> bool {
        self.version(id, count).is_some()
    }

    /// Records that access rules have checked all versions so far.
    pub const fn mark_checked(&mut self) {
        self.checked = self.len();
    }

    /// Returns the last version of a document, if it has one. That may be its deletion.
    pub(super) fn last(&self, id: &[u8], writes: Writes) -> Option<&Option<OwnedDocument>> {
        let count = match writes {
            Writes::All => self.len(),
            Writes::Checked => self.checked,
        };
        Some(&self.versions[self.version(&id.try_into().ok()?, count)?].document)
    }

    /// Adds some versions of another delta of the same snapshot.
    pub fn copy_from(&mut self, other: &Self, versions: std::ops::Range<usize>) {
        for version in &other.versions[versions] {
            self.push(
                version.id.clone(),
                version.document.clone(),
                version.is_stored,
            );
        }
    }

    fn version(&self, id: &DocumentId, count: usize) -> Option<usize> {
        let last = self.latest.get(id).copied();
        std::iter::successors(last, |number| self.versions[*number].previous)
            .find(|number| *number < count)
    }

    /// Whether any document is in a range of an index.
    pub fn touches(
        &mut self,
        base: Base<'_>,
        view: Option<&Arc<ViewIndex>>,
        range: &EntryRange,
    ) -> Result<bool> {
        let visit = &mut |_: Candidate<'_>| Ok(ControlFlow::Break(()));
        let visited = self.visit(base, (view, range, false), self.len(), visit)?;
        Ok(visited.is_break())
    }

    /// Visits the documents in a range of an index, or of ids, as the first `count` versions have left them.
    pub(super) fn visit(
        &mut self,
        base: Base<'_>,
        (view, range, is_backward): (Option<&Arc<ViewIndex>>, &EntryRange, bool),
        count: usize,
        visitor: &mut dyn FnMut(Candidate<'_>) -> Result<ControlFlow<()>>,
    ) -> Result<ControlFlow<()>> {
        if range.is_empty() {
            return Ok(ControlFlow::Continue(()));
        }
        let position = view.map(|view| self.update_index(base, view));
        let mut visit = |entry: &[u8], id: &DocumentId, current: Option<usize>, is_any: bool| {
            let Some(number) = self.version(id, count) else {
                return Ok(ControlFlow::Continue(()));
            };
            visitor(Candidate {
                entry,
                id,
                document: self.versions[number].document.as_ref(),
                is_current: is_any || current == Some(number),
            })
        };
        let Some(index) = position.map(|position| &self.indexes[position]) else {
            let ids = self.latest.range(range.id_bounds());
            return each(ids, is_backward, |(id, _)| visit(id, id, None, true));
        };
        let id = |number: usize| &self.versions[number].id;
        let unreadable = index.unreadable.iter();
        if each(unreadable, false, |number| {
            visit(&[], id(*number), None, false)
        })?
        .is_break()
        {
            return Ok(ControlFlow::Break(()));
        }
        let entries = index.entries.range::<[u8], _>(range.bounds());
        each(entries, is_backward, |(key, entry)| {
            let current = entry.is_of_version.then_some(entry.version);
            visit(key, id(entry.version), current, false)
        })
    }

    /// Adds the new versions to the index of a view, and returns its position.
    fn update_index(&mut self, base: Base<'_>, view: &Arc<ViewIndex>) -> usize {
        let found = (self.indexes.iter()).position(|one| Arc::ptr_eq(&one.view, view));
        let position = found.unwrap_or_else(|| {
            self.indexes.push(Index {
                view: Arc::clone(view),
                entries: BTreeMap::new(),
                unreadable: Vec::new(),
                covered: 0,
            });
            self.indexes.len() - 1
        });
        let index = &mut self.indexes[position];
        for (number, version) in self.versions.iter().enumerate().skip(index.covered) {
            match index.add(base, number, version) {
                Ok(bytes) => self.bytes += bytes,
                // The query that evaluates it reports the error.
                Err(_) => index.unreadable.push(number),
            }
        }
        index.covered = self.versions.len();
        position
    }
}

impl Index {
    /// Returns the memory of the new entries.
    fn add(&mut self, base: Base<'_>, number: usize, version: &Version) -> Result<usize> {
        let stored = Documents {
            reader: base.snapshot,
            collection: base.collection,
        };
        let stored = if version.is_stored && version.previous.is_none() {
            stored.get(&version.id)?
        } else {
            None
        };
        let mut bytes = 0;
        for (document, is_of_version) in [(&stored, false), (&version.document, true)] {
            let Some(document) = document else {
                continue;
            };
            for key in self.view.entry_keys(base.context, document)? {
                bytes += OVERHEAD_BYTES + key.len();
                let entry = Entry {
                    version: number,
                    is_of_version,
                };
                self.entries.insert(key, entry);
            }
        }
        Ok(bytes)
    }
}

/// Visits items from either end, until `visit` breaks.
pub(super) fn each<T>(
    mut items: impl DoubleEndedIterator<Item = T>,
    is_backward: bool,
    mut visit: impl FnMut(T) -> Result<ControlFlow<()>>,
) -> Result<ControlFlow<()>> {
    while let Some(item) = if is_backward {
        items.next_back()
    } else {
        items.next()
    } {
        if visit(item)?.is_break() {
            return Ok(ControlFlow::Break(()));
        }
    }
    Ok(ControlFlow::Continue(()))
}
