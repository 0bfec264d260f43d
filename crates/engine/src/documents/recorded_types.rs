//! The types that have opened a collection, and which of them are *held*: stored documents may have been written by them.

use std::sync::Arc;

use bonsaidb_core::internal::value::types::DocumentType;

/// The recorded types of one collection, in the order in which they first opened it.
#[derive(Clone, Debug, Default)]
pub struct RecordedTypes(Vec<(Arc<DocumentType>, bool)>);

impl RecordedTypes {
    /// Iterates over all of them.
    pub fn all(&self) -> impl DoubleEndedIterator<Item = &Arc<DocumentType>> {
        self.0.iter().map(|(ty, _)| ty)
    }

    /// Iterates over the held ones.
    pub fn held(&self) -> impl Iterator<Item = &Arc<DocumentType>> {
        let held = self.0.iter().filter(|(_, is_held)| *is_held);
        held.map(|(ty, _)| ty)
    }

    /// Whether stored documents may have been written by another type than `ty`.
    pub fn holds_other_than(&self, ty: &DocumentType) -> bool {
        self.held().any(|one| one.fingerprint() != ty.fingerprint())
    }

    /// Whether no type was recorded after `ty`.
    pub fn is_latest(&self, ty: &DocumentType) -> bool {
        let latest = self.all().next_back();
        latest.is_some_and(|one| one.fingerprint() == ty.fingerprint())
    }
}
