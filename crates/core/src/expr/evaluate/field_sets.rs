//! Sets of top-level fields, by which an index skips the changes that cannot affect it.
//!
//! A field sets three bits of a word, by a hash of its Rust name (a Bloom filter). So a stored set keeps its meaning in the next release
//! of a program. Every doubt counts as a change.

use bonsaidb_collections::IteratorExt;

use super::Evaluator;
use crate::expr::reflect::{Levels, Role, Shape};
use crate::expr::syntax::{Filter, Segment, Test};
use crate::value::unordered_hash::fnv;

/// The fields in which two revisions of a document may differ.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ChangedFields(pub u32);

impl ChangedFields {
    /// Any field may have changed.
    pub const ALL: Self = Self(u32::MAX);
}

/// The fields that an index reads, each as its bits.
#[derive(Clone, Debug, Default)]
pub struct ReadFields(Vec<u32>);

impl ReadFields {
    /// Returns the set that every change affects.
    #[must_use]
    pub fn all() -> Self {
        Self(vec![0])
    }

    /// Returns whether one of the fields may have changed.
    #[must_use]
    pub fn is_affected_by(&self, changed: ChangedFields) -> bool {
        changed == ChangedFields::ALL || self.0.iter().any(|bits| changed.0 & bits == *bits)
    }

    /// Adds the fields of another set.
    pub fn add(&mut self, other: &Self) {
        self.0.extend(&other.0);
    }
}

/// The fields of a collection's type that are decoded from their own stored values alone, by their stored names.
#[derive(Debug, Default)]
pub struct FieldBits(Vec<(&'static str, u32)>);

impl FieldBits {
    /// Finds the fields. It calls the program's implementation of `Deserialize`.
    #[must_use]
    pub fn of(Evaluator { source, .. }: &Evaluator) -> Self {
        let shape = source.contents().filter(|_| source.is_plain());
        let Some(Shape::Structure(structure)) = shape.map(Levels::shape) else {
            return Self::default();
        };
        let members = structure().members.iter();
        let members = members
            .filter(|member| matches!(member.role(), Role::Plain | Role::Defaulted | Role::Custom));
        let bits = members.map(|member| (member.name(), bits_of(member.rust_name())));
        Self(bits.collect_vec())
    }

    fn find(&self, name: &[u8]) -> Option<u32> {
        let found = self.0.iter().find(|(known, _)| known.as_bytes() == name);
        found.map(|(_, bits)| *bits)
    }

    /// Adds the field with this stored name to a set. An unknown name may be the alias of any field.
    pub fn add_changed(&self, name: &[u8], changed: &mut ChangedFields) {
        changed.0 |= self.find(name).unwrap_or(u32::MAX);
    }

    /// Returns the fields that the paths and the condition of an index read.
    pub fn read_by<'p>(
        &self,
        paths: impl IntoIterator<Item = &'p [Segment]>,
        condition: Option<&Filter>,
    ) -> ReadFields {
        let mut read = ReadFields::default();
        for path in paths {
            self.add_path(path, &mut read);
        }
        condition.inspect(|condition| self.add_filter(condition, &mut read));
        read
    }

    fn add_path(&self, path: &[Segment], read: &mut ReadFields) {
        match path.first() {
            Some(Segment::Id) => {}
            Some(Segment::Name(name)) => read.0.push(self.find(name.as_bytes()).unwrap_or(0)),
            _ => read.0.push(0),
        }
    }

    fn add_filter(&self, filter: &Filter, read: &mut ReadFields) {
        match filter {
            Filter::And(all) | Filter::Or(all) => {
                for one in all {
                    self.add_filter(one, read);
                }
            }
            Filter::Not(inner) => self.add_filter(inner, read),
            Filter::Field(path, test) => {
                self.add_path(path, read);
                if let Test::CompareField(_, other) = test {
                    self.add_path(other, read);
                }
            }
            Filter::Invalid(_) => read.0.push(0),
        }
    }
}

/// Hashes a name by FNV-1a. The result is part of the file format.
fn bits_of(name: &str) -> u32 {
    let hash = fnv(name.bytes().chain([0; 2]));
    [32, 40, 48]
        .iter()
        .fold(0, |bits, shift| bits | 1 << (hash >> shift & 31))
}
