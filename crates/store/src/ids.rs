//! The numeric id types of the storage engine: table ids, commit sequence numbers, and the id of each database's
//! records in the shared WAL.

use std::fmt;

use crate::environment;

/// The replication scope of a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Scope {
    /// Identical on every replica of the database.
    Replicated,
    /// Node-local, and rebuildable from replicated tables.
    Node,
}

impl Scope {
    /// Returns the system table that maps this scope's table names to numbers.
    pub(crate) const fn catalog_table(self) -> TableId {
        [TableId::CATALOG, TableId::NODE_CATALOG][self as usize]
    }

    /// Returns the system table with this scope's metadata rows.
    pub(crate) const fn meta_table(self) -> TableId {
        [TableId::META, TableId::NODE_META][self as usize]
    }

    pub(crate) const fn first_table(self) -> TableId {
        [TableId::FIRST, TableId::NODE_FIRST][self as usize]
    }
}

/// The number of a table within its database.
///
/// [`Plan::table`](crate::Plan::table) assigns it. It never changes, and is never reused within a database.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TableId(u32);

impl TableId {
    pub(crate) const META: Self = Self(0);
    pub(crate) const CATALOG: Self = Self(1);
    pub(crate) const DROPPED: Self = Self(2);
    pub(crate) const NODE_CATALOG: Self = Self(3);
    pub(crate) const NODE_META: Self = Self(4);
    /// Lower numbers are system tables.
    pub(crate) const FIRST: Self = Self(16);
    /// The first node-local table.
    pub(crate) const NODE_FIRST: Self = Self(1 << 31);

    /// Makes the identifier of the table with this number.
    pub const fn new(number: u32) -> Self {
        Self(number)
    }

    /// Returns the number.
    pub const fn as_u32(self) -> u32 {
        self.0
    }

    /// Returns the table's scope, which its number encodes.
    pub const fn scope(self) -> Scope {
        let Self(number) = self;
        let is_replicated =
            number <= Self::CATALOG.0 || (Self::FIRST.0 <= number && number < Self::NODE_FIRST.0);
        if is_replicated {
            Scope::Replicated
        } else {
            Scope::Node
        }
    }

    /// Returns the encoding in row keys and in the catalog.
    #[inline]
    pub(crate) const fn to_bytes(self) -> [u8; 4] {
        self.0.to_be_bytes()
    }

    pub(crate) fn from_bytes(bytes: &[u8]) -> Option<Self> {
        Some(Self(u32::from_be_bytes(bytes.try_into().ok()?)))
    }
}

impl fmt::Display for TableId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "#{}", self.0)
    }
}

/// The position of a commit among those that changed a database's replicated tables. It is also the Raft index.
///
/// The first is 1, each later one is one more. Zero stands for the state before the first. Derived
/// writes take no index.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LogIndex(u64);

/// The number of entries [appended](crate::Plan::append) to replicated tables so far. The first has sequence 1.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Sequence(u64);

macro_rules! number {
    ($type:ident) => {
        impl $type {
            /// Returns the number.
            pub const fn as_u64(self) -> u64 {
                self.0
            }

            pub(crate) const fn plus(self, count: u64) -> Self {
                Self(self.0 + count)
            }
        }

        impl From<u64> for $type {
            fn from(number: u64) -> Self {
                Self(number)
            }
        }

        impl fmt::Display for $type {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        }
    };
}
number!(LogIndex);
number!(Sequence);

/// The commit counters of a database since its creation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Progress {
    /// All of its WAL records on this node.
    pub(crate) records: u64,
    /// Those of them that changed replicated tables.
    pub(crate) index: LogIndex,
    /// Entries appended to replicated tables.
    pub(crate) sequence: Sequence,
}

impl Progress {
    pub(crate) const fn new(records: u64, index: u64, sequence: u64) -> Self {
        Self {
            records,
            index: LogIndex(index),
            sequence: Sequence(sequence),
        }
    }
}

/// The random id of one database's records in the WAL. It is never reused.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct StreamId(pub(crate) u64);

impl StreamId {
    /// Returns a random 64-bit id, which is unique with overwhelming probability.
    pub(crate) fn random() -> Self {
        Self(environment::random())
    }
}

/// A logical time in the WAL. Group numbers alone are ambiguous: they are reused after a segment is truncated.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct WalTime {
    pub(crate) segment: u64,
    pub(crate) group: u64,
}
