//! The types that a struct flattens: the names that they read, their identity between releases, and the paths into them.

use super::{Kind, Name, Others, Step, Struct, Tagging, Type};

/// Whether a name is read. Of several flattened types, the greatest answer holds.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Reads {
    No,
    /// The type is not described, or takes any name.
    Maybe,
    Yes,
}

impl Struct {
    /// Returns whether it reads a name that is none of its fields.
    pub(super) fn flattens(&self, name: &str) -> Reads {
        match &self.others {
            Others::Ignored | Others::Denied => Reads::No,
            Others::Hidden => Reads::Maybe,
            Others::Flattened(all) => any_reads(all.iter(), name),
        }
    }

    /// Whether a name is that of a field, or is described in a type that it flattens.
    pub(crate) fn lists(&self, name: &str) -> bool {
        self.field(name).is_some() || self.flattens(name) == Reads::Yes
    }

    /// Whether it surely reads a name of a stored value, as part of a flattened variant. `tag` returns the text of a stored field.
    ///
    /// An `Option` does not count, since it reads what does not fit as `None`. Nor does an enum with a fallback.
    pub(crate) fn variant_reads<'a>(
        &self,
        name: &str,
        tag: impl Fn(&str) -> Option<&'a str>,
    ) -> bool {
        self.flattened().iter().any(|ty| {
            let Type::Enum(one) = ty else { return false };
            let stored = |field: &str| Some(&one.variant(tag(field)?)?.ty);
            match &one.tagging {
                _ if one.has_other => false,
                Tagging::External => one.variant(name).is_some(),
                Tagging::Internal(field) => {
                    matches!(stored(field), Some(Type::Struct(one)) if one.field(name).is_some())
                }
                Tagging::Adjacent(field, content) => content == name && stored(field).is_some(),
                Tagging::Untagged => false,
            }
        })
    }

    /// Whether it flattens exactly one enum or optional struct.
    pub(super) fn flattens_one(&self) -> bool {
        let has_names = |ty: &&Type| matches!(ty.required(), Type::Enum(_) | Type::Struct(_));
        self.flattened().iter().filter(has_names).count() == 1
    }
}

/// Whether two flattened types are releases of one enum or optional struct: they share a name, or each is the only one.
pub(super) fn is_same(one: &Type, other: &Type, is_only: bool) -> bool {
    match (one.required(), other.required()) {
        (Type::Enum(one), Type::Enum(other)) => {
            let mut names = (one.variants.iter()).flat_map(|one| names(&one.name, &one.aliases));
            let shares_name = names.any(|name| other.variant(name).is_some());
            is_only || (shares_name && one.tagging == other.tagging)
        }
        (Type::Struct(one), Type::Struct(other)) => {
            let mut names = (one.fields.iter()).flat_map(|one| names(&one.name, &one.aliases));
            is_only || names.any(|name| other.field(name).is_some())
        }
        _ => false,
    }
}

fn names<'a>(name: &'a Name, aliases: &'a [Name]) -> impl Iterator<Item = &'a Name> {
    aliases.iter().chain([name])
}

/// Gives a path its [`Step::Flattened`]. After `depth` steps it leads into `ty`, which a struct flattens at `position`.
pub(super) fn add_step(path: &mut Vec<Step>, depth: usize, position: usize, ty: &Type) {
    let step = |variant, name| Step::Flattened {
        position,
        variant,
        name,
    };
    match (&path[depth..], ty.required()) {
        ([], _) => {}
        ([Step::Variant(variant), below @ ..], Type::Enum(one)) => {
            let name = match (&one.tagging, below) {
                (Tagging::Internal(tag) | Tagging::Adjacent(tag, _), []) => {
                    Some(format!("{tag}.{variant}").into())
                }
                (Tagging::External, _) | (_, []) => Some(variant.clone()),
                (Tagging::Adjacent(_, content), _) => Some(content.clone()),
                (Tagging::Internal(_) | Tagging::Untagged, _) => None,
            };
            path[depth] = step(Some(variant.clone()), name);
        }
        _ => path.insert(depth, step(None, None)),
    }
}

fn any_reads<'a>(types: impl Iterator<Item = &'a Type>, name: &str) -> Reads {
    types.map(|ty| reads(ty, name)).max().unwrap_or(Reads::No)
}

fn reads(flattened: &Type, name: &str) -> Reads {
    match flattened.required() {
        Type::Struct(one) if one.field(name).is_some() => Reads::Yes,
        Type::Struct(one) => one.flattens(name),
        Type::Enum(one) => {
            let listed = match &one.tagging {
                Tagging::External if one.variant(name).is_some() => Reads::Yes,
                Tagging::Internal(tag) | Tagging::Adjacent(tag, _) if tag == name => Reads::Yes,
                Tagging::Adjacent(_, content) if content == name => Reads::Yes,
                Tagging::External | Tagging::Adjacent(..) => Reads::No,
                Tagging::Internal(_) | Tagging::Untagged => {
                    any_reads(one.variants.iter().map(|one| &one.ty), name)
                }
            };
            match listed {
                Reads::No if one.has_other => Reads::Maybe,
                _ => listed,
            }
        }
        other if matches!(other.kind(), None | Some(Kind::Map)) => Reads::Maybe,
        _ => Reads::No,
    }
}
