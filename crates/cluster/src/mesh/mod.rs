//! The mesh: the connections between nodes, with mutual TLS over TCP.
//!
//! A node keeps one connection open to each peer for each traffic class, so that a heartbeat never queues behind an
//! entry or a snapshot. The streams of all Raft groups and calls of a class are multiplexed on its connection.

mod connection;
mod dialer;
mod flow;
mod frame;
mod hello;
mod listener;
mod multiplexer;
mod platform;
mod relay;
mod rpc;
mod sockets;
mod stream;
mod tcp;
#[cfg(test)]
mod tests;
mod ticks;
mod tls;

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::runtime::Handle;
use tokio::sync::SetOnce;
use tokio::task::JoinSet;

use self::connection::Connection;
use self::dialer::{Dialer, Endpoint};
use self::hello::Role;
pub(crate) use self::listener::Caller;
use self::multiplexer::Limits;
pub(crate) use self::rpc::{Call, Responder};
#[cfg(test)]
pub(crate) use self::sockets::{ByteStream, Handshake};
pub(crate) use self::sockets::{Io, Sockets};
use self::stream::CLASSES;
pub(crate) use self::stream::{Lane, Stream, StreamKind};
pub(crate) use self::tcp::TlsSockets;
use self::ticks::{CONNECT_TICKS, JOIN_TICKS, within};
pub(crate) use self::tls::Identity;
use crate::epoch::EpochId;
use crate::{Member, NodeId, ProtocolVersions, lock};

/// The connections of a node to all others. Any thread may use it.
pub(crate) struct Mesh {
    endpoint: Arc<Endpoint>,
    certificate: [u8; 32],
    runtime: Handle,
    state: Mutex<State>,
    closed: SetOnce<()>,
}

#[derive(Default)]
struct State {
    /// Sent in the header of each stream.
    epoch: EpochId,
    members: BTreeMap<NodeId, Member>,
    /// The certificates of former members.
    removed: BTreeSet<[u8; 32]>,
    dialers: BTreeMap<NodeId, Arc<Dialer>>,
}

impl State {
    fn role(&self, certificate: [u8; 32]) -> Role {
        if self.removed.contains(&certificate) {
            Role::Removed
        } else if self
            .members
            .values()
            .any(|one| one.certificate == certificate)
        {
            Role::Member
        } else {
            Role::NonMember
        }
    }
}

impl Mesh {
    /// Binds the TCP port, in the current runtime.
    pub fn listen(identity: &Identity, address: SocketAddr) -> io::Result<Self> {
        #[cfg(test)]
        if let Some(sockets) = crate::simulation::nodes::listen(identity.certificate()) {
            return Ok(Self::new(sockets, identity.certificate()));
        }
        Ok(Self::new(
            TlsSockets::bind(identity, address)?,
            identity.certificate(),
        ))
    }

    /// Creates the mesh of the node with this certificate. Its tasks run in the current runtime.
    pub fn new(sockets: impl Sockets, certificate: [u8; 32]) -> Self {
        Self {
            endpoint: Arc::new(Endpoint {
                sockets: Box::new(sockets),
                versions: ProtocolVersions::SUPPORTED,
                is_removed: AtomicBool::new(false),
            }),
            certificate,
            runtime: Handle::current(),
            state: Mutex::default(),
            closed: SetOnce::new(),
        }
    }

    /// Sets the nodes that are admitted. It connects to the new ones, and disconnects from those that have changed.
    pub fn set_members(&self, members: BTreeMap<NodeId, Member>) {
        let mut state = lock(&self.state);
        state.dialers.retain(|node, dialer| {
            let is_current = members.get(node) == Some(&dialer.member);
            if !is_current {
                dialer.close();
            }
            is_current
        });
        state.members.clone_from(&members);
        for (node, member) in members {
            if member.certificate != self.certificate {
                self.dialer(&mut state, node);
            }
        }
    }

    /// Returns the dialer of a member, and starts it if necessary.
    fn dialer(&self, state: &mut State, node: NodeId) -> Option<Arc<Dialer>> {
        let member = state
            .members
            .get(&node)
            .filter(|_| !self.closed.initialized())?;
        Some(Arc::clone(state.dialers.entry(node).or_insert_with(|| {
            let dialer = Dialer::new(&self.endpoint, member.clone(), 0..CLASSES);
            self.runtime.spawn(Arc::clone(&dialer).run());
            dialer
        })))
    }

    /// Refuses new streams and requests of other epochs.
    pub fn set_epoch(&self, epoch: EpochId) {
        lock(&self.state).epoch = epoch;
    }

    /// Sets the former members, which are told of their removal when they connect.
    pub fn set_removed(&self, removed: BTreeSet<[u8; 32]>) {
        lock(&self.state).removed = removed;
    }

    /// Whether a peer has reported that this node was removed.
    pub fn is_removed(&self) -> bool {
        self.endpoint.is_removed.load(Ordering::Acquire)
    }

    /// The protocol versions in the last hello of a peer, unless it is unreachable.
    pub fn versions_of(&self, node: NodeId) -> Option<ProtocolVersions> {
        lock(&self.state).dialers.get(&node)?.versions()
    }

    /// Waits up to two seconds until each member is connected or has refused. A dial takes three round trips, which would
    /// use up the timeout of the first call.
    pub async fn wait_for_dials(&self) {
        let dialers = lock(&self.state).dialers.clone();
        let dialed = async {
            for dialer in dialers.values() {
                let _ = dialer
                    .connection(StreamKind::Rpc(Lane::Gossip).class())
                    .await;
            }
            Ok(())
        };
        let _ = within(CONNECT_TICKS, dialed).await;
    }

    /// Opens a stream to a member, without a round trip. It waits for a dial that is in progress, and fails at once if
    /// the member is known to be unreachable. Cancelling it does not cancel the dial.
    pub async fn open(&self, node: NodeId, kind: StreamKind) -> io::Result<Stream> {
        let (header, dialer) = self.address(node, kind)?;
        Stream::open(dialer.connection(kind.class()).await?, header)
    }

    /// Returns the header of a new stream, and its dialer. This precedes any wait: a message of one epoch must not arrive in the next.
    fn address(&self, node: NodeId, kind: StreamKind) -> io::Result<(Vec<u8>, Arc<Dialer>)> {
        let mut state = lock(&self.state);
        let dialer = self
            .dialer(&mut state, node)
            .ok_or(ErrorKind::NotConnected)?;
        Ok((encode(&(state.epoch, kind))?, dialer))
    }

    /// Sends a request on the standing connection of its lane.
    pub async fn send(&self, node: NodeId, lane: Lane, request: Vec<u8>) -> io::Result<Call> {
        Call::start(self.open(node, StreamKind::Rpc(lane)).await?, request).await
    }

    /// Sends a join request as a non-member, on a connection of its own. The error is [`ErrorKind::Unsupported`] if the
    /// nodes have no protocol version in common.
    pub async fn join<A: DeserializeOwned>(
        &self,
        host: &Member,
        request: &impl Serialize,
    ) -> io::Result<A> {
        let (hello, handshake) = (
            self.endpoint.hello(Role::NonMember),
            self.endpoint.connect(host).await?,
        );
        let (socket, reply) = hello.exchange(handshake, host.certificate).await?;
        let connection = Connection::new(hello.agree(reply)?, Limits::LISTENER);
        let _task = JoinSet::from_iter([connection.run(socket, |_, _| {})]);
        let header = encode(&(EpochId::default(), StreamKind::Rpc(Lane::Join)))?;
        let mut call = Call::start(Stream::open(connection, header)?, encode(request)?).await?;
        within(JOIN_TICKS, call.receive()).await
    }

    /// Ends all connections. The port is free when this returns.
    pub fn close(&self) {
        let _ = self.closed.set(());
        self.endpoint.sockets.close();
        for dialer in lock(&self.state).dialers.values() {
            dialer.close();
        }
    }

    async fn until_closed<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            biased;
            () = self.closed.wait() => None,
            result = work => Some(result),
        }
    }
}

pub(crate) fn encode(value: &impl Serialize) -> io::Result<Vec<u8>> {
    postcard::to_stdvec(value).map_err(io::Error::other)
}

pub(crate) fn decode<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> io::Result<T> {
    postcard::from_bytes(bytes).map_err(io::Error::other)
}
