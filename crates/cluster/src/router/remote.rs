//! Reads of a database that this node does not have. Each has a stream to a node that does, for as long as it has more pages.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use async_trait::async_trait;
use bonsaidb_core as core;
use bonsaidb_core::connection::{AsyncPages, Page};
use bonsaidb_core::permissions::Permissions;
use bonsaidb_local::replication::LocalService;
use serde::de::DeserializeOwned;
use tokio::time::{sleep, timeout};

use super::Router;
use crate::Error;
use crate::mesh::{Purpose, Stream, decode, encode};
use crate::protocol::Ask;
use crate::route::{ForwardedRead, LeaderRequest, Peers, ReadOutput, Reader, lead, retryable};
use crate::tasks::{LOOK, Offload, unless};

/// For how long a forwarded read or write waits for its turn.
const QUEUED: Duration = Duration::from_secs(10);
/// For how long a node waits for the next commit on behalf of another.
const WATCHED: Duration = Duration::from_secs(30);

pub(crate) type Answer<T = ReadOutput> = Result<T, core::Error>;

/// Sends a read, or the request for its next page.
pub(crate) async fn exchange<T: DeserializeOwned>(
    stream: &mut Stream,
    message: &[u8],
) -> Result<Answer<T>, Error> {
    stream.write(message).await?;
    Ok(decode(&stream.read().await?.ok_or(Error::NoLeader)?)?)
}

impl Router {
    /// Executes a forwarded request as the leader.
    pub async fn serve_write(&self, group: u64, request: LeaderRequest) -> Result<Vec<u8>, Error> {
        let running = self.locator.led(group).await?;
        let local = LocalService::open(self.node.storage.clone(), &running.database).await;
        if running.group.is_over() {
            return Err(Error::NoLeader); // Another database may have its name by now.
        }
        let result = match local {
            Ok(local) => lead(self, &local, &request).await,
            Err(error) => Err(retryable(error)),
        };
        Ok(encode(&(result, running.group.applied()?))?)
    }

    pub async fn begin_read(&self, id: u64, read: &[u8]) -> Result<(Answer, Stream), Error> {
        self.locator
            .try_next(id, |node| async move {
                let mut stream = self
                    .node
                    .mesh
                    .open(node, Purpose::Read(self.groups.channel(id)))
                    .await?;
                Ok((exchange(&mut stream, read).await?, stream))
            })
            .await
    }

    pub async fn answer_read(&self, channel: u64, mut stream: Stream) -> Result<(), Error> {
        let running = self.groups.on_channel(channel)?;
        let read = decode::<ForwardedRead>(&stream.read().await?.unwrap_or_default())?;
        if !self.holds(&running) {
            self.locator.wake(&running).await; // It may be the only one that can lead.
            return Err(Error::NoLeader);
        }
        // Reads that wait for a quorum of this database leave turns for the others.
        let turn = timeout(QUEUED, running.forwarded_reads.acquire())
            .await
            .map_err(|_| Error::NoLeader)?;
        let output = self.read_for_peer(&running.database, read).await;
        drop(turn);
        let output = output.transpose().ok_or(Error::NoLeader)?;
        let encoded = encode(&output)?;
        stream.write(&encoded).await?;
        if let Ok(ReadOutput::Pages(Some(mut pages))) = output {
            while stream.read().await?.is_some() {
                let permit = self.forwarded_reads.acquire().await;
                let page = pages.next_page().await;
                drop(permit);
                stream.write(&encode(&page)?).await?;
            }
        }
        Ok(())
    }

    /// Returns `None` if this node has no replica.
    async fn read_for_peer(
        &self,
        database: &str,
        read: ForwardedRead,
    ) -> Answer<Option<ReadOutput>> {
        let _permit = self.forwarded_reads.acquire().await;
        // The other node has authorized it. A session only brings the size limit.
        let limited = read.is_limited.then(|| {
            self.node
                .storage
                .with_effective_permissions(Permissions::allow_all())
        });
        let storage = limited
            .flatten()
            .unwrap_or_else(|| self.node.storage.clone());
        let local = &LocalService::open(storage, database).await?;
        self.acquire_lease(read.context.level).await?;
        let reader = Reader {
            peers: self,
            local,
            context: read.context,
        };
        Ok(reader
            .read_here(&read.read)
            .await?
            .map(|(_, output)| output))
    }

    /// Wakes those who follow the changes of a database on this node, when another node has the next commit.
    pub fn watch_elsewhere(self: Arc<Self>, id: u64, database: String) {
        let route = self.groups.routes.get(id);
        let after = route.written.load(Ordering::Acquire);
        if route.is_watched.swap(true, Ordering::AcqRel) {
            return;
        }
        self.node.runtime.clone().spawn(async move {
            let ask = Ask::Watch {
                group: self.groups.channel(id),
                after,
            };
            match self
                .locator
                .try_next(id, |node| self.node.ask(node, &ask))
                .await
            {
                Ok(index) => _ = route.written.fetch_max(index, Ordering::AcqRel),
                Err(_) => sleep(LOOK).await,
            }
            route.is_watched.store(false, Ordering::Release);
            let _ = self
                .offload(move |this| Ok(this.node.storage.wake_readers(&database)?))
                .await;
        });
    }

    pub async fn answer_watch(&self, channel: u64, after: u64) -> Result<u64, Error> {
        let running = self.groups.on_channel(channel)?;
        let next = unless(|| !self.holds(&running), async {
            Ok(running.group.wait_applied(after + 1).await?)
        });
        timeout(WATCHED, next).await.unwrap_or(Ok(()))?;
        Ok(running.group.applied()?)
    }
}

/// The pages of a scan on another node.
pub(crate) struct RemotePages {
    pub node: Weak<Router>,
    /// Lost if a read is cancelled, or fails.
    pub stream: Option<Stream>,
    pub has_more: bool,
}

#[async_trait]
impl AsyncPages for RemotePages {
    async fn next_page(&mut self) -> Result<Option<Page>, core::Error> {
        if !self.has_more {
            return Ok(None);
        }
        let gone = || core::Error::unavailable("the node that had the rest of this answer is gone");
        let (node, mut stream) = self
            .node
            .upgrade()
            .zip(self.stream.take())
            .ok_or_else(gone)?;
        let next =
            node.spawned(|_| async move { Ok((exchange(&mut stream, &[0]).await?, stream)) });
        let (page, stream) = next.await.map_err(|_| gone())?;
        self.has_more = matches!(page, Ok(Some(Page { has_more: true, .. })));
        self.stream = self.has_more.then_some(stream);
        page
    }
}
