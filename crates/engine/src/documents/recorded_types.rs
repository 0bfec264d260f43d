//! The types that have opened a collection, and which of them are *held*: stored documents may have been written by them.
//!
//! A writer whose type is not recorded is held as an opaque type of version 0, which stands for any version.

use std::sync::Arc;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::internal::value::types::{
    Absent, Change, DocumentType, Fingerprint, Type, compare,
};
use serde::{Deserialize, Serialize};

/// The number of types above which those are forgotten that protect no stored value.
const TYPES_TARGET: usize = 32;
/// The number of types above which the oldest is forgotten in any case.
const TYPES_MAX: usize = 256;

/// The relation of a recorded type to the stored documents.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mark {
    /// It has written none.
    Free,
    /// It is held, but has written none since a release began at this log index.
    Releasing(u64),
    Held,
}

#[derive(Clone, Debug)]
pub(super) struct Entry {
    pub fingerprint: Fingerprint,
    pub ty: Arc<DocumentType>,
    pub mark: Mark,
}

/// The recorded types of one collection, in the order in which they first opened it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(from = "Portable", into = "Portable")]
pub struct RecordedTypes {
    pub(super) entries: Vec<Entry>,
    /// The identity of the `#[expires]` with which the collection was last opened.
    pub expiry: Option<u64>,
}

impl RecordedTypes {
    /// Returns the types of documents that have no record.
    pub fn unknown() -> Self {
        Self::holding(Arc::new(DocumentType::opaque(0)))
    }

    /// Returns a record of one held type.
    pub fn holding(ty: Arc<DocumentType>) -> Self {
        let mut types = Self::default();
        types.insert(0, ty, Mark::Held);
        types
    }

    /// Records a type as the latest, unless it is recorded already.
    pub fn push(&mut self, ty: Arc<DocumentType>) {
        if self.position(&ty).is_none() {
            self.insert(self.entries.len(), ty, Mark::Free);
        }
    }

    /// Iterates over all of them.
    pub fn all(&self) -> impl DoubleEndedIterator<Item = &Arc<DocumentType>> {
        self.entries.iter().map(|entry| &entry.ty)
    }

    /// Iterates over the held ones.
    pub fn held(&self) -> impl Iterator<Item = &Arc<DocumentType>> {
        self.held_entries().map(|entry| &entry.ty)
    }

    fn held_entries(&self) -> impl Iterator<Item = &Entry> {
        self.entries.iter().filter(|entry| entry.mark != Mark::Free)
    }

    /// Whether stored documents may have been written by another type than `ty`.
    pub fn holds_other_than(&self, ty: &DocumentType) -> bool {
        let fingerprint = ty.fingerprint();
        self.held_entries()
            .any(|entry| entry.fingerprint != fingerprint)
    }

    /// Iterates over the types of the same version that were recorded after `ty`.
    pub fn later_than(&self, ty: &DocumentType) -> impl Iterator<Item = &Type> {
        let (later, version) = (
            self.position(ty).map_or(usize::MAX, |at| at + 1),
            ty.version,
        );
        let later = self
            .all()
            .skip(later)
            .filter(move |one| one.version == version);
        later.map(|one| &one.contents)
    }

    /// Returns the record as it was before `ty`, with the present marks.
    #[must_use]
    pub fn before(&self, ty: &DocumentType) -> Self {
        let mut earlier = self.clone();
        (earlier.entries).truncate(self.position(ty).unwrap_or(usize::MAX));
        earlier
    }

    /// Whether no type was recorded after `ty`.
    pub fn is_latest(&self, ty: &DocumentType) -> bool {
        let latest = self.entries.last();
        latest.is_some_and(|entry| entry.fingerprint == ty.fingerprint())
    }

    /// Returns the position of a type in [`all`](Self::all), if it is recorded.
    pub fn position(&self, ty: &DocumentType) -> Option<usize> {
        self.find(ty.fingerprint())
    }

    pub(super) fn find(&self, fingerprint: Fingerprint) -> Option<usize> {
        let mut entries = self.entries.iter();
        entries.position(|entry| entry.fingerprint == fingerprint)
    }

    pub(super) fn mark(&self, ty: &DocumentType) -> Option<Mark> {
        Some(self.entries[self.position(ty)?].mark)
    }

    pub(super) fn insert(&mut self, position: usize, ty: Arc<DocumentType>, mark: Mark) {
        let fingerprint = ty.fingerprint();
        let entry = Entry {
            fingerprint,
            ty,
            mark,
        };
        self.entries.insert(position, entry);
    }

    /// Holds a type. One that is not recorded yet becomes the oldest.
    pub(super) fn hold(&mut self, ty: &Arc<DocumentType>) {
        match self.position(ty) {
            Some(position) => self.entries[position].mark = Mark::Held,
            None => self.insert(0, Arc::clone(ty), Mark::Held),
        }
    }

    /// Holds an opaque type unless a type is held, for a collection that has documents.
    pub fn hold_some(&mut self) {
        if self.held().next().is_none() {
            self.merge(&Self::unknown());
        }
    }

    /// Holds all types, for documents from an earlier time than this record.
    pub fn hold_all(&mut self) {
        self.expiry = None;
        for entry in &mut self.entries {
            entry.mark = Mark::Held;
        }
    }

    /// Adds the types of documents that come from elsewhere. Their order wins.
    pub fn merge(&mut self, other: &Self) {
        for (count, entry) in other.entries.iter().rev().enumerate() {
            let known = self.find(entry.fingerprint);
            let known = known.filter(|position| *position >= count);
            let mut merged = known.map_or_else(|| entry.clone(), |at| self.entries.remove(at));
            if entry.mark != Mark::Free {
                merged.mark = Mark::Held;
            }
            self.entries.insert(0, merged);
        }
    }

    /// Forgets the oldest types beyond the limits, but never `own`. An opaque type takes the place of a held one.
    pub(super) fn trim(&mut self, own: &DocumentType) {
        let is_opaque = |entry: &Entry| entry.ty.contents == Type::Opaque;
        self.entries
            .retain(|entry| entry.mark != Mark::Free || !is_opaque(entry));
        while self.entries.len() > TYPES_TARGET {
            // The latest ones stay, so that a rollback is accepted.
            let mut old = (0..self.entries.len() - TYPES_TARGET / 2).filter(|position| {
                let entry = &self.entries[*position];
                entry.fingerprint != own.fingerprint() && !is_opaque(entry)
            });
            let redundant = old.clone().find(|position| self.is_redundant(*position));
            let position = match (redundant, old.next()) {
                (Some(position), _) => position,
                (None, Some(oldest)) if self.entries.len() > TYPES_MAX => {
                    tracing::warn!(
                        "{TYPES_MAX} types have written to one collection, so writes no longer \
                         keep the fields of the oldest: run `migrate`"
                    );
                    oldest
                }
                _ => return,
            };
            if self.entries.remove(position).mark != Mark::Free {
                self.merge(&Self::unknown());
            }
        }
    }

    /// Whether a type is not held, or the next held one has all of its names and values.
    fn is_redundant(&self, position: usize) -> bool {
        let (entry, later) = (&self.entries[position], &self.entries[position + 1..]);
        let extends = |next: &Entry| {
            let mut differences = compare(&entry.ty.contents, &next.ty.contents).into_iter();
            next.ty.version == entry.ty.version
                && differences.all(|difference| match difference.change {
                    Change::FieldAdded(absent) => absent != Absent::Computed,
                    Change::Widened | Change::VariantAdded | Change::VariantsReordered => true,
                    _ => false,
                })
        };
        let next = later.iter().find(|next| next.mark != Mark::Free);
        entry.mark == Mark::Free || next.is_some_and(extends)
    }
}

/// The form in backups and messages.
#[derive(Serialize, Deserialize)]
struct Portable {
    types: Vec<(DocumentType, bool)>,
    expiry: Option<u64>,
}

impl From<RecordedTypes> for Portable {
    fn from(RecordedTypes { entries, expiry }: RecordedTypes) -> Self {
        let portable = |entry: Entry| (Arc::unwrap_or_clone(entry.ty), entry.mark != Mark::Free);
        let types = entries.into_iter().map(portable).collect_vec();
        Self { types, expiry }
    }
}

impl From<Portable> for RecordedTypes {
    fn from(Portable { types, expiry }: Portable) -> Self {
        let entries = Vec::new();
        let mut recorded = Self { entries, expiry };
        for (ty, is_held) in types {
            let ty = Arc::new(ty);
            recorded.push(Arc::clone(&ty));
            if is_held {
                recorded.hold(&ty);
            }
        }
        recorded
    }
}

#[cfg(test)]
mod tests {
    use bonsaidb_core::internal::value::types::{Field, Struct};

    use super::*;

    fn with_fields(numbers: std::ops::Range<usize>) -> Arc<DocumentType> {
        let fields = numbers.map(|number| Field {
            name: format!("field_{number}").into(),
            absent: Absent::Error,
            ..Field::default()
        });
        let contents = Type::Struct(Struct {
            fields: fields.collect(),
            ..Struct::default()
        });
        Arc::new(DocumentType::new(1, contents, Vec::new()))
    }

    fn after_edits(count: usize, edit: fn(usize) -> Arc<DocumentType>) -> RecordedTypes {
        let mut types = RecordedTypes::default();
        for ty in (0..count).map(edit) {
            types.insert(types.entries.len(), Arc::clone(&ty), Mark::Held);
            types.trim(&ty);
            assert!(types.is_latest(&ty));
        }
        types
    }

    #[test]
    fn types_that_only_grow_are_folded_into_an_opaque_one() {
        let types = after_edits(100, |edit| with_fields(0..edit));
        assert_eq!(types.held().count(), TYPES_TARGET);
        assert_eq!(types.held().next().unwrap().contents, Type::Opaque);
    }

    #[test]
    fn types_with_names_of_their_own_stay_up_to_the_limit() {
        let edit = |edit| with_fields(edit..edit + 1);
        assert_eq!(after_edits(100, edit).held().count(), 100);
        assert_eq!(after_edits(300, edit).held().count(), TYPES_MAX);
    }
}
