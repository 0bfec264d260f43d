//! A running system under measurement. `BonsaiDb` and etcd get the same processes, network and operations.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use tokio::runtime::Runtime;

use super::bonsai::{self, Blobs};
use super::etcd;
use super::etcd_client::EtcdClient;
use super::measure::Client;
use super::scenario::with_servers;
use crate::cluster::{Cluster, Network, RETRY_TIMEOUT, Server, client, retry};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, clap::ValueEnum)]
pub enum System {
    /// One node, without a cluster
    Single,
    /// Three voters
    Quorum,
    /// One leader with two replicas
    Leader,
    /// Three members of etcd
    Etcd,
}

impl System {
    pub fn title(self) -> &'static str {
        match self {
            Self::Single => "one node",
            Self::Quorum => "quorum",
            Self::Leader => "one leader",
            Self::Etcd => "etcd",
        }
    }

    pub fn nodes(self) -> u8 {
        if self == Self::Single { 1 } else { 3 }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Environment {
    Loopback,
    /// The loopback interface, with the servers at `nice 19`.
    Nice,
    /// The emulated network, at first without faults.
    Namespaces,
}

/// The options of every comparison with etcd.
#[derive(clap::Args)]
pub struct Setup {
    /// The program of etcd
    #[arg(long, default_value = "etcd", global = true)]
    etcd: PathBuf,
    /// A folder on the disk to use
    #[arg(long, default_value_os_t = std::env::temp_dir(), global = true)]
    pub folder: PathBuf,
}

impl Setup {
    pub fn print_version(&self, systems: &[System]) -> Result<()> {
        if systems.contains(&System::Etcd) {
            let version = etcd::version(&self.etcd);
            println!(
                "{}.",
                version.context("install etcd, or leave it out of --systems")?
            );
        }
        Ok(())
    }

    /// Starts a system with new processes and one empty database, and measures it.
    pub fn deploy(
        &self,
        system: System,
        environment: Environment,
        runtime: &Runtime,
        measure: impl FnOnce(&mut Deployment) -> Result<()>,
    ) -> Result<()> {
        let network =
            (environment == Environment::Namespaces).then(|| Network::create(system.nodes()));
        with_servers(
            &self.folder,
            system.nodes(),
            network.transpose()?,
            |cluster| {
                for server in &mut cluster.servers {
                    server.is_nice = environment == Environment::Nice;
                }
                let mut deployment = Deployment {
                    system,
                    cluster,
                    runtime,
                };
                deployment.form(&self.etcd)?;
                deployment.leader()?;
                measure(&mut deployment)
            },
        )
    }
}

pub struct Deployment<'a> {
    pub system: System,
    pub cluster: &'a mut Cluster,
    pub runtime: &'a Runtime,
}

impl Deployment<'_> {
    fn form(&mut self, etcd: &Path) -> Result<()> {
        if self.system == System::Etcd {
            return (0..self.cluster.servers.len())
                .try_for_each(|node| etcd::start(etcd, &mut self.cluster.servers, node));
        }
        self.cluster.form()?;
        if self.system == System::Leader {
            self.cluster.servers[0].run("cluster mode leader --force")?;
        }
        self.create_databases(1)
    }

    pub fn create_databases(&self, count: usize) -> Result<()> {
        self.runtime
            .block_on(bonsai::create_databases(&self.cluster.servers[0], count))
    }

    /// Waits until the system is healthy and one node leads all databases. Returns that node.
    pub fn leader(&self) -> Result<usize> {
        let servers = &self.cluster.servers;
        retry(|| match self.system {
            System::Single => Ok(0),
            System::Etcd => etcd::leader(servers),
            _ => self.runtime.block_on(bonsai::leader(servers)),
        })
    }

    /// Waits until the system is healthy, and returns a counter of the elections in all its groups.
    pub fn elections(&self) -> Result<u64> {
        let (servers, leader) = (&self.cluster.servers, self.leader()?);
        match self.system {
            System::Single => Ok(0),
            System::Etcd => etcd::elections(servers),
            _ => self.runtime.block_on(bonsai::elections(&servers[leader])),
        }
    }

    /// A client with a connection of its own, which knows only this node.
    pub fn connect(&self, node: usize, database: usize) -> Result<Connection> {
        self.connect_to([&self.cluster.servers[node]], "ws", database)
    }

    /// A client that knows these servers. That of etcd always speaks gRPC, and has one database.
    pub fn connect_to<'a>(
        &self,
        servers: impl IntoIterator<Item = &'a Server>,
        scheme: &str,
        database: usize,
    ) -> Result<Connection> {
        self.runtime.block_on(async {
            if self.system == System::Etcd {
                return Ok(Connection::Etcd(EtcdClient::connect(servers).await?));
            }
            let client = client(servers, scheme, RETRY_TIMEOUT)?;
            Ok(Connection::Bonsai(bonsai::open(client, database).await?))
        })
    }

    /// Clients that are spread evenly over the nodes.
    pub fn connect_many(&self, clients: usize) -> Result<Vec<Connection>> {
        let nodes = (0..self.cluster.servers.len()).cycle();
        nodes
            .take(clients)
            .map(|node| self.connect(node, 0))
            .collect()
    }

    pub fn process_ids(&self) -> Result<Vec<u32>> {
        self.cluster
            .servers
            .iter()
            .map(Server::process_id)
            .collect()
    }
}

/// A client of either system. Its clones share its connection.
#[derive(Clone)]
pub enum Connection {
    Bonsai(Blobs),
    Etcd(EtcdClient),
}

impl Client for Connection {
    async fn insert(&mut self, value: Vec<u8>) -> Result<u64> {
        match self {
            Self::Bonsai(client) => client.insert(value).await,
            Self::Etcd(client) => client.insert(value).await,
        }
    }

    async fn read(&mut self, key: u64) -> Result<()> {
        match self {
            Self::Bonsai(client) => client.read(key).await,
            Self::Etcd(client) => client.read(key).await,
        }
    }
}
