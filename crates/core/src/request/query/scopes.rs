//! [`Scopes`]: the documents of a collection that access rules let one request read.

use std::any::Any;
use std::sync::Arc;

use bonsaidb_collections::IteratorExt;

use crate::expr::syntax::{Filter, Literal, Path, Test};
use crate::value::names::CollectionName;

/// The scopes of each joined collection that access rules confine.
pub type JoinedScopes = Vec<(CollectionName, Box<Scopes>)>;

/// Tests that must all hold. An index has their fields, in this order.
pub type Branch = Vec<FieldKeys>;

/// The visible documents. The default has none.
#[doc(hidden)]
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Scopes {
    /// A visible document passes at least one.
    pub branches: Vec<Branch>,
    /// The sorted prefixes of the visible partitions, in a search whose index the rules partition.
    pub partitions: Option<Vec<Vec<u8>>>,
    /// Set if the parent of each document is tested, instead of listing all visible ones.
    pub parent: Option<ParentLookup>,
    pub snapshot: HeldSnapshot,
}

/// The engine's snapshot in which some scopes hold, if their query must read it. Comparisons ignore it.
#[doc(hidden)]
#[derive(Clone, Debug, Default)]
pub struct HeldSnapshot(pub Option<Arc<dyn Any + Send + Sync>>);

impl PartialEq for HeldSnapshot {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for HeldSnapshot {}
impl std::panic::RefUnwindSafe for HeldSnapshot {}
impl std::panic::UnwindSafe for HeldSnapshot {}

/// The test whether a field has one of some keys.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FieldKeys {
    pub path: Path,
    /// Sorted and distinct.
    pub keys: Vec<Vec<u8>>,
}

/// The further branches for a document whose parent is visible.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ParentLookup {
    pub collection: CollectionName,
    pub path: Path,
    /// They lack the test of `path`.
    pub branches: Vec<Branch>,
}

// The default build uses none of these, so they are inline.
impl Scopes {
    /// Returns the documents that pass any of these.
    #[inline]
    pub const fn any(branches: Vec<Branch>) -> Self {
        Self {
            branches,
            partitions: None,
            parent: None,
            snapshot: HeldSnapshot(None),
        }
    }

    /// Returns the test, if it is the only one.
    #[inline]
    pub fn only(&self) -> Option<&FieldKeys> {
        match (&self.branches[..], &self.partitions, &self.parent) {
            ([branch], None, None) if branch.len() == 1 => branch.first(),
            _ => None,
        }
    }

    /// Returns the condition of each branch.
    #[inline]
    pub fn filters(&self) -> impl Iterator<Item = Filter> {
        self.branches
            .iter()
            .map(|branch| Filter::And(branch.iter().map(FieldKeys::filter).collect_vec()))
    }

    /// Returns the condition that a document is visible.
    #[inline]
    pub fn filter(&self) -> Filter {
        self.only().map_or_else(
            || Filter::Or(self.filters().collect_vec()),
            FieldKeys::filter,
        )
    }

    /// Returns the keys of all tests.
    #[inline]
    pub fn keys(&self) -> impl Iterator<Item = &Vec<u8>> {
        self.branches.iter().flatten().flat_map(|test| &test.keys)
    }

    /// Whether the later scopes of the same request have all of these.
    #[inline]
    pub fn are_within(&self, later: &Self) -> bool {
        let mut pairs = self
            .branches
            .iter()
            .flatten()
            .zip(later.branches.iter().flatten());
        self.branches.len() == later.branches.len()
            && pairs.all(|(own, later)| {
                own.path == later.path
                    && own
                        .keys
                        .iter()
                        .all(|key| later.keys.binary_search(key).is_ok())
            })
    }
}

impl FieldKeys {
    /// Returns the test for keys in any order.
    #[inline]
    pub fn new(path: impl Into<Path>, mut keys: Vec<Vec<u8>>) -> Self {
        keys.sort_unstable();
        keys.dedup();
        Self {
            path: path.into(),
            keys,
        }
    }

    /// Returns it as a filter.
    #[inline]
    pub fn filter(&self) -> Filter {
        let keys = self.keys.iter().map(|key| Literal::Key(key.clone().into()));
        Filter::Field(self.path.clone(), Test::In(keys.collect_vec()))
    }
}
