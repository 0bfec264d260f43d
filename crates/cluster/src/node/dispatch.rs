//! The dispatch of incoming streams and peer requests to the services.

use std::sync::Arc;

use bonsaidb_core::keyvalue::Timestamp;
use tokio::time::timeout;

use super::services::Services;
use crate::Error;
use crate::catalog::ADMIN_GROUP;
use crate::mesh::{Caller, Lane, Purpose, Responder, Stream, decode, encode};
use crate::protocol::Ask;
use crate::registry::LEASE;

impl Services {
    /// Answers other nodes until this one stops.
    pub async fn serve(self: Arc<Self>) {
        let this = Arc::downgrade(&self);
        let serve = Arc::clone(&self.node.mesh).serve(move |caller, purpose, stream| {
            let Some(services) = this.upgrade() else {
                return;
            };
            tokio::spawn(async move {
                if let Err(error) = services.answer(caller, purpose, stream).await {
                    tracing::debug!(%error, ?purpose, "another node got no answer");
                }
            });
        });
        serve.await;
    }

    async fn answer(
        self: &Arc<Self>,
        caller: Caller,
        purpose: Purpose,
        stream: Stream,
    ) -> Result<(), Error> {
        match purpose {
            Purpose::Copy(channel) => self.groups.called(channel).await?.receive(stream).await?,
            Purpose::Group(channel) => {
                let running = self.groups.called(channel).await?;
                running.group.answer(purpose, stream).await?;
            }
            Purpose::Rpc(lane) => {
                let handle = |request, responder| {
                    tokio::spawn(Arc::clone(self).serve_request(caller, lane, request, responder));
                };
                let mesh = &self.node.mesh;
                mesh.serve_requests(caller, lane, stream, handle).await;
            }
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
                Lane::Gossip => Ok(encode(&self.gossip.answer_greeting(decode(&request)?))?),
                Lane::Control | Lane::Data => {
                    let decoded = decode(&request)?;
                    drop(request);
                    self.reply(decoded, &responder).await
                }
            }
        };
        match response.await {
            Ok(response) => responder.respond(response),
            Err(error) => tracing::debug!(%error, ?lane, "a peer's request has failed"),
        }
    }

    async fn reply(&self, ask: Ask<'static>, responder: &Responder) -> Result<Vec<u8>, Error> {
        Ok(match ask {
            Ask::Read { group, read } => self.router.answer_read(group, read, responder).await?,
            Ask::ReadIndex { group, from } => {
                let running = self.locator.led(group).await?;
                if running.id == ADMIN_GROUP {
                    self.leases.grant(from);
                }
                running.group.hurry();
                let index = running.group.read_index().await?;
                encode(&(index, Timestamp::now()))?
            }
            Ask::Forward { group, request } => self.router.serve_write(group, request).await?,
            Ask::Apply(index) => {
                let admin = self.groups.admin()?;
                timeout(LEASE * 2, admin.group.wait_applied(index))
                    .await
                    .map_err(|_| Error::NoLeader)??;
                self.groups.follow_list().await?;
                Vec::new()
            }
            Ask::Change(change) => match Box::pin(self.membership.change(&change)).await {
                Err(Error::NoLeader) => return Err(Error::NoLeader),
                changed => encode(&changed.map_err(|error| error.to_string()))?,
            },
            Ask::Release { group, from } => self.reconciler.answer_release(group, from).await?,
            Ask::Watch { group, after } => encode(&self.router.answer_watch(group, after).await?)?,
            Ask::Fork(group) => encode(&self.groups.fork(group)?)?,
            Ask::Deliver(delivery) => {
                self.pubsub.receive(&delivery);
                Vec::new()
            }
        })
    }
}
