//! The resumable transfer of a Raft snapshot, on its own stream.
//!
//! ```text
//! sender                          receiver
//! header                      ->
//!                             <-  digests of rows from earlier attempts  } as long as
//! the parts that differ, end  ->                                         } it has any
//!                             <-  no digests
//! all further parts, end      ->
//!                             <-  its vote, when the snapshot is installed
//! ```

use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, Weak};

use bonsaidb_store::{RaftSnapshotMeta, Sequence, SnapshotReceiver};
use openraft::async_runtime::WatchReceiver;
use openraft::raft::AppendEntriesRequest;
use serde::{Deserialize, Serialize};
use tokio::sync::Notify;

use super::chunks::Chunks;
use super::log_store::StoredVote;
use super::message::{id_at, position};
use super::state_machine::SnapshotData;
use super::transport::MessageStream;
use super::{
    Raft, ReplicaHandle, Throttle, Types, Vote, blocking, encode_members, entry_id, stored_members,
};
use crate::lock;
use crate::mesh::{decode, encode};
use crate::sha256::hash;

type Snapshot = openraft::alias::SnapshotOf<Types, SnapshotData>;
type Meta = openraft::alias::SnapshotMetaOf<Types>;

/// The throttle's charge for one message of digests. Rows that are only hashed count a quarter.
const COMPARISON_BYTES: usize = SnapshotReceiver::COMPARED_BYTES / 4;

/// Sends and receives the snapshots of one group.
pub(crate) struct SnapshotTransfer {
    handle: ReplicaHandle,
    throttle: Arc<Throttle>,
    /// Cancels a transfer when another one begins, since its sender may have died.
    superseded: Notify,
    /// Owned by the incoming transfer.
    progress: Mutex<Weak<Progress>>,
    /// The last index of each snapshot that is being sent.
    outgoing: Mutex<Vec<Weak<u64>>>,
}

struct Progress {
    done_bytes: AtomicU64,
    estimated_bytes: u64,
}

/// The first message of a transfer.
#[derive(Serialize, Deserialize)]
pub(super) struct SnapshotHeader {
    leader: StoredVote,
    last: (u64, u64),
    sequence: u64,
    is_encrypted: bool,
    /// The id and the content of the membership entry.
    members: ((u64, u64), Vec<u8>),
    estimated_bytes: u64,
}

impl SnapshotTransfer {
    pub fn new(handle: ReplicaHandle, throttle: Arc<Throttle>) -> Self {
        Self {
            handle,
            throttle,
            superseded: Notify::new(),
            progress: Mutex::default(),
            outgoing: Mutex::default(),
        }
    }

    /// The received and the estimated total bytes of an incoming snapshot.
    pub fn snapshot_progress(&self) -> Option<(u64, u64)> {
        let progress = lock(&self.progress).upgrade()?;
        let done = progress.done_bytes.load(Ordering::Relaxed);
        Some((done, progress.estimated_bytes.max(done)))
    }

    /// The last index of the oldest snapshot that is being sent. Its receiver will need all later entries.
    pub fn oldest_outgoing(&self) -> Option<u64> {
        let mut outgoing = lock(&self.outgoing);
        outgoing.retain(|last| last.strong_count() > 0);
        outgoing
            .iter()
            .filter_map(|last| Some(*last.upgrade()?))
            .min()
    }

    /// Sends a snapshot. Returns the receiver's vote once it is installed.
    pub(super) async fn send(
        &self,
        vote: Vote,
        snapshot: Snapshot,
        stream: &mut dyn MessageStream,
    ) -> io::Result<Vote> {
        let SnapshotData::Outgoing(mut copy) = snapshot.snapshot else {
            return Err(io::Error::other("a snapshot that cannot be read"));
        };
        let last_index = Arc::new(copy.state().last.index.as_u64());
        lock(&self.outgoing).push(Arc::downgrade(&last_index));
        let (members, replica) = (&snapshot.meta.last_membership, self.handle.get());
        let header = SnapshotHeader {
            leader: (&vote).into(),
            last: position(snapshot.meta.last_log_id.as_ref()),
            sequence: copy.state().sequence.as_u64(),
            is_encrypted: copy.state().is_encrypted,
            members: (
                position(members.log_id().as_ref()),
                encode_members(members.membership())?,
            ),
            estimated_bytes: blocking(move || Ok(replica.bytes())).await?,
        };
        let bucket = &self.throttle.sending;
        let mut stream = Chunks { stream, bucket };
        stream.write(&encode(&header)?).await?;
        loop {
            let digests = stream.read().await?;
            copy.compare(&digests, hash)
                .ok_or(io::ErrorKind::InvalidData)?;
            loop {
                let part;
                (part, copy) = blocking(move || Ok((copy.next_chunk()?, copy))).await?;
                let Some(part) = part else { break };
                stream.write(&part).await?;
            }
            stream.write(&[]).await?;
            if digests.is_empty() {
                break;
            }
            bucket.take(COMPARISON_BYTES).await;
        }
        // It may be the last holder of memtables, which take a while to free.
        blocking(move || {
            drop(copy);
            Ok(())
        })
        .await?;
        Ok(decode::<StoredVote>(&stream.read().await?)?.into())
    }

    /// Receives and installs a snapshot.
    pub async fn receive(&self, raft: &Raft, mut stream: impl MessageStream) -> io::Result<()> {
        let mut stream = Chunks {
            stream: &mut stream,
            bucket: &self.throttle.receiving,
        };
        let header = decode::<SnapshotHeader>(&stream.read().await?)?;
        if header.leader.term < raft.server_metrics().borrow_watched().vote.leader_id.term {
            return Err(io::Error::other("a snapshot from a former leader"));
        }
        self.superseded.notify_waiters();
        let superseded = self.superseded.notified();
        let state = RaftSnapshotMeta {
            last: entry_id(id_at(header.last).as_ref()),
            sequence: Sequence::from(header.sequence),
            is_encrypted: header.is_encrypted,
        };
        let handle = self.handle.clone();
        let copy = blocking(move || handle.receive(state)).await?;
        let progress = Arc::new(Progress {
            done_bytes: AtomicU64::new(0),
            estimated_bytes: header.estimated_bytes,
        });
        *lock(&self.progress) = Arc::downgrade(&progress);
        let copy = tokio::select! {
            biased;
            () = superseded => return Err(io::ErrorKind::Interrupted.into()),
            copy = receive_rows(copy, &mut stream, &progress.done_bytes) => copy?,
        };
        let vote = install(raft, header, copy).await?;
        stream.write(&encode(&StoredVote::from(&vote))?).await
    }
}

/// Receives all parts.
async fn receive_rows(
    mut copy: SnapshotReceiver,
    stream: &mut Chunks<'_>,
    done_bytes: &AtomicU64,
) -> io::Result<SnapshotReceiver> {
    loop {
        let digests;
        (copy, digests) = blocking(move || copy.next_digests(hash)).await?;
        stream.write(&digests).await?;
        loop {
            done_bytes.store(copy.done_bytes(), Ordering::Relaxed);
            let part = stream.read().await?;
            if part.is_empty() {
                break;
            }
            copy = blocking(move || copy.write(part)).await?;
        }
        if digests.is_empty() {
            return Ok(copy);
        }
        stream.bucket.take(COMPARISON_BYTES).await;
    }
}

/// Passes a complete snapshot to openraft, and returns this node's vote.
async fn install(raft: &Raft, header: SnapshotHeader, copy: SnapshotReceiver) -> io::Result<Vote> {
    let last = id_at(header.last);
    let members = Some((super::entry_at(header.members.0), header.members.1));
    let snapshot = Snapshot {
        meta: Meta {
            last_log_id: last,
            last_membership: stored_members(members)?,
        },
        snapshot: SnapshotData::Incoming(Box::new(copy)),
    };
    // Installing a snapshot discards the whole log, also acknowledged entries after it. If the node has the
    // snapshot's last entry, this commits it, and openraft ignores the snapshot.
    let commit = AppendEntriesRequest {
        vote: header.leader.into(),
        prev_log_id: last,
        entries: Vec::new(),
        leader_commit: last,
    };
    let committed = raft.append_entries(commit).await;
    let _ = committed.map_err(io::Error::other)?; // A conflict means that the snapshot is needed.
    let installed = raft.install_full_snapshot(header.leader.into(), snapshot);
    Ok(installed.await.map_err(io::Error::other)?.vote)
}
