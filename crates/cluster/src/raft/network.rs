//! The network adapter for the consensus library openraft: it carries vote, append and snapshot RPCs between nodes.
//! Each openraft client and each snapshot has its own stream.

use std::future::Future;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bonsaidb_store::EntryId;
use futures_util::{Stream, StreamExt, stream};
use openraft::base::{BoxFuture, BoxStream};
use openraft::errors::{RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{RPCOption, stream_append_sequential};
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderError,
    TransferLeaderRequest, TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::{RaftNetworkFactory, RaftNetworkV2};
use serde::{Deserialize, Serialize};
use tokio::time::timeout;

use super::log_store::StoredVote;
use super::message::{Ack, Request, VoteResult, id_at, position};
use super::pacing::Follower;
use super::pipeline::Session;
use super::state_machine::SnapshotData;
use super::transport::{MessageStream, Transport};
use super::{Activity, Pacing, Probe, Raft, SnapshotTransfer, SyncWatchdog, Types, Vote, entry_id};
use crate::mesh::{StreamKind, decode, encode};
use crate::timing::Timing;
use crate::{Member, NodeId};

type Snapshot = openraft::alias::SnapshotOf<Types, SnapshotData>;
type RpcResult<T> = Result<T, RPCError<Types>>;

/// The timeout of an RPC on a fast network. Failure detection does not wait for it.
const RPC_TIMEOUT: Duration = Duration::from_secs(10);

/// The factory of a group's RPC clients.
#[derive(Clone)]
pub(crate) struct Network {
    pub mesh: Arc<dyn Transport>,
    pub snapshots: Arc<SnapshotTransfer>,
    pub group: u64,
    pub pacing: Arc<Pacing>,
    pub activity: Arc<Activity>,
    pub timing: Arc<Timing>,
}

/// The RPC client for one peer.
pub(crate) struct Peer {
    network: Network,
    node: NodeId,
    /// Whether it sends only empty appends, which must not wait behind entries.
    is_heartbeat: bool,
    stream: Option<Box<dyn MessageStream>>,
}

impl RaftNetworkFactory<Types> for Network {
    type Network = Peer;

    async fn new_client(&mut self, node: NodeId, _: &Member) -> Peer {
        Peer {
            network: self.clone(),
            node,
            is_heartbeat: false,
            stream: None,
        }
    }

    async fn new_heartbeat_client(&mut self, node: NodeId, member: &Member) -> Peer {
        Peer {
            is_heartbeat: true,
            ..self.new_client(node, member).await
        }
    }
}

impl Peer {
    async fn open(&self, kind: fn(u64) -> StreamKind) -> io::Result<Box<dyn MessageStream>> {
        let Network { mesh, group, .. } = &self.network;
        mesh.open(self.node, kind(*group)).await
    }

    /// Runs a session of pipelined appends.
    async fn replicate(
        &self,
        requests: impl Stream<Item = AppendEntriesRequest<Types>> + Send + Unpin + 'static,
    ) -> RpcResult<BoxStream<'_, RpcResult<AppendResult<Types>>>> {
        let Network {
            pacing,
            activity,
            timing,
            ..
        } = &self.network;
        let follower = Follower::new(self.node);
        // openraft's back-off after a failure delays the first request.
        let (first, rest) = Box::pin(Arc::clone(pacing).pace(Arc::clone(&follower), requests))
            .into_future()
            .await;
        let Some(first) = first else {
            return Ok(Box::pin(stream::empty()));
        };
        let matched = first.prev_log_id;
        let stream = self.or_back_off(self.open(StreamKind::Raft).await).await?;
        let session = Session::new(
            stream::iter([first]).chain(rest),
            stream,
            Arc::clone(timing),
        );
        Ok(Box::pin(stream::try_unfold(
            (session, matched, follower),
            move |(mut session, mut matched, follower)| async move {
                let ack = self.or_back_off(session.next_ack().await).await?;
                if let Some(Ok(last)) = ack
                    && last != std::mem::replace(&mut matched, last)
                {
                    follower.acknowledge(last);
                    activity.touch(); // The follower expects heartbeats now.
                }
                Ok(ack.map(|ack| (ack, (session, matched, follower))))
            },
        )))
    }

    async fn or_back_off<T>(&self, result: io::Result<T>) -> RpcResult<T> {
        if result.is_err() {
            self.network.activity.back_off().await;
        }
        result.map_err(|error| RPCError::Unreachable(Unreachable::new(&error)))
    }

    async fn call<A: for<'a> Deserialize<'a>>(&mut self, request: Request) -> RpcResult<A> {
        let time = self.network.timing.scale(RPC_TIMEOUT);

        let response = async {
            let message = request.encode()?;
            // A timeout drops the stream, so that a late response is not mistaken for the next one.
            let mut stream = match self.stream.take() {
                Some(stream) => stream,

                None => self.open(StreamKind::Heartbeat).await?,
            };
            stream.write(&message).await?;
            let response = stream.read().await?;
            let response = response.ok_or(io::ErrorKind::UnexpectedEof)?;
            self.stream = Some(stream);
            decode(&response)
        };
        let response = async { timeout(time, response).await? }.await;
        response.map_err(|error| RPCError::Unreachable(Unreachable::new(&error)))
    }
}

impl RaftNetworkV2<Types> for Peer {
    type SnapshotData = SnapshotData;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> RpcResult<AppendResult<Types>> {
        let appended = self.call::<Ack>(Request::Append(request)).await;
        if appended.is_err() {
            self.network.activity.back_off().await;
        }
        self.or_back_off(appended?.into_result()).await
    }

    fn stream_append<S>(
        &mut self,
        requests: S,
        option: RPCOption,
    ) -> BoxFuture<'_, RpcResult<BoxStream<'_, RpcResult<AppendResult<Types>>>>>
    where
        S: Stream<Item = AppendEntriesRequest<Types>> + Send + Unpin + 'static,
    {
        if self.is_heartbeat {
            return stream_append_sequential(self, requests, option);
        }
        Box::pin(self.replicate(requests))
    }

    async fn vote(
        &mut self,
        request: VoteRequest<Types>,
        _: RPCOption,
    ) -> RpcResult<VoteResponse<Types>> {
        let result: VoteResult = self.call(Request::Vote(request)).await?;
        Ok(result.into())
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        let sent = async {
            let mut stream = self.open(StreamKind::Snapshot).await?;
            self.network
                .snapshots
                .send(vote, snapshot, &mut *stream)
                .await
        };
        let sent = tokio::select! {
            biased;
            closed = cancel => return Err(StreamingError::Closed(closed)),
            sent = sent => sent,
        };
        if sent.is_err() {
            self.network.activity.back_off().await;
        }
        let vote = sent.map_err(|error| StreamingError::Unreachable(Unreachable::new(&error)))?;
        Ok(SnapshotResponse::new(vote))
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<Types>,
        _: RPCOption,
    ) -> RpcResult<TransferLeaderResponse<Types>> {
        let result: TransferResult = self.call(Request::TransferLeader(request)).await?;
        Ok(result.into())
    }
}

/// The response to a leadership transfer.
#[derive(Serialize, Deserialize)]
pub(super) enum TransferResult {
    Accepted,
    /// The expected and the actual vote.
    VoteChanged(StoredVote, StoredVote),
    /// The expected and the actual end of the log.
    LogNotFlushed((u64, u64), (u64, u64)),
}

impl From<TransferLeaderResponse<Types>> for TransferResult {
    fn from(response: TransferLeaderResponse<Types>) -> Self {
        match response {
            Ok(()) => Self::Accepted,
            Err(TransferLeaderError::VoteChanged { expected, actual }) => {
                Self::VoteChanged((&expected).into(), (&actual).into())
            }
            Err(TransferLeaderError::LogNotFlushed { expected, actual }) => {
                Self::LogNotFlushed(position(expected.as_ref()), position(actual.as_ref()))
            }
        }
    }
}

impl From<TransferResult> for TransferLeaderResponse<Types> {
    fn from(result: TransferResult) -> Self {
        match result {
            TransferResult::Accepted => Ok(()),
            TransferResult::VoteChanged(expected, actual) => {
                Err(TransferLeaderError::VoteChanged {
                    expected: expected.into(),
                    actual: actual.into(),
                })
            }
            TransferResult::LogNotFlushed(expected, actual) => {
                Err(TransferLeaderError::LogNotFlushed {
                    expected: id_at(expected),
                    actual: id_at(actual),
                })
            }
        }
    }
}

/// Serves a peer's Raft RPCs until the stream ends.
pub(crate) async fn serve<F: Future<Output = bool>>(
    raft: &Raft,
    activity: &Activity,
    watchdog: &SyncWatchdog,
    floor: EntryId,
    may_campaign: impl Fn() -> bool,
    serve_probe: impl Fn(Probe) -> F,
    mut stream: impl MessageStream,
) -> io::Result<()> {
    while let Some(message) = stream.read().await? {
        let request = Request::decode(&message)?;
        if !matches!(&request, Request::Append(append) if append.entries.is_empty())
            && !matches!(request, Request::Probe(_))
        {
            activity.touch();
        }
        let response = match request {
            Request::Vote(request) if entry_id(request.last_log_id.as_ref()) < floor => {
                return Err(io::Error::other("the candidate lacks committed entries"));
            }
            // The leader would count this node as healthy, keep entries for it, and might make it a voter.
            Request::Append(_) if watchdog.is_stuck() => {
                return Err(io::Error::other("the sync of the log hangs"));
            }
            Request::Append(request) => {
                let appended = raft.append_entries(request).await;
                encode(&Ack::new(1, &appended.map_err(io::Error::other)?))?
            }
            Request::Vote(mut request) => {
                // This bypasses openraft's leader lease, which never expires. The pre-vote protects a live leader.
                let current = raft.with_raft_state(|state| *state.vote_ref()).await;
                request.leadership_transfer_from = Some(current.map_err(io::Error::other)?);
                let voted = raft.vote(request).await;
                encode(&VoteResult::from(voted.map_err(io::Error::other)?))?
            }
            Request::Probe(probe) => encode(&serve_probe(probe).await)?,
            // openraft would campaign at once.
            Request::TransferLeader(_) if !may_campaign() => {
                return Err(io::Error::other("this node must not lead yet"));
            }
            Request::TransferLeader(request) => {
                let result = raft.handle_transfer_leader(request).await;
                encode(&TransferResult::from(result.map_err(io::Error::other)?))?
            }
        };
        stream.write(&response).await?;
    }
    Ok(())
}
