//! The versions of the protocol between nodes, and their negotiation.
//!
//! Each connection uses the highest version that both nodes speak. `docs/internals/protocol.md` says how to add one.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The inclusive range of versions of the protocol between nodes that a build speaks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProtocolVersions {
    /// The oldest version.
    pub min: u16,
    /// The newest version.
    pub max: u16,
}

impl ProtocolVersions {
    /// The versions of this build.
    pub const SUPPORTED: Self = Self { min: 17, max: 17 };

    /// Returns the highest version in both ranges.
    pub(crate) fn negotiate(self, other: Self) -> Option<u16> {
        Some(self.max.min(other.max)).filter(|version| *version >= self.min.max(other.min))
    }

    /// Explains that a peer has no version in common with this node.
    pub(crate) fn mismatch(self, peer: Self) -> String {
        format!(
            "it speaks cluster protocol {peer}, and this node speaks {self}: run releases that \
             have a version in common"
        )
    }
}

impl fmt::Display for ProtocolVersions {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.min == self.max {
            write!(formatter, "{}", self.min)
        } else {
            write!(formatter, "{} to {}", self.min, self.max)
        }
    }
}
