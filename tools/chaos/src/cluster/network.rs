//! Network partitions for fault tests: a Linux network namespace per node, on one bridge. A partition drops packets
//! between nodes; clients always reach every node.

use std::net::Ipv4Addr;
use std::process::{self, Command};

use anyhow::Result;

use super::command::output;

/// The namespaces and the bridge. Dropping it removes them.
pub struct Network {
    nodes: u8,
    bridge: String,
    subnet: u8,
}

impl Network {
    /// Needs root, `ip` and `nft`.
    pub fn create(nodes: u8) -> Result<Self> {
        let network = Self {
            nodes,
            bridge: format!("chaos{}", process::id()),
            subnet: process::id().to_le_bytes()[0],
        };
        let (bridge, clients) = (&network.bridge, network.host(100));
        // Without a fixed hardware address, the bridge changes its own as ports are added.
        ip(&format!(
            "link add {bridge} address 02:00:00:00:00:01 up type bridge"
        ))?;
        ip(&format!("address add {clients}/24 dev {bridge}"))?;
        for node in 0..usize::from(nodes) {
            let (name, host) = (network.namespace(node), network.host(node));
            ip(&format!("netns add {name}"))?;
            ip(&format!(
                "link add {name} type veth peer name eth0 netns {name}"
            ))?;
            ip(&format!("link set {name} master {bridge} up"))?;
            ip(&format!("-n {name} address add {host}/24 dev eth0"))?;
            ip(&format!("-n {name} link set eth0 up"))?;
            ip(&format!("-n {name} link set lo up"))?;
            network.nft(node, "add table ip chaos")?;
            let hook = "{ type filter hook input priority 0 ; }";
            network.nft(node, &format!("add chain ip chaos cuts {hook}"))?;
        }
        Ok(network)
    }

    pub fn namespace(&self, node: usize) -> String {
        format!("{}-{node}", self.bridge)
    }

    /// The address of a node, in the range that RFC 2544 reserves for tests.
    pub fn host(&self, node: usize) -> Ipv4Addr {
        let host = u8::try_from(node + 10).expect("there are few nodes");
        Ipv4Addr::new(198, 19, self.subnet, host)
    }

    /// Drops packets in one direction. The receiver drops them, so the sender gets no error.
    pub fn partition(&self, from: usize, to: usize) -> Result<()> {
        let from = self.host(from);
        self.nft(to, &format!("add rule ip chaos cuts ip saddr {from} drop"))
    }

    pub fn heal(&self) -> Result<()> {
        (0..self.nodes).try_for_each(|node| self.nft(node.into(), "flush chain ip chaos cuts"))
    }

    fn nft(&self, node: usize, rule: &str) -> Result<()> {
        ip(&format!("netns exec {} nft {rule}", self.namespace(node)))
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        // Some are missing if `create` failed.
        for node in 0..self.nodes {
            let name = self.namespace(node.into());
            let _ = ip(&format!("link delete {name}"));
            let _ = ip(&format!("netns delete {name}"));
        }
        let _ = ip(&format!("link delete {}", self.bridge));
    }
}

fn ip(arguments: &str) -> Result<()> {
    output(Command::new("ip").args(arguments.split(' '))).map(drop)
}
