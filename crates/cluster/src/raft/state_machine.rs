//! The Raft state machine for the consensus library openraft, which applies committed log entries and snapshots to a
//! database replica.

use std::io;
use std::sync::{Arc, RwLock};

use bonsaidb_store::{
    Entry, Error, LogIndex, Plan, Proposal, RaftSnapshot, Replica, SnapshotReceiver, Store, sync,
};
use futures_util::{Stream, StreamExt};
use openraft::storage::{EntryResponder, RaftStateMachine};
use openraft::{OptionalSend, RaftSnapshotBuilder};
use tokio::sync::{Mutex, MutexGuard, Notify};

use super::{LogId, StoredMembers, Types, blocking, entry_id, log_id, stored_members};

type Meta = openraft::alias::SnapshotMetaOf<Types>;
type Snapshot = openraft::alias::SnapshotOf<Types, SnapshotData>;

/// Adds node-local rows to entries from another leader.
pub(crate) type LocalEffects =
    Arc<dyn Fn(&mut Plan<'_>, &Entry) -> Result<(), Error> + Send + Sync>;

type Propose = Arc<dyn Fn(Proposal) + Send + Sync>;

/// The current replica of a group. Installing a snapshot replaces it.
#[derive(Clone)]
pub(crate) struct ReplicaHandle {
    replica: Arc<RwLock<Replica>>,
    store: Store,
    name: Arc<str>,
    propose: Propose,
    /// Locked while entries are applied or purged, or a snapshot is installed.
    is_stopped: Arc<Mutex<bool>>,
}

impl ReplicaHandle {
    pub fn open(
        store: &Store,
        name: &str,
        propose: impl Fn(Proposal) + Send + Sync + 'static,
    ) -> Result<Self, Error> {
        let propose = Arc::new(propose) as Propose;
        Ok(Self {
            replica: Arc::new(RwLock::new(Self::replica(store, name, &propose)?)),
            store: store.clone(),
            name: name.into(),
            propose,
            is_stopped: Arc::default(),
        })
    }

    fn replica(store: &Store, name: &str, propose: &Propose) -> Result<Replica, Error> {
        let replica = store.replica(name)?;
        let propose = Arc::clone(propose);
        replica.on_propose(move |proposal| propose(proposal));
        Ok(replica)
    }

    pub fn get(&self) -> Replica {
        self.with(Replica::clone)
    }

    /// Runs `work` while the replica cannot be replaced.
    pub fn with<T>(&self, work: impl FnOnce(&Replica) -> T) -> T {
        // Installing a snapshot holds the lock across syncs.
        let replica = self.replica.try_read().ok();
        work(&replica.unwrap_or_else(|| crate::tasks::block_in_place(|| sync::read(&self.replica))))
    }

    /// Reads the applied state on a blocking thread, since the file of an idle database may have to be reopened.
    async fn read<T: Send + 'static>(
        &self,
        read: fn(&Replica) -> Result<T, Error>,
    ) -> io::Result<T> {
        let handle = self.clone();
        blocking(move || handle.with(read)).await
    }

    /// Pins an MVCC snapshot. Its rows are read when they are sent.
    async fn snapshot(&self) -> io::Result<Snapshot> {
        // Both under one lock: openraft builds beside an installation, which closes the file, and an error would be fatal.
        let pinned = self.read(|replica| {
            let copy = replica.snapshot()?;
            Ok((copy.members()?, copy))
        });
        let (members, copy) = pinned.await?;
        Ok(Snapshot {
            meta: Meta {
                last_log_id: log_id(copy.state().last),
                last_membership: stored_members(members)?,
            },
            snapshot: SnapshotData::Outgoing(Box::new(copy)),
        })
    }

    /// Starts to receive a snapshot into a separate file.
    pub fn receive(
        &self,
        state: bonsaidb_store::RaftSnapshotMeta,
    ) -> Result<SnapshotReceiver, Error> {
        self.store.receive(&self.name, state)
    }

    /// Purges the checkpointed entries through `index`, and trims the WAL.
    ///
    /// A stopped group purges nothing: its next run would expect those entries.
    pub async fn trim_log(&self, index: LogIndex) -> io::Result<()> {
        let is_stopped = Arc::clone(&self.is_stopped).lock_owned().await;
        let replica = self.get();
        blocking(move || {
            if !*is_stopped {
                replica.purge(index);
            }
            drop(is_stopped);
            replica.trim_log()
        })
        .await
    }

    /// Waits for the state machine, and blocks further changes. Its task outlives the shutdown of openraft.
    pub async fn stop(&self) {
        *self.is_stopped.lock().await = true;
    }

    async fn lock_running(&self) -> io::Result<MutexGuard<'_, bool>> {
        let is_stopped = self.is_stopped.lock().await;
        if *is_stopped {
            return Err(io::Error::other("the group has stopped"));
        }
        Ok(is_stopped)
    }

    fn install(&self, copy: SnapshotReceiver) -> Result<(), Error> {
        // Frees the old replica only after the lock is released, since runtime threads wait for the lock.
        let _old = self.get();
        let mut replica = sync::write(&self.replica);
        self.store.install(copy)?;
        *replica = Self::replica(&self.store, &self.name, &self.propose)?;
        Ok(())
    }
}

/// A snapshot at its sender or its receiver.
pub(crate) enum SnapshotData {
    Outgoing(Box<RaftSnapshot>),
    Incoming(Box<SnapshotReceiver>),
}

pub(crate) struct StateMachine {
    pub handle: ReplicaHandle,
    pub local_effects: LocalEffects,
    /// Notified when an entry makes the store stop admitting writes.
    pub interrupted: Arc<Notify>,
}

impl StateMachine {
    async fn apply_up_to(&self, last: LogId) -> io::Result<()> {
        let _running = self.handle.lock_running().await?;
        let replica = self.handle.get();
        let index = entry_id(Some(&last)).index;
        let was_leading = replica.is_leading();
        match replica.try_apply(index, &*self.local_effects) {
            Err(Error::WouldBlock) => {
                let (replica, local_effects) = (replica.clone(), Arc::clone(&self.local_effects));
                blocking(move || replica.apply(index, &*local_effects)).await?;
            }
            applied => applied.map_err(io::Error::other)?,
        }
        if was_leading && !replica.is_leading() {
            self.interrupted.notify_one();
        }
        Ok(())
    }
}

pub(crate) struct SnapshotBuilder(ReplicaHandle);

impl RaftSnapshotBuilder<Types> for SnapshotBuilder {
    type SnapshotData = SnapshotData;

    async fn build_snapshot(&mut self) -> io::Result<Snapshot> {
        self.0.snapshot().await
    }
}

impl RaftStateMachine<Types> for StateMachine {
    type SnapshotData = SnapshotData;
    type SnapshotBuilder = SnapshotBuilder;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembers)> {
        let state = self
            .handle
            .read(|replica| Ok((replica.applied()?, replica.members()?)));
        let (applied, members) = state.await?;
        Ok((log_id(applied), stored_members(members)?))
    }

    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin + OptionalSend,
    {
        let (mut last, mut responders) = (None, Vec::new());
        while let Some(next) = entries.next().await {
            let (entry, responder) = next?;
            last = Some(entry.log_id);
            responders.extend(responder);
        }
        if let Some(last) = last {
            self.apply_up_to(last).await?;
        }
        for responder in responders {
            responder.send(());
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuilder {
        SnapshotBuilder(self.handle.clone())
    }

    async fn install_snapshot(&mut self, meta: &Meta, data: SnapshotData) -> io::Result<()> {
        let SnapshotData::Incoming(copy) = data else {
            return Err(io::Error::other("a snapshot that was not received"));
        };
        if let Some(last) = meta.last_log_id
            && self.handle.get().entries().contains(entry_id(Some(&last)))
        {
            // Installing would drop later entries, which this node may have acknowledged.
            return self.apply_up_to(last).await;
        }
        let _running = self.handle.lock_running().await?;
        let handle = self.handle.clone();
        blocking(move || handle.install(*copy)).await
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        let snapshot = self.handle.snapshot().await?;
        Ok(snapshot.meta.last_log_id.is_some().then_some(snapshot))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;
    use std::thread;
    use std::time::Duration;

    use bonsaidb_store::{Content, EntryId, Options, Step};
    use bonsaidb_testkit::disk::{Faults, FaultyFolder};
    use futures_util::FutureExt;

    use super::*;
    use crate::tasks::THREAD_NAME;

    fn machine(folder: &FaultyFolder) -> StateMachine {
        let options = Options::default()
            .memory_bytes(1 << 20)
            .open_databases_max(1)
            .manual_checkpoints();
        let store = Store::open(Arc::new(folder.clone()), options).unwrap();
        store.replicate("test", None).unwrap();
        StateMachine {
            handle: ReplicaHandle::open(&store, "test", |_| ()).unwrap(),
            local_effects: Arc::new(|_, _| Ok(())),
            interrupted: Arc::default(),
        }
    }

    #[tokio::test]
    async fn a_closed_file_is_reopened_outside_of_the_runtime() {
        for operation in ["apply", "state", "build", "send"] {
            let folder = FaultyFolder::new(0);
            let mut machine = machine(&folder);
            let (replica, id) = (
                machine.handle.get(),
                EntryId {
                    term: 1,
                    index: 1.into(),
                },
            );
            replica
                .entries()
                .append([(id, Step::Known(Content::Empty))])
                .unwrap();
            replica.entries().sync().unwrap();
            machine.handle.store.replicate("other", None).unwrap();
            assert_eq!(folder.open_files("data.btree"), 1);
            folder.set_faults(Faults {
                error_at_call: Some(1),
                ..Faults::default()
            });
            match operation {
                "apply" => drop(machine.apply_up_to(log_id(id).unwrap()).await),
                "state" => drop(machine.applied_state().await),
                "build" => drop(machine.get_snapshot_builder().await.build_snapshot().await),
                _ => drop(machine.get_current_snapshot().await),
            }
            let first_call = folder.failed_call().unwrap();
            assert_ne!(
                Some(&*first_call.thread),
                thread::current().name(),
                "{operation}"
            );
        }
    }

    #[test]
    fn an_installation_does_not_fail_a_snapshot_that_is_being_built() {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .max_blocking_threads(1) // The installation follows the read.
            .build()
            .unwrap();
        let [source, mut machine] = [0, 1].map(|seed| machine(&FaultyFolder::new(seed)));
        let handle = machine.handle.clone();
        let state = source.handle.get().snapshot().unwrap().state();
        let copy = SnapshotData::Incoming(Box::new(handle.receive(state).unwrap()));
        runtime.block_on(async {
            let mut builder = machine.get_snapshot_builder().await;
            let mut build = Box::pin(builder.build_snapshot());
            {
                let _delayed = sync::write(&handle.replica);
                assert!(build.as_mut().now_or_never().is_none());
            }
            machine
                .install_snapshot(&Meta::default(), copy)
                .await
                .unwrap();
            build.await.unwrap();
        });
    }

    #[test]
    fn the_only_worker_runs_other_tasks_while_a_snapshot_is_installed() {
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .thread_name(THREAD_NAME)
            .build()
            .unwrap();
        let (source, folder) = (machine(&FaultyFolder::new(0)), FaultyFolder::new(0));
        let mut machine = machine(&folder);
        let handle = machine.handle.clone();
        let copy = handle
            .receive(source.handle.get().snapshot().unwrap().state())
            .unwrap();
        let held = folder.hold_syncs();
        let install = runtime.spawn(async move {
            machine
                .install_snapshot(&Meta::default(), SnapshotData::Incoming(Box::new(copy)))
                .await
        });
        while handle.replica.try_read().is_ok() {
            assert!(!install.is_finished());
            thread::sleep(Duration::from_millis(1));
        }
        let (sender, begun) = mpsc::channel();
        for _ in 0..2 {
            let (sender, handle) = (sender.clone(), handle.clone());
            runtime.spawn(async move { sender.send(()).map(|()| handle.get()) });
            begun.recv_timeout(Duration::from_secs(20)).unwrap();
        }
        drop(held);
        runtime.block_on(install).unwrap().unwrap();
    }
}
