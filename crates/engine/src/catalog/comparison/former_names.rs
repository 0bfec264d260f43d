//! [`FormerNames`]: the check of documents from an earlier time than the record of their types.
//!
//! A program is accepted without an alias once `migrate` has run, but a point-in-time restore may return to a state before that.
//! The record cannot tell, so the documents do.

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::internal::catalog::CollectionDefinition;
use bonsaidb_core::internal::catalog::keep::Keeper;

use super::{fields, refuse};
use crate::documents::RecordedTypes;
use crate::schema_change::{Consequence, SchemaChange};
use crate::{Result, user_code};

/// The refusals that a program would get if its predecessors were held. Each names a stored field or variant.
#[derive(Debug, Default)]
pub struct FormerNames(Vec<SchemaChange>);

impl FormerNames {
    /// Compares a collection's type with the held types that were recorded before it, as if it were new.
    pub fn new(types: &RecordedTypes, definition: &CollectionDefinition) -> Self {
        let mut changes = Vec::new();
        let earlier = types.before(definition.document_type());
        fields::compare(&earlier, definition, &mut changes);
        // A field that a release has erased was not renamed.
        let erased = types.all().flat_map(|ty| &ty.removed).collect_vec();
        let is_erased = |field: &String| erased.iter().any(|path| *path == field);
        changes.retain(|change| {
            change.consequence == Consequence::Refused && !change.field.iter().any(is_erased)
        });
        Self(changes)
    }

    /// Fails if a document has a value under one of the names. One that does not decode passes, since reading it fails.
    pub fn check(
        &self,
        database: &str,
        definition: &CollectionDefinition,
        contents: &[u8],
    ) -> Result<()> {
        if self.0.is_empty() {
            return Ok(());
        }
        let round_trip = |contents: &[u8]| definition.reencode(contents);
        let keeper = Keeper::new(definition.document_type(), &round_trip);
        let kept = user_code::call("deserialization", || keeper.rewrite(contents));
        let kept = kept.unwrap_or_default();
        let values = kept.unknown.iter().filter(|one| !one.is_none);
        let paths = values.map(|one| &one.path).chain(&kept.misread);
        let is_stored = |change: &&SchemaChange| {
            let mut paths = paths.clone();
            paths.any(|path| change.field.as_ref() == Some(path))
        };
        let found = self.0.iter().filter(is_stored).cloned().collect_vec();
        refuse(database, &found)
    }
}
