//! The wire format of Raft RPCs.
//!
//! A request is a header followed by the payloads of its entries. No type of openraft is serialized, so nodes with
//! different versions of it interoperate.

use std::io;

use bonsaidb_store::{Content, Entry, EntryId, WriteSet};
use openraft::EntryPayload;
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, TransferLeaderRequest, VoteRequest,
    VoteResponse,
};
use serde::{Deserialize, Serialize};

use super::log_store::StoredVote;
use super::{
    LogId, Payload, Probe, RaftEntry, Types, encode_members, entry_at, entry_id, log_id, raft_entry,
};
use crate::NodeId;
use crate::mesh::encode;

/// Term and index of an entry; zeros where there is none.
pub(super) type Position = (u64, u64);

pub(super) fn position(id: Option<&LogId>) -> Position {
    let EntryId { term, index } = entry_id(id);
    (term, index.as_u64())
}

pub(super) fn id_at(position: Position) -> Option<LogId> {
    log_id(entry_at(position))
}

#[derive(Serialize, Deserialize)]
pub(super) enum Header {
    Append(Append),
    Vote {
        vote: StoredVote,
        last: Position,
    },
    Probe(Probe),
    TransferLeader {
        from: StoredVote,
        to: NodeId,
        last: Position,
    },
}

#[derive(Serialize, Deserialize)]
pub(super) struct Append {
    leader: StoredVote,
    /// The entry before these.
    previous: Position,
    committed: Position,
    entries: Vec<EntryHeader>,
}

#[derive(Serialize, Deserialize)]
struct EntryHeader {
    position: Position,
    kind: Kind,
    /// The length of the payload, in bytes.
    length: u32,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
enum Kind {
    Empty,
    Writes,
    Members,
}

/// A decoded Raft request.
pub(super) enum Request {
    Append(AppendEntriesRequest<Types>),
    Vote(VoteRequest<Types>),
    Probe(Probe),
    TransferLeader(TransferLeaderRequest<Types>),
}

impl Request {
    pub fn encode(self) -> io::Result<Vec<u8>> {
        let mut contents = Vec::new();
        let header = match self {
            Self::Append(request) => {
                let mut entries = Vec::with_capacity(request.entries.len());
                for entry in request.entries {
                    entries.push(push_entry(entry, &mut contents)?);
                }
                Header::Append(Append {
                    leader: (&request.vote).into(),
                    previous: position(request.prev_log_id.as_ref()),
                    committed: position(request.leader_commit.as_ref()),
                    entries,
                })
            }
            Self::Vote(request) => Header::Vote {
                vote: (&request.vote).into(),
                last: position(request.last_log_id.as_ref()),
            },
            Self::Probe(probe) => Header::Probe(probe),
            Self::TransferLeader(request) => Header::TransferLeader {
                from: request.from_leader().into(),
                to: *request.to_node_id(),
                last: position(request.last_log_id()),
            },
        };
        let mut message = encode(&header)?;
        message.append(&mut contents);
        Ok(message)
    }

    pub fn decode(message: &[u8]) -> io::Result<Self> {
        let taken = postcard::take_from_bytes::<Header>(message);
        let (header, mut contents) = taken.map_err(io::Error::other)?;
        Ok(match header {
            Header::Append(header) => {
                let entries = header.entries.into_iter();
                let entries = entries.map(|head| take_entry(&head, &mut contents));
                Self::Append(AppendEntriesRequest {
                    vote: header.leader.into(),
                    prev_log_id: id_at(header.previous),
                    entries: entries.collect::<io::Result<_>>()?,
                    leader_commit: id_at(header.committed),
                })
            }
            Header::Vote { vote, last } => Self::Vote(VoteRequest::new(vote.into(), id_at(last))),
            Header::Probe(probe) => Self::Probe(probe),
            Header::TransferLeader { from, to, last } => {
                Self::TransferLeader(TransferLeaderRequest::new(from.into(), to, id_at(last)))
            }
        })
    }
}

fn push_entry(entry: RaftEntry, contents: &mut Vec<u8>) -> io::Result<EntryHeader> {
    let begin = contents.len();
    let position = position(Some(&entry.log_id));
    let kind = match entry.payload {
        EntryPayload::Normal(Payload::Logged(set)) => {
            contents.extend_from_slice(&set.to_bytes());
            Kind::Writes
        }
        EntryPayload::Membership(members) => {
            contents.extend_from_slice(&encode_members(&members)?);
            Kind::Members
        }
        EntryPayload::Blank | EntryPayload::Normal(Payload::Barrier) => Kind::Empty,
        EntryPayload::Normal(Payload::Proposed(_)) => {
            return Err(io::Error::other("an entry that has no index yet"));
        }
    };
    Ok(EntryHeader {
        position,
        kind,
        length: u32::try_from(contents.len() - begin).map_err(io::Error::other)?,
    })
}

fn take_entry(head: &EntryHeader, contents: &mut &[u8]) -> io::Result<RaftEntry> {
    let damaged = || io::Error::other("an entry that cannot be read");
    let content = contents.split_off(..head.length as usize);
    let content = content.ok_or_else(damaged)?;
    raft_entry(Entry {
        id: entry_at(head.position),
        content: match head.kind {
            Kind::Empty => Content::Empty,
            Kind::Writes => Content::Writes(WriteSet::from_bytes(content).ok_or_else(damaged)?),
            Kind::Members => Content::Members(content.to_vec().into()),
        },
    })
}

/// A follower's response to appends.
#[derive(Serialize, Deserialize)]
pub(super) enum Ack {
    /// This many further requests are durable, and the log matches through this entry.
    Matched(usize, Position),
    /// The follower lacks this entry, which precedes a request.
    Conflict(Position),
    /// The follower has a higher vote.
    HigherVote(StoredVote),
}

impl Ack {
    /// Answers `count` requests with the result of the last one.
    pub fn new(count: usize, result: &AppendResult<Types>) -> Self {
        match result {
            Ok(matched) => Self::Matched(count, position(matched.as_ref())),
            Err(AppendError::Conflict { log_id, .. }) => Self::Conflict(position(Some(log_id))),
            Err(AppendError::HigherVote(vote)) => Self::HigherVote(vote.into()),
        }
    }

    pub fn into_result(self) -> io::Result<AppendResult<Types>> {
        Ok(match self {
            Self::Matched(_, last) => Ok(id_at(last)),
            Self::Conflict(previous) => Err(AppendError::Conflict {
                log_id: id_at(previous).ok_or(io::ErrorKind::InvalidData)?,
                hint: None,
            }),
            Self::HigherVote(vote) => Err(AppendError::HigherVote(vote.into())),
        })
    }
}

/// The response to a vote request.
#[derive(Serialize, Deserialize)]
pub(super) struct VoteResult {
    vote: StoredVote,
    is_granted: bool,
    last: Position,
}

impl From<VoteResponse<Types>> for VoteResult {
    fn from(response: VoteResponse<Types>) -> Self {
        Self {
            vote: (&response.vote).into(),
            is_granted: response.vote_granted,
            last: position(response.last_log_id.as_ref()),
        }
    }
}

impl From<VoteResult> for VoteResponse<Types> {
    fn from(voted: VoteResult) -> Self {
        let vote: super::Vote = voted.vote.into();
        Self::new(vote, id_at(voted.last), voted.is_granted)
    }
}
