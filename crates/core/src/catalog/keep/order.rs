//! The equality of contents, apart from the order of hash maps and hash sets.
//!
//! Their bytes do not tell them from lists and ordered maps, whose order is data. A round trip does: it keeps only the order of those.

use std::collections::HashMap;

use bonsaidb_pot::Tree;

use super::digest::Digest;
use super::{RoundTrip, marker, parse};
use crate::catalog::versions;
use crate::value::types::{Kind, Type};

/// The most round trips. Each keeps the order of two hashed entries more often than not.
const ROUND_TRIPS_MAX: usize = 32;
/// The length from which no hashed container keeps its order by chance.
const LONG: usize = 12;

/// The orders and lengths of the containers in a value, by their place and their contents.
type Orders = HashMap<(u64, u64), Vec<(u64, usize)>>;

/// Whether two contents differ at most in an order that the type does not keep.
pub fn is_same(one: &[u8], other: &[u8], round_trip: RoundTrip<'_>) -> bool {
    // Another order changes the length only by the sizes of references to names.
    let is_similar = one.len().abs_diff(other.len()) <= one.len() / 64;
    let checksum = |contents| Tree::unordered_checksum(versions::split(contents).1);
    one == other
        || is_similar
            && marker(one) == marker(other)
            && checksum(one) == checksum(other)
            && is_reordered(one, other, round_trip).unwrap_or(false)
}

fn is_reordered(one: &[u8], other: &[u8], round_trip: RoundTrip<'_>) -> Option<bool> {
    let ((first, old), (second, mut changed)) = (orders(&parse(one)?), orders(&parse(other)?));
    if first != second {
        return Some(false);
    }
    changed.retain(|id, order| old.get(id) != Some(&*order));
    for _ in 0..ROUND_TRIPS_MAX {
        if changed.is_empty() {
            break;
        }
        let (_, again) = orders(&parse(&round_trip(other).ok()?)?);
        changed.retain(|id, order| again.get(id).is_none_or(|again| again == order));
        if changed.values().flatten().any(|order| order.1 >= LONG) {
            break;
        }
    }
    Some(changed.is_empty())
}

fn orders(tree: &Tree<'_>) -> (u64, Orders) {
    let mut orders = Orders::new();
    let digest = Digest::default().visit(tree, 0, &mut |part| {
        if part.order.1 > 1 {
            let id = (part.place, part.digest);
            orders.entry(id).or_default().push(part.order);
        }
    });
    (digest, orders)
}

/// Whether a type may write equal values in several orders. A set that is described as a list is not noticed.
pub fn may_reorder(ty: &Type) -> bool {
    match ty {
        Type::Opaque | Type::Map(_) | Type::Set(_) | Type::Custom(Kind::List | Kind::Map) => true,
        Type::Struct(one) if one.hides_names() => true,
        _ => ty.children().any(may_reorder),
    }
}
