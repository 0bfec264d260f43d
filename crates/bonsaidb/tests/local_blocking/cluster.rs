//! A cluster in one process, in which the storage under test has a given role.

use std::collections::BTreeMap;
use std::net::UdpSocket;
use std::sync::{Arc, OnceLock};

use bonsaidb::local::Storage;
use bonsaidb::server::cluster::{Labels, Mode, Node, NodeId, SelectNodes, Wish};

/// The role of the tested node for every database that a test creates.
#[derive(Clone, Copy, PartialEq)]
pub enum Role {
    /// The leader of three voters.
    Leader,
    /// One of three voters: its writes are forwarded, and its reads are answered from its replica.
    Follower,
    /// The second node of two, which has a replica and no vote.
    Learner,
    /// The second node of two, which has no replica but of `_admin`: its reads are forwarded as well.
    Elsewhere,
}

pub struct Cluster {
    role: Role,
    nodes: OnceLock<Vec<Node>>,
}

/// Places each database on these nodes. The first one leads.
struct Fixed(Vec<NodeId>);

impl SelectNodes for Fixed {
    fn select_nodes(&self, _: &str, _: &BTreeMap<NodeId, Labels>) -> Wish {
        Wish::default().with_nodes(self.0.clone())
    }
}

impl Cluster {
    pub fn new(role: Role) -> Self {
        let nodes = OnceLock::new();
        Self { role, nodes }
    }

    /// Makes `tested` a node. `open` opens the storage of another node, by the name of its folder.
    #[tokio::main(flavor = "current_thread")]
    pub async fn start(&self, tested: &Storage, open: impl Fn(&str) -> Storage) {
        let (storages, place) = match self.role {
            Role::Leader => (vec![tested.clone(), open("second"), open("third")], 0),
            Role::Follower => (vec![open("first"), tested.clone(), open("third")], 1),
            Role::Learner | Role::Elsewhere => (vec![open("first"), tested.clone()], 1),
        };
        let mut nodes = vec![Node::found(&storages[0], &free_address()).await.unwrap()];
        for storage in &storages[1..] {
            let (host, invitation) = (nodes[0].address(), nodes[0].invite().unwrap());
            let address = free_address();
            let node = Node::join(storage, &address, &host, &invitation);
            nodes.push(node.await.unwrap());
        }
        if nodes.len() == 3 {
            nodes[0].settle().await.unwrap();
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
        self.nodes.set(nodes).unwrap();
    }
}

fn free_address() -> String {
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    socket.local_addr().unwrap().to_string()
}
