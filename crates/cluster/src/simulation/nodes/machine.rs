//! One simulated machine: a failing disk that survives crashes, and the process that runs a node on it.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::internal::StorageFiles;
use bonsaidb_local::{AsyncStorage, Storage};
use bonsaidb_store::Replica;
use bonsaidb_testkit::disk::{Faults, FaultyFolder};
use futures_util::FutureExt;
use tokio::task::JoinHandle;

use super::network::Network;
use super::process::Process;
use super::sockets::{HOST, address};
use super::workload::{self, Ledger};
use crate::simulation::runtime::{HOLDS_SYNCS, number, spawn_blocking, try_join};
use crate::{Error, Invitation, Node, NodeId, Result, Status, lock};

/// The command that starts a process.
pub(super) enum Start {
    Bootstrap,
    Join(usize, Invitation),
    Open,
}

pub(super) struct Machine {
    host: usize,
    network: Arc<Mutex<Network>>,
    pub folder: FaultyFolder,
    /// Known once its node has started.
    pub id: Option<NodeId>,
    /// Whether it was removed, or has failed to join. It stays off.
    pub is_retired: bool,
    /// Whether the disk has failed since the process started, which explains errors.
    pub had_disk_fault: bool,
    holds_syncs: Arc<AtomicBool>,
    process: Option<Process>,
    starting: Option<JoinHandle<Result<Option<Node>>>>,
    storage: Arc<OnceLock<Storage>>,
    node: Option<Arc<Node>>,
}

impl Machine {
    pub fn new(host: usize, network: &Arc<Mutex<Network>>) -> Self {
        Self {
            host,
            network: Arc::clone(network),
            folder: FaultyFolder::new(0),
            id: None,
            is_retired: false,
            had_disk_fault: false,
            holds_syncs: Arc::default(),
            process: None,
            starting: None,
            storage: Arc::default(),
            node: None,
        }
    }

    /// Starts the process, unless it runs.
    pub fn start(&mut self, start: Start) {
        if self.process.is_some() || self.is_retired {
            return;
        }
        lock(&self.network).silent.remove(&self.host);
        let process = Process::start(self.host, lock(&self.network).now);
        let started = start_node(
            self.host,
            self.folder.clone(),
            Arc::clone(&self.storage),
            start,
        );
        let started = HOLDS_SYNCS.scope(Arc::clone(&self.holds_syncs), started);
        self.starting =
            Some(process.spawn(HOST.scope((Arc::clone(&self.network), self.host), started)));
        (self.process, self.had_disk_fault) = (Some(process), false);
    }

    pub fn run_for(&mut self, time: Duration) {
        let Some(process) = &mut self.process else {
            return;
        };
        process.run_for(time);
        if self.folder.is_off() {
            return self.power_off();
        }
        if self
            .ask(|node| node.removed().now_or_never())
            .flatten()
            .is_some()
        {
            return self.retire();
        }
        let Some(started) = self.starting.as_mut().and_then(try_join) else {
            return;
        };
        self.starting = None;
        match started.unwrap() {
            Ok(Some(node)) => (self.id, self.node) = (Some(node.id()), Some(node.into())),
            Ok(None) if self.id.is_some() => {
                panic!("5: machine {} has lost its node file", self.host)
            }
            Ok(None) | Err(Error::Removed) => self.retire(),
            Err(error) => {
                // A join fails without a leader.
                assert!(
                    self.had_disk_fault || self.id.is_none(),
                    "5: machine {} does not start: {error}",
                    self.host
                );
                tracing::info!(self.host, %error, "the start has failed");
                self.kill();
            }
        }
    }

    /// Kills the process. The kernel closes its connections, and keeps its unsynced writes.
    pub fn kill(&mut self) {
        self.end_process(self.folder.fork());
    }

    pub fn power_off(&mut self) {
        lock(&self.network).silent.insert(self.host);
        self.end_process(self.folder.restart(number()));
    }

    pub fn retire(&mut self) {
        self.is_retired = true;
        self.kill();
    }

    fn end_process(&mut self, next_folder: FaultyFolder) {
        // Destructors reach neither the disk nor the network.
        std::mem::replace(&mut self.folder, next_folder).power_off();
        lock(&self.network).reset(self.host);
        (self.process, self.starting, self.node) = (None, None, None);
        if let Some(storage) = std::mem::take(&mut self.storage).get() {
            let _ = storage.clone().close();
        }
    }

    pub fn stall(&mut self, time: Duration) {
        if let Some(process) = &mut self.process {
            process.stall += time;
        }
    }

    /// Lets the syncs of its Raft logs hang, or continue.
    pub fn hold_syncs(&self, is_held: bool) {
        self.holds_syncs.store(is_held, Ordering::Relaxed);
    }

    pub fn set_faults(&mut self, faults: Faults) {
        if self.process.is_some() {
            self.had_disk_fault = true;
            self.folder.set_faults(faults);
        }
    }

    /// Whether its node has started.
    pub fn is_up(&self) -> bool {
        self.node.is_some()
    }

    /// Calls a method of the node that does not wait.
    pub fn ask<T>(&self, question: impl FnOnce(&Node) -> T) -> Option<T> {
        let node = self.node.as_ref()?;
        Some(self.process.as_ref()?.enter(|| question(node)))
    }

    pub fn status(&self) -> Option<Status> {
        self.ask(Node::last_status)
    }

    /// Runs a task of an application on this machine, if it is up.
    pub fn spawn<F>(
        &self,
        task: impl FnOnce(Arc<Node>, AsyncStorage) -> F,
    ) -> Option<JoinHandle<F::Output>>
    where
        F: Future<Output: Send> + Send + 'static,
    {
        let (process, node, storage) = (
            self.process.as_ref()?,
            self.node.clone()?,
            self.storage.get()?,
        );
        Some(process.spawn(task(node, process.enter(|| storage.to_async()))))
    }

    /// Whether it admits writes to a database.
    pub fn leads(&self, database: &str) -> bool {
        matches!(self.replica(database), Ok(Some(replica)) if replica.is_leading())
    }

    /// Returns the replica of a database, unless it is empty. Fails while the machine cannot tell.
    pub fn replica(&self, database: &str) -> Result<Option<Replica>> {
        let store = StorageFiles(self.storage.get().ok_or(Error::Stopped)?).store();
        let replica = self.ask(|_| {
            if !(store.database_exists(database)? && store.database(database)?.is_replicated()) {
                return Ok(None);
            }
            Ok(Some(store.replica(database)?)
                .filter(|replica| replica.entries().last().index.as_u64() > 0))
        });
        replica.ok_or(Error::Stopped)?
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        self.end_process(FaultyFolder::new(0));
    }
}

async fn start_node(
    host: usize,
    folder: FaultyFolder,
    slot: Arc<OnceLock<Storage>>,
    start: Start,
) -> Result<Option<Node>> {
    // Small limits, so that checkpoints and snapshots happen.
    let mut configuration = StorageConfiguration::new("simulated")
        .unique_id(host as u64)
        .with_schema::<Ledger>()?
        .on_folder(Arc::new(folder))
        .memtable_bytes(128 << 10)
        .log_segment_bytes(8 << 10);
    configuration.workers.parallelization = 1;
    let is_first = matches!(start, Start::Bootstrap);
    let opened = spawn_blocking(move || {
        let storage = Storage::open(configuration)?;
        if is_first {
            workload::create_users(&storage).unwrap();
        }
        Ok::<_, Error>(slot.get_or_init(|| storage).clone())
    });
    let (storage, own) = (opened.await??, address(host).to_string());
    match start {
        Start::Bootstrap => Node::bootstrap(&storage, &own).await.map(Some),
        Start::Join(peer, invitation) => {
            Node::join(&storage, &own, &address(peer).to_string(), &invitation)
                .await
                .map(Some)
        }
        Start::Open => Node::open(&storage).await,
    }
}
