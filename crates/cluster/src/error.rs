//! The error type of the cluster.

use std::io;

pub(crate) type Result<T, E = Error> = std::result::Result<T, E>;

/// An error of a node.
#[derive(thiserror::Error, Debug)]
#[non_exhaustive]
pub enum Error {
    /// The storage failed.
    #[error(transparent)]
    Storage(#[from] bonsaidb_local::Error),
    /// A database cannot be read or written.
    #[error(transparent)]
    Store(#[from] bonsaidb_store::Error),
    /// A network or file operation failed.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The storage is part of a cluster already.
    #[error(
        "this storage is part of a cluster already: `serve` starts it, and finishes a join. A \
         node that was removed joins with a new folder"
    )]
    IsMember,
    /// The storage has data of its own, which joining would replace.
    #[error(
        "this storage has databases or users of its own, which joining a cluster would replace: \
         join with a new folder"
    )]
    NotEmpty,
    /// The text is not a valid invitation.
    #[error("invalid invitation: copy it from `cluster add`")]
    InvalidInvitation,
    /// The invitation was already used, or has expired.
    #[error(
        "the invitation is mistyped, already used, or expired: create another one with `cluster \
         add`"
    )]
    UsedInvitation,
    /// The request is invalid, or unsafe in the current state of the cluster.
    #[error("{0}")]
    Refused(String),
    /// A member has the address that a new node wants.
    #[error(
        "node {node:016x} has the address {address}: `cluster remove` it first, or choose another \
         address with `--reached-at`"
    )]
    AddressTaken {
        /// The address.
        address: String,
        /// The member.
        node: crate::NodeId,
    },
    /// The node has stopped.
    #[error("this node has stopped")]
    Stopped,
    /// This node was removed from the cluster.
    #[error(
        "this node was removed from its cluster. Its data is still here; join with a new folder"
    )]
    Removed,
    /// The leader is reachable.
    #[error(
        "the leader is reachable, and every database has a quorum: promote another node without \
         `--leader-is-off`"
    )]
    LeaderReachable,
    /// There is no such node.
    #[error("there is no node {0:016x}: `status` lists them")]
    UnknownNode(crate::NodeId),
    /// No leader is reachable.
    #[error("this node reaches no leader: `cluster status` shows which nodes are missing")]
    NoLeader,
}

impl From<tokio::task::JoinError> for Error {
    fn from(error: tokio::task::JoinError) -> Self {
        if error.is_cancelled() {
            Self::Stopped
        } else {
            io::Error::other(error).into()
        }
    }
}

pub(crate) fn refused<T>(text: impl Into<String>) -> Result<T, Error> {
    Err(Error::Refused(text.into()))
}

/// A peer that does not respond in time counts as unreachable.
impl From<tokio::time::error::Elapsed> for Error {
    fn from(_: tokio::time::error::Elapsed) -> Self {
        Self::NoLeader
    }
}
