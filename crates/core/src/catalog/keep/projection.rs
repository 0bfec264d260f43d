//! The part of a stored value that a type reads, judged by its description alone. An opaque part reads everything.

use bonsaidb_collections::IteratorExt;
use bonsaidb_pot::Tree;

use super::location::Location;
use crate::value::types::{Kind, Type};

/// Returns the value without the names that the type lacks, and with its own names in place of aliases.
pub(super) fn project<'a>(ty: &'a Type, stored: &Tree<'a>) -> Tree<'a> {
    at(&Location::root(ty), stored)
}

pub(super) fn at<'a>(location: &Location<'a>, stored: &Tree<'a>) -> Tree<'a> {
    let own = |name: &'a str| -> &'a str {
        let variant = location.as_enum().and_then(|one| one.variant(name));
        variant.map_or(name, |variant| &*variant.name)
    };
    match stored {
        Tree::Name(name) => Tree::Name(own(name)),
        Tree::Variant(name, content) => {
            Tree::Variant(own(name), Box::new(at(&location.variant(name), content)))
        }
        Tree::List(elements) => {
            let project = |(position, element)| at(&location.element(position), element);
            Tree::List(elements.iter().enumerate().map(project).collect_vec())
        }
        Tree::Map(entries) => {
            let (tag, location) = (location.tag(), location.entries_of(stored));
            let project = |(key, value): &(Tree<'a>, Tree<'a>)| {
                let read = read_key(&location, key, tag)?;
                Some((read, at(&location.entry(stored, key), value)))
            };
            Tree::Map(entries.iter().filter_map(project).collect_vec())
        }
        Tree::Scalar(_) | Tree::Text(_) => stored.clone(),
    }
}

/// Returns the key under which the type reads an entry, if it does.
fn read_key<'a>(location: &Location<'a>, key: &Tree<'a>, tag: Option<&str>) -> Option<Tree<'a>> {
    let name = key.as_str().filter(|name| Some(*name) != tag);
    let Some((name, structure)) = name.zip(location.as_struct()) else {
        // A unit variant ignores all names beside its tag.
        let is_unit = tag.is_some() && location.ty().kind() == Some(Kind::Unit);
        return (name.is_none() || !is_unit).then(|| key.clone());
    };
    match structure.field(name) {
        Some(field) => Some(Tree::Name(&field.name)),
        None => structure.hides_names().then(|| key.clone()),
    }
}
