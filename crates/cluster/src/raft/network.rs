//! How the nodes of a group reach each other: one stream for each kind of message between two of them, and one for each copy.

use std::future::Future;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bonsaidb_store::{CopiedState, EntryId, LogIndex, Sequence};
use futures_util::Stream;
use openraft::async_runtime::WatchReceiver;
use openraft::base::{BoxFuture, BoxStream};
use openraft::errors::{RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{RPCOption, stream_append_sequential};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, SnapshotResponse, StreamAppendResult,
    TransferLeaderError, TransferLeaderRequest, TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::{RaftNetworkFactory, RaftNetworkV2};
use serde::{Deserialize, Serialize};
use tokio::sync::Notify;
use tokio::time::timeout;

use super::log::StoredVote;
use super::machine::Copied;
use super::message::{Appended, Request, Voted, id_at, place};
use super::transport::{Messages, Transport};
use super::{
    Current, Pacing, Raft, Types, Vote, blocking, encode_members, entry_id, stored_members,
};
use crate::mesh::{Purpose, decode, encode};
use crate::{Member, NodeId};

type Snapshot = openraft::alias::SnapshotOf<Types, Copied>;
type Sent<T> = Result<T, RPCError<Types>>;
type Meta = openraft::alias::SnapshotMetaOf<Types>;

/// For how long an answer may take that needs no disk.
const QUICK: Duration = Duration::from_millis(250);
/// For how long it may take to write entries.
const WRITTEN: Duration = Duration::from_secs(10);
/// For how long a part of a copy may take.
const PART: Duration = Duration::from_secs(30);

/// The other nodes of a group.
pub(crate) struct Network {
    pub mesh: Arc<dyn Transport>,
    pub group: u64,
    pub pacing: Arc<Pacing>,
}

/// The way to one of them.
pub(crate) struct Peer {
    mesh: Arc<dyn Transport>,
    group: u64,
    node: NodeId,
    pacing: Arc<Pacing>,
    stream: Option<Box<dyn Messages>>,
}

impl RaftNetworkFactory<Types> for Network {
    type Network = Peer;

    async fn new_client(&mut self, node: NodeId, _: &Member) -> Peer {
        Peer {
            mesh: Arc::clone(&self.mesh),
            group: self.group,
            node,
            pacing: Arc::clone(&self.pacing),
            stream: None,
        }
    }
}

impl Peer {
    async fn ask<A: for<'a> Deserialize<'a>>(
        &mut self,
        request: Request,
        time: Duration,
    ) -> Result<A, RPCError<Types>> {
        let answer = async {
            let message = request.encode()?;
            // One that is not put back has an answer on its way that would be taken for the next one.
            let mut stream = match self.stream.take() {
                Some(stream) => stream,
                None => {
                    self.mesh
                        .open(self.node, Purpose::Group(self.group))
                        .await?
                }
            };
            stream.write(&message).await?;
            let answer = stream.read().await?;
            let answer = answer.ok_or(io::ErrorKind::UnexpectedEof)?;
            self.stream = Some(stream);
            decode(&answer)
        };
        let answer = timeout(time, answer).await;
        let answer = answer.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()));
        answer.map_err(|error| RPCError::Unreachable(Unreachable::new(&error)))
    }
}

impl RaftNetworkV2<Types> for Peer {
    type SnapshotData = Copied;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> Result<AppendEntriesResponse<Types>, RPCError<Types>> {
        let time = if request.entries.is_empty() {
            QUICK
        } else {
            WRITTEN
        };
        let appended = self.ask::<Appended>(Request::Append(request), time).await?;
        Ok(appended.into())
    }

    fn stream_append<S>(
        &mut self,
        requests: S,
        option: RPCOption,
    ) -> BoxFuture<'_, Sent<BoxStream<'_, Sent<StreamAppendResult<Types>>>>>
    where
        S: Stream<Item = AppendEntriesRequest<Types>> + Send + Unpin + 'static,
    {
        let requests = Box::pin(Arc::clone(&self.pacing).pace(requests));
        stream_append_sequential(self, requests, option)
    }

    async fn vote(
        &mut self,
        request: VoteRequest<Types>,
        _: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        let voted = self.ask::<Voted>(Request::Vote(request), QUICK * 2).await?;
        Ok(voted.into())
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<Types>,
        _: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        let voted = self.ask::<Voted>(Request::PreVote(request), QUICK).await?;
        Ok(voted.into())
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        let sent = tokio::select! {
            biased;
            closed = cancel => return Err(StreamingError::Closed(closed)),
            sent = self.send(vote, snapshot) => sent,
        };
        let vote = sent.map_err(|error| StreamingError::Unreachable(Unreachable::new(&error)))?;
        Ok(SnapshotResponse::new(vote))
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<Types>,
        _: RPCOption,
    ) -> Result<TransferLeaderResponse<Types>, RPCError<Types>> {
        let handed = self.ask::<Taken>(Request::TakeLead(request), QUICK).await?;
        Ok(handed.into())
    }
}

/// What a node answers that is to take the lead.
#[derive(Serialize, Deserialize)]
enum Taken {
    Yes,
    /// There was another vote than this one since.
    VoteChanged(StoredVote, StoredVote),
    /// It lacks entries.
    Behind((u64, u64), (u64, u64)),
}

impl From<TransferLeaderResponse<Types>> for Taken {
    fn from(response: TransferLeaderResponse<Types>) -> Self {
        match response {
            Ok(()) => Self::Yes,
            Err(TransferLeaderError::VoteChanged { expected, actual }) => {
                Self::VoteChanged((&expected).into(), (&actual).into())
            }
            Err(TransferLeaderError::LogNotFlushed { expected, actual }) => {
                Self::Behind(place(expected.as_ref()), place(actual.as_ref()))
            }
        }
    }
}

impl From<Taken> for TransferLeaderResponse<Types> {
    fn from(taken: Taken) -> Self {
        match taken {
            Taken::Yes => Ok(()),
            Taken::VoteChanged(expected, actual) => Err(TransferLeaderError::VoteChanged {
                expected: expected.into(),
                actual: actual.into(),
            }),
            Taken::Behind(expected, actual) => Err(TransferLeaderError::LogNotFlushed {
                expected: id_at(expected),
                actual: id_at(actual),
            }),
        }
    }
}

/// Answers the messages of another node, until it has no more.
pub(crate) async fn answer(
    raft: &Raft,
    may_campaign: impl Fn() -> bool,
    mut stream: impl Messages,
) -> io::Result<()> {
    while let Some(message) = stream.read().await? {
        let answer = match Request::decode(&message)? {
            Request::Append(request) => {
                let appended = raft.append_entries(request).await;
                encode(&Appended::from(appended.map_err(io::Error::other)?))?
            }
            Request::Vote(request) => {
                let voted = raft.vote(request).await;
                encode(&Voted::from(voted.map_err(io::Error::other)?))?
            }
            Request::PreVote(request) => {
                let voted = raft.pre_vote(request).await;
                encode(&Voted::from(voted.map_err(io::Error::other)?))?
            }
            // The library would campaign although elections are disabled.
            Request::TakeLead(_) if !may_campaign() => {
                return Err(io::Error::other("this node must not lead yet"));
            }
            Request::TakeLead(request) => {
                let taken = raft.handle_transfer_leader(request).await;
                encode(&Taken::from(taken.map_err(io::Error::other)?))?
            }
        };
        stream.write(&answer).await?;
    }
    Ok(())
}

/// What is said before the parts of a copy.
#[derive(Serialize, Deserialize)]
struct Begin {
    leader: StoredVote,
    last: (u64, u64),
    sequence: u64,
    is_encrypted: bool,
    /// Who is in the group, and the entry that says so.
    members: Option<((u64, u64), Vec<u8>)>,
}

impl Peer {
    /// Sends a copy, part by part, and behind them an empty one. Returns the vote of the other node when it has taken it in.
    async fn send(&self, vote: Vote, snapshot: Snapshot) -> io::Result<Vote> {
        let Copied::Read(mut copy) = snapshot.snapshot else {
            return Err(io::Error::other("a copy that cannot be read"));
        };
        let members = &snapshot.meta.last_membership;
        let begin = Begin {
            leader: (&vote).into(),
            last: place(snapshot.meta.last_log_id.as_ref()),
            sequence: copy.state().sequence.as_u64(),
            is_encrypted: copy.state().is_encrypted,
            members: Some((
                place(members.log_id().as_ref()),
                encode_members(members.membership())?,
            )),
        };
        let mut stream = self.mesh.open(self.node, Purpose::Copy(self.group)).await?;
        stream.write(&encode(&begin)?).await?;
        while let (Some(part), rest) = blocking(move || Ok((copy.next_part()?, copy))).await? {
            copy = rest;
            timeout(PART, stream.write(&part)).await??;
        }
        stream.write(&[]).await?;
        let answer = timeout(PART, stream.read()).await??;
        let answer = answer.ok_or(io::ErrorKind::UnexpectedEof)?;
        Ok(decode::<StoredVote>(&answer)?.into())
    }
}

/// Takes in a copy that another node sends. `superseded` ends an earlier transfer, whose sender may be gone.
pub(crate) async fn receive(
    raft: &Raft,
    current: &Current,
    superseded: &Notify,
    mut stream: impl Messages,
) -> io::Result<()> {
    let begin = stream.read().await?.ok_or(io::ErrorKind::UnexpectedEof)?;
    let begin = decode::<Begin>(&begin)?;
    if begin.leader.term < raft.server_metrics().borrow_watched().vote.leader_id.term {
        return Err(io::Error::other("a copy from a former leader"));
    }
    superseded.notify_waiters();
    let mut superseded = std::pin::pin!(superseded.notified());
    let last = id_at(begin.last);
    let state = CopiedState {
        last: entry_id(last.as_ref()),
        sequence: Sequence::from(begin.sequence),
        is_encrypted: begin.is_encrypted,
    };
    let members = begin.members.map(|((term, index), members)| {
        let index = LogIndex::from(index);
        (EntryId { term, index }, members)
    });
    let current = current.clone();
    let mut copy = blocking(move || current.receive(state)).await?;
    loop {
        let part = tokio::select! {
            biased;
            () = &mut superseded => return Err(io::ErrorKind::Interrupted.into()),
            part = timeout(PART, stream.read()) => part??.ok_or(io::ErrorKind::UnexpectedEof)?,
        };
        if part.is_empty() {
            break;
        }
        copy = blocking(move || copy.write(&part)).await?;
    }
    let snapshot = Snapshot {
        meta: Meta {
            last_log_id: last,
            last_membership: stored_members(members)?,
        },
        snapshot: Copied::Received(copy),
    };
    // The library's progress would go backwards with a copy that ends before the entries of this node. If the node has the last entry of
    // the copy, this commits it, and the library ignores the copy.
    let commit = AppendEntriesRequest {
        vote: begin.leader.into(),
        prev_log_id: last,
        entries: Vec::new(),
        leader_commit: last,
    };
    raft.append_entries(commit)
        .await
        .map_err(io::Error::other)?;
    let installed = raft.install_full_snapshot(begin.leader.into(), snapshot);
    let vote = installed.await.map_err(io::Error::other)?.vote;
    stream.write(&encode(&StoredVote::from(&vote))?).await
}
