//! The dispatch of incoming Raft streams and RPCs from other nodes to their handlers.

use std::sync::Arc;

use futures_util::FutureExt;
use tokio::time::timeout;

use super::services::Services;
use crate::catalog::ADMIN_GROUP;
use crate::lease_duration::LEASE_MIN;
use crate::mesh::{Caller, Lane, Responder, Stream, StreamKind, decode, encode};
use crate::protocol::{INLINE_BYTES_MAX, PeerRequest};
use crate::tasks::Offload;
use crate::{Error, Result};

impl Services {
    /// Serves peers until this node stops.
    pub async fn serve(self: Arc<Self>) {
        let this = Arc::downgrade(&self);
        let on_stream = move |_, kind, stream: Stream| {
            let Some(services) = this.upgrade() else {
                return;
            };
            tokio::spawn(async move {
                let version = stream.version();
                if let Err(error) = services.serve_stream(kind, stream).await {
                    tracing::debug!(%error, ?kind, version, "a peer's stream has failed");
                }
            });
        };
        let this = Arc::downgrade(&self);
        let on_request = move |caller, lane, request, responder| {
            if let Some(services) = this.upgrade() {
                let mut served = Box::pin(services.serve_request(caller, lane, request, responder));
                // Terms and most read indexes need no wait, and so no task.
                if lane != Lane::Control || served.as_mut().now_or_never().is_none() {
                    tokio::spawn(served);
                }
            }
        };
        Arc::clone(&self.node.mesh)
            .serve(on_stream, on_request)
            .await;
    }

    async fn serve_stream(&self, kind: StreamKind, stream: Stream) -> Result<()> {
        match kind {
            StreamKind::Snapshot(channel) => {
                let running = self.groups.start_on_demand(channel).await?;
                running.receive(stream).await?;
            }
            StreamKind::Raft(channel) | StreamKind::Heartbeat(channel) => {
                let running = self.groups.start_on_demand(channel).await?;
                running.group.serve(kind, stream).await?;
            }
            StreamKind::Rpc(_) => {} // The mesh passes these to `serve_request`.
        }
        Ok(())
    }

    async fn serve_request(
        self: Arc<Self>,
        caller: Caller,
        lane: Lane,
        request: Vec<u8>,
        responder: Responder,
    ) {
        // The lane decides the type of the request: a non-member can express nothing but a join.
        let response = async {
            match lane {
                Lane::Join => {
                    let admitted = self
                        .invitations
                        .admit(caller.certificate, decode(&request)?);
                    Ok(encode(&Box::pin(admitted).await)?)
                }
                Lane::Gossip => Ok(encode(&self.gossip.serve_heartbeat(decode(&request)?))?),
                Lane::Control | Lane::Data => {
                    let is_long = request.len() > INLINE_BYTES_MAX;
                    let decode = move |_: &Self| Ok(decode(&request)?);
                    let decoded = if is_long {
                        self.offload(decode).await?
                    } else {
                        decode(&self)?
                    };
                    self.dispatch(decoded, &responder).await
                }
            }
        };
        match response.await {
            Ok(response) => responder.respond(response),
            Err(error) => tracing::debug!(%error, ?lane, "a peer's request has failed"),
        }
    }

    async fn dispatch(
        &self,
        request: PeerRequest<'static>,
        responder: &Responder,
    ) -> Result<Vec<u8>> {
        Ok(match request {
            PeerRequest::Read { group, read } => {
                Box::pin(self.forwarder.serve_read(group, *read, responder)).await?
            }
            PeerRequest::Term(group) => {
                let term = self.groups.on_channel(group)?.group.highest_term();
                encode(&term.ok_or(Error::NoLeader)?)?
            }
            PeerRequest::ReadIndex { group, from, term } => {
                let running = self.locator.require_leader(group)?;
                if running.id == ADMIN_GROUP {
                    self.leases.grant(from);
                }
                running.group.expedite();
                let caller = term.map(|term| (from, term));
                let index = self.reads.index_as_leader(&running, caller).await?;
                encode(&(index, crate::now()))?
            }
            PeerRequest::Forward {
                group,
                request,
                types,
            } => Box::pin(self.forwarder.serve_write(group, request, &types)).await?,
            PeerRequest::Apply(index) => {
                let admin = self.groups.admin()?;
                timeout(
                    self.node.timing.scale(LEASE_MIN * 2),
                    admin.group.wait_applied(index),
                )
                .await??;
                self.groups.sync_catalog().await?;
                Vec::new()
            }
            PeerRequest::Change(change) => match Box::pin(self.membership.change(&change)).await {
                Err(Error::NoLeader) => return Err(Error::NoLeader),
                changed => encode(&changed.map_err(|error| error.to_string()))?,
            },
            PeerRequest::Release { group, from } => {
                self.reconciler.serve_release(group, from).await?
            }
            PeerRequest::Watch { group, after } => {
                encode(&self.forwarder.serve_watch(group, after).await?)?
            }
            PeerRequest::Backup(request) => {
                Box::pin(self.forwarder.serve_backup(request, responder)).await?
            }
            PeerRequest::DeclaresStep(schema, step) => {
                encode(&self.forwarder.declares_step(&schema, &step))?
            }
            PeerRequest::Fork(group) => encode(&self.groups.fork(group)?)?,
            PeerRequest::Deliver(delivery) => {
                self.pubsub.receive(&delivery);
                Vec::new()
            }
        })
    }
}
