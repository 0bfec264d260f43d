//! `Difference`: one change between the type that wrote a value and the type that reads it.

use bonsaidb_collections::IteratorExt;

use super::{Absent, Name};

/// A change, and its place.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    /// The way to it, by the reader's names where it has them. In a recursive type, this is the shortest way.
    pub path: Vec<Step>,
    /// What the reader does differently.
    pub change: Change,
}

/// A step from a type to a part of it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// A named field.
    Field(Name),
    /// A variant.
    Variant(Name),
    /// A [flattened](super::Struct::flattened) enum or optional struct.
    Flattened {
        /// Its position among those that the reader flattens.
        position: usize,
        /// The variant of the enum.
        variant: Option<Name>,
        /// Its name in a path: the one under which its fields are stored, if any. The merge does not know the variant.
        /// A path that ends at a variant has its tag too: `kind.Card`.
        name: Option<Name>,
    },
    /// A position in a tuple.
    Position(usize),
    /// The elements of a list or set, or the values of a map.
    Element,
    /// The keys of a map.
    Key,
}

/// What the reader's type does differently from the writer's.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// Only the reader has the field.
    FieldAdded(Absent),
    /// Only the writer has the field.
    FieldRemoved,
    /// Only the writer has the field, and the reader has this new one of its type, which may be absent. It may be a rename.
    FieldReplaced(Name),
    /// The reader has the writer's name, this one, as an alias.
    FieldRenamed(Name),
    /// The writer stores the field under this name, and has the reader's as an alias. The reader misses those values.
    FieldRenamedByWriter(Name),
    /// The field has another default.
    DefaultChanged,
    /// The field has another `with` than this one, for the same kind of value.
    WithChanged(Name),
    /// The reader takes all values of the writer, and more.
    Widened,
    /// The reader takes only some values of the writer.
    Narrowed,
    /// The reader has another kind of type.
    KindChanged,
    /// Only the reader has the variant.
    VariantAdded,
    /// Only the writer has the variant, and the reader fails on it.
    VariantRemoved,
    /// Only the writer has the variant, and the reader takes it for its `other`.
    VariantCaptured,
    /// The reader has the writer's name, this one, as an alias.
    VariantRenamed(Name),
    /// The writer stores the variant under this name, and has the reader's as an alias.
    VariantRenamedByWriter(Name),
    /// The variants that both have are in another order.
    VariantsReordered,
}

impl Difference {
    /// Whether only the writer has the field.
    pub const fn is_removal(&self) -> bool {
        matches!(self.change, Change::FieldRemoved | Change::FieldReplaced(_))
    }

    /// Returns the writer's name of a field or variant that the reader has as an alias, and the path that ends with that name.
    pub fn former(&self) -> Option<(&Name, Vec<Step>)> {
        let (Change::FieldRenamed(old) | Change::VariantRenamed(old)) = &self.change else {
            return None;
        };
        let (last, parent) = self.path.split_last()?;
        let last = match last {
            Step::Field(_) => Step::Field(old.clone()),
            Step::Flattened {
                position,
                variant,
                name,
            } => {
                let tag = name.as_ref()?.strip_suffix(variant.as_deref()?)?;
                Step::Flattened {
                    position: *position,
                    variant: Some(old.clone()),
                    name: Some(format!("{tag}{old}").into()),
                }
            }
            _ => Step::Variant(old.clone()),
        };
        Some((old, [parent, &[last]].concat()))
    }

    /// Returns the names on the path, joined by points, as `removed` takes them: `items.price`.
    pub fn field(&self) -> String {
        let names = self.path.iter().filter_map(|step| match step {
            Step::Field(name) | Step::Variant(name) => Some(name.to_string()),
            Step::Flattened { name, .. } => name.as_deref().map(str::to_owned),
            Step::Position(position) => Some(position.to_string()),
            Step::Element | Step::Key => None,
        });
        names.collect_vec().join(".")
    }
}
