//! The differences between the held types of a collection and the program's type: their consequences and their messages.

use std::sync::Arc;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::internal::catalog::CollectionDefinition;
use bonsaidb_core::internal::value::types::{
    self, Absent, Change, Difference, DocumentType, Others, Step, Struct, Type,
};

use crate::documents::RecordedTypes;
use crate::schema_change::Consequence::{Information, Refused, Unreadable, Warning};
use crate::schema_change::{Consequence, SchemaChange, SchemaChangeKind as Kind};

const NEW_VERSION: &str = "keep the former type, and convert from it with \
                           `#[collection(previous = [Former])]`";

pub(super) fn compare(
    types: &RecordedTypes,
    definition: &CollectionDefinition,
    changes: &mut Vec<SchemaChange>,
) {
    let own = definition.document_type();
    let mut add = |change| {
        if !changes.contains(&change) {
            changes.push(change);
        }
    };
    for held in types.held().filter(|held| held.version <= own.version) {
        let reader = match held.version {
            0 => continue,
            // Nothing is known of its earlier versions either.
            _ if own.contents == Type::Opaque => continue,
            version if version == own.version => Some(Arc::clone(own)),
            version => previous(types, definition, version),
        };
        let Some(reader) = reader else {
            add(retired(definition, held.version));
            continue;
        };
        let pair = Pair {
            definition,
            types,
            held,
            reader: &reader,
        };
        let differences = types::compare(&held.contents, &reader.contents);
        let reported = differences
            .iter()
            .filter_map(|one| pair.report(one, &differences));
        reported.for_each(&mut add);
        for earlier in pair.earlier_differences() {
            let change = match &earlier.change {
                Change::FieldRenamed(old) => pair.dropped_alias(&earlier, old, &differences),
                _ => pair.reused_name(&earlier, &differences),
            };
            change.into_iter().for_each(&mut add);
        }
    }
}

/// Returns the program's type for an earlier version. If it has opened the collection, this is its record, with what it erased.
fn previous(
    types: &RecordedTypes,
    definition: &CollectionDefinition,
    version: u16,
) -> Option<Arc<DocumentType>> {
    let contents = definition.previous_type(version)?;
    let erasing = |removed| DocumentType::new(version, contents.clone(), removed);
    let is_same =
        |one: &&Arc<DocumentType>| one.fingerprint() == erasing(one.removed.clone()).fingerprint();
    let recorded = types.all().rfind(is_same).cloned();
    Some(recorded.unwrap_or_else(|| Arc::new(erasing(Vec::new()))))
}

fn retired(definition: &CollectionDefinition, version: u16) -> SchemaChange {
    let text = format!(
        "documents may have version {version}, and cannot be read without its type. Run `migrate` \
         before you retire it from `#[collection(previous = [..])]`"
    );
    let kind = Kind::RetiredVersion(version);
    SchemaChange::new(Some(&definition.name), kind, Unreadable, text)
}

/// A held type, and the program's type for its version.
struct Pair<'a> {
    definition: &'a CollectionDefinition,
    types: &'a RecordedTypes,
    held: &'a DocumentType,
    reader: &'a DocumentType,
}

impl Pair<'_> {
    fn change(&self, kind: Kind, consequence: Consequence, text: String) -> SchemaChange {
        let consequence = match consequence {
            Refused if self.is_accepted() => Warning,
            other => other,
        };
        SchemaChange::new(Some(&self.definition.name), kind, consequence, text)
    }

    fn is_accepted(&self) -> bool {
        self.types.position(self.reader).is_some()
    }

    /// Whether the program is older than the held type.
    fn is_rollback(&self) -> bool {
        let own = self.types.position(self.definition.document_type());
        own.is_some() && own < self.types.position(self.held)
    }

    fn is_erased(&self, field: &str) -> bool {
        let own = self.definition.document_type();
        let mut removed = self.reader.removed.iter().chain(&own.removed);
        removed.any(|path| path == field)
    }

    /// Whether the held type writes the field of a difference under the name in its path.
    fn has_written(&self, difference: &Difference) -> bool {
        struct_at(self.held, difference).is_some_and(|(parent, name)| writes(parent, name))
    }

    fn report(&self, difference: &Difference, all: &[Difference]) -> Option<SchemaChange> {
        let field = difference.field();
        let is_merged = |old: &str| {
            let mut renames = all.iter().filter(|one| one.path == difference.path);
            renames.find_map(|one| match &one.change {
                Change::FieldRenamed(other) if **other > *old => Some(other),
                _ => None,
            })
        };
        let is_captured_beside =
            |one: &Difference| one.change == Change::VariantCaptured && is_beside(one, difference);
        let (kind, consequence, text) = match &difference.change {
            Change::FieldRemoved | Change::FieldReplaced(_) => match self.since_both(difference) {
                Some((ty, later)) => self.removal(ty, &later, &field)?,
                None => self.removal(self.held, difference, &field)?,
            },
            Change::FieldRenamed(old) => {
                let other = match is_merged(old) {
                    _ if self.has_written(difference) => &*field,
                    other => other?,
                };
                // Merged variants have one path too, and no document has both.
                struct_at(self.held, difference).filter(|(parent, _)| writes(parent, old))?;
                let text = format!(
                    "documents may have both `{old}` and `{other}`, and those cannot be read: \
                     delete `#[serde(alias = \"{old}\")]`, and move the values in a step"
                );
                (Kind::FieldRenamed, Unreadable, text)
            }
            Change::VariantCaptured
                if !self.is_rollback()
                    && !self.is_erased(&field)
                    && self.may_be_renamed(difference, all) =>
            {
                let text = format!(
                    "the variant `{field}` is gone, and would be read as serde's `other`. If \
                     another has replaced it, add to that `#[serde(alias = \"{}\")]`, and keep it \
                     until `migrate` has run. Otherwise add \
                     `#[collection(removed = [\"{field}\"])]`",
                    field.rsplit('.').next().unwrap_or(&field)
                );
                (Kind::VariantRemoved, Refused, text)
            }
            // Such documents can be read, which the captured variant reports.
            Change::VariantRenamedByWriter(_) if all.iter().any(is_captured_beside) => return None,
            _ => {
                let (kind, consequence, mut text) = other_change(difference, &field)?;
                if self.is_rollback() {
                    text = rolled_back(&difference.change, &field).unwrap_or(text);
                } else if let Change::FieldAdded(_) = difference.change
                    && let [old] = unmatched_like(self.reader, self.held, difference)[..]
                {
                    text = format!(
                        "{text}. If it is a new name of `{old}`, add `#[serde(alias = \"{old}\")]`"
                    );
                }
                (kind, consequence, text)
            }
        };
        Some(self.change(kind, consequence, text).at(&field))
    }

    /// A field has not replaced another if the last type with that one had both. Returns that type, and the difference from it.
    fn since_both(&self, gone: &Difference) -> Option<(&DocumentType, Difference)> {
        let Change::FieldReplaced(new) = &gone.change else {
            return None;
        };
        let last = self.types.all().rfind(|ty| {
            ty.version == self.held.version
                && struct_at(ty, gone).is_some_and(|(parent, old)| writes(parent, old))
        })?;
        struct_at(last, gone).filter(|(parent, _)| writes(parent, new))?;
        let mut later = types::compare(&last.contents, &self.reader.contents).into_iter();
        let later = later.find(|one| one.path == gone.path && one.is_removal())?;
        Some((last, later))
    }

    fn removal(
        &self,
        former: &DocumentType,
        difference: &Difference,
        field: &str,
    ) -> Option<(Kind, Consequence, String)> {
        let erase = format!("`#[collection(removed = [\"{field}\"])]`");
        let parent = struct_at(self.reader, difference);
        let is_denied = parent.is_some_and(|(one, _)| one.others == Others::Denied);
        let moved = match parent {
            Some((one, _)) if one.hides_names() => {
                ". If it has moved into a flattened type, run `migrate` in a release that only \
                 moves it"
            }
            _ => "",
        };
        Some(match (&difference.change, difference.path.last()?) {
            _ if is_denied => {
                let text = format!(
                    "the field `{field}` is gone, so documents that have it cannot be read: \
                     delete `#[serde(deny_unknown_fields)]`"
                );
                (Kind::FieldRemoved, Unreadable, text)
            }
            _ if self.is_erased(field) => return None,
            (Change::FieldReplaced(new), _) if self.is_rollback() => {
                let text = format!(
                    "a newer program has the field `{field}`, and lacks `{new}`. If that is a \
                     rename, this program does not see the values under the new name"
                );
                (Kind::FieldRenamed, Warning, text)
            }
            (Change::FieldReplaced(_), Step::Field(old))
                if unmatched_like(former, self.reader, difference).len() > 1 =>
            {
                let new = unmatched_like(former, self.reader, difference).join("`, `");
                let text = format!(
                    "the field `{field}` is gone and `{new}` are new, so stored values would be \
                     hidden. If one of them is its new name, add to that \
                     `#[serde(alias = \"{old}\")]`. To erase the values instead, add {erase}{moved}"
                );
                (Kind::FieldRenamed, Refused, text)
            }
            (Change::FieldReplaced(new), Step::Field(old)) => {
                let text = format!(
                    "the field `{field}` is gone and `{new}` is new, so stored values would be \
                     hidden. If `{new}` is another field, add {erase}. If it is a new name, add \
                     to it `#[serde(alias = \"{old}\")]`{moved}"
                );
                (Kind::FieldRenamed, Refused, text)
            }
            _ if self.is_rollback() => return None,
            _ => {
                let text = format!(
                    "the field `{field}` is gone, and its values stay stored. To erase them, add \
                     {erase}"
                );
                (Kind::FieldRemoved, Information, text)
            }
        })
    }

    /// Iterates over the types of the held one's version that were recorded after it, and before the program's.
    fn releases_between(&self) -> impl Iterator<Item = &Arc<DocumentType>> {
        let end = self.types.position(self.reader).unwrap_or(usize::MAX);
        let start = self.types.position(self.held).map_or(end, |held| held + 1);
        let between = self.types.all().take(end).skip(start);
        between.filter(|one| one.version == self.held.version)
    }

    /// Returns the differences between the held type and the release before the program's, if that is a later one.
    fn earlier_differences(&self) -> Vec<Difference> {
        let before = self.releases_between().last();
        before.map_or_else(Vec::new, |before| {
            types::compare(&self.held.contents, &before.contents)
        })
    }

    /// Reports a field that the release before has removed, and the program has again.
    fn reused_name(&self, gone: &Difference, differences: &[Difference]) -> Option<SchemaChange> {
        let is_still_gone = |one: &Difference| one.is_removal() && gone.path.starts_with(&one.path);
        // The release before has only forgotten the alias.
        let is_alias = |one: &Difference| one.former().is_some_and(|old| old.1 == gone.path);
        let is_expected = |one| is_still_gone(one) || is_alias(one);
        if !gone.is_removal() || differences.iter().any(is_expected) {
            return None;
        }
        let field = gone.field();
        let text = format!(
            "the field `{field}` was removed, and its former values return. To erase them first, \
             run `migrate` in a release with `#[collection(removed = [\"{field}\"])]`"
        );
        Some(self.change(Kind::FieldReused, Warning, text).at(&field))
    }

    /// Refuses a field that the release before read from its `old` name, and the program does not. The two types alone do not show
    /// that if the field has another type by now, or if a new field has that name.
    fn dropped_alias(
        &self,
        renamed: &Difference,
        old: &str,
        differences: &[Difference],
    ) -> Option<SchemaChange> {
        let (parent, name) = struct_at(self.reader, renamed)?;
        let (own, field) = (parent.field(name)?, renamed.field());
        let former = format!("{}{old}", field.strip_suffix(name)?);
        let is_reported = |one: &Difference| {
            matches!(one.change, Change::FieldReplaced(_)) && one.field() == former
        };
        if parent.field(old).is_some_and(|one| one.name == own.name)
            || own.absent == Absent::Error
            || self.has_written(renamed)
            || self.is_erased(&former)
            || differences.iter().any(is_reported)
        {
            return None;
        }
        let text = format!(
            "documents may have the field `{field}` under its former name, so stored values would \
             be hidden. Keep `#[serde(alias = \"{old}\")]` on it until `migrate` has run. If it is \
             another field now, give it another name"
        );
        Some(self.change(Kind::FieldRenamed, Refused, text).at(&former))
    }

    /// Whether a variant that serde's `other` captures may still exist under another name: a release had it as an alias, or a new
    /// variant has come when it went.
    fn may_be_renamed(&self, gone: &Difference, all: &[Difference]) -> bool {
        let is_added = |one: &&Difference| one.change == Change::VariantAdded;
        let added = all.iter().filter(is_added);
        let mut new = added.filter(|one| is_beside(one, gone)).collect_vec();
        for release in self.releases_between() {
            let differences = types::compare(&self.held.contents, &release.contents);
            let is_alias = |one: &&Difference| one.former().is_some_and(|old| old.1 == gone.path);
            if let Some(renamed) = differences.iter().find(is_alias) {
                if follow(&self.reader.contents, &renamed.path).is_some() {
                    return true;
                }
            } else {
                // A successor was never beside it, and has been there ever since.
                let is_gone = differences.iter().any(|one| one.path == gone.path);
                new.retain(|one| differences.contains(one) == is_gone);
            }
        }
        !new.is_empty()
    }
}

fn other_change(difference: &Difference, field: &str) -> Option<(Kind, Consequence, String)> {
    let subject = match field {
        "" => "the document".to_owned(),
        _ => format!("`{field}`"),
    };
    Some(match &difference.change {
        Change::FieldAdded(Absent::Error) => {
            let text = format!(
                "the field {subject} is new, so documents that lack it cannot be read: make it an \
                 `Option`, or add `#[serde(default)]`"
            );
            (Kind::FieldAdded, Unreadable, text)
        }
        Change::FieldRenamedByWriter(name) | Change::VariantRenamedByWriter(name) => {
            let text = format!(
                "a newer program stores {subject} as `{name}`, so such documents cannot be read: \
                 add `#[serde(alias = \"{name}\")]`"
            );
            (Kind::FieldRenamed, Unreadable, text)
        }
        Change::WithChanged(former) => {
            let text = format!(
                "{subject} was stored with `{former}`, and another `with` would misread its \
                 values: {NEW_VERSION}. If the same code has only moved, add \
                 `#[fields(was_with = \"{former}\")]`"
            );
            (Kind::FieldType, Refused, text)
        }
        Change::Narrowed | Change::KindChanged => {
            let text = format!(
                "{subject} has another type, so documents whose value does not fit cannot be \
                 read. Mend them and run `migrate` in a release before this change, or \
                 {NEW_VERSION}"
            );
            (Kind::FieldType, Unreadable, text)
        }
        Change::VariantRemoved => {
            let text = format!(
                "the variant {subject} is gone, so documents that have it cannot be read. Mend \
                 them in a step while the variant exists, or add to the variant that replaces it \
                 `#[serde(alias = \"{}\")]`",
                field.rsplit('.').next().unwrap_or(field)
            );
            (Kind::VariantRemoved, Unreadable, text)
        }
        Change::VariantCaptured => {
            let text = format!("the variant {subject} is unknown, and is read as serde's `other`");
            (Kind::VariantRemoved, Warning, text)
        }
        _ => return None,
    })
}

/// Returns the text of a difference from a newer type. The remedies of an upgrade would do harm.
fn rolled_back(change: &Change, field: &str) -> Option<String> {
    let what = match change {
        Change::FieldAdded(_) => "lacks the field",
        Change::VariantRemoved => "has added the variant",
        Change::Narrowed | Change::KindChanged if !field.is_empty() => "has another type of",
        _ => return None,
    };
    Some(format!(
        "a newer program {what} `{field}`, so some of its documents may be unreadable for this one"
    ))
}

/// Whether two differences are about members of one struct or enum.
fn is_beside(one: &Difference, other: &Difference) -> bool {
    let [one, other] = [one, other].map(|difference| Some(difference.path.split_last()?.1));
    one == other
}

fn writes(parent: &Struct, name: &str) -> bool {
    parent.fields.iter().any(|one| one.name == name)
}

/// Lists the fields that only `other` has, beside the one that a difference names in `ty`, and of its type.
fn unmatched_like<'a>(
    ty: &'a DocumentType,
    other: &'a DocumentType,
    difference: &'a Difference,
) -> Vec<&'a str> {
    let Some(((own, name), (other, _))) =
        struct_at(ty, difference).zip(struct_at(other, difference))
    else {
        return Vec::new();
    };
    let wanted = own.field(name).map(|field| field.ty.required());
    let unmatched = other.fields.iter().filter(|one| {
        let mut names = std::iter::once(&one.name).chain(&one.aliases);
        Some(one.ty.required()) == wanted && names.all(|name| own.field(name).is_none())
    });
    unmatched.map(|one| &*one.name).collect_vec()
}

/// Returns the struct in which a difference names a field, and that name.
fn struct_at<'a>(
    ty: &'a DocumentType,
    difference: &'a Difference,
) -> Option<(&'a Struct, &'a str)> {
    let (last, parent) = difference.path.split_last()?;
    match (follow(&ty.contents, parent)?, last) {
        (Type::Struct(parent), Step::Field(name)) => Some((parent, &**name)),
        _ => None,
    }
}

/// Returns the part of a type at a path.
fn follow<'a>(ty: &'a Type, path: &[Step]) -> Option<&'a Type> {
    let Some((step, rest)) = path.split_first() else {
        return Some(ty.required());
    };
    let part = match (ty.required(), step) {
        (Type::Struct(one), Step::Field(name)) => &one.field(name)?.ty,
        (Type::Enum(one), Step::Variant(name)) => &one.variant(name)?.ty,
        (
            Type::Struct(one),
            Step::Flattened {
                position, variant, ..
            },
        ) => {
            // Only the reader is sure to have it at this position.
            let all = one.flattened();
            let mut all = all.get(*position).into_iter().chain(all);
            all.find_map(|ty| match (ty.required(), variant) {
                (Type::Enum(one), Some(name)) => Some(&one.variant(name)?.ty),
                (Type::Struct(_), None) => Some(ty),
                _ => None,
            })?
        }
        (Type::Tuple(all), Step::Position(position)) => all.get(*position)?,
        (Type::List(one) | Type::Set(one), Step::Element) => one,
        (Type::Map(both), Step::Element) => &both[1],
        _ => return None,
    };
    follow(part, rest)
}
