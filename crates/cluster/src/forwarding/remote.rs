//! Forwarded requests: the execution of writes and reads for peers, remote scans, and long polls for remote commits.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use async_trait::async_trait;
use bonsaidb_core as core;
use bonsaidb_core::internal::request::page::{AsyncPages, Page};
use bonsaidb_core::permissions::Permissions;
use bonsaidb_local::Database;
use bonsaidb_local::internal::{LocalService, Replication};
use bonsaidb_wire::TypesHeader;
use tokio::time::{sleep, timeout};

use super::Forwarder;
use crate::mesh::{Call, Responder, encode};
use crate::protocol::{INLINE_BYTES_MAX, PeerRequest};
use crate::route::{
    ForwardedRead, LeaderRequest, Peers, ReadBody, ReadOutput, Reader, execute_as_leader, retryable,
};
use crate::tasks::{Offload, POLL_INTERVAL};
use crate::{Error, Result};

/// The time that a forwarded read waits for a permit.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(10);
/// The duration of a long poll.
const WATCH_TIMEOUT: Duration = Duration::from_secs(30);

pub(crate) type ReadResult<T = Option<ReadOutput>> = core::Result<T>;

impl Forwarder {
    /// Executes a forwarded request as the leader.
    pub async fn serve_write(
        &self,
        group: u64,
        request: LeaderRequest,
        types: &TypesHeader,
    ) -> Result<Vec<u8>> {
        let running = self.locator.require_leader(group)?;
        let local = LocalService::open(self.node.storage.clone(), &running.database).await;
        if running.group.is_terminated() {
            return Err(Error::NoLeader); // The name may have been reused by another database.
        }
        let local = local.map_err(retryable);
        let result = match local.and_then(|local| self.for_caller(local, types)) {
            Ok(Some(local)) => execute_as_leader(self, &local, &request).await.map(Some),
            refused => refused.map(|_| None),
        };
        Ok(encode(&(result, running.group.applied()?))?)
    }

    /// Returns the service for requests with these types, or `None` if the other node must describe them.
    fn for_caller(
        &self,
        local: LocalService,
        types: &TypesHeader,
    ) -> core::Result<Option<LocalService>> {
        let own = local.schematic().caller_types();
        if types.fingerprint == own.fingerprint() {
            return Ok(Some(local));
        }
        let types = self.types.learn(types, own)?;
        Ok(types.map(|types| local.with(Database::clone(&local).with_caller(types))))
    }

    pub async fn begin_read(&self, id: u64, read: ForwardedRead) -> Result<(ReadResult, Call)> {
        let (group, read) = (self.groups.channel(id), Box::new(read));
        let request = PeerRequest::Read { group, read };
        let send = |node| async move {
            let mut call = self.node.send(node, &request).await?;
            let output = call.receive().await?;
            self.groups.routes.get(id).record_read(node);
            Ok((output, call))
        };
        self.locator.try_next(id, send).await
    }

    /// Executes a forwarded read. Returns the last message of the response, and pushes those before it.
    pub async fn serve_read(
        &self,
        channel: u64,
        read: ForwardedRead,
        responder: &Responder,
    ) -> Result<Vec<u8>> {
        let running = self.groups.on_channel(channel)?;
        if !self.serves_reads(&running) {
            self.locator.wake(&running); // This node may be the only possible leader.
            return Err(Error::NoLeader);
        }
        // A limit for each database, so that one without a quorum does not starve the others.
        let permit = timeout(QUEUE_TIMEOUT, running.forwarded_reads.acquire()).await?;
        let output = self.read_for_peer(&running.database, read).await;
        drop(permit);
        let output = output.transpose().ok_or(Error::NoLeader)?;
        let mut message = encode(&output)?;
        let Ok(Some(ReadOutput::Pages(Some(mut pages)))) = output else {
            return Ok(message);
        };
        loop {
            responder.push(message).await?;
            let _permit = self.forwarded_reads.acquire().await;
            let page = pages.next_page().await;
            message = encode(&page)?;
            if is_last(&page) {
                return Ok(message);
            }
        }
    }

    /// Returns `None` if this node has no replica, and no output if it asks for the types.
    #[allow(clippy::option_option)]
    async fn read_for_peer(
        &self,
        database: &str,
        read: ForwardedRead,
    ) -> ReadResult<Option<Option<ReadOutput>>> {
        let _permit = self.forwarded_reads.acquire().await;
        // The forwarding node has authorized the read. The session applies the size limit. If that node's program has no rules yet, it
        // sends no actor, and ours treat the session as anonymous.
        let mut storage = self.node.storage.clone();
        if read.is_limited {
            let limited = storage.with_effective_permissions(Permissions::allow_all());
            storage = limited.unwrap_or(storage);
        }
        if let Some(actor) = &read.actor {
            storage = Replication(&storage).for_actor(actor.clone());
        }
        let local = LocalService::open(storage, database).await?;
        let Some(local) = &self.for_caller(local, &read.types)? else {
            return Ok(Some(None));
        };
        if let Some(actor) = &read.actor {
            actor.check_program(local.schematic(), &[])?;
        }
        self.acquire_lease(read.context.level).await?;
        let reader = Reader {
            peers: self,
            local,
            context: read.context,
        };
        let read = match read.read {
            ReadBody::Relayed(ref request, _) if request.len() > INLINE_BYTES_MAX => {
                local.run(|_| read.read.decode()).await?
            }
            body => body.decode()?,
        };
        Ok(reader
            .read_local(&read)
            .await?
            .map(|(_, output)| Some(output)))
    }

    /// Wakes the local change feeds of a remote database at its next commit.
    pub fn watch_remote(self: Arc<Self>, id: u64, database: String) {
        let route = self.groups.routes.get(id);
        let after = route.written();
        if route.is_watched.swap(true, Ordering::AcqRel) {
            return;
        }
        self.node.runtime.clone().spawn(async move {
            let request = PeerRequest::Watch {
                group: self.groups.channel(id),
                after,
            };
            match self
                .locator
                .try_next(id, |node| self.node.call(node, &request))
                .await
            {
                Ok(index) => route.advance(index),
                Err(_) => sleep(POLL_INTERVAL).await,
            }
            route.is_watched.store(false, Ordering::Release);
            let _ = self
                .offload(move |this| Ok(Replication(&this.node.storage).wake_readers(&database)?))
                .await;
        });
    }

    pub async fn serve_watch(&self, channel: u64, after: u64) -> Result<u64> {
        let running = self.groups.on_channel(channel)?;
        if !self.serves_reads(&running) {
            return Err(Error::NoLeader);
        }
        let next = self
            .node
            .ticker
            .abort_if(|| !self.serves_reads(&running), async {
                Ok(running.group.wait_applied(after + 1).await?)
            });
        timeout(WATCH_TIMEOUT, next).await.unwrap_or(Ok(()))?;
        Ok(running.group.applied()?)
    }
}

fn is_last(page: &ReadResult<Option<Page>>) -> bool {
    !matches!(page, Ok(Some(Page { has_more: true, .. })))
}

/// The pages of a scan on another node. It is empty after the last one.
pub(super) struct RemotePages(pub Option<Call>);

#[async_trait]
impl AsyncPages for RemotePages {
    async fn next_page(&mut self) -> core::Result<Option<Page>> {
        let Some(call) = &mut self.0 else {
            return Ok(None);
        };
        let gone = |_| {
            core::Error::unavailable("the node that was streaming this response is unreachable")
        };
        let page = call.receive().await.map_err(gone)?;
        if is_last(&page) {
            self.0 = None;
        }
        page
    }
}
