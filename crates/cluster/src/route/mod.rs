//! Request routing in a cluster: writes go to the database's leader, and reads to a sufficiently current replica. Each
//! write carries an idempotency token, so that a retry is applied only once.
//!
//! ```text
//! read     catch up to the read level -> read this node's replica, or forward to a node that has one
//! write    take a token -> commit on the leader, here or forwarded -> retry under the same token until it is decided
//! ```
//!
//! Requests arrive authorized. The layer is async, needs no runtime, and reaches other nodes only through [`Peers`].

mod backoff;
mod leader;
mod peers;
mod read;
mod tokens;
mod transaction;
mod write;

use std::sync::Arc;

use async_trait::async_trait;
use bonsaidb_core::Result;
use bonsaidb_core::internal::request::change::Change;
use bonsaidb_core::internal::request::page::{AsyncPages, Selection};
use bonsaidb_core::internal::request::{AsyncService, Request, Response, Scope};
use bonsaidb_local::DatabaseNonBlocking;
use bonsaidb_local::internal::LocalService;
pub(crate) use leader::{execute_as_leader, retryable};
pub(crate) use peers::{
    ForwardedRead, LEADER_TIMEOUT, LeaderRequest, Peers, ReadBody, ReadOutput, ReplicaRead,
};
pub(crate) use read::Reader;
use read::read_internal;
pub(crate) use tokens::Tokens;
pub(crate) use write::Writer;

use crate::outbox::PubSubMessage;

/// A replicated database as a service.
pub(crate) struct Route {
    pub peers: Arc<dyn Peers>,
    pub local: LocalService,
}

#[async_trait]
impl AsyncService for Route {
    async fn call(&self, request: Request) -> Result<Response> {
        let (peers, local) = (&*self.peers, &self.local);
        match (request.scope(), request) {
            (Scope::Leader, request) => Writer { peers, local }.call(request).await,
            (Scope::Replica, request) if !local.is_internal() => {
                let has_versions =
                    matches!(&request, Request::Change(change) if change.subject.has_versions());
                match Reader::new(peers, local)
                    .read(ReplicaRead::Request(request))
                    .await?
                {
                    // A query since the last poll may have read another replica, which lagged behind this version.
                    ReadOutput::Response(Response::Change(change)) if has_versions => {
                        let switches = peers.replica_switches(local.name());
                        Ok(Change::at(change.position.wrapping_add(switches)).into())
                    }
                    ReadOutput::Response(response) => Ok(response),
                    ReadOutput::NeedsLeader(get) => Writer { peers, local }.get_key(get).await,
                    ReadOutput::Pages(_) => Err(peers::unexpected_output()),
                }
            }
            (_, Request::Publish(topics, payload)) => {
                peers.publish(PubSubMessage {
                    database: local.name().to_owned(),
                    topics,
                    payload,
                    token: local.context().token,
                });
                Ok(().into())
            }
            (Scope::Replica, request) => {
                let request = &request;
                read_internal(local, |replica| async move {
                    replica.call(request.clone()).await
                })
                .await
            }
            (Scope::Node, request) => local.call(request).await,
        }
    }

    async fn scan(&self, selection: Selection, page_bytes: usize) -> Result<Box<dyn AsyncPages>> {
        if self.local.is_internal() {
            let selection = &selection;
            let scan = |replica: LocalService| async move {
                replica.scan(selection.clone(), page_bytes).await
            };
            return read_internal(&self.local, scan).await;
        }
        let scan = ReplicaRead::Scan(selection, page_bytes);
        match Reader::new(&*self.peers, &self.local).read(scan).await? {
            ReadOutput::Pages(Some(pages)) => Ok(pages),
            _ => Err(peers::unexpected_output()),
        }
    }
}
