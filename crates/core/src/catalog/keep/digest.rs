//! Hashes of values, by which a merge compares them in linear time. Their key is random, so no input can be made to collide.

use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasher, Hash, RandomState};
use std::sync::LazyLock;

use bonsaidb_collections::IteratorExt;
use bonsaidb_pot::Tree;

pub(super) fn hash(value: impl Hash) -> u64 {
    static KEY: LazyLock<RandomState> = LazyLock::new(RandomState::new);
    KEY.hash_one(value)
}

/// What a hash leaves out. The order of a map's entries never counts.
#[derive(Clone, Copy, Default)]
pub(super) struct Digest<'n> {
    /// Whether the order of a list counts. It may be a set.
    pub is_ordered: bool,
    /// Whether an entry that is `None` equals an absent one.
    pub skips_none: bool,
    /// The only names whose entries count.
    pub names: Option<&'n HashSet<&'n str>>,
}

/// A value within a value, or an entry of a map.
pub(super) struct Part {
    /// The hash of the keys that lead to it.
    pub place: u64,
    pub digest: u64,
    /// The hash of the order of its elements or entries, and their number.
    pub order: (u64, usize),
}

impl Digest<'_> {
    pub fn of(self, tree: &Tree<'_>) -> u64 {
        self.visit(tree, 0, &mut |_| ())
    }

    pub fn of_entry(self, key: &Tree<'_>, value: &Tree<'_>) -> u64 {
        hash((self.of(key), self.of(value)))
    }

    /// Returns the hash, and passes each part to `visit`.
    pub fn visit(self, tree: &Tree<'_>, place: u64, visit: &mut dyn FnMut(Part)) -> u64 {
        let (mut sum, mut order) = (0_u64, (0, 0));
        let mut add = |child: u64| {
            sum = sum.wrapping_add(child);
            order = (hash((order.0, child)), order.1 + 1);
        };
        let digest = match tree {
            Tree::Scalar(atom) => hash((0_u8, atom)),
            Tree::Text(text) | Tree::Name(text) => hash((1_u8, text)),
            Tree::Variant(name, content) => {
                hash((2_u8, name, self.visit(content, hash((place, name)), visit)))
            }
            Tree::List(elements) => {
                let place = hash(place);
                for element in elements {
                    add(self.visit(element, place, visit));
                }
                hash((3_u8, if self.is_ordered { order.0 } else { sum }))
            }
            Tree::Map(entries) => {
                for (key, value) in entries.iter().filter(|entry| self.counts(entry)) {
                    let key = self.of(key);
                    let digest = hash((key, self.visit(value, hash((place, key)), visit)));
                    add(digest);
                    visit(Part {
                        place,
                        digest,
                        order: (0, 0),
                    });
                }
                hash((4_u8, sum))
            }
        };
        visit(Part {
            place,
            digest,
            order,
        });
        digest
    }

    fn counts(self, (key, value): &(Tree<'_>, Tree<'_>)) -> bool {
        let named = self.names.zip(key.as_str());
        !(self.skips_none && value.is_none())
            && named.is_none_or(|(names, name)| names.contains(name))
    }
}

/// A multiset of hashes.
#[derive(Default)]
pub(super) struct Counts(HashMap<u64, usize>);

impl Counts {
    /// Counts all parts of these values.
    pub fn of_parts(trees: &[&Tree<'_>]) -> Self {
        let mut counts = Self::default();
        for tree in trees {
            Digest::default().visit(tree, 0, &mut |part| counts.add(part.digest));
        }
        counts
    }

    pub fn add(&mut self, digest: u64) {
        *self.0.entry(digest).or_default() += 1;
    }

    /// Removes one occurrence, and returns whether there was one.
    pub fn take(&mut self, digest: u64) -> bool {
        let count = self.0.get_mut(&digest).filter(|count| **count > 0);
        count.map(|count| *count -= 1).is_some()
    }
}

/// Returns the hash that tells the keys of a map apart.
pub(super) fn of_key(key: &Tree<'_>) -> u64 {
    let digest = Digest {
        is_ordered: true,
        ..Digest::default()
    };
    digest.of(key)
}

/// Returns the names of all entries in these values, at any depth.
pub(super) fn names<'a>(trees: &[Tree<'a>]) -> HashSet<&'a str> {
    let (mut names, mut pending) = (HashSet::new(), trees.iter().collect_vec());
    while let Some(tree) = pending.pop() {
        match tree {
            Tree::List(elements) => pending.extend(elements),
            Tree::Variant(_, content) => pending.push(content),
            Tree::Map(entries) => {
                names.extend(entries.iter().filter_map(|(key, _)| key.as_str()));
                pending.extend(entries.iter().map(|(_, value)| value));
            }
            _ => {}
        }
    }
    names
}
