//! The message types of node-to-node RPCs other than Raft's, such as forwarded reads and writes, joins and membership
//! changes.

use std::borrow::Cow;
use std::time::Duration;

use bonsaidb_core::schema::SchemaName;
use bonsaidb_wire::TypesHeader;
use serde::{Deserialize, Serialize};

use crate::backup_protocol::BackupRequest;
use crate::epoch::Lineage;
use crate::mesh::Lane;
use crate::node_file::Members;
use crate::outbox::Batch;
use crate::route::{ForwardedRead, LeaderRequest, ReadBody};
use crate::{Labels, Member, Mode, NodeId, PlacementPolicy, Plan, Settings};

/// A longer request is decoded on a blocking thread.
pub(crate) const INLINE_BYTES_MAX: usize = 64 << 10;

/// A request on the control or data lane. New variants go to the end. A field `group` is a
/// [channel](crate::epoch::channel).
#[derive(Serialize, Deserialize)]
pub(crate) enum PeerRequest<'a> {
    /// Returns the read index of a group, and the leader's time.
    ReadIndex {
        group: u64,
        from: NodeId,
        /// The highest term of the caller, sampled after its reads began.
        term: Option<u64>,
    },
    /// Returns the result of a write, and an index that includes it. There is no result if the node asks for the types.
    Forward {
        group: u64,
        request: LeaderRequest,
        types: TypesHeader,
    },
    /// Returns once the node has applied `_admin` up to this index, and has synced its groups with the catalog.
    Apply(u64),
    /// Returns the reason if the change is refused.
    Change(Change),
    Deliver(Cow<'a, Delivery>),
    /// Returns the term and index of a committed entry, if the caller is no member of the group.
    Release {
        group: u64,
        from: NodeId,
    },
    /// A long poll: returns the applied index once it exceeds `after`, or on timeout.
    Watch {
        group: u64,
        after: u64,
    },
    /// Returns the position that a forced failover of the group to this node would keep.
    Fork(u64),
    /// Executes a read for a node without a replica. The pages of a scan follow the first message.
    Read {
        group: u64,
        read: Box<ForwardedRead>,
    },
    /// Returns the highest term of a group, by which its leader confirms that it still leads.
    Term(u64),
    Backup(BackupRequest),
    /// Returns whether the node declares a step of a schema.
    DeclaresStep(SchemaName, String),
}

impl PeerRequest<'_> {
    /// Whether this carries the bytes of a client, and so comes from a task of a server.
    pub fn is_relayed(&self) -> bool {
        match self {
            Self::Forward {
                request: LeaderRequest::Write(write, _),
                ..
            } => write.encoded.is_some(),
            Self::Read { read, .. } => matches!(read.read, ReadBody::Relayed(..)),
            _ => false,
        }
    }

    pub fn lane(&self) -> Lane {
        match self {
            Self::Forward { .. }
            | Self::Read { .. }
            | Self::Watch { .. }
            | Self::Deliver(_)
            | Self::Backup(_) => Lane::Data,
            Self::ReadIndex { .. }
            | Self::Term(_)
            | Self::DeclaresStep(..)
            | Self::Apply(_)
            | Self::Change(_)
            | Self::Release { .. }
            | Self::Fork(_) => Lane::Control,
        }
    }
}

/// An administrative command for the leader of `_admin`.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum Change {
    Admit(NodeId, Member),
    Remove(NodeId),
    Promote(NodeId),
    Mode(Mode),
    Layout(LayoutChange),
    /// A forced failover of those of these databases that have no quorum.
    FailOver(Vec<String>),
}

/// A change of the layout.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum LayoutChange {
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
    pub sequence: u64,
    /// The time spent on failed attempts.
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
