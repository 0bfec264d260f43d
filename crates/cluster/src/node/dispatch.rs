//! The dispatch of incoming streams and peer requests to the services.

use std::sync::Arc;

use bonsaidb_core::keyvalue::Timestamp;
use tokio::time::timeout;

use super::services::Services;
use crate::Error;
use crate::catalog::ADMIN_GROUP;
use crate::mesh::{Purpose, Stream, encode};
use crate::protocol::Ask;
use crate::registry::LEASE;

impl Services {
    /// Answers other nodes until this one stops.
    pub async fn serve(self: Arc<Self>) {
        let this = Arc::downgrade(&self);
        let serve = Arc::clone(&self.node.mesh).serve(move |certificate, purpose, stream| {
            let Some(services) = this.upgrade() else {
                return;
            };
            tokio::spawn(async move {
                if let Err(error) = services.answer(certificate, purpose, stream).await {
                    tracing::debug!(%error, ?purpose, "another node got no answer");
                }
            });
        });
        serve.await;
    }

    async fn answer(
        &self,
        certificate: [u8; 32],
        purpose: Purpose,
        mut stream: Stream,
    ) -> Result<(), Error> {
        match purpose {
            Purpose::Join => self.invitations.take_in(certificate, stream).await,
            Purpose::Greet => self.gossip.answer_greeting(stream).await,
            Purpose::Read(channel) => self.router.answer_read(channel, stream).await,
            Purpose::Copy(channel) => {
                Ok(self.groups.called(channel).await?.receive(stream).await?)
            }
            Purpose::Group(channel) => Ok(self
                .groups
                .called(channel)
                .await?
                .group
                .answer(purpose, stream)
                .await?),
            Purpose::Ask => {
                let answer = self.reply(stream.read_last().await?).await?;
                Ok(stream.write(&answer).await?)
            }
        }
    }

    async fn reply(&self, ask: Ask<'static>) -> Result<Vec<u8>, Error> {
        Ok(match ask {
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
            Ask::Change(change) => match self.membership.change(&change).await {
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
