//! The detection of structs that a writer has moved within their document. Their unknown names cannot follow them, so they are lost.
//!
//! A struct has no identity. It counts as moved if it has left its place and an equal one has arrived at another. It may also have
//! changed on its way, so it counts as moved if it is gone, and the writer has added one to which another type gives the same field.
//! The content of a variant ends when another variant replaces it, so only the structs within it can move.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::ptr;

use bonsaidb_pot::Tree;

use super::Unknown;
use super::digest::{Counts, Digest, hash};
use super::location::Location;
use super::merge::Inputs;
use super::paths::describes;
use crate::value::types::Tagging;

/// What one pass of a merge has seen of the structs in a document.
#[derive(Default)]
pub(super) struct Moves {
    /// Each unknown name that was kept, after the [hash](identity) of its struct.
    kept: Vec<(u64, Unknown)>,
    /// The hashes of the values that are new at their place.
    arrived: HashSet<u64>,
    /// The paths of the structs that replace none, each with a dot after it, by the address of their description.
    added: HashMap<usize, String>,
    /// The hashes of the contents of replaced variants.
    ended: HashSet<u64>,
}

/// The outcome of [`Moves::since`].
#[derive(Default)]
pub(super) struct Moved {
    /// The hashes of the structs that have moved without a change.
    pub structs: HashSet<u64>,
    /// The paths of the unknown names that have not followed their structs.
    pub lost: BTreeSet<String>,
}

/// Returns the hash of a struct as the writer sees it. The order of a list does not count, since it may be a set.
pub(super) fn identity(value: &Tree<'_>) -> u64 {
    Digest::default().of(value)
}

impl Moves {
    pub fn is_empty(&self) -> bool {
        self.arrived.is_empty()
    }

    /// Notes the unknown names that are kept in a nested struct, or else at the top level, which cannot move.
    pub fn keep(&mut self, nested: Option<&Tree<'_>>, names: &[Unknown]) {
        if !names.is_empty() {
            let owner = nested.map_or(0, identity);
            for name in names {
                self.kept.push((owner, name.clone()));
            }
        }
    }

    /// Notes the hash of a struct that takes the place of a different one.
    pub fn change(&mut self, identity: u64) {
        self.arrived.insert(identity);
    }

    /// Notes a value that takes the place of one of another kind or variant.
    pub fn replace<'a>(&mut self, location: &Location<'a>, old: &Tree<'a>, new: &Tree<'a>) {
        let content = match (old, location.as_enum().map(|one| &one.tagging)) {
            (Tree::Variant(_, content), _) => Some(&**content),
            (Tree::Map(entries), Some(Tagging::External | Tagging::Adjacent(..))) => {
                entries.last().map(|entry| &entry.1)
            }
            (_, tagging) => tagging.map(|_| old),
        };
        if let Some(content) = content.filter(|_| !new.is_none()) {
            self.ended.insert(identity(content));
        }
        self.add(location, new);
    }

    /// Notes a value that is not merged with a stored one.
    pub fn add<'a>(&mut self, location: &Location<'a>, value: &Tree<'a>) {
        if has_parts(value) {
            Digest::default().visit(value, 0, &mut |part| _ = self.arrived.insert(part.digest));
            self.add_paths(location, value);
        }
    }

    fn add_paths<'a>(&mut self, location: &Location<'a>, value: &Tree<'a>) {
        match value {
            Tree::Map(entries) => {
                let location = location.entries_of(value);
                if let Some(ty) = location.as_struct() {
                    let path = self.added.entry(ptr::from_ref(ty).addr());
                    path.or_insert_with(|| location.path_of(""));
                }
                for (key, part) in entries.iter().filter(|entry| has_parts(&entry.1)) {
                    self.add_paths(&location.entry(value, key), part);
                }
            }
            Tree::List(all) => {
                for (position, part) in all.iter().enumerate().filter(|one| has_parts(one.1)) {
                    self.add_paths(&location.element(position), part);
                }
            }
            Tree::Variant(name, content) => self.add_paths(&location.variant(name), content),
            Tree::Scalar(_) | Tree::Text(_) | Tree::Name(_) => {}
        }
    }

    /// Compares with a pass over the unchanged document.
    pub fn since(&self, unchanged: Self, inputs: &Inputs<'_, '_>) -> Moved {
        let (mut stayed, mut kept) = (Counts::default(), Counts::default());
        for (owner, name) in &self.kept {
            stayed.add(hash((owner, name.digest)));
            kept.add(name.digest);
        }
        let (mut left, mut moved) = (unchanged.kept, Moved::default());
        left.retain(|(owner, name)| {
            let has_stayed = stayed.take(hash((owner, name.digest))) && kept.take(name.digest);
            !has_stayed && !self.ended.contains(owner) && !inputs.is_redundant(name)
        });
        // A closure sends the unknown names that it has kept.
        let [_, before, after] = inputs.values;
        let mut written = Counts::of_parts(&[after]);
        Digest::default().visit(before, 0, &mut |known| _ = written.take(known.digest));
        let mut gone = BTreeSet::new();
        for (owner, name) in &left {
            if !(self.arrived.contains(owner)
                || kept.take(name.digest)
                || written.take(name.digest))
            {
                gone.insert(name.path.clone());
            }
        }
        for (owner, name) in left {
            if self.arrived.contains(&owner) && !written.take(name.digest) {
                moved.structs.insert(owner);
                moved.lost.insert(name.path);
            }
        }
        gone.retain(|path| self.may_have_added(path, inputs));
        moved.lost.append(&mut gone);
        moved
    }

    /// Whether another type has the unknown field at `path`, and also one of its name in a new struct.
    fn may_have_added(&self, path: &str, inputs: &Inputs<'_, '_>) -> bool {
        let name = path.rsplit('.').next().unwrap_or(path);
        let mut others = inputs.others.iter().filter(|ty| describes(ty, path));
        others.any(|ty| {
            self.added.values().any(|parent| {
                let path = format!("{parent}{name}");
                describes(ty, &path) && !describes(&inputs.writer.contents, &path)
            })
        })
    }
}

pub(super) const fn has_parts(value: &Tree<'_>) -> bool {
    matches!(value, Tree::Map(_) | Tree::List(_) | Tree::Variant(..))
}
