//! The search for stored names that a whole write drops in the opaque parts of its writer's description.
//!
//! Such a name is either unknown to the writer, or cleared by it. The type that reads the result tells some cases apart.

use std::collections::HashSet;
use std::ptr;

use bonsaidb_collections::IteratorExt;
use bonsaidb_pot::Tree;

use super::digest::{Digest, hash};
use super::location::Location;
use super::paths::hides_names;
use super::probe::{contents, edited};
use super::{Keeper, marker, parse};
use crate::value::types::Type;

/// The most names that are listed.
const NAMES_MAX: usize = 100;

/// The entries of one value that a description does not list. A *place* is the hash of the names on the way to a value.
#[derive(Default)]
struct Hidden<'t, 'a> {
    entries: Vec<Entry<'t, 'a>>,
    /// The places of these entries, and of all maps.
    places: HashSet<u64>,
}

struct Entry<'t, 'a> {
    parent: u64,
    place: u64,
    location: Location<'a>,
    name: &'a str,
    value: &'t Tree<'a>,
    /// The map that has it.
    map: &'t Tree<'a>,
}

impl Keeper<'_> {
    /// Returns the paths of the stored names in opaque parts that `after` lacks, and that its writer may not know.
    ///
    /// The writer does not know a name that the round trip adds to `after`. If it `is_older`, it may not know any that it has left
    /// out, apart from the keys of a map and the described fields of a flattened variant.
    pub fn dropped_names(&self, stored: &[u8], after: &[u8], is_older: bool) -> Vec<String> {
        let (Some(stored_tree), Some(after_tree)) = (parse(stored), parse(after)) else {
            return Vec::new();
        };
        let ty = &self.ty.contents;
        let written = Hidden::of(ty, &after_tree).places;
        let mut dropped = Hidden::of(ty, &stored_tree).entries;
        dropped.retain(|one| written.contains(&one.parent) && !written.contains(&one.place));
        if dropped.is_empty() || marker(stored) != marker(after) {
            return Vec::new();
        }
        let read = (self.round_trip)(after).ok();
        let read = read.as_deref().and_then(parse);
        let is_doubtful = is_older || read.is_none();
        let read = read.as_ref().map(|tree| Hidden::of(ty, tree));
        let read = read.unwrap_or_default();
        let defaults: HashSet<_> = read.entries.iter().map(Entry::identity).collect();
        dropped.retain(|one| !defaults.contains(&one.identity()));
        let (mut unknown, mut absent): (Vec<_>, Vec<_>) = dropped
            .into_iter()
            .partition(|one| read.places.contains(&one.place));
        absent.retain(|one| is_doubtful && !one.value.is_none() && !one.is_of_known_variant());
        if !absent.is_empty() && !self.are_keys(&absent, stored, &stored_tree) {
            unknown.append(&mut absent);
        }
        let mut listed = HashSet::new();
        let paths = unknown.iter().filter(|one| listed.insert(one.place));
        let paths = paths.map(|one| one.location.path_of(one.name));
        Vec::from_iter(paths.take(NAMES_MAX).collect_set())
    }

    /// Whether these entries of `tree` all belong to maps. A struct refuses a field that is given twice, or does not write it back.
    fn are_keys(&self, entries: &[Entry<'_, '_>], stored: &[u8], tree: &Tree<'_>) -> bool {
        let address = |value: &Tree<'_>| ptr::from_ref(value).addr();
        let values: HashSet<_> = entries.iter().map(|one| address(one.value)).collect();
        let doubled = edited(tree, &|original, copy| {
            if let (Tree::Map(all), Tree::Map(copy)) = (original, copy) {
                let again = all.iter().filter(|one| values.contains(&address(&one.1)));
                copy.extend(again.cloned());
            }
        });
        let written = (self.round_trip)(&contents(stored, &doubled)).ok();
        written.as_deref().and_then(parse).is_some_and(|written| {
            let places = Hidden::of(&self.ty.contents, &written).places;
            entries.iter().all(|one| places.contains(&one.place))
        })
    }
}

impl Entry<'_, '_> {
    fn is_of_known_variant(&self) -> bool {
        let tag = |field: &str| self.map.get(field)?.as_str();
        (self.location.as_struct()).is_some_and(|one| one.variant_reads(self.name, tag))
    }

    fn identity(&self) -> (u64, u64) {
        (self.place, Digest::default().of(self.value))
    }
}

impl<'t, 'a> Hidden<'t, 'a> {
    fn of(ty: &'a Type, tree: &'t Tree<'a>) -> Self {
        let mut found = Self::default();
        found.add(&Location::root(ty), 0, tree);
        found
    }

    fn add(&mut self, location: &Location<'a>, place: u64, tree: &'t Tree<'a>) {
        match tree {
            _ if *location.ty() == Type::Any => {}
            Tree::Variant(name, content) => {
                self.add(&location.variant(name), hash((place, name)), content);
            }
            Tree::List(elements) => {
                for (position, element) in elements.iter().enumerate() {
                    self.add(&location.element(position), place, element);
                }
            }
            Tree::Map(entries) => {
                let parent = hash((place, 0_u8, location.variant_of(tree)));
                let location = location.entries_of(tree);
                self.places.insert(parent);
                for (key, value) in entries {
                    let is_map = matches!(location.ty(), Type::Map(_));
                    let name = key.as_str().filter(|_| !is_map);
                    let field = name.and_then(|name| location.as_struct()?.field(name));
                    let place = hash((parent, field.map(|field| &*field.name).or(name)));
                    self.add(&location.entry(tree, key), place, value);
                    let name = name.filter(|_| field.is_none() && hides_names(location.ty()));
                    self.places.extend(name.map(|_| place));
                    self.entries.extend(name.map(|name| Entry {
                        parent,
                        place,
                        location: location.clone(),
                        name,
                        value,
                        map: tree,
                    }));
                }
            }
            Tree::Scalar(_) | Tree::Text(_) | Tree::Name(_) => {}
        }
    }
}
