//! The incoming connections of a node: the admission of peers and of their streams, and the limits on non-members.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use tokio::task::AbortHandle;
use tokio::time::{sleep, timeout};

use super::connection::Connection;
use super::hello::{Hello, Role};
use super::multiplexer::Limits;
use super::sockets::{ByteStream, Handshake};
use super::ticks::{HANDSHAKE_TICKS, JOIN_TICKS, TICK, within};
use super::{Lane, Mesh, Responder, Stream, StreamKind, decode};
use crate::epoch::EpochId;
use crate::lock;

/// The most connections that are in their handshake or belong to non-members. Each holds a file descriptor.
pub(super) const UNTRUSTED_MAX: usize = 256;
/// The pause after a failed accept, which is usually a lack of file descriptors.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(20);
/// The interval at which a member's connection is checked for silence and for the end of the membership.
const CHECK_TICKS: u32 = 4;

/// The node that opened a stream.
#[derive(Clone, Copy)]
pub(crate) struct Caller {
    pub certificate: [u8; 32],
    /// The protocol version of its messages.
    pub version: u16,
}

struct Listener {
    mesh: Arc<Mesh>,
    on_stream: Box<dyn Fn(Caller, StreamKind, Stream) + Send + Sync>,
}

impl Mesh {
    /// Serves peers until the mesh is [closed](Self::close). The handlers run in the task of a connection, and must not
    /// block.
    pub async fn serve(
        self: Arc<Self>,
        on_stream: impl Fn(Caller, StreamKind, Stream) + Send + Sync + 'static,
        on_request: impl Fn(Caller, Lane, Vec<u8>, Responder) + Send + Sync + 'static,
    ) {
        let on_stream = Box::new(move |caller, kind, stream: Stream| {
            let StreamKind::Rpc(lane) = kind else {
                return on_stream(caller, kind, stream);
            };
            if let Some(Ok(Some(request))) = stream.receive().now_or_never() {
                on_request(caller, lane, request, Responder(stream));
            }
        });
        let mesh = Arc::clone(&self);
        self.until_closed(Arc::new(Listener { mesh, on_stream }).accept())
            .await;
    }
}

impl Listener {
    async fn accept(self: Arc<Self>) {
        let mut untrusted = Untrusted::default();
        loop {
            let Ok((from, handshake)) = self.mesh.endpoint.sockets.accept().await else {
                sleep(ACCEPT_RETRY_DELAY).await;
                continue;
            };
            let this = Arc::clone(&self);
            let task = tokio::spawn(async move {
                if let Some(Err(error)) = this.mesh.until_closed(this.serve(handshake)).await {
                    tracing::debug!(%error, %from, "a connection to the cluster port is refused");
                }
            });
            untrusted.add(from, task.abort_handle());
        }
    }

    /// Serves a connection for as long as it is untrusted.
    async fn serve(self: &Arc<Self>, handshake: Handshake) -> io::Result<()> {
        let (socket, caller, role) = within(HANDSHAKE_TICKS, self.greet(handshake)).await?;
        let is_member = role == Role::Member;
        let limits = if is_member {
            Limits::MEMBER
        } else {
            Limits::NON_MEMBER
        };
        let (connection, certificate) =
            (Connection::new(caller.version, limits), caller.certificate);
        let (this, shared) = (Arc::clone(self), Arc::clone(&connection));
        let task = connection.run(socket, move |id, header| {
            let stream = Stream::new(Arc::clone(&shared), id);
            if let Ok((epoch, kind)) = decode(header)
                && this.admits(certificate, epoch, kind)
            {
                (this.on_stream)(caller, kind, stream);
            }
        });
        if !is_member {
            return within(JOIN_TICKS, task.map(Ok)).await;
        }
        // A separate task has the timer, so that a message does not poll it.
        let (mut task, mesh) = (tokio::spawn(task), Arc::clone(&self.mesh));
        tokio::spawn(async move {
            let watch = async {
                while timeout(TICK * CHECK_TICKS, &mut task).await.is_err()
                    && lock(&mesh.state).role(certificate) == Role::Member
                {
                    connection.tick(CHECK_TICKS);
                }
            };
            mesh.until_closed(watch).await;
            connection.close(); // A former member dials again, and the hello tells it of its removal.
        });
        Ok(())
    }

    /// Authenticates the dialer, and replies to its hello.
    async fn greet(&self, handshake: Handshake) -> io::Result<(Box<dyn ByteStream>, Caller, Role)> {
        let (mut socket, certificate) = handshake.await?;
        let hello = Hello::read(&mut *socket).await?;
        let role = match hello.role {
            Role::Member => lock(&self.mesh.state).role(certificate),
            Role::NonMember | Role::Removed => Role::NonMember,
        };
        let reply = self.mesh.endpoint.hello(role);
        let agreed = reply.agree(hello);
        if agreed.is_ok() {
            let dialers = &lock(&self.mesh.state).dialers;
            if let Some(dialer) = dialers
                .values()
                .find(|one| one.member.certificate == certificate)
            {
                dialer.retry_now();
            }
        }
        reply.write(&mut *socket).await?;
        Ok((
            socket,
            Caller {
                certificate,
                version: agreed?,
            },
            role,
        ))
    }

    /// Each stream is admitted separately, since a connection may outlive the caller's membership or epoch.
    fn admits(&self, certificate: [u8; 32], epoch: EpochId, kind: StreamKind) -> bool {
        let state = lock(&self.mesh.state);
        match (kind, state.role(certificate)) {
            (_, Role::Removed) => false,
            (StreamKind::Rpc(Lane::Join), _) | (StreamKind::Rpc(Lane::Gossip), Role::Member) => {
                true
            }
            (_, role) => role == Role::Member && epoch == state.epoch,
        }
    }
}

/// The tasks of the connections that are not known to be a member's, from the oldest to the newest.
#[derive(Default)]
struct Untrusted(VecDeque<(IpAddr, AbortHandle)>);

impl Untrusted {
    /// At the limit, it evicts the oldest connection of the address that has the most.
    fn add(&mut self, from: IpAddr, task: AbortHandle) {
        self.0.retain(|(_, task)| !task.is_finished());
        if self.0.len() >= UNTRUSTED_MAX {
            let mut counts = BTreeMap::<IpAddr, usize>::new();
            for (address, _) in &self.0 {
                *counts.entry(*address).or_default() += 1;
            }
            let oldest = (0..self.0.len())
                .rev()
                .max_by_key(|at| counts[&self.0[*at].0]);
            if let Some((_, oldest)) = oldest.and_then(|at| self.0.remove(at)) {
                oldest.abort();
            }
        }
        self.0.push_back((from, task));
    }
}
