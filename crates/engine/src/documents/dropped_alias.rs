//! The check of a released type that writes again. The latest release may have dropped the alias of one of its fields or variants,
//! and would miss the new values. Opening cannot refuse that one, since it has been accepted.

use bonsaidb_collections::IteratorExt;
use bonsaidb_core as core;
use bonsaidb_core::internal::value::types::{
    Change, Difference, DocumentType, Step, Type, compare,
};
use bonsaidb_core::schema::CollectionName;

use super::RecordedTypes;
use crate::Result;

/// Fails if the latest type still has a field or variant of `writer`, and ignores the name that `writer` gives it.
pub(super) fn check(
    collection: &CollectionName,
    types: &RecordedTypes,
    writer: &DocumentType,
) -> Result<()> {
    let later = types.later_than(writer).collect_vec();
    let Some((field, old)) = find(&writer.contents, &later) else {
        return Ok(());
    };
    let reason = format!(
        "a later release has renamed `{old}` of `{collection}` to `{field}` and dropped its \
         alias, so it would miss what this program writes: use a release that has \
         `#[serde(alias = \"{old}\")]`. To undo the rename, give `{old}` the new name as an alias, \
         and keep that"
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

/// Returns the path of such a part in the last of the `later` types, and its name in `writer`.
fn find(writer: &Type, later: &[&Type]) -> Option<(String, String)> {
    let mut renames = Vec::new();
    for pair in later.windows(2) {
        for difference in compare(writer, pair[0]) {
            if difference.former().is_some() && !renames.contains(&difference) {
                renames.push(difference);
            }
        }
        let differences = compare(pair[0], pair[1]);
        renames.retain_mut(|rename| follow(&mut rename.path, &differences));
    }
    let missed = compare(writer, later.last()?);
    renames.iter().find_map(|rename| {
        let (old, former) = rename.former()?;
        let is_missed = (missed.iter()).any(|one| is_ignored(one) && one.path == former);
        is_missed.then(|| (rename.field(), old.to_string()))
    })
}

/// Gives a path the names of the next type, whose differences list outer fields first. Returns whether that type has the part.
fn follow(path: &mut [Step], differences: &[Difference]) -> bool {
    for difference in differences {
        if (difference.former()).is_some_and(|(_, former)| path.starts_with(&former)) {
            path[..difference.path.len()].clone_from_slice(&difference.path);
        }
    }
    let removes = |one: &Difference| is_ignored(one) && path.starts_with(&one.path);
    !differences.iter().any(removes)
}

/// Whether the reader lacks a field or variant, and gives no error for it.
fn is_ignored(difference: &Difference) -> bool {
    difference.is_removal() || difference.change == Change::VariantCaptured
}
