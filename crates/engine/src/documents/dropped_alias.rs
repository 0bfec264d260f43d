//! The check of a released type that writes again. A later release may have dropped the alias of one of its fields, and would miss the
//! new values. Opening cannot refuse that one, since it has been accepted.

use bonsaidb_collections::IteratorExt;
use bonsaidb_core as core;
use bonsaidb_core::internal::value::types::{
    Change, Difference, DocumentType, Step, Type, compare,
};
use bonsaidb_core::schema::CollectionName;

use super::RecordedTypes;
use crate::Result;

/// Fails if a later type still has a field of `writer`, and no longer reads the name that `writer` gives it.
pub(super) fn check(
    collection: &CollectionName,
    types: &RecordedTypes,
    writer: &DocumentType,
) -> Result<()> {
    let later = types.later_than(writer).collect_vec();
    let mut pairs = later.windows(2);
    let Some((field, old)) = pairs.find_map(|pair| find(&writer.contents, pair[0], pair[1])) else {
        return Ok(());
    };
    let reason = format!(
        "a later release has renamed a field of `{collection}` to `{field}` and dropped its alias, \
         so it would miss what this program writes: use a release that has \
         `#[serde(alias = \"{old}\")]`"
    );
    let refusal = core::NewerDocument {
        collection: collection.clone(),
        id: None,
        stored_version: writer.version,
        known_version: writer.version,
        unknown_fields: vec![field],
        reason: Some(reason),
    };
    Err(core::Error::NewerDocument(Box::new(refusal)).into())
}

/// Returns the path of such a field in the release `before`, and its alias there.
fn find(writer: &Type, before: &Type, after: &Type) -> Option<(String, String)> {
    let (missed, removed) = (compare(writer, after), compare(before, after));
    compare(writer, before).into_iter().find_map(|renamed| {
        let (Change::FieldRenamed(old), Some(Step::Field(new))) =
            (&renamed.change, renamed.path.last())
        else {
            return None;
        };
        (removes(&missed, old) && !removes(&removed, new))
            .then(|| (renamed.field(), old.to_string()))
    })
}

/// It compares only the last names of paths, since the fields above may have been renamed too.
fn removes(differences: &[Difference], name: &str) -> bool {
    differences.iter().any(|one| {
        matches!(one.change, Change::FieldRemoved | Change::FieldReplaced(_))
            && matches!(one.path.last(), Some(Step::Field(last)) if last == name)
    })
}
