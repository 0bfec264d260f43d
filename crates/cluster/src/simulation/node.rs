//! One machine in the Raft simulation tests: a fault-injecting disk that survives crashes, and the storage engine and
//! Raft groups that run on it.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use bonsaidb_store::{Options, Replica, Store};
use bonsaidb_testkit::disk::{Faults, FaultyFolder};

use super::history::{self, History, Write};
use super::network::{Network, SimulatedTransport};
use super::runtime::{log_syncer, number, sync_time};
use crate::group::retention::Retention;
use crate::group::{Group, GroupContext};
use crate::raft::{Members, encode_members};
use crate::{Member, NodeId};

/// The databases, by the numbers of their groups. Writers use the first.
pub(super) const DATABASES: [&str; 2] = ["busy", "idle"];
pub(super) const INITIAL_NODES: RangeInclusive<NodeId> = 1..=3;
/// The most pending transactions on a node. They must fit into half a memtable, or `submit` would block the only
/// thread.
const WAITING_MAX: usize = 8;
const MEMTABLE_BYTES: usize = 24_000;

/// Small, so that followers soon need snapshots.
const RETENTION: Retention = Retention {
    spare_bytes: 500,
    unresponsive_bytes: 1_000,
    responsive_bytes: 1 << 20,
    ack_timeout: Duration::from_millis(500),
};

/// The disk that each initial node begins with.
static FOUNDED: LazyLock<FaultyFolder> = LazyLock::new(|| {
    let folder = FaultyFolder::new(0);
    let store = open(&folder);
    let nodes = INITIAL_NODES
        .map(|id| (id, Member::default()))
        .collect::<BTreeMap<_, _>>();
    let members =
        encode_members(&Members::new(vec![INITIAL_NODES.collect()], nodes).unwrap()).unwrap();
    for name in DATABASES {
        let database = store.database(name).unwrap();
        database
            .transact(|plan| history::transact(plan, 0))
            .unwrap();
        store.replicate(name, Some(&members)).unwrap();
    }
    store.close().unwrap();
    folder
});

fn open(folder: &FaultyFolder) -> Store {
    let options = Options::default()
        .memory_bytes(1 << 20)
        .manual_checkpoints();
    let options = options
        .memtable_bytes_max(MEMTABLE_BYTES)
        .log_segment_bytes(2_048);
    Store::open(Arc::new(folder.clone()), options).expect("5: the store opens")
}

pub(super) struct Node {
    pub id: NodeId,
    pub folder: FaultyFolder,
    /// The number of databases that it runs. This and the next two fields take effect at its start.
    pub databases: usize,
    pub sync_time: Duration,
    pub first_term: u64,
    pub up: Option<Up>,
}

pub(super) struct Up {
    pub shared: GroupContext<SimulatedTransport>,
    pub groups: Vec<Arc<Group>>,
    pub waiting: Vec<Write>,
    had_disk_fault: bool,
    /// Whether it has transferred its leadership, after which the group of a sole voter restarts.
    pub has_transferred_leadership: bool,
}

impl Node {
    pub fn initial(id: NodeId) -> Self {
        Self {
            folder: FOUNDED.crash_image(0),
            ..Self::empty(id)
        }
    }

    pub fn empty(id: NodeId) -> Self {
        Self {
            id,
            folder: FaultyFolder::new(0),
            databases: 1,
            sync_time: sync_time(),
            first_term: 0,
            up: None,
        }
    }

    pub async fn start(&mut self, network: &Network) {
        if self.up.is_some() {
            return;
        }
        let shared = GroupContext {
            node: self.id,
            store: open(&self.folder),
            mesh: Arc::new(SimulatedTransport(network.clone(), self.id)),
            writer: log_syncer(self.sync_time),
            local_effects: Arc::new(history::local_effects),
            throttle: Arc::default(),
            leader_changes: Arc::default(),
            rounds: Arc::default(),
            timing: Arc::default(),
        };
        let mut groups = Vec::new();
        for (id, name) in DATABASES.iter().enumerate().take(self.databases) {
            shared
                .store
                .replicate(name, None)
                .expect("5: the database opens");
            groups.push(
                start_group(&shared, id, self.first_term)
                    .await
                    .expect("5: the group starts"),
            );
        }
        self.up = Some(Up {
            shared,
            groups,
            waiting: Vec::new(),
            had_disk_fault: false,
            has_transferred_leadership: false,
        });
    }

    /// Turns the power off.
    pub async fn crash(&mut self, history: &mut History) {
        if self.up.is_some() {
            self.folder.power_off();
            self.stop(history).await;
        }
    }

    /// Stops the groups and closes the store.
    pub async fn stop(&mut self, history: &mut History) {
        let Some(mut up) = self.up.take() else {
            return;
        };
        for group in &up.groups {
            group.stop().await;
        }
        up.collect(history);
        assert!(
            up.waiting.is_empty(),
            "4: a writer waits for a stopped group"
        );
        let _ = up.shared.store.close();
        self.folder = self.folder.restart(number());
    }

    pub fn set_faults(&mut self, faults: Faults) {
        if let Some(up) = &mut self.up {
            up.had_disk_fault = true;
            self.folder.set_faults(faults);
        }
    }

    pub fn group(&self) -> Option<&Arc<Group>> {
        self.up.as_ref()?.groups.first()
    }

    pub fn is_leading(&self) -> bool {
        self.group().is_some_and(|group| group.is_leading())
    }

    pub fn store(&self) -> &Store {
        &self.up.as_ref().expect("it runs").shared.store
    }

    pub fn replica(&self) -> Replica {
        self.store().replica(DATABASES[0]).unwrap()
    }

    /// Submits a transaction, if this node admits any.
    pub fn write(&mut self, history: &mut History) {
        if self.is_leading()
            && let Some(up) = &mut self.up
            && up.waiting.len() < WAITING_MAX
        {
            let database = up.shared.store.database(DATABASES[0]).unwrap();
            up.waiting.extend(history.submit(&database));
        }
    }

    /// Runs the background work of a node: restarts of failed groups, checkpoints and log purges.
    pub async fn maintain(&mut self) {
        let Some(up) = &mut self.up else {
            return;
        };
        for (id, group) in up.groups.iter_mut().enumerate() {
            if group.is_terminated() {
                assert!(
                    up.had_disk_fault
                        || (up.has_transferred_leadership && group.members().1.len() == 1),
                    "5: a group of node {} has failed",
                    self.id
                );
                group.stop().await;
                if let Ok(started) = start_group(&up.shared, id, self.first_term).await {
                    *group = started;
                }
            }
            let database = up.shared.store.database(DATABASES[id]);
            let written = database.and_then(|database| database.checkpoint_if_due());
            assert!(written.is_ok() || up.had_disk_fault, "5: {written:?}");
            let group = Arc::clone(group);
            tokio::spawn(async move { group.retain(RETENTION).await });
        }
    }
}

impl Up {
    /// Collects the results of completed writes.
    pub fn collect(&mut self, history: &mut History) {
        for write in self
            .waiting
            .extract_if(.., |(_, pending)| pending.is_ready())
        {
            history.record(write);
        }
    }

    /// Checks what readers see.
    pub fn observe(&self, history: &mut History) {
        let store = &self.shared.store;
        let database = store.database(DATABASES[0]);
        let read =
            database.and_then(|database| history.observe(&database, &store.replica(DATABASES[0])?));
        assert!(read.is_ok() || self.had_disk_fault, "5: {read:?}");
    }
}

async fn start_group(
    shared: &GroupContext<SimulatedTransport>,
    id: usize,
    first_term: u64,
) -> std::io::Result<Arc<Group>> {
    let floor = bonsaidb_store::EntryId {
        term: first_term,
        index: 0.into(),
    };
    let group = Arc::new(Group::start(shared, id as u64, DATABASES[id], floor, true).await?);
    group.touch();
    let mut links = shared.mesh.0.links();
    links
        .groups
        .insert((shared.node, id as u64), Arc::downgrade(&group));
    Ok(group)
}
