//! Reads of a database that this node does not have. Each has a stream to a node that does, for as long as it has more pages.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bonsaidb_core as core;
use bonsaidb_core::permissions::Permissions;
use bonsaidb_local::replication::LocalService;
use serde::de::DeserializeOwned;
use tokio::time::{sleep, timeout};

use super::routes::unless;
use crate::Error;
use crate::mesh::{Purpose, Stream, decode, encode};
use crate::node::requests::Ask;
use crate::node::{LOOK, QUEUED, Shared};
use crate::route::{ForwardedRead, Peers, ReadOutput, Reader};

/// For how long a node waits for the next commit on behalf of another.
const WATCHED: Duration = Duration::from_secs(30);

pub(in crate::node) type Answer<T = ReadOutput> = Result<T, core::Error>;

/// Sends a read, or the request for its next page.
pub(in crate::node) async fn exchange<T: DeserializeOwned>(
    stream: &mut Stream,
    message: &[u8],
) -> Result<Answer<T>, Error> {
    stream.write(message).await?;
    Ok(decode(&stream.read().await?.ok_or(Error::NoLeader)?)?)
}

impl Shared {
    pub(in crate::node) async fn begin_read(
        &self,
        id: u64,
        read: &[u8],
    ) -> Result<(Answer, Stream), Error> {
        self.try_next(id, |node| async move {
            let mut stream = self
                .common
                .mesh
                .open(node, Purpose::Read(self.channel(id)))
                .await?;
            Ok((exchange(&mut stream, read).await?, stream))
        })
        .await
    }

    pub(in crate::node) async fn answer_read(
        &self,
        channel: u64,
        mut stream: Stream,
    ) -> Result<(), Error> {
        let running = self.on_channel(channel)?;
        let read = decode::<ForwardedRead>(&stream.read().await?.unwrap_or_default())?;
        if !self.holds(&running) {
            self.wake(&running).await; // It may be the only one that can lead.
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
            self.storage
                .with_effective_permissions(Permissions::allow_all())
        });
        let storage = limited.flatten().unwrap_or_else(|| self.storage.clone());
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
    pub(in crate::node) fn watch_elsewhere(self: Arc<Self>, id: u64, database: String) {
        let route = self.routes.get(id);
        let after = route.written.load(Ordering::Acquire);
        if route.is_watched.swap(true, Ordering::AcqRel) {
            return;
        }
        self.runtime.clone().spawn(async move {
            let ask = Ask::Watch {
                group: self.channel(id),
                after,
            };
            match self.try_next(id, |node| self.ask(node, &ask)).await {
                Ok(index) => _ = route.written.fetch_max(index, Ordering::AcqRel),
                Err(_) => sleep(LOOK).await,
            }
            route.is_watched.store(false, Ordering::Release);
            let _ = self
                .blocking(move |shared| Ok(shared.storage.wake_readers(&database)?))
                .await;
        });
    }

    pub(in crate::node) async fn answer_watch(
        &self,
        channel: u64,
        after: u64,
    ) -> Result<u64, Error> {
        let running = self.on_channel(channel)?;
        let next = unless(|| !self.holds(&running), async {
            Ok(running.group.wait_applied(after + 1).await?)
        });
        timeout(WATCHED, next).await.unwrap_or(Ok(()))?;
        Ok(running.group.applied()?)
    }
}
