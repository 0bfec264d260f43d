//! Three nodes in one process that replicate a database, over real connections.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, UdpSocket};
use std::sync::{Arc, RwLock};
use std::time::{Duration, Instant};

use bonsaidb_store::{Database, Direction, DiskFolder, Error, Options, Read, Scope, Store};
use openraft::Membership;
use tempfile::TempDir;
use tokio::runtime::Runtime;

use super::*;
use crate::mesh::Identity;
use crate::raft::encode_members;

const GROUP: u64 = 7;
const NAME: &str = "test";

struct Node {
    folder: TempDir,
    identity: Identity,
    member: Member,
    up: Option<Up>,
}

struct Up {
    store: Store,
    mesh: Arc<Mesh>,
    group: Arc<RwLock<Option<Arc<Group>>>>,
}

impl Node {
    fn new() -> Self {
        let identity = Identity::make().unwrap();
        let port = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let member = Member {
            address: port.local_addr().unwrap().to_string(),
            certificate: identity.certificate(),
        };
        Self {
            folder: tempfile::tempdir().unwrap(),
            identity,
            member,
            up: None,
        }
    }

    fn id(&self) -> NodeId {
        self.identity.node_id()
    }

    fn start(&mut self, runtime: &Runtime, members: &BTreeMap<NodeId, Member>, founders: bool) {
        let folder = DiskFolder::new(self.folder.path());
        let store = Store::open(Arc::new(folder), Options::default()).unwrap();
        let founders = founders.then(|| {
            let me = BTreeMap::from([(self.id(), self.member.clone())]);
            let founders = Membership::new(vec![BTreeSet::from([self.id()])], me).unwrap();
            encode_members(&founders).unwrap()
        });
        store.replicate(NAME, founders.as_deref()).unwrap();
        let group = Arc::new(RwLock::new(None::<Arc<Group>>));
        runtime.block_on(async {
            let address = self.member.address.parse().unwrap();
            let mesh = Arc::new(Mesh::listen(&self.identity, address).unwrap());
            mesh.set_members(members.clone());
            let answering = Arc::clone(&group);
            tokio::spawn(Arc::clone(&mesh).serve(move |_, purpose, stream| {
                let group = answering.read().unwrap().clone();
                if let Some(group) = group {
                    tokio::spawn(async move { group.answer(purpose, stream).await });
                }
            }));
            let shared = Shared {
                node: self.id(),
                store: store.clone(),
                mesh: Arc::clone(&mesh),
                writer: Writer::start().unwrap(),
                own: Arc::new(|_, _| Ok(())),
            };
            let started = Group::start(&shared, GROUP, NAME, 0).await.unwrap();
            *group.write().unwrap() = Some(Arc::new(started));
            self.up = Some(Up { store, mesh, group });
        });
    }

    fn group(&self) -> Option<Arc<Group>> {
        self.up.as_ref()?.group.read().unwrap().clone()
    }

    fn database(&self) -> Option<Database> {
        self.up.as_ref()?.store.database(NAME).ok()
    }

    fn stop(&mut self, runtime: &Runtime) {
        let Some(up) = self.up.take() else {
            return;
        };
        up.mesh.close();
        let group = up.group.write().unwrap().take().unwrap();
        runtime.block_on(async {
            group.stop().await;
            up.mesh.wait_closed().await;
        });
        up.store.close().unwrap();
    }
}

struct Cluster {
    runtime: Runtime,
    nodes: Vec<Node>,
    members: BTreeMap<NodeId, Member>,
}

impl Cluster {
    /// Founds a cluster on a node that has something already, and lets the others join.
    fn new() -> Self {
        let runtime = Runtime::new().unwrap();
        let mut nodes = [(); 3]
            .map(|()| Node::new())
            .into_iter()
            .collect::<Vec<_>>();
        let members = nodes.iter().map(|node| (node.id(), node.member.clone()));
        let members = members.collect::<BTreeMap<_, _>>();
        {
            let folder = DiskFolder::new(nodes[0].folder.path());
            let store = Store::open(Arc::new(folder), Options::default()).unwrap();
            write(&store.database(NAME).unwrap(), 0).unwrap();
            store.close().unwrap();
        }
        for (number, node) in nodes.iter_mut().enumerate() {
            node.start(&runtime, &members, number == 0);
        }
        let cluster = Self {
            runtime,
            nodes,
            members,
        };
        let founder = cluster.leader();
        assert_eq!(founder, 0);
        let group = cluster.nodes[founder].group().unwrap();
        let voters = cluster.members.keys().copied().collect();
        let joined = group.set_members(cluster.members.clone(), voters);
        cluster.runtime.block_on(joined).unwrap();
        cluster
    }

    fn leader(&self) -> usize {
        let begin = Instant::now();
        loop {
            let leads = |node: &Node| node.group().is_some_and(|group| group.is_leading());
            if let Some(leader) = self.nodes.iter().position(leads) {
                return leader;
            }
            assert!(begin.elapsed() < Duration::from_secs(60), "no node leads");
            std::thread::sleep(Duration::from_millis(2));
        }
    }

    /// Writes where it can be done, as a client does.
    fn write(&self, number: u64) {
        loop {
            match write(&self.nodes[self.leader()].database().unwrap(), number) {
                Ok(()) => return,
                Err(Error::NotLeading { .. }) => {}
                Err(error) => panic!("{error}"),
            }
        }
    }

    /// Waits until all nodes that run have the same.
    fn settle(&self) -> BTreeSet<u64> {
        let begin = Instant::now();
        loop {
            let databases = self.nodes.iter().filter_map(Node::database);
            let all = databases.map(|database| numbers(&database));
            let all = all.collect::<Vec<_>>();
            if all.windows(2).all(|pair| pair[0] == pair[1]) {
                return all[0].clone();
            }
            assert!(begin.elapsed() < Duration::from_secs(60), "{all:?}");
            std::thread::sleep(Duration::from_millis(5));
        }
    }
}

fn write(database: &Database, number: u64) -> Result<(), Error> {
    database.transact(|plan| {
        let numbers = plan.table("numbers", Scope::Replicated)?;
        let count = plan.table("count", Scope::Replicated)?;
        let value = plan.get_guarded(count, b"")?;
        let value = value.map_or(0, |value| u64::from_be_bytes((&*value).try_into().unwrap()));
        plan.put(count, Vec::new(), (value + 1).to_be_bytes().to_vec());
        plan.put(numbers, number.to_be_bytes().to_vec(), Vec::new());
        Ok::<_, Error>(())
    })?;
    Ok(())
}

fn numbers(database: &Database) -> BTreeSet<u64> {
    let Ok(snapshot) = database.snapshot() else {
        return BTreeSet::new(); // A copy takes its place.
    };
    let Some(table) = snapshot.find_table("numbers", Scope::Replicated) else {
        return BTreeSet::new();
    };
    let all = (std::ops::Bound::Unbounded, std::ops::Bound::Unbounded);
    let rows = snapshot.range(table, all, Direction::Ascending).unwrap();
    let keys = rows.map(|row| row.unwrap().0);
    keys.map(|key| u64::from_be_bytes((&*key).try_into().unwrap()))
        .collect()
}

#[test]
fn what_was_there_and_what_is_written_comes_to_all_nodes() {
    let cluster = Cluster::new();
    for number in 1..100 {
        cluster.write(number);
    }
    assert_eq!(cluster.settle(), (0..100).collect());
}

#[test]
fn writes_go_on_when_the_leader_is_gone_and_none_is_lost() {
    let mut cluster = Cluster::new();
    let mut next = 1;
    for _ in 0..4 {
        for _ in 0..50 {
            cluster.write(next);
            next += 1;
        }
        let leader = cluster.leader();
        cluster.nodes[leader].stop(&cluster.runtime);
        for _ in 0..50 {
            cluster.write(next);
            next += 1;
        }
        cluster.nodes[leader].start(&cluster.runtime, &cluster.members, false);
    }
    assert_eq!(cluster.settle(), (0..next).collect());
}
