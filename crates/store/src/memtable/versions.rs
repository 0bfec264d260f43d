//! The MVCC version chain of one memtable key: its values and tombstones in commit order.

use std::ops::Range;
use std::sync::Arc;

#[derive(Clone, Debug)]
pub(super) struct RowVersion {
    pub number: u64,
    /// The buffer that has the value, beside others of the same write set. `None` is a tombstone.
    pub buffer: Option<Arc<Vec<u8>>>,
    pub span: Range<u32>,
}

impl RowVersion {
    #[inline]
    pub fn value(&self) -> Option<&[u8]> {
        Some(&self.buffer.as_ref()?[self.span.start as usize..self.span.end as usize])
    }
}

/// The versions of a row, oldest first. Never empty.
#[derive(Debug)]
pub(super) enum RowVersions {
    One(RowVersion),
    Many(Vec<RowVersion>),
}

impl RowVersions {
    /// Returns the newest one up to `number`.
    #[inline]
    pub fn at(&self, number: u64) -> Option<&RowVersion> {
        let all = match self {
            Self::One(only) => std::slice::from_ref(only),
            Self::Many(all) => all,
        };
        let newest = all.last().filter(|newest| newest.number <= number);
        newest.or_else(|| all[..all.partition_point(|version| version.number <= number)].last())
    }

    /// Inserts a version in order. Threads add their write sets in any order.
    pub fn insert(&mut self, version: RowVersion) {
        if let Self::One(only) = self {
            *self = Self::Many(vec![only.clone()]);
        }
        if let Self::Many(all) = self {
            all.insert(
                all.iter()
                    .rposition(|older| older.number < version.number)
                    .map_or(0, |at| at + 1),
                version,
            );
        }
    }

    /// Removes an existing version, and returns whether others remain.
    pub fn remove(&mut self, number: u64) -> bool {
        let Self::Many(all) = self else {
            return false;
        };
        all.retain(|version| version.number != number);
        !all.is_empty()
    }
}
