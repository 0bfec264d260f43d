//! What nodes ask of each other beside replication. Each request has a stream of its own.

use std::borrow::Cow;
use std::sync::Arc;

use bonsaidb_core::keyvalue::Timestamp;
use bonsaidb_local::replication::LocalService;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::time::timeout;

use super::membership::members::Change;
use super::serving::lease::LEASE;
use super::serving::messages::Delivery;
use super::{ADMIN_GROUP, Shared};
use crate::mesh::{Purpose, Stream, encode};
use crate::route::{LeaderRequest, lead, retryable};
use crate::{Error, NodeId};

/// A request. A node that cannot answer it ends the stream. New kinds go to the end.
/// A field `group` has the [channel](crate::epoch::channel).
#[derive(Serialize, Deserialize)]
pub(super) enum Ask<'a> {
    /// Answered with the read index of a group, and the time by the leader's clock.
    ReadIndex {
        group: u64,
        from: NodeId,
    },
    /// Answered with the result, and the index that has it.
    Forward {
        group: u64,
        request: LeaderRequest,
    },
    /// Answered when the node has `_admin` up to this index, and runs the groups on its list.
    Apply(u64),
    /// Answered with why not, if it is refused.
    Change(Change),
    Deliver(Cow<'a, Delivery>),
    /// Answered with the term and index of a committed entry, if the node is no member of the group.
    Release {
        group: u64,
        from: NodeId,
    },
    /// Answered with the last index that is applied, when that is behind this one or after a while.
    Watch {
        group: u64,
        after: u64,
    },
    /// Answered with what a forced failover of the group to the node would keep.
    Fork(u64),
}

impl Shared {
    pub(super) async fn ask<A: DeserializeOwned>(
        &self,
        node: NodeId,
        ask: &Ask<'_>,
    ) -> Result<A, Error> {
        Ok(self
            .common
            .mesh
            .call(node, Purpose::Ask, &encode(ask)?)
            .await?)
    }

    /// Answers other nodes until this one stops.
    pub(super) async fn serve(self: Arc<Self>) {
        let this = self.this.clone();
        let serve = Arc::clone(&self.common.mesh).serve(move |certificate, purpose, stream| {
            let Some(shared) = this.upgrade() else {
                return;
            };
            tokio::spawn(async move {
                if let Err(error) = shared.answer(certificate, purpose, stream).await {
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
            Purpose::Join => self.take_in(certificate, stream).await,
            Purpose::Greet => self.answer_greeting(stream).await,
            Purpose::Read(channel) => self.answer_read(channel, stream).await,
            Purpose::Copy(channel) => Ok(self.called(channel).await?.receive(stream).await?),
            Purpose::Group(channel) => Ok(self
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
                let running = self.led(group).await?;
                if running.id == ADMIN_GROUP {
                    self.lease.grant(from);
                }
                running.group.hurry();
                let index = running.group.read_index().await?;
                encode(&(index, Timestamp::now()))?
            }
            Ask::Forward { group, request } => {
                let running = self.led(group).await?;
                let local = LocalService::open(self.storage.clone(), &running.database).await;
                if running.group.is_over() {
                    return Err(Error::NoLeader); // Another database may have its name by now.
                }
                let result = match local {
                    Ok(local) => lead(self, &local, &request).await,
                    Err(error) => Err(retryable(error)),
                };
                encode(&(result, running.group.applied()?))?
            }
            Ask::Apply(index) => {
                let admin = self.admin()?;
                timeout(LEASE * 2, admin.group.wait_applied(index))
                    .await
                    .map_err(|_| Error::NoLeader)??;
                self.follow_list().await?;
                Vec::new()
            }
            Ask::Change(change) => match self.change(&change).await {
                Err(Error::NoLeader) => return Err(Error::NoLeader),
                changed => encode(&changed.map_err(|error| error.to_string()))?,
            },
            Ask::Release { group, from } => self.answer_release(group, from).await?,
            Ask::Watch { group, after } => encode(&self.answer_watch(group, after).await?)?,
            Ask::Fork(group) => encode(&self.fork(group)?)?,
            Ask::Deliver(delivery) => {
                self.receive(&delivery);
                Vec::new()
            }
        })
    }
}
