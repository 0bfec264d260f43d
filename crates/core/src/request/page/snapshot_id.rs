//! `SnapshotId`: the part of a page token that names the state from which its page was read.

use std::fmt::{self, Display};

use serde::{Deserialize, Serialize};

use crate::support::hex;

/// The state of a database from which a page was read. The next page needs that state in its history.
///
/// It has one opaque number for each shard. Its text has 16 or 32 hexadecimal digits for each, joined by `-`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotId {
    /// Apart from the others, so that a database without shards allocates nothing.
    first: u128,
    others: Box<[u128]>,
}

impl SnapshotId {
    /// Returns the number of the shard with this index, or 0 if there is none.
    pub fn part(&self, index: usize) -> u128 {
        let other = |index: usize| self.others.get(index).copied().unwrap_or_default();
        index.checked_sub(1).map_or(self.first, other)
    }

    /// Parses the text of an id.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let parse = |part| {
            let bytes = hex::decode(part)?;
            match bytes.try_into() {
                Ok(long) => Some(u128::from_be_bytes(long)),
                Err(short) => Some(u64::from_be_bytes(short.try_into().ok()?).into()),
            }
        };
        text.split('-').map(parse).collect()
    }
}

impl From<u128> for SnapshotId {
    #[inline]
    fn from(first: u128) -> Self {
        Self {
            first,
            ..Self::default()
        }
    }
}

impl FromIterator<u128> for SnapshotId {
    fn from_iter<I: IntoIterator<Item = u128>>(parts: I) -> Self {
        let mut parts = parts.into_iter();
        Self {
            first: parts.next().unwrap_or_default(),
            others: parts.collect(),
        }
    }
}

impl Display for SnapshotId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut separator = "";
        for &part in std::iter::once(&self.first).chain(&self.others) {
            let digits = if part >> 64 == 0 { 16 } else { 32 };
            write!(f, "{separator}{part:0digits$x}")?;
            separator = "-";
        }
        Ok(())
    }
}
