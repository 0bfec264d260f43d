//! The one search for the fields that a type ignores, in stored documents, in JSON and in the constants of updates.
//!
//! A *suspect* is a field that is missing after a round trip through the type. It may also be an alias, or skipped when empty.
//! It is ignored if the type reads the same without it, and with it twice: serde refuses a known field that is repeated. That
//! needs no description, so it also works within `flatten`, `tag` and `untagged`.

mod stored;

use std::collections::HashMap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};

pub(crate) use self::stored::ignored_paths;

use bonsaidb_collections::IteratorExt;

use super::serialization::Value;
use super::unordered_hash::{of_shape, of_value};
use crate::{Error, Result};

/// The bytes that one search may read again, and the number of tests that it has for input of any size.
const TESTED_BYTES_MAX: usize = 128 << 20;
const TESTS_MIN: usize = 1_024;
/// The most steps in the paths of all suspects.
const STEPS_MAX: usize = 1 << 20;
/// A map whose keys are respelt has as many entries as before. So has a struct, by chance, with this many suspects at most.
const RENAMED_FIELDS_MAX: usize = 16;
/// The most structs that the names above them tell apart. The entries of a large map are alike.
const SCOPES_MAX: usize = 256;

/// A change of the input.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Edit {
    Repeat,
    Remove,
}

/// Returns what the type writes for the input after an edit of some suspects, which are in the order of the input.
pub(crate) type RoundTrip<'a, T> = &'a dyn Fn(Edit, &[&T]) -> Option<Value>;

/// The names on the way to a value. Fields of the same name in different scopes may belong to different types.
#[derive(Clone, Copy)]
pub(crate) struct Scope {
    names: u64,
    /// The product of the numbers of entries beside each of the names.
    count: usize,
}

impl Scope {
    pub const ROOT: Self = Self { names: 0, count: 1 };
}

/// The struct or map around suspects.
pub(crate) struct Parent {
    scope: Scope,
    entries: usize,
    depth: usize,
    /// A hash of the names that it writes, which tells types and variants apart.
    written: u64,
    has_respelt_keys: bool,
}

impl Parent {
    /// It has read `read` entries, of which `missing` are not among those that it has written.
    pub fn new<N: Hash>(
        scope: Scope,
        depth: usize,
        (read, missing): (usize, usize),
        written: impl ExactSizeIterator<Item = N>,
    ) -> Self {
        Self {
            scope,
            entries: read,
            depth,
            has_respelt_keys: read == written.len() && missing > RENAMED_FIELDS_MAX,
            written: written.map(hash).fold(0, u64::wrapping_add),
        }
    }

    /// Returns the scope of the value under a name.
    pub fn below(&self, name: &str) -> Scope {
        match self.scope.count.saturating_mul(self.entries) {
            count @ ..=SCOPES_MAX => Scope {
                names: hash((self.scope.names, name)),
                count,
            },
            _ => self.scope,
        }
    }
}

fn hash(value: impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(value)
}

/// The suspects of one input, each given by its path. The occurrences of one field in a list or map are tested once.
pub(crate) struct Suspects<T> {
    /// With the number of its field.
    all: Vec<(T, usize)>,
    fields: HashMap<u64, usize>,
    steps: usize,
}

impl<T> Suspects<T> {
    pub fn new() -> Self {
        Self {
            all: Vec::new(),
            fields: HashMap::new(),
            steps: 0,
        }
    }

    /// Adds the next suspect of the input. It is empty if it is null, or has no elements.
    pub fn add(&mut self, path: T, parent: &Parent, name: &str, is_empty: bool) -> Result<()> {
        self.steps += parent.depth + 1;
        if self.steps > STEPS_MAX {
            return Err(too_many());
        }
        // The fields that are skipped when empty come in any combination.
        let siblings = (!is_empty).then_some(parent.written);
        let field = hash((
            parent.scope.names,
            parent.depth,
            (!parent.has_respelt_keys).then_some((name, siblings)),
        ));
        let count = self.fields.len();
        self.all
            .push((path, *self.fields.entry(field).or_insert(count)));
        Ok(())
    }

    /// Returns those that the type ignores, each with the number of its field. The input has `size` bytes.
    pub fn ignored(self, size: usize, round_trip: RoundTrip<'_, T>) -> Result<Vec<(T, usize)>> {
        let mut firsts = Vec::new();
        for (path, field) in &self.all {
            if *field == firsts.len() {
                firsts.push(path);
            }
        }
        if firsts.is_empty() {
            return Ok(Vec::new());
        }
        let unedited = || round_trip(Edit::Repeat, &[]);
        let Some(expected) = unedited() else {
            return Err(Error::serialization(
                "the type does not read a value a second time",
            ));
        };
        let (value, shape) = (of_value(&expected), of_shape(&expected));
        // A computed default differs between any two reads.
        let is_same = |written: Value| {
            of_value(&written) == value
                || (of_shape(&written) == shape
                    && unedited().is_some_and(|again| of_value(&again) != value))
        };
        let mut tests_left = tests_max(size);
        let mut is_ignored = vec![false; firsts.len()];
        let mut groups = Vec::from_iter(Some(0..firsts.len()));
        while let Some(group) = groups.pop() {
            tests_left = tests_left.checked_sub(1).ok_or_else(too_many)?;
            let has_no_effect =
                |edit| round_trip(edit, &firsts[group.clone()]).is_some_and(is_same);
            if has_no_effect(Edit::Repeat) && has_no_effect(Edit::Remove) {
                is_ignored[group].fill(true);
            } else if group.len() > 1 {
                let middle = group.start.midpoint(group.end);
                groups.extend([group.start..middle, middle..group.end]);
            }
        }
        let all = self.all.into_iter();
        Ok(all.filter(|(_, field)| is_ignored[*field]).collect_vec())
    }
}

/// Returns how often one search may read an input of `size` bytes again.
pub(crate) fn tests_max(size: usize) -> usize {
    (TESTED_BYTES_MAX / size.max(1)).max(TESTS_MIN)
}

fn too_many() -> Error {
    Error::limit_exceeded(
        "a value has too many fields that its type does not write back, to tell which of them it \
         knows",
    )
}
