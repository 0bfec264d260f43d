//! The check of the paths in `removed`. A misspelt one erases nothing, and its author believes that the values are gone.
//!
//! A right path matches nothing either in a database that is younger than the field. So a path is reported only while the documents
//! may have a former field that nothing erases.

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::internal::catalog::CollectionDefinition;
use bonsaidb_core::internal::catalog::keep::{describes, hides, nearest};
use bonsaidb_core::internal::value::types::{self, Change, DocumentType};

use crate::documents::RecordedTypes;
use crate::schema_change::{Consequence, SchemaChange, SchemaChangeKind as Kind};

pub(super) fn compare(
    types: &RecordedTypes,
    definition: &CollectionDefinition,
    changes: &mut Vec<SchemaChange>,
) {
    let own = definition.document_type();
    let is_listed = |path: &str| own.removed.iter().any(|one| one == path);
    let end = types.position(own).unwrap_or(usize::MAX);
    for path in &own.removed {
        let matches = |ty: &DocumentType| {
            if ty.version == own.version {
                gone(ty, own).iter().any(|one| one == path)
            } else {
                describes(&ty.contents, path)
            }
        };
        let mut parents = path.match_indices('.').map(|(at, _)| &path[..at]);
        if parents.any(is_listed) || types.all().any(|ty| matches(ty)) {
            continue;
        }
        // A type that lists the path shows that it does not mean one of that type's fields.
        let earlier = types
            .held()
            .filter(|ty| types.position(ty) < Some(end) && !ty.removed.contains(path));
        let mut left = earlier.flat_map(|ty| gone(ty, own)).collect_vec();
        left.retain(|one| !is_listed(one));
        let may_be_hidden =
            hides(&own.contents, path) || types.all().any(|ty| hides(&ty.contents, path));
        if let Some((near, _)) = nearest(path, &left).filter(|found| found.1 || !may_be_hidden) {
            let text = format!(
                "`removed` lists `{path}`, which matches no field of the former types, and the \
                 values of `{near}` stay stored. If that field is meant, write \
                 `#[collection(removed = [\"{near}\"])]`"
            );
            let name = Some(&definition.name);
            let change = SchemaChange::new(name, Kind::FieldRemoved, Consequence::Warning, text);
            changes.push(change.at(path));
        }
    }
}

/// Returns the paths of the fields and variants that only `former` has.
fn gone(former: &DocumentType, own: &DocumentType) -> Vec<String> {
    if former.version != own.version {
        return Vec::new();
    }
    let differences = types::compare(&former.contents, &own.contents).into_iter();
    let gone = differences.filter(|one| {
        matches!(
            one.change,
            Change::FieldRemoved | Change::FieldReplaced(_) | Change::VariantCaptured
        )
    });
    gone.map(|one| one.field()).collect_vec()
}
