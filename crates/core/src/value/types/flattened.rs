//! The names that a struct reads through the types that it flattens.

use super::{Kind, Others, Struct, Tagging, Type};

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
