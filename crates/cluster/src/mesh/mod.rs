//! The mesh: QUIC connections between nodes, with mutual TLS.
//!
//! A node opens one connection to each peer. Raft groups, snapshots and RPC lanes have separate streams in it, which
//! avoids head-of-line blocking.

mod coalescing;
#[doc(hidden)]
pub mod rpc;
mod stream;
#[cfg(test)]
mod tests;
mod tls;

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::io;
use std::net::{Ipv6Addr, SocketAddr};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bonsaidb_wire::socket::bind_udp;
use quinn::{Connection, ConnectionError, Endpoint, EndpointConfig, VarInt};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::net::lookup_host;
use tokio::task::AbortHandle;
use tokio::time::{sleep, timeout};

use self::coalescing::Coalescing;
use self::rpc::Client;
pub(crate) use self::rpc::{Call, Lane, Responder};
pub(crate) use self::stream::Stream;
pub(crate) use self::tls::Identity;
use crate::epoch::EpochId;
use crate::{Member, NodeId, lock};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// The time that a non-member may stay connected.
const NON_MEMBER_TIMEOUT: Duration = Duration::from_secs(60);
/// Each non-member has one stream, which buffers up to 1.25 MB.
const NON_MEMBERS_MAX: usize = 64;
/// The most concurrent handshakes. A further one aborts the oldest.
const HANDSHAKES_MAX: usize = 256;
const MEMBERSHIP_POLL_INTERVAL: Duration = Duration::from_millis(20);
/// The most concurrent streams of a member.
const STREAMS_MAX: VarInt = VarInt::from_u32(10_000);
/// The wait for peers to receive the close frames at shutdown.
const CLOSE_TIMEOUT: Duration = Duration::from_millis(300);
/// QUIC close codes.
const NOT_A_MEMBER: VarInt = VarInt::from_u32(1);
const REMOVED: VarInt = VarInt::from_u32(2);

/// The content of a stream, declared in its header.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum StreamKind {
    /// Raft RPCs for the group on this channel.
    Raft(u64),
    /// A snapshot for the group on this channel.
    Snapshot(u64),
    /// Multiplexed requests.
    Rpc(Lane),
}

/// The node that opened a stream, and its epoch at that time.
#[derive(Clone, Copy)]
pub(crate) struct Caller {
    pub certificate: [u8; 32],
    epoch: EpochId,
}

/// A lazily opened connection. The task that opens it holds the lock.
type Slot<T> = Arc<tokio::sync::Mutex<Option<T>>>;
type ClientSlot = Slot<(EpochId, Arc<Client>)>;

/// The connections of a node to all others.
#[derive(Debug)]
pub(crate) struct Mesh {
    endpoint: Endpoint,
    /// Sent in the header of each stream.
    epoch: Mutex<EpochId>,
    members: Mutex<BTreeMap<NodeId, Member>>,
    /// The certificates of former members.
    removed: Mutex<BTreeSet<[u8; 32]>>,
    is_removed: Arc<AtomicBool>,
    non_members: Mutex<VecDeque<Connection>>,
    connections: Mutex<HashMap<NodeId, Slot<Connection>>>,
    clients: Mutex<HashMap<(NodeId, Lane), ClientSlot>>,
}

impl Mesh {
    /// Binds the endpoint.
    pub fn listen(identity: &Identity, address: SocketAddr) -> io::Result<Self> {
        let (server, client) = identity.configurations()?;
        let (socket, runtime) = (bind_udp(address, false)?, Arc::new(Coalescing));
        let mut endpoint = Endpoint::new(EndpointConfig::default(), Some(server), socket, runtime)?;
        endpoint.set_default_client_config(client);
        Ok(Self {
            endpoint,
            epoch: Mutex::default(),
            members: Mutex::default(),
            removed: Mutex::default(),
            is_removed: Arc::default(),
            non_members: Mutex::default(),
            connections: Mutex::default(),
            clients: Mutex::default(),
        })
    }

    /// Sets the nodes that are admitted, and disconnects from those that have changed.
    pub fn set_members(&self, members: BTreeMap<NodeId, Member>) {
        let known = std::mem::replace(&mut *lock(&self.members), members);
        for (node, member) in known {
            if lock(&self.members).get(&node) != Some(&member) {
                self.disconnect(node);
            }
        }
    }

    /// Closes the connection to a node. The next use reconnects.
    pub fn disconnect(&self, node: NodeId) {
        lock(&self.clients).retain(|(peer, _), _| *peer != node);
        if let Some(slot) = lock(&self.connections).remove(&node)
            && let Ok(mut connection) = slot.try_lock()
            && let Some(connection) = connection.take()
        {
            connection.close(NOT_A_MEMBER, b"not needed any more");
        }
    }

    /// Refuses new streams and requests of other epochs.
    pub fn set_epoch(&self, epoch: EpochId) {
        *lock(&self.epoch) = epoch;
    }

    /// Sets the former members, whose connections are closed with [`REMOVED`].
    pub fn set_removed(&self, removed: BTreeSet<[u8; 32]>) {
        *lock(&self.removed) = removed;
    }

    /// Whether a peer has reported that this node was removed.
    pub fn is_removed(&self) -> bool {
        self.is_removed.load(Ordering::Acquire)
    }

    /// Opens a stream to a node.
    pub async fn open(&self, node: NodeId, kind: StreamKind) -> io::Result<Stream> {
        let epoch = *lock(&self.epoch);
        self.open_in(epoch, node, kind).await
    }

    /// Callers read `epoch` before they wait for anything: a message of one epoch must not arrive in the next.
    async fn open_in(&self, epoch: EpochId, node: NodeId, kind: StreamKind) -> io::Result<Stream> {
        let slot = Arc::clone(lock(&self.connections).entry(node).or_default());
        let mut slot = slot.lock().await;
        let current = slot.as_ref();
        let current = current.filter(|connection| connection.close_reason().is_none());
        let connection = if let Some(connection) = current {
            connection.clone()
        } else {
            let connection = timeout(CONNECT_TIMEOUT, self.connect(node)).await;
            let connection = connection.map_err(|_| io::ErrorKind::TimedOut)??;
            slot.insert(connection).clone()
        };
        drop(slot);
        let (send, receive) = connection.open_bi().await?;
        if matches!(kind, StreamKind::Snapshot(_)) {
            send.set_priority(-1)?; // The lowest priority of all streams.
        }
        let mut stream = Stream { send, receive };
        stream.write(&encode(&(epoch, kind))?).await?;
        Ok(stream)
    }

    /// Sends a request, and returns its response of one message.
    pub async fn call<A: DeserializeOwned>(
        &self,
        node: NodeId,
        lane: Lane,
        request: &impl Serialize,
    ) -> io::Result<A> {
        self.send(node, lane, encode(request)?)
            .await?
            .receive()
            .await
    }

    /// Sends a request on the long-lived connection of its lane.
    pub async fn send(&self, node: NodeId, lane: Lane, request: Vec<u8>) -> io::Result<Call> {
        let epoch = *lock(&self.epoch);
        let slot = Arc::clone(lock(&self.clients).entry((node, lane)).or_default());
        let mut slot = slot.lock().await;
        let client = match &*slot {
            Some((opened_in, client)) if *opened_in == epoch && client.is_open() => client,
            _ => {
                let stream = Box::pin(self.open_in(epoch, node, StreamKind::Rpc(lane))).await?;
                &slot
                    .insert((epoch, Client::connect(stream.into_io()).await?))
                    .1
            }
        };
        Arc::clone(client).send(request)
    }

    /// Serves the requests on a stream. Each is admitted separately, since the stream may outlive the caller's membership or epoch.
    pub async fn serve_requests(
        &self,
        caller: Caller,
        lane: Lane,
        stream: Stream,
        handle: impl Fn(Vec<u8>, Responder) + Sync,
    ) {
        let is_admitted = || self.admits(caller, StreamKind::Rpc(lane));
        rpc::serve(stream.into_io(), lane, is_admitted, handle).await;
    }

    async fn connect(&self, node: NodeId) -> io::Result<Connection> {
        let member = lock(&self.members).get(&node).cloned();
        let member = member.ok_or_else(|| io::Error::other("this node is not a member"))?;
        let address = lookup_host(&member.address).await?.next();
        let address = address.ok_or_else(|| io::Error::other("this host has no address"))?;
        let connecting = self.endpoint.connect(address, tls::NAME);
        let connection = connecting.map_err(io::Error::other)?.await?;
        if tls::certificate_of(&connection) != Some(member.certificate) {
            connection.close(NOT_A_MEMBER, b"another node has this address");
            return Err(io::Error::other("another node has this address"));
        }
        let (watched, is_removed) = (connection.clone(), Arc::clone(&self.is_removed));
        tokio::spawn(async move {
            if let ConnectionError::ApplicationClosed(closed) = watched.closed().await
                && closed.error_code == REMOVED
            {
                is_removed.store(true, Ordering::Release);
            }
        });
        Ok(connection)
    }

    /// Passes admitted streams to `on_stream`, until the endpoint is [closed](Self::close).
    pub async fn serve(
        self: Arc<Self>,
        on_stream: impl Fn(Caller, StreamKind, Stream) + Send + Sync + 'static,
    ) {
        let on_stream = Arc::new(on_stream);
        let mut handshakes = VecDeque::<AbortHandle>::new();
        while let Some(incoming) = self.endpoint.accept().await {
            if handshakes.len() >= HANDSHAKES_MAX {
                handshakes.retain(|handshake| !handshake.is_finished());
            }
            if handshakes.len() >= HANDSHAKES_MAX
                && let Some(oldest) = handshakes.pop_front()
            {
                oldest.abort();
            }
            let handshake = tokio::spawn(incoming.into_future());
            handshakes.push_back(handshake.abort_handle());
            let (mesh, on_stream) = (Arc::clone(&self), Arc::clone(&on_stream));
            tokio::spawn(async move {
                let served =
                    async { mesh.serve_connection(handshake.await??, on_stream).await }.await;
                if let Err(error) = served {
                    tracing::debug!(%error, "a connection of another node has ended");
                }
            });
        }
    }

    fn admits(&self, Caller { certificate, epoch }: Caller, kind: StreamKind) -> bool {
        match kind {
            StreamKind::Rpc(Lane::Join) => true,
            StreamKind::Rpc(Lane::Gossip) => self.is_member(certificate),
            _ => self.is_member(certificate) && epoch == *lock(&self.epoch),
        }
    }

    fn is_member(&self, certificate: [u8; 32]) -> bool {
        let members = lock(&self.members);
        members.values().any(|one| one.certificate == certificate)
    }

    async fn serve_connection(
        self: &Arc<Self>,
        connection: Connection,
        on_stream: Arc<impl Fn(Caller, StreamKind, Stream) + Send + Sync + 'static>,
    ) -> io::Result<()> {
        let certificate =
            tls::certificate_of(&connection).ok_or(io::ErrorKind::PermissionDenied)?;
        if self.is_member(certificate) {
            connection.set_max_concurrent_bi_streams(STREAMS_MAX);
        } else {
            self.add_non_member(connection.clone());
            tokio::spawn(Arc::clone(self).watch_non_member(connection.clone(), certificate));
        }
        loop {
            let (send, receive) = connection.accept_bi().await?;
            if lock(&self.removed).contains(&certificate) {
                connection.close(REMOVED, b"this node was removed from the cluster");
                return Ok(());
            }
            let (mesh, on_stream) = (Arc::clone(self), Arc::clone(&on_stream));
            tokio::spawn(async move {
                let mut stream = Stream { send, receive };
                if let Ok(Some(kind)) = stream.read_header().await
                    && let Ok((epoch, kind)) = decode(&kind)
                    && let caller = (Caller { certificate, epoch })
                    && mesh.admits(caller, kind)
                {
                    on_stream(caller, kind, stream);
                }
            });
        }
    }

    /// Registers a non-member. At the limit, it evicts the oldest connection of the address that has the most.
    fn add_non_member(&self, connection: Connection) {
        let mut non_members = lock(&self.non_members);
        if non_members.len() >= NON_MEMBERS_MAX {
            let ip = |at: usize| non_members[at].remote_address().ip();
            let ips = (0..non_members.len()).map(ip).collect::<Vec<_>>();
            let count = |at: &usize| ips.iter().filter(|ip| **ip == ips[*at]).count();
            let oldest = (0..ips.len()).rev().max_by_key(count);
            if let Some(oldest) = oldest.and_then(|at| non_members.remove(at)) {
                oldest.close(NOT_A_MEMBER, b"too many non-members are connected");
            }
        }
        non_members.push_back(connection);
    }

    /// Closes the connection unless the peer becomes a member in time.
    async fn watch_non_member(self: Arc<Self>, connection: Connection, certificate: [u8; 32]) {
        let admitted = async {
            while !self.is_member(certificate) {
                sleep(MEMBERSHIP_POLL_INTERVAL).await;
            }
        };
        tokio::select! {
            () = admitted => connection.set_max_concurrent_bi_streams(STREAMS_MAX),
            _ = timeout(NON_MEMBER_TIMEOUT, connection.closed()) => connection.close(NOT_A_MEMBER, b"not a member"),
        }
        lock(&self.non_members).retain(|other| other.stable_id() != connection.stable_id());
    }

    /// Ends all connections.
    pub fn close(&self) {
        self.endpoint.close(VarInt::from_u32(0), b"the node stops");
    }

    /// Waits until the peers are notified, and releases the port.
    pub async fn wait_closed(&self) {
        let _ = timeout(CLOSE_TIMEOUT, self.endpoint.wait_idle()).await;
        // The endpoint is dropped later, with its last user. It retains its previous socket, so this rebinds twice.
        for _ in 0..2 {
            if let Ok(other) = bind_udp((Ipv6Addr::UNSPECIFIED, 0).into(), false) {
                let _ = self.endpoint.rebind(other);
            }
        }
    }
}

pub(crate) fn encode(value: &impl Serialize) -> io::Result<Vec<u8>> {
    postcard::to_stdvec(value).map_err(io::Error::other)
}

pub(crate) fn decode<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> io::Result<T> {
    postcard::from_bytes(bytes).map_err(io::Error::other)
}
