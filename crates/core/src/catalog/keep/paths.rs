//! The lookup of a path, as `removed` spells it, in a description.

use bonsaidb_pot::{Tree, Value};

use crate::expr::evaluate::edit_distance;
use crate::value::types::{Absent, Name, Tagging, Type};
use crate::value::unordered_hash::{of_order, of_value};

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

/// Whether a type reads this value if the field at `path` is absent. In an opaque part, that is assumed of `None`.
#[inline]
pub(super) fn is_default(ty: &Type, path: &str, value: &Tree<'_>) -> bool {
    match absent_at(ty, path) {
        Some(Absent::Constant(Some(hash))) => Value::from_slice(&value.to_vec())
            .is_ok_and(|value| of_value(&value).wrapping_add(of_order(&[&value])) == hash),
        None | Some(Absent::Constant(None)) => value.is_none(),
        _ => false,
    }
}

/// Whether `path` leads into a part of a type whose names are not listed.
pub fn hides(ty: &Type, path: &str) -> bool {
    let (name, rest) = path.split_once('.').unwrap_or((path, ""));
    let named = match ty {
        Type::Struct(one) => one.field(name).map(|field| &field.ty),
        Type::Enum(one) => one.variant(name).map(|variant| &variant.ty),
        Type::Tuple(all) => name.parse().ok().and_then(|index: usize| all.get(index)),
        _ => return hides_names(ty) || ty.children().next_back().is_some_and(|ty| hides(ty, path)),
    };
    hides_names(ty) && named.is_none()
        || named.is_some_and(|ty| !rest.is_empty() && hides(ty, rest))
}

/// Whether any part of a type has names that it does not list, so that it can change without another description.
pub fn has_hidden_names(ty: &Type) -> bool {
    hides_names(ty) || !matches!(ty, Type::Known(..)) && ty.children().any(has_hidden_names)
}

/// Whether a type may read names of its own that it does not list.
pub(super) fn hides_names(ty: &Type) -> bool {
    match ty {
        Type::Opaque => true,
        Type::Struct(one) => one.hides_names(),
        Type::Enum(one) => one.tagging == Tagging::Untagged,
        _ => false,
    }
}

/// Returns the one of `paths` that is most like `path`, and whether it differs only by a letter or in the way to its field.
pub fn nearest<'p>(
    path: &str,
    paths: impl IntoIterator<Item = &'p String>,
) -> Option<(&'p str, bool)> {
    let ranked = paths.into_iter().map(|other| {
        let distance = edit_distance(path, other);
        let is_near = distance <= 2 || path.rsplit('.').next() == other.rsplit('.').next();
        (!is_near, distance, other.as_str())
    });
    ranked.min().map(|(is_far, _, other)| (other, !is_far))
}
