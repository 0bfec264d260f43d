//! The cluster under test: server processes, controlled through the public command line.

mod command;
mod link;
mod network;
mod server;
mod usage;

use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::path::Path;
use std::sync::atomic::{AtomicU32, Ordering};

use anyhow::{Context, Result};

pub use self::command::{RETRY_TIMEOUT, output, retry};
pub use self::link::Impairment;
pub use self::network::Network;
pub use self::server::{Server, client};
pub use self::usage::{Usage, cpu_time};

pub struct Cluster {
    pub servers: Vec<Server>,
    /// None if the servers use the loopback interface.
    network: Option<Network>,
}

impl Cluster {
    /// Prepares the servers. None of them runs yet.
    pub fn new(folder: &Path, nodes: u8, network: Option<Network>) -> Result<Self> {
        let server = |node| {
            let address = |port| match &network {
                Some(network) => Ok((network.host(node), port).into()),
                None => free_address(),
            };
            Ok(Server {
                folder: folder.join(format!("node-{node}")),
                address: address(5645)?,
                peer_address: address(5646)?,
                program: std::env::current_exe()?,
                release: 1,
                is_faulty: false,
                is_nice: false,
                faketime: None,
                namespace: network.as_ref().map(|network| network.namespace(node)),
                process: None,
            })
        };
        let servers = (0..usize::from(nodes)).map(server).collect::<Result<_>>()?;
        Ok(Self { servers, network })
    }

    pub fn network(&self) -> Result<&Network> {
        self.network
            .as_ref()
            .context("the servers have no namespaces")
    }

    /// All servers, beginning with this one.
    pub fn servers_from(&self, node: usize) -> impl Iterator<Item = &Server> {
        self.servers[node..].iter().chain(&self.servers[..node])
    }

    /// Starts the first server and has the others join it. A single server stays without replication.
    pub fn form(&mut self) -> Result<()> {
        let (first, others) = self.servers.split_first_mut().context("no servers")?;
        first.start()?;
        retry(|| first.http_get("/readyz"))?;
        if others.is_empty() {
            return Ok(());
        }
        retry(|| first.run(&format!("cluster init {}", first.peer_address)))?;
        for server in others {
            let invitation = first.run("cluster add")?;
            let join = invitation
                .lines()
                .find(|line| line.contains("cluster join"));
            let join = join.context("`cluster add` printed no invitation")?;
            server.run(&format!("{join} --reached-at {}", server.peer_address))?;
            server.start()?;
            retry(|| server.run("cluster status"))?;
            retry(|| server.http_get("/readyz"))?;
        }
        self.wait_until_healthy().map(drop)
    }

    /// Waits until `cluster status` succeeds on every node, and returns the leader.
    pub fn wait_until_healthy(&mut self) -> Result<usize> {
        let leader = retry(|| {
            let mut leader = None;
            for node in 0..self.servers.len() {
                if self.status_line(node)?.contains("leader") {
                    leader = Some(node);
                }
            }
            leader.context("no node leads")
        });
        self.servers.iter_mut().try_for_each(Server::check_alive)?;
        leader.context("the cluster does not become healthy")
    }

    /// The id of a node, as commands take it.
    pub fn id(&self, node: usize) -> Result<String> {
        Ok(retry(|| self.status_line(node))?.chars().take(16).collect())
    }

    /// Shuts all servers down in an orderly way.
    pub fn stop(&mut self) -> Result<()> {
        for server in &self.servers {
            server.signal("TERM")?;
        }
        self.servers.iter_mut().try_for_each(Server::wait)
    }

    fn status_line(&self, node: usize) -> Result<String> {
        let status = self.servers[node].run("cluster status")?;
        let line = status.lines().find(|line| line.contains(", this node"));
        Ok(line.context("a node does not list itself")?.to_owned())
    }
}

/// Returns a new loopback address. Its port is below the ephemeral range, so no client takes it while its server restarts.
fn free_address() -> Result<SocketAddr> {
    static TAKEN: AtomicU32 = AtomicU32::new(0);
    retry(|| {
        let offset = std::process::id() * 100 + TAKEN.fetch_add(1, Ordering::Relaxed);
        let port = u16::try_from(10_000 + offset % 20_000)?;
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        TcpListener::bind(address)?;
        UdpSocket::bind(address)?;
        Ok(address)
    })
}
