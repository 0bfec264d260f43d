//! The part of a stored value that a type reads, judged by its description alone. An opaque part reads everything.

use bonsaidb_pot::Tree;

use super::place::Place;
use crate::value::types::{Kind, Others, Type};

/// Returns the value without the names that the type lacks, and with its own names in place of aliases.
pub(super) fn project<'a>(ty: &'a Type, stored: &Tree<'a>) -> Tree<'a> {
    at(&Place::root(ty), stored)
}

pub(super) fn at<'a>(place: &Place<'a>, stored: &Tree<'a>) -> Tree<'a> {
    let own = |name: &'a str| -> &'a str {
        let variant = place.as_enum().and_then(|one| one.variant(name));
        variant.map_or(name, |variant| &*variant.name)
    };
    match stored {
        Tree::Name(name) => Tree::Name(own(name)),
        Tree::Variant(name, content) => {
            Tree::Variant(own(name), Box::new(at(&place.variant(name), content)))
        }
        Tree::List(elements) => {
            let project = |(position, element)| at(&place.element(position), element);
            Tree::List(elements.iter().enumerate().map(project).collect())
        }
        Tree::Map(entries) => {
            let (tag, place) = (place.tag(), place.entries_of(stored));
            let project = |(key, value): &(Tree<'a>, Tree<'a>)| {
                let read = read_key(&place, key, tag)?;
                Some((read, at(&place.entry(stored, key), value)))
            };
            Tree::Map(entries.iter().filter_map(project).collect())
        }
        Tree::Scalar(_) | Tree::Text(_) => stored.clone(),
    }
}

/// Returns the key under which the type reads an entry, if it does.
fn read_key<'a>(place: &Place<'a>, key: &Tree<'a>, tag: Option<&str>) -> Option<Tree<'a>> {
    let name = key.as_str().filter(|name| Some(*name) != tag);
    let Some((name, structure)) = name.zip(place.as_struct()) else {
        // A unit variant ignores all names beside its tag.
        let is_unit = tag.is_some() && place.ty().kind() == Some(Kind::Unit);
        return (name.is_none() || !is_unit).then(|| key.clone());
    };
    match structure.field(name) {
        Some(field) => Some(Tree::Name(&field.name)),
        None => (structure.others == Others::Hidden).then(|| key.clone()),
    }
}
