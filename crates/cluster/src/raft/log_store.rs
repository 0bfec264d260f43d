//! The Raft log and vote storage for the consensus library openraft, implemented on the WAL that all databases of a
//! node share.

use std::fmt::Debug;
use std::io;
use std::ops::{Bound, RangeBounds};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, mpsc};

use bonsaidb_local::internal::apply_remote_entry;
use bonsaidb_store::{Content, EntryId, LogIndex, Replica, Step};
use openraft::storage::{IOFlushed, LogState, RaftLogStorage};
use openraft::{OptionalSend, RaftLogReader};
use serde::{Deserialize, Serialize};
use tokio::sync::oneshot;

use super::{
    LogId, Members, RaftEntry, ReplicaHandle, SyncWatchdog, Types, Vote, encode_members, entry_id,
    log_id, raft_entry, step,
};
use crate::member::GroupMembers;
use crate::mesh::{decode, encode};

/// The size at which an append request is full.
const BATCH_BYTES: usize = 1 << 20;

/// Receives the result of a sync.
type FlushCallback = Box<dyn FnOnce(io::Result<()>) + Send>;

/// Syncs the WAL, and runs a callback.
type Flush = Box<dyn FnOnce() + Send>;

/// Group commit for the Raft logs of a node: one sync covers all waiting appends, and callbacks run in order.
#[derive(Clone)]
pub(crate) struct LogSyncer {
    enqueue: Arc<dyn Fn(Flush) + Send + Sync>,
    pub watchdog: Arc<SyncWatchdog>,
}

impl LogSyncer {
    /// Starts the sync thread, which ends with the last clone.
    pub fn start() -> io::Result<Self> {
        #[cfg(test)]
        if bonsaidb_store::environment::simulator().is_some() {
            use crate::simulation::runtime::{log_syncer, sync_time};
            return Ok(log_syncer(sync_time()));
        }
        let (sender, flushes) = mpsc::channel::<Flush>();
        let thread = std::thread::Builder::new().name("bonsaidb-entries".to_owned());
        thread.spawn(move || flushes.into_iter().for_each(|flush| flush()))?;
        let (enqueue, mut queued) = tokio::sync::mpsc::unbounded_channel();
        tokio::spawn(async move {
            while let Some(first) = queued.recv().await {
                // The other groups append and send first, so that one sync covers them all.
                tokio::task::yield_now().await;
                let batch = std::iter::successors(Some(first), |_| queued.try_recv().ok())
                    .collect::<Vec<Flush>>();
                let _ = sender.send(Box::new(|| batch.into_iter().for_each(|flush| flush())));
            }
        });
        Ok(Self::new(move |flush| _ = enqueue.send(flush)))
    }

    /// `enqueue` must run the flushes sequentially.
    pub fn new(enqueue: impl Fn(Flush) + Send + Sync + 'static) -> Self {
        Self {
            enqueue: Arc::new(enqueue),
            watchdog: Arc::default(),
        }
    }

    fn sync(&self, replica: Replica, flushed: FlushCallback) {
        let point = replica.entries().sync_point();
        let watchdog = Arc::clone(&self.watchdog);
        watchdog.begin_sync();
        (self.enqueue)(Box::new(move || {
            let synced = replica.entries().sync_up_to(point);
            watchdog.end_sync();
            flushed(synced.map_err(io::Error::other));
        }));
    }
}

/// The log of one group.
#[derive(Clone)]
pub(crate) struct LogStore {
    pub group: u64,
    pub handle: ReplicaHandle,
    pub writer: LogSyncer,
    /// The highest term of this node. It is raised before any vote or append of that term is acknowledged.
    pub term: Arc<AtomicU64>,
}

/// Raft's persistent state apart from the log.
#[derive(Serialize, Deserialize)]
pub(super) struct HardState {
    /// The group id, since a deleted database's name can be reused.
    group: u64,
    vote: Option<StoredVote>,
}

impl HardState {
    fn of(replica: &Replica) -> io::Result<Option<Self>> {
        let saved = replica.entries().saved();
        (!saved.is_empty()).then(|| decode(&saved)).transpose()
    }

    fn save(&self, replica: &Replica) -> io::Result<()> {
        let saved = replica.entries().save(encode(self)?);
        saved.map_err(io::Error::other)
    }
}

/// The group that a replica belongs to, if it has ever belonged to one.
pub(crate) fn group_of(replica: &Replica) -> Option<u64> {
    Some(HardState::of(replica).ok()??.group)
}

/// The last term that a replica has taken part in.
pub(crate) fn term_of(replica: &Replica) -> u64 {
    let vote = HardState::of(replica).ok().and_then(|saved| saved?.vote);
    vote.map_or(0, |vote| vote.term)
}

/// Assigns a replica to a group. It keeps an existing assignment.
pub(crate) fn assign_group(replica: &Replica, group: u64) -> io::Result<()> {
    match HardState::of(replica)? {
        Some(_) => Ok(()),
        None => clear_vote(replica, group),
    }
}

/// Clears the vote, which is safe only in a new epoch, or for a replica that has never voted.
pub(crate) fn clear_vote(replica: &Replica, group: u64) -> io::Result<()> {
    HardState { group, vote: None }.save(replica)?;
    replica.entries().sync().map_err(io::Error::other)
}

/// Forces a configuration: appends and applies a membership entry of `term` without consensus. It is idempotent.
pub(crate) fn bootstrap(
    replica: &Replica,
    group: u64,
    term: u64,
    (nodes, voters): &GroupMembers,
) -> Result<(), crate::Error> {
    let entries = replica.entries();
    if entries.last().term < term {
        let members =
            Members::new(vec![voters.clone()], nodes.clone()).map_err(io::Error::other)?;
        let members = Step::Known(Content::Members(encode_members(&members)?.into()));
        let index = LogIndex::from(entries.last().index.as_u64() + 1);
        entries.append([(EntryId { term, index }, members)])?;
    }
    // A vote for no node, so that this term has no leader.
    let vote = Some(StoredVote {
        term,
        node: 0,
        is_committed: false,
    });
    HardState { group, vote }.save(replica)?;
    entries.sync()?;
    Ok(replica.apply(entries.last().index, &apply_remote_entry)?)
}

/// A vote for a leader.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) struct StoredVote {
    pub term: u64,
    pub node: u64,
    pub is_committed: bool,
}

impl From<&Vote> for StoredVote {
    fn from(vote: &Vote) -> Self {
        Self {
            term: vote.leader_id.term,
            node: vote.leader_id.voted_for,
            is_committed: vote.committed,
        }
    }
}

impl From<StoredVote> for Vote {
    fn from(vote: StoredVote) -> Self {
        let StoredVote { term, node, .. } = vote;
        if vote.is_committed {
            Self::new_committed(term, node)
        } else {
            Self::new(term, node)
        }
    }
}

impl LogStore {
    fn read(&self, after: u64, up_to: u64, bytes_max: usize) -> io::Result<Vec<RaftEntry>> {
        let (after, up_to) = (LogIndex::from(after), LogIndex::from(up_to));
        let entries = self.handle.get().entries().read(after, up_to);
        let mut bytes = 0;
        let some = entries.into_iter().take_while(|entry| {
            let fits = bytes < bytes_max;
            if let Content::Writes(set) = &entry.content {
                bytes += set.bytes();
            }
            fits
        });
        some.map(raft_entry).collect()
    }
}

impl RaftLogReader<Types> for LogStore {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: R,
    ) -> io::Result<Vec<RaftEntry>> {
        let after = match range.start_bound() {
            Bound::Included(start) => *start,
            Bound::Excluded(start) => start + 1,
            Bound::Unbounded => 0,
        };
        let up_to = match range.end_bound() {
            Bound::Included(end) => end + 1,
            Bound::Excluded(end) => *end,
            Bound::Unbounded => u64::MAX,
        };
        self.read(after, up_to, usize::MAX)
    }

    async fn limited_get_log_entries(
        &mut self,
        start: u64,
        end: u64,
    ) -> io::Result<Vec<RaftEntry>> {
        // They are sent as the successors of the entry before `start`. After the error, the group restarts from the store's state.
        let entries = self.read(start, end, BATCH_BYTES)?;
        if start < self.handle.get().entries().purged().index.as_u64()
            && entries.first().is_none_or(|one| one.log_id.index != start)
        {
            return Err(io::Error::other(format!("entry {start} is purged")));
        }
        Ok(entries)
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        let saved = HardState::of(&self.handle.get())?;
        Ok(saved.and_then(|saved| saved.vote).map(Vote::from))
    }
}

impl RaftLogStorage<Types> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        let replica = self.handle.get();
        let entries = replica.entries();
        Ok(LogState {
            last_purged_log_id: log_id(entries.purged()),
            last_log_id: log_id(entries.last()),
        })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        self.term.fetch_max(vote.leader_id.term, Ordering::SeqCst);
        let saved = HardState {
            group: self.group,
            vote: Some(vote.into()),
        };
        let save = |replica: &Replica| saved.save(replica).map(|()| replica.clone());
        let replica = self.handle.with(save)?;
        let (sender, flushed) = oneshot::channel();
        self.writer
            .sync(replica, Box::new(|result| _ = sender.send(result)));
        flushed.await.map_err(io::Error::other)?
    }

    async fn append<I>(&mut self, entries: I, flushed: IOFlushed<Types>) -> io::Result<()>
    where
        I: IntoIterator<Item = RaftEntry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let steps = entries.into_iter().map(step);
        let steps = steps.collect::<io::Result<Vec<_>>>()?;
        let append = |replica: &Replica| replica.entries().append(steps).map(|()| replica.clone());
        let replica = self.handle.with(append).map_err(io::Error::other)?;
        self.writer
            .sync(replica, Box::new(|result| flushed.io_completed(result)));
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> io::Result<()> {
        let last = entry_id(last.as_ref());
        self.handle
            .with(|replica| replica.entries().truncate(last.index));
        Ok(())
    }

    async fn purge(&mut self, last: LogId) -> io::Result<()> {
        let last = entry_id(Some(&last));
        self.handle.with(|replica| replica.purge(last.index));
        Ok(())
    }
}
