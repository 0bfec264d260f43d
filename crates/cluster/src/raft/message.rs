//! What the nodes of a group say to each other.
//!
//! A message is a head, which says what is asked, and behind it the contents of entries one after the other. Types of the library are never sent:
//! nodes with different versions of it have to understand each other.

use std::io;

use bonsaidb_store::{Content, Entry, EntryId, LogIndex, WriteSet};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, TransferLeaderRequest, VoteRequest, VoteResponse,
};
use serde::{Deserialize, Serialize};

use super::log::StoredVote;
use super::{Data, LogId, RaftEntry, Types, encode_members, entry_id, log_id, raft_entry};
use crate::NodeId;
use crate::mesh::encode;

/// Term and index of an entry; zeros where there is none.
type Place = (u64, u64);

pub(super) fn place(id: Option<&LogId>) -> Place {
    let EntryId { term, index } = entry_id(id);
    (term, index.as_u64())
}

pub(super) fn id_at((term, index): Place) -> Option<LogId> {
    let index = LogIndex::from(index);
    log_id(EntryId { term, index })
}

#[derive(Serialize, Deserialize)]
enum Asked {
    Append(Append),
    Vote(Candidate),
    /// Whether a vote would be given.
    PreVote(Candidate),
    TakeLead {
        from: StoredVote,
        to: NodeId,
        last: Place,
    },
}

#[derive(Serialize, Deserialize)]
struct Append {
    leader: StoredVote,
    /// The entry before these.
    before: Place,
    committed: Place,
    entries: Vec<Head>,
}

#[derive(Serialize, Deserialize)]
struct Head {
    place: Place,
    kind: Kind,
    /// How long the content is.
    length: u32,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
enum Kind {
    Empty,
    Writes,
    Members,
}

#[derive(Serialize, Deserialize)]
struct Candidate {
    vote: StoredVote,
    last: Place,
    is_handed_over: bool,
}

/// What one node asks another.
pub(super) enum Request {
    Append(AppendEntriesRequest<Types>),
    Vote(VoteRequest<Types>),
    PreVote(VoteRequest<Types>),
    TakeLead(TransferLeaderRequest<Types>),
}

impl Request {
    pub fn encode(self) -> io::Result<Vec<u8>> {
        let mut contents = Vec::new();
        let asked = match self {
            Self::Append(request) => {
                let mut entries = Vec::with_capacity(request.entries.len());
                for entry in request.entries {
                    entries.push(push_entry(entry, &mut contents)?);
                }
                Asked::Append(Append {
                    leader: (&request.vote).into(),
                    before: place(request.prev_log_id.as_ref()),
                    committed: place(request.leader_commit.as_ref()),
                    entries,
                })
            }
            Self::Vote(request) => Asked::Vote(candidate(&request)),
            Self::PreVote(request) => Asked::PreVote(candidate(&request)),
            Self::TakeLead(request) => Asked::TakeLead {
                from: request.from_leader().into(),
                to: *request.to_node_id(),
                last: place(request.last_log_id()),
            },
        };
        let mut message = encode(&asked)?;
        message.append(&mut contents);
        Ok(message)
    }

    pub fn decode(message: &[u8]) -> io::Result<Self> {
        let taken = postcard::take_from_bytes::<Asked>(message);
        let (asked, mut contents) = taken.map_err(io::Error::other)?;
        Ok(match asked {
            Asked::Append(asked) => {
                let entries = asked.entries.into_iter();
                let entries = entries.map(|head| take_entry(&head, &mut contents));
                Self::Append(AppendEntriesRequest {
                    vote: asked.leader.into(),
                    prev_log_id: id_at(asked.before),
                    entries: entries.collect::<io::Result<_>>()?,
                    leader_commit: id_at(asked.committed),
                })
            }
            Asked::Vote(candidate) => Self::Vote(candidate.into()),
            Asked::PreVote(candidate) => Self::PreVote(candidate.into()),
            Asked::TakeLead { from, to, last } => {
                Self::TakeLead(TransferLeaderRequest::new(from.into(), to, id_at(last)))
            }
        })
    }
}

fn push_entry(entry: RaftEntry, contents: &mut Vec<u8>) -> io::Result<Head> {
    let begin = contents.len();
    let kind = match entry.payload {
        openraft::EntryPayload::Normal(Data::Known(set)) => {
            contents.extend_from_slice(&set.to_bytes());
            Kind::Writes
        }
        openraft::EntryPayload::Membership(members) => {
            contents.extend_from_slice(&encode_members(&members)?);
            Kind::Members
        }
        openraft::EntryPayload::Blank | openraft::EntryPayload::Normal(Data::Barrier) => {
            Kind::Empty
        }
        openraft::EntryPayload::Normal(Data::Proposed(_)) => {
            return Err(io::Error::other("an entry that has no place yet"));
        }
    };
    Ok(Head {
        place: place(Some(&entry.log_id)),
        kind,
        length: u32::try_from(contents.len() - begin).map_err(io::Error::other)?,
    })
}

fn take_entry(head: &Head, contents: &mut &[u8]) -> io::Result<RaftEntry> {
    let damaged = || io::Error::other("an entry that cannot be read");
    let taken = contents.split_at_checked(head.length as usize);
    let (content, rest) = taken.ok_or_else(damaged)?;
    *contents = rest;
    let (term, index) = head.place;
    raft_entry(Entry {
        id: EntryId {
            term,
            index: LogIndex::from(index),
        },
        content: match head.kind {
            Kind::Empty => Content::Empty,
            Kind::Writes => Content::Writes(WriteSet::from_bytes(content).ok_or_else(damaged)?),
            Kind::Members => Content::Members(content.to_vec().into()),
        },
    })
}

fn candidate(request: &VoteRequest<Types>) -> Candidate {
    Candidate {
        vote: (&request.vote).into(),
        last: place(request.last_log_id.as_ref()),
        is_handed_over: request.leadership_transfer,
    }
}

impl From<Candidate> for VoteRequest<Types> {
    fn from(candidate: Candidate) -> Self {
        let mut request = Self::new(candidate.vote.into(), id_at(candidate.last));
        request.leadership_transfer = candidate.is_handed_over;
        request
    }
}

/// What a node answers when it was sent entries.
#[derive(Serialize, Deserialize)]
pub(super) enum Appended {
    All,
    /// Up to here.
    Some(Place),
    /// It does not have the entry before.
    Conflict,
    /// There is another leader.
    Higher(StoredVote),
}

impl From<AppendEntriesResponse<Types>> for Appended {
    fn from(response: AppendEntriesResponse<Types>) -> Self {
        match response {
            AppendEntriesResponse::Success => Self::All,
            AppendEntriesResponse::PartialSuccess(last) => Self::Some(place(last.as_ref())),
            AppendEntriesResponse::Conflict => Self::Conflict,
            AppendEntriesResponse::HigherVote(vote) => Self::Higher((&vote).into()),
        }
    }
}

impl From<Appended> for AppendEntriesResponse<Types> {
    fn from(appended: Appended) -> Self {
        match appended {
            Appended::All => Self::Success,
            Appended::Some(last) => Self::PartialSuccess(id_at(last)),
            Appended::Conflict => Self::Conflict,
            Appended::Higher(vote) => Self::HigherVote(vote.into()),
        }
    }
}

/// What a node answers a candidate.
#[derive(Serialize, Deserialize)]
pub(super) struct Voted {
    vote: StoredVote,
    is_granted: bool,
    last: Place,
}

impl From<VoteResponse<Types>> for Voted {
    fn from(response: VoteResponse<Types>) -> Self {
        Self {
            vote: (&response.vote).into(),
            is_granted: response.vote_granted,
            last: place(response.last_log_id.as_ref()),
        }
    }
}

impl From<Voted> for VoteResponse<Types> {
    fn from(voted: Voted) -> Self {
        let vote: super::Vote = voted.vote.into();
        Self::new(vote, id_at(voted.last), voted.is_granted)
    }
}
