//! Reads of a database that this node does not have. Each has a stream to a node that does, for as long as it has more pages.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bonsaidb_core as core;
use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_local::replication::ForwardedRead;
use tokio::time::{sleep, timeout};

use super::routes::unless;
use crate::Error;
use crate::mesh::{Purpose, Stream, decode, encode};
use crate::node::requests::Ask;
use crate::node::{LOOK, QUEUED, Shared};

/// For how long a node waits for the next commit on behalf of another.
const WATCHED: Duration = Duration::from_secs(30);

pub(in crate::node) type Answer = Result<Bytes, core::Error>;

/// Sends a read, or the size of its next page.
pub(in crate::node) async fn exchange(
    stream: &mut Stream,
    message: &[u8],
) -> Result<Answer, Error> {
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
        let name = running.database.clone();
        let begun = self
            .read_in_turn(move |shared| shared.storage.answer_read(&name, &read))
            .await?;
        drop(turn);
        let (mut answer, mut pages) = match begun.transpose().ok_or(Error::NoLeader)? {
            Ok((answer, pages)) => (Ok(answer), pages),
            Err(error) => (Err(error), None),
        };
        loop {
            stream.write(&encode(&answer)?).await?;
            let Some((mut next, bytes)) = pages.zip(stream.read().await?) else {
                return Ok(());
            };
            let bytes = decode(&bytes)?;
            (answer, pages) = self
                .read_in_turn(move |_| (next(bytes), Some(next)))
                .await?;
        }
    }

    async fn read_in_turn<T: Send + 'static>(
        &self,
        read: impl FnOnce(&Self) -> T + Send + 'static,
    ) -> Result<T, Error> {
        let _turn = self.forwarded_reads.acquire().await;
        self.blocking(|shared| Ok(read(shared))).await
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
