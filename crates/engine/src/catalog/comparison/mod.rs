//! The comparison of a program's schema with what a database has recorded. Opening, restores, `check_history` and the
//! command `schema check` all use it.
//!
//! Invariants:
//! 1. It reads nothing but its arguments and the clock.
//! 2. It refuses only what would be wrong without an error. An empty collection refuses nothing.
//! 3. A type that is recorded has been accepted, and is accepted again.

mod expiry;
mod fields;
mod former_names;
mod indexes;
mod opening;
mod removed;
mod steps;

use std::sync::Arc;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::internal::catalog::CollectionDefinition;
use bonsaidb_core::internal::catalog::reference_field::ForeignKey;
use bonsaidb_core::internal::value::types::{DocumentType, Type};
use bonsaidb_core::schema::{CollectionName, Schematic, ViewName};

pub use self::former_names::FormerNames;
pub(crate) use self::opening::{at_opening, log};
use super::stored_schema::{IndexIdentity, StoredCollection, StoredSchema};
use crate::documents::ComputedFields;
use crate::schema_change::{Consequence, SchemaChange, SchemaChangeKind as Kind};
use crate::{Error, Result};

/// Lists what opening a database with `schematic` would refuse, report and do.
pub fn compare(stored: &StoredSchema, schematic: &Schematic) -> Vec<SchemaChange> {
    let (stored, mut changes) = (&*steps::renamed(stored, schematic), Vec::new());
    for collection in &stored.collections {
        match schematic.collection(&collection.name) {
            Ok(definition) => compare_collection(collection, definition, &mut changes),
            Err(_) if collection.has_documents => {
                changes.push(unknown_collection(collection, stored, schematic));
            }
            Err(_) => {}
        }
    }
    indexes::compare(stored, schematic, &mut changes);
    steps::compare(stored, schematic, &mut changes);
    changes
}

/// Fails with the refusals among `changes`, if there are any.
pub fn refuse(database: &str, changes: &[SchemaChange]) -> Result<()> {
    // A refused rename has errors of its own, and a program that defers steps may open to mend it.
    let is_refused = |change: &&SchemaChange| {
        change.consequence == Consequence::Refused && change.kind != Kind::RefusedRename
    };
    let changes = changes.iter().filter(is_refused).cloned().collect_vec();
    if changes.is_empty() {
        return Ok(());
    }
    let database = database.to_owned();
    Err(Error::IncompatibleType { database, changes })
}

/// Adds the changes of one collection, without those of its indexes.
pub fn compare_collection(
    stored: &StoredCollection,
    definition: &CollectionDefinition,
    changes: &mut Vec<SchemaChange>,
) {
    let (name, newest) = (Some(&stored.name), stored.newest_version);
    if newest > definition.version {
        let text = format!(
            "a newer program has opened it with version {newest}, and this program neither reads \
             nor replaces documents of that version"
        );
        let kind = Kind::NewerVersion(newest);
        changes.push(SchemaChange::new(name, kind, Consequence::Unreadable, text));
    }
    if !stored.has_documents {
        return;
    }
    if newest.max(1) < definition.version {
        let text = format!(
            "it gets version {}. Older programs cannot read such documents, so the first write \
             prevents a rollback",
            definition.version
        );
        let kind = Kind::NewVersion(definition.version);
        changes.push(SchemaChange::new(
            name,
            kind,
            Consequence::Information,
            text,
        ));
    }
    if let Some(former) = changed_key(stored, definition) {
        let text = format!(
            "its ids have the type {former}, not {}: keep the former type, or give the collection \
             another name and copy the documents into it",
            definition.layout
        );
        let kind = Kind::PrimaryKey;
        changes.push(SchemaChange::new(name, kind, Consequence::Refused, text));
    }
    let own = definition.document_type();
    // An opaque type of version 0 agrees with every type.
    let is_other = |one: &Arc<DocumentType>| one.version > 0 && !Arc::ptr_eq(one, own);
    if stored.types.all().any(is_other) {
        fields::compare(&stored.types, definition, changes);
    }
    removed::compare(&stored.types, definition, changes);
    changes.extend(expiry::compare(&stored.types, definition));
    changes.extend(due_fill(stored, definition));
}

fn due_fill(stored: &StoredCollection, definition: &CollectionDefinition) -> Option<SchemaChange> {
    let (own, types) = (definition.document_type(), &stored.types);
    if !types.holds_other_than(own) {
        return None;
    }
    let (fields, filled) = (
        ComputedFields::of(definition, types),
        stored.filled.as_ref(),
    );
    if filled.is_some_and(|filled| filled.covers(own, &fields)) {
        return None;
    }
    let field = fields.lacked_by_held(types)?;
    let text = format!(
        "documents may lack the field `{field}`, whose default has changed or may differ at each \
         read, so `migrate` runs before the collection is used. It also converts earlier versions, \
         replaces aliases and erases `removed` fields, which can prevent a rollback"
    );
    let name = Some(&stored.name);
    Some(SchemaChange::new(name, Kind::FieldAdded, Consequence::Rewrite, text).at(&field))
}

/// Returns the stored type of the ids, if the program cannot read them.
fn changed_key<'a>(
    stored: &'a StoredCollection,
    definition: &CollectionDefinition,
) -> Option<&'a bonsaidb_core::key::KeyLayout> {
    let former = stored.key.as_ref().filter(|_| stored.has_documents);
    former.filter(|former| !definition.layout.reads(former))
}

fn unknown_collection(
    unknown: &StoredCollection,
    stored: &StoredSchema,
    schematic: &Schematic,
) -> SchemaChange {
    let empty = || {
        let definitions = schematic.definitions();
        definitions.filter(|one| stored.with_documents(&one.name).is_none())
    };
    let has_type_of = |old: &StoredCollection, one: &CollectionDefinition| {
        let ty = one.document_type();
        one.name.name == old.name.name
            || ty.contents != Type::Opaque && old.types.position(ty).is_some()
    };
    let is_new =
        |one: &&CollectionDefinition| stored.collections.iter().all(|old| old.name != one.name);
    let only_new = || {
        let mut new = empty().filter(is_new);
        new.next().filter(|_| new.next().is_none())
    };
    let mut text = "it has documents, and the schema lacks it. They stay on disk".to_owned();
    let mut consequence = Consequence::Warning;
    let is_former = |one: &&CollectionDefinition| {
        let mut former = stored.steps.former_names();
        former.any(|(former, _)| *former == one.name)
    };
    let referred = || {
        let mut new = empty().filter(is_new);
        new.find(|one| stored_reference(stored, schematic, &one.name).is_some())
    };
    let fits_no_other = |one: &&CollectionDefinition| {
        let mut others = stored.collections.iter().filter(|old| old.has_documents);
        !others.any(|old| schematic.collection(&old.name).is_err() && has_type_of(old, one))
    };
    let similar = empty()
        .find(|one| has_type_of(unknown, one))
        .or_else(|| referred().or_else(only_new).filter(fits_no_other));
    if let Some(similar) = similar.filter(|one| !is_former(one)) {
        if let Some(key) =
            stored_reference(stored, schematic, &similar.name).filter(|_| is_new(&similar))
        {
            consequence = Consequence::Refused;
            text = format!(
                "it has documents, and the schema lacks it. The stored values of `{}` in `{}` \
                 would refer to other documents",
                key.field, key.index.collection
            );
        }
        let (authority, name) = (unknown.name.authority.as_ref(), unknown.name.name.as_ref());
        let former = if similar.name.authority == unknown.name.authority {
            format!("{name:?}")
        } else {
            format!("CollectionName::new({authority:?}, {name:?})")
        };
        text = format!(
            "{text}. If the empty collection `{}` is meant, correct its name, or add the step \
             `steps.rename_collection(\"rename-{name}\", {former}, ItsType::collection_name())`",
            similar.name
        );
        if consequence == Consequence::Refused {
            text.push_str(". If it is another collection, refer to it by a new field");
        }
    }
    let (name, kind) = (Some(&unknown.name), Kind::UnknownCollection);
    SchemaChange::new(name, kind, consequence, text)
}

/// Returns a foreign key of the schema to `target`, for whose field documents are indexed already.
fn stored_reference<'a>(
    stored: &StoredSchema,
    schematic: &'a Schematic,
    target: &CollectionName,
) -> Option<&'a ForeignKey> {
    schematic.foreign_keys().iter().find(|key| {
        let is_its_index = |(name, identity): &(ViewName, IndexIdentity)| {
            // The index of a foreign key never derives keys.
            *name == key.index && matches!(identity, IndexIdentity::View(_, _, false, _))
                || key
                    .field_index(schematic)
                    .is_ok_and(|own| own.view_name() == *name)
        };
        key.target == *target
            && stored.with_documents(&key.index.collection).is_some()
            && stored.indexes.iter().any(is_its_index)
    })
}
