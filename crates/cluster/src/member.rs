//! The value types of cluster membership: node ids, member addresses, the replication mode (single leader or quorum),
//! and join tokens (invitations).

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::str::FromStr;

use data_encoding::BASE64URL_NOPAD;
use serde::{Deserialize, Serialize};

use crate::{Error, Result};

/// The id of a node, derived from the certificate that is generated with its folder. A node that loses its disk gets a
/// new id, since it has lost its Raft votes.
pub type NodeId = u64;

/// The most voters of a group. More would only slow down writes.
pub(crate) const VOTERS_MAX: usize = 5;

/// The address and identity of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// The advertised address, as `host:port`.
    pub address: String,
    /// The SHA-256 fingerprint of its certificate.
    pub certificate: [u8; 32],
}

/// The members of a cluster by their ids.
pub(crate) type MemberList = BTreeMap<NodeId, Member>;

/// The members of a group, and which of them vote.
pub(crate) type GroupMembers = (MemberList, BTreeSet<NodeId>);

/// The replication mode, which determines durability and failover.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Mode {
    /// One voter commits alone. The other nodes are asynchronous read replicas, and failover is manual
    /// [by default](crate::Settings::failover_after).
    Leader,
    /// A majority of three or five voters commits, and failover is automatic.
    Quorum,
}

impl fmt::Display for Mode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Leader => "leader",
            Self::Quorum => "quorum",
        })
    }
}

/// Chooses the voters: the leader, then current voters, then `ready` nodes. Outside of [`Mode::Leader`], their number
/// is odd from three nodes on. A quorum that has shrunk to two remains a quorum: only the operator reduces durability
/// to one disk.
pub(crate) fn voters(
    mode: Option<Mode>,
    leader: NodeId,
    current: &BTreeSet<NodeId>,
    ready: &BTreeSet<NodeId>,
) -> BTreeSet<NodeId> {
    let others = current
        .intersection(ready)
        .chain(current.difference(ready))
        .chain(ready.difference(current));
    let others = others.copied().filter(|node| *node != leader);
    let candidates = std::iter::once(leader).chain(others).collect::<Vec<_>>();
    let count = match (mode, candidates.len()) {
        (Some(Mode::Leader), _) | (None, ..3) => 1,
        (Some(Mode::Quorum), ..3) => current.len().max(1),
        (_, count) => (count - 1 + count % 2).min(VOTERS_MAX),
    };
    candidates.into_iter().take(count).collect()
}

/// Whether `nodes` are a majority of each voter set.
pub(crate) fn is_quorum(nodes: &BTreeSet<NodeId>, voter_sets: &[BTreeSet<NodeId>]) -> bool {
    !voter_sets.is_empty()
        && voter_sets
            .iter()
            .all(|voters| 2 * voters.intersection(nodes).count() > voters.len())
}

/// A single-use token that lets a node join a cluster. Its text form is URL-safe Base64.
#[derive(Clone, PartialEq, Eq)]
pub struct Invitation {
    /// The certificate fingerprint of the inviting node.
    pub(crate) certificate: [u8; 32],
    pub(crate) secret: [u8; 16],
}

impl fmt::Display for Invitation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let bytes = [&self.certificate[..], &self.secret].concat();
        f.write_str(&BASE64URL_NOPAD.encode(&bytes))
    }
}

impl FromStr for Invitation {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self> {
        let bytes = BASE64URL_NOPAD.decode(text.trim().as_bytes());
        let bytes = bytes.map_err(|_| Error::InvalidInvitation)?;
        let parts = bytes.split_first_chunk::<32>();
        let (certificate, secret) = parts.ok_or(Error::InvalidInvitation)?;
        Ok(Self {
            certificate: *certificate,
            secret: secret.try_into().map_err(|_| Error::InvalidInvitation)?,
        })
    }
}

// Omits the secret.
bonsaidb_core::internal::debug_fields!(self => Invitation {});

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_voter_count_is_odd_and_current_voters_are_preferred() {
        let voters = |mode, ready: &[NodeId], current: &[NodeId]| {
            let set = |nodes: &[NodeId]| nodes.iter().copied().collect();
            Vec::from_iter(super::voters(mode, current[0], &set(current), &set(ready)))
        };
        assert_eq!(voters(None, &[1], &[1]), [1]);
        assert_eq!(voters(None, &[1, 2], &[2, 1]), [2]);
        assert_eq!(voters(None, &[1, 2, 3], &[2]), [1, 2, 3]);
        assert_eq!(voters(None, &[1, 2, 3], &[2, 3, 4]), [2, 3, 4]);
        assert_eq!(voters(None, &[1, 2, 3, 4, 5, 6, 7], &[7, 6]).len(), 5);
        assert_eq!(voters(None, &[2, 3, 4], &[4, 1, 2, 3]), [2, 3, 4]);
        assert_eq!(voters(Some(Mode::Quorum), &[1, 2], &[2, 1]), [1, 2]);
        assert_eq!(voters(Some(Mode::Leader), &[1, 2, 3], &[2, 1, 3]), [2]);
    }

    #[test]
    fn invitations_are_text() {
        let invitation = Invitation {
            certificate: [7; 32],
            secret: [9; 16],
        };
        let text = invitation.to_string();
        assert_eq!(text.parse::<Invitation>().unwrap(), invitation);
        assert!(text[1..].parse::<Invitation>().is_err());
        assert!("".parse::<Invitation>().is_err());
    }
}
