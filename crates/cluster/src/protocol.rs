//! The requests between nodes, apart from Raft messages.

use std::borrow::Cow;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::epoch::Lineage;
use crate::mesh::Lane;
use crate::node_file::Members;
use crate::outbox::Batch;
use crate::route::{ForwardedRead, LeaderRequest};
use crate::{Labels, Member, Mode, NodeId, PlacementPolicy, Plan, Settings};

/// A request. A node that cannot answer it ends the stream. New kinds go to the end.
/// A field `group` has the [channel](crate::epoch::channel).
#[derive(Serialize, Deserialize)]
pub(crate) enum PeerRequest<'a> {
    /// Answered with the read index of a group, and the time by the leader's clock.
    ReadIndex {
        group: u64,
        from: NodeId,
    },
    /// Answered with the result, and the index that has it.
    Forward {
        group: u64,
        request: LeaderRequest,
    },
    /// Answered when the node has `_admin` up to this index, and runs the groups on its list.
    Apply(u64),
    /// Answered with why not, if it is refused.
    Change(Change),
    Deliver(Cow<'a, Delivery>),
    /// Answered with the term and index of a committed entry, if the node is no member of the group.
    Release {
        group: u64,
        from: NodeId,
    },
    /// Answered with the last index that is applied, when that is behind this one or after a while.
    Watch {
        group: u64,
        after: u64,
    },
    /// Answered with what a forced failover of the group to the node would keep.
    Fork(u64),
    /// Executes a read for a node without a replica. The pages of a scan follow the first message.
    Read {
        group: u64,
        read: ForwardedRead,
    },
}

impl PeerRequest<'_> {
    pub fn lane(&self) -> Lane {
        match self {
            Self::Forward { .. } | Self::Read { .. } | Self::Watch { .. } | Self::Deliver(_) => {
                Lane::Data
            }
            Self::ReadIndex { .. }
            | Self::Apply(_)
            | Self::Change(_)
            | Self::Release { .. }
            | Self::Fork(_) => Lane::Control,
        }
    }
}

/// What the leader does when it is asked to.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum Change {
    Admit(NodeId, Member),
    Remove(NodeId),
    Promote(NodeId),
    Mode(Mode),
    Decide(Decision),
    /// A forced failover of those of these databases that have no quorum.
    FailOver(Vec<String>),
}

/// A change of the layout.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum Decision {
    Policy(String, PlacementPolicy),
    Labels(NodeId, Labels),
    Settings(Settings),
    Apply(Plan),
    /// Whether a node is leaving.
    Leaving(NodeId, bool),
    /// A node leads all databases that it has.
    Leader(NodeId),
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Delivery {
    pub from: NodeId,
    pub incarnation: u64,
    pub number: u64,
    /// For how long it has been sent in vain.
    pub delay: Duration,
    pub batch: Batch,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct JoinRequest {
    pub secret: [u8; 16],
    pub node: NodeId,
    pub address: String,
}

#[derive(Serialize, Deserialize)]
pub(crate) enum JoinResponse {
    Admitted(Members, Lineage),
    NotInvited,
    AddressTaken(NodeId),
    Refused(String),
}
