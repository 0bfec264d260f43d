//! Adapters for openraft's log, state machine and network traits. Only this module and `group` use openraft.
//!
//! openraft counts entries from 0, the store from 1.

mod activity;
mod chunks;
mod log_store;
mod message;
mod network;
mod pacing;
mod pipeline;
mod probe;
mod runtime;
mod snapshot;
mod spare;
mod state_machine;
#[cfg(test)]
mod tests;
mod throttle;
pub(crate) mod transport;
mod watch;
mod watchdog;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::io;

use bonsaidb_store::{Content, Entry, EntryId, LogIndex, Proposal, Step, WriteSet};
use openraft::EntryPayload;
use serde::{Deserialize, Serialize};

pub(crate) use self::activity::Activity;
pub(crate) use self::log_store::{
    LogStore, LogSyncer, assign_group, bootstrap, clear_vote, group_of, term_of,
};
pub(crate) use self::network::{Network, serve};
pub(crate) use self::pacing::Pacing;
pub(crate) use self::pipeline::serve_appends;
pub(crate) use self::probe::{Heartbeat, Probe};
use self::runtime::Runtime;
pub(crate) use self::snapshot::SnapshotTransfer;
pub(crate) use self::spare::Spare;
pub(crate) use self::state_machine::{LocalEffects, ReplicaHandle, StateMachine};
pub(crate) use self::throttle::Throttle;
pub(crate) use self::watchdog::{PROGRESS_TIMEOUT, SyncWatchdog};
use crate::mesh::{decode, encode};
use crate::tasks::spawn_blocking;
use crate::{Member, NodeId};

openraft::declare_raft_types!(
    /// The types of a group.
    pub(crate) Types:
        D = Payload,
        R = (),
        NodeId = NodeId,
        Node = Member,
        LeaderId = LeaderId,
        AsyncRuntime = Runtime,
);

pub(crate) type Raft = openraft::Raft<Types, StateMachine>;
pub(crate) type Members = openraft::Membership<NodeId, Member>;
type LogId = openraft::alias::LogIdOf<Types>;
type LeaderId = openraft::impls::leader_id_std::LeaderId<u64, NodeId>;
/// Not `VoteOf<Types>`: a `From` for an associated type conflicts with blanket conversions in users' crates.
type Vote = openraft::Vote<LeaderId>;
type RaftEntry = openraft::alias::EntryOf<Types>;
type StoredMembers = openraft::alias::StoredMembershipOf<Types>;

/// The application data of a Raft entry.
#[derive(Clone, Debug)]
pub(crate) enum Payload {
    /// A write set that this node has planned, but not yet logged.
    Proposed(Proposal),
    /// A write set from the leader's log.
    Logged(WriteSet),
    /// An empty entry. When it is applied, all earlier proposals are decided.
    Barrier,
}

impl fmt::Display for Payload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a write set")
    }
}

/// Runs a store operation on the blocking pool.
pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, bonsaidb_store::Error> + Send + 'static,
) -> io::Result<T> {
    spawn_blocking(work).await?.map_err(io::Error::other)
}

/// The id of the entry with this term and index.
pub(crate) fn entry_at((term, index): (u64, u64)) -> EntryId {
    let index = LogIndex::from(index);
    EntryId { term, index }
}

fn log_id(id: EntryId) -> Option<LogId> {
    let index = id.index.as_u64().checked_sub(1)?;
    let leader_id = id.term.into();
    Some(LogId { leader_id, index })
}

pub(crate) fn entry_id(id: Option<&LogId>) -> EntryId {
    entry_at(id.map_or((0, 0), |id| (id.leader_id.term, id.index + 1)))
}

/// Converts an entry of openraft for the store.
fn step(entry: RaftEntry) -> io::Result<(EntryId, Step)> {
    let step = match entry.payload {
        EntryPayload::Normal(Payload::Proposed(proposal)) => Step::Proposed(proposal),
        EntryPayload::Normal(Payload::Logged(set)) => Step::Known(Content::Writes(set)),
        EntryPayload::Blank | EntryPayload::Normal(Payload::Barrier) => Step::Known(Content::Empty),
        EntryPayload::Membership(members) => {
            Step::Known(Content::Members(encode_members(&members)?.into()))
        }
    };
    Ok((entry_id(Some(&entry.log_id)), step))
}

/// Converts an entry of the store for openraft.
fn raft_entry(entry: Entry) -> io::Result<RaftEntry> {
    let payload = match entry.content {
        Content::Writes(set) => EntryPayload::Normal(Payload::Logged(set)),
        Content::Members(members) => EntryPayload::Membership(decode_members(&members)?),
        _ => EntryPayload::Blank,
    };
    let log_id = log_id(entry.id).ok_or_else(|| io::Error::other("an entry without an index"))?;
    Ok(RaftEntry { log_id, payload })
}

/// The stored form of a membership. A joint configuration has two voter sets.
#[derive(Serialize, Deserialize)]
struct StoredConfig {
    voters: Vec<BTreeSet<NodeId>>,
    nodes: BTreeMap<NodeId, Member>,
}

pub(crate) fn member_list(members: &Members) -> BTreeMap<NodeId, Member> {
    let nodes = members.nodes();
    nodes.map(|(id, node)| (*id, node.clone())).collect()
}

pub(crate) fn encode_members(members: &Members) -> io::Result<Vec<u8>> {
    encode(&StoredConfig {
        voters: members.get_joint_config().clone(),
        nodes: member_list(members),
    })
}

fn decode_members(members: &[u8]) -> io::Result<Members> {
    let StoredConfig { voters, nodes } = decode(members)?;
    Members::new(voters, nodes).map_err(io::Error::other)
}

/// Decodes the membership of a replica.
fn stored_members(stored: Option<bonsaidb_store::Members>) -> io::Result<StoredMembers> {
    let Some((id, members)) = stored else {
        return Ok(StoredMembers::default());
    };
    Ok(StoredMembers::new(log_id(id), decode_members(&members)?))
}

/// Lists the messages of Raft, for the golden test.
#[cfg(test)]
pub(crate) fn messages() -> bonsaidb_testkit::messages::Messages {
    bonsaidb_testkit::messages::Messages::default()
        .with::<(message::Header, message::Ack, message::VoteResult)>()
        .with::<(network::TransferResult, snapshot::SnapshotHeader)>()
        .with::<StoredConfig>()
}

/// Lists what Raft stores in the WAL, for the golden test.
#[cfg(test)]
pub(crate) fn stored_state() -> bonsaidb_testkit::messages::Messages {
    bonsaidb_testkit::messages::Messages::default().with::<(log_store::HardState, StoredConfig)>()
}
