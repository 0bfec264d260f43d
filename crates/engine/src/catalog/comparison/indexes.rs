//! The indexes that an opening builds and drops.

use bonsaidb_core::internal::catalog::search::SearchDefinition;
use bonsaidb_core::schema::view::ViewUpdatePolicy::Unique;
use bonsaidb_core::schema::{Schematic, ViewName};

use crate::catalog::description::Description;
use crate::catalog::stored_schema::{IndexIdentity, StoredSchema};
use crate::documents::replaced;
use crate::schema_change::Consequence::{IndexBuilt, IndexDropped};
use crate::schema_change::{SchemaChange, SchemaChangeKind as Kind};

pub(super) fn compare(
    stored: &StoredSchema,
    schematic: &Schematic,
    changes: &mut Vec<SchemaChange>,
) {
    for (name, identity) in &stored.indexes {
        let (kind, what) = match (identity, schematic.view_by_name(name)) {
            (IndexIdentity::View(_, Unique, ..), Ok(view)) if view.update_policy() != Unique => (
                Kind::UnknownUniqueConstraint(name.clone()),
                "the unique constraint of ",
            ),
            (IndexIdentity::View(..), Ok(_)) => continue,
            (IndexIdentity::Search(_), _)
                if schematic.search_definition(&name.collection).is_some() =>
            {
                continue;
            }
            _ => (Kind::UnknownIndex(name.clone()), ""),
        };
        let text = format!(
            "the schema lacks {what}index `{}`, so it is dropped",
            name.name
        );
        let collection = Some(&name.collection);
        changes.push(SchemaChange::new(collection, kind, IndexDropped, text));
    }
    for view in schematic.views() {
        let is_same = |identity: &IndexIdentity| match identity {
            IndexIdentity::View(version, policy, derives_keys, description) => {
                (*version, *policy) == (view.version(), view.update_policy())
                    && *derives_keys == replaced::derives_keys(view, schematic)
                    && Description::of_view(view, schematic).matches(description.clone())
            }
            IndexIdentity::Search(_) => false,
        };
        changes.extend(build(stored, view.view_name(), &is_same));
    }
    for collection in schematic.collections() {
        if let Some(wanted) = schematic.search_definition(collection) {
            let is_same =
                |one: &IndexIdentity| matches!(one, IndexIdentity::Search(one) if one == wanted);
            let name = SearchDefinition::index_name(collection);
            changes.extend(build(stored, name, &is_same));
        }
    }
}

/// Returns the build of an index, unless it is stored or has no documents to read.
fn build(
    stored: &StoredSchema,
    name: ViewName,
    is_same: &dyn Fn(&IndexIdentity) -> bool,
) -> Option<SchemaChange> {
    let collection = &stored.with_documents(&name.collection)?.name;
    let text = match stored.indexes.iter().find(|(one, _)| *one == name) {
        Some((_, identity)) if is_same(identity) => return None,
        Some(_) => format!("index `{}` has changed, so it is rebuilt", name.name),
        None => format!("index `{}` is new, so it is built", name.name),
    };
    let kind = Kind::NewIndex(name);
    Some(SchemaChange::new(Some(collection), kind, IndexBuilt, text))
}
