//! The lookup of a path, as `removed` spells it, in a description.

use crate::value::types::{Absent, Name, Type};

/// Whether a type lists the field or variant at `path`. An opaque part lists none.
pub fn describes(ty: &Type, path: &str) -> bool {
    absent_at(ty, path).is_some()
}

/// Returns what a type reads if the field at `path` is absent, or `None` if it does not list the path.
pub(super) fn absent_at(ty: &Type, path: &str) -> Option<Absent> {
    let below = |name: &str, ty: &Type, absent| match path.strip_prefix(name)? {
        "" => Some(absent),
        rest => absent_at(ty, rest.strip_prefix('.')?),
    };
    let named = |name: &Name, aliases: &[Name], ty: &Type, absent| {
        let mut names = [name].into_iter().chain(aliases);
        names.find_map(|name| below(name, ty, absent))
    };
    match ty {
        Type::Struct(one) => {
            let mut fields = one.fields.iter();
            fields.find_map(|one| named(&one.name, &one.aliases, &one.ty, one.absent))
        }
        Type::Enum(one) => {
            let mut variants = one.variants.iter();
            variants.find_map(|one| named(&one.name, &one.aliases, &one.ty, Absent::Unknown))
        }
        Type::Tuple(all) => {
            let mut positions = all.iter().enumerate();
            positions.find_map(|(at, ty)| below(&at.to_string(), ty, Absent::Unknown))
        }
        Type::Map(both) => absent_at(&both[1], path),
        Type::Known(_, one) | Type::Option(one) | Type::List(one) | Type::Set(one) => {
            absent_at(one, path)
        }
        _ => None,
    }
}
