//! Who is in a cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::str::FromStr;

use data_encoding::BASE64URL_NOPAD;
use serde::{Deserialize, Serialize};

use crate::Error;

/// Names a node. It belongs to the certificate of the node, which is made with its folder: one that has lost its disk is a new node, since it
/// does not know any more what it has voted for.
pub type NodeId = u64;

/// How many nodes vote at most. Each more makes writes wait for another one.
pub(crate) const VOTERS_MAX: usize = 5;

/// What others have to know of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// Where other nodes reach it: a host and a port.
    pub address: String,
    /// The SHA-256 hash of its certificate, by which they know that it is the one.
    pub certificate: [u8; 32],
}

/// The members of a cluster by their ids.
pub(crate) type MemberList = BTreeMap<NodeId, Member>;

/// The members of a group, and which of them vote.
pub(crate) type GroupMembers = (MemberList, BTreeSet<NodeId>);

/// When a write is answered, and what happens when the leader fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Mode {
    /// One node votes, and its disk alone commits. The others are read replicas, and take over when they are told to.
    Leader,
    /// Three or five nodes vote, and the disks of most of them commit. They elect the next leader.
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

/// Who is to vote: the leader, then those who do already, then those that are `ready`. Unless one leader is wished for, that is an odd
/// number as soon as there are three. A quorum that is down to two stays one: a single disk commits only when the operator says so.
pub(crate) fn voters(
    mode: Option<Mode>,
    leader: NodeId,
    present: &BTreeSet<NodeId>,
    ready: &BTreeSet<NodeId>,
) -> BTreeSet<NodeId> {
    let others = present
        .intersection(ready)
        .chain(present.difference(ready))
        .chain(ready.difference(present));
    let others = others.copied().filter(|node| *node != leader);
    let candidates = std::iter::once(leader).chain(others).collect::<Vec<_>>();
    let count = match (mode, candidates.len()) {
        (Some(Mode::Leader), _) | (None, ..3) => 1,
        (Some(Mode::Quorum), ..3) => present.len().max(1),
        (_, count) => (count - 1 + count % 2).min(VOTERS_MAX),
    };
    candidates.into_iter().take(count).collect()
}

/// Whether some nodes are most of each set of voters.
pub(crate) fn is_quorum(nodes: &BTreeSet<NodeId>, voter_sets: &[BTreeSet<NodeId>]) -> bool {
    !voter_sets.is_empty()
        && voter_sets
            .iter()
            .all(|voters| 2 * voters.intersection(nodes).count() > voters.len())
}

/// Lets one node join a cluster, once. It is written as text.
#[derive(Clone, PartialEq, Eq)]
pub struct Invitation {
    /// The certificate of the node that has made it.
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

    fn from_str(text: &str) -> Result<Self, Error> {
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

/// The secret is for one node alone.
impl fmt::Debug for Invitation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Invitation").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_odd_number_votes_and_those_who_do_stay() {
        let voters = |mode, ready: &[NodeId], present: &[NodeId]| {
            let set = |nodes: &[NodeId]| nodes.iter().copied().collect();
            Vec::from_iter(super::voters(mode, present[0], &set(present), &set(ready)))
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
