//! A test fixture: an in-process cluster, in which the storage under test has a chosen Raft role.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use bonsaidb::core::admin::{
    self, ADMIN_DATABASE_NAME, AuthenticationToken, PermissionGroup, User,
};
use bonsaidb::core::connection::StorageConnection;
use bonsaidb::core::schema::SerializedCollection;
use bonsaidb::local::{Database, Storage};
use bonsaidb::server::cluster::{Labels, Mode, Node, NodeId, PlacementPolicy, SelectNodes};

/// The role of the tested node for every database that a test creates.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Role {
    /// The leader of three voters.
    Leader,
    /// One of three voters: it forwards writes, and serves reads from its replica.
    Follower,
    /// The second node of two, which has a replica and no vote.
    Learner,
    /// The second node of two, which replicates only `_admin`. It forwards reads as well.
    Elsewhere,
}

pub struct Cluster {
    role: Role,
    /// The nodes, and the storage under test.
    running: OnceLock<(Vec<Node>, Storage)>,
}

/// Places each database on these nodes. The first one leads.
struct Fixed(Vec<NodeId>);

impl SelectNodes for Fixed {
    fn select_nodes(&self, _: &str, _: &BTreeMap<NodeId, Labels>) -> PlacementPolicy {
        PlacementPolicy::default().with_nodes(self.0.clone())
    }
}

impl Cluster {
    pub fn new(role: Role) -> Self {
        let running = OnceLock::new();
        Self { role, running }
    }

    /// Returns the storage under test, without databases or accounts. The first call starts the cluster: `open` opens the storage of a
    /// node, by the name of its folder.
    pub fn empty_storage(&self, open: impl Fn(&str) -> Storage) -> Storage {
        let (_, storage) = self.running.get_or_init(|| self.start(open));
        for database in storage.list_databases().unwrap() {
            if database.name != ADMIN_DATABASE_NAME {
                storage.delete_database(&database.name).unwrap();
            }
        }
        let admin = storage.admin();
        delete_all::<AuthenticationToken>(&admin);
        delete_all::<User>(&admin);
        delete_all::<admin::Role>(&admin);
        delete_all::<PermissionGroup>(&admin);
        storage.clone()
    }

    #[tokio::main(flavor = "current_thread")]
    async fn start(&self, open: impl Fn(&str) -> Storage) -> (Vec<Node>, Storage) {
        let tested = open("tested");
        let (storages, place) = match self.role {
            Role::Leader => (vec![tested.clone(), open("second"), open("third")], 0),
            Role::Follower => (vec![open("first"), tested.clone(), open("third")], 1),
            Role::Learner | Role::Elsewhere => (vec![open("first"), tested.clone()], 1),
        };
        let mut nodes = vec![
            Node::bootstrap(&storages[0], &free_address())
                .await
                .unwrap(),
        ];
        for storage in &storages[1..] {
            let (host, invitation) = (nodes[0].address(), nodes[0].invite().unwrap());
            let address = free_address();
            let node = Node::join(storage, &address, &host, &invitation);
            nodes.push(node.await.unwrap());
        }
        if nodes.len() == 3 {
            nodes[0].wait_converged().await.unwrap();
            let status = nodes[0].status().await.unwrap();
            assert_eq!((status.mode, status.voters.len()), (Mode::Quorum, 3));
            assert!(nodes[0].is_leading());
        }
        let holders = match self.role {
            Role::Elsewhere => &nodes[..1],
            _ => &nodes[..],
        };
        let holders = Fixed(holders.iter().map(Node::id).collect());
        nodes[place].set_selector(Arc::new(holders));
        (nodes, tested)
    }
}

fn delete_all<C: SerializedCollection>(admin: &Database) {
    for document in C::all(admin).query().unwrap() {
        document.delete(admin).unwrap();
    }
}

fn free_address() -> String {
    bonsaidb_testkit::ports::free_address().to_string()
}
