//! The emulated network: a Linux network namespace per node. Packets between nodes pass through TUN devices and a
//! [`Link`] in this process, so the kernel needs no netem. Clients reach every node over a bridge, without faults.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::net::Ipv4Addr;
use std::process::{self, Command};
use std::sync::Arc;

use anyhow::{Context, Result};
use tun_rs::{DeviceBuilder, SyncDevice};

use super::command::output;
use super::link::{Impairment, Link, QUEUE_PACKETS, spawn_real_time};

const MTU: usize = 1500;

/// The namespaces, the bridge and the links. Dropping it removes them.
pub struct Network {
    nodes: u8,
    bridge: String,
    subnet: u8,
    /// By sender and receiver.
    links: BTreeMap<(usize, usize), Arc<Link>>,
}

impl Network {
    /// Needs root, `ip` and `/dev/net/tun`.
    pub fn create(nodes: u8) -> Result<Self> {
        let mut network = Self {
            nodes,
            bridge: format!("chaos{}", process::id()),
            subnet: free_subnet()?,
            links: BTreeMap::new(),
        };
        let (bridge, clients) = (&network.bridge, network.host(100));
        // Without a fixed hardware address, the bridge changes its own as ports are added.
        ip(&format!(
            "link add {bridge} address 02:00:00:00:00:01 up type bridge"
        ))?;
        ip(&format!("address add {clients}/24 dev {bridge}"))?;
        let devices = (0..nodes).map(|node| network.add_node(node.into()).map(Arc::new));
        let devices = devices.collect::<Result<Vec<_>>>()?;
        for node in 0..devices.len() {
            network.add_links(node, &devices)?;
        }
        Ok(network)
    }

    /// Creates the namespace of a node, and returns its TUN device.
    fn add_node(&self, node: usize) -> Result<SyncDevice> {
        let (name, host, bridge) = (self.namespace(node), self.host(node), &self.bridge);
        let device = DeviceBuilder::new().name(format!("{name}t")).build_sync();
        let device = device.context("cannot create a TUN device")?;
        for command in [
            format!("netns add {name}"),
            format!("link add {name} type veth peer name eth0 netns {name}"),
            format!("link set {name} master {bridge} up"),
            format!("link set {name}t netns {name}"),
            format!("-n {name} address add {host}/24 dev eth0"),
            format!("-n {name} address add {host}/32 dev {name}t"),
            format!("-n {name} link set {name}t mtu {MTU} txqueuelen {QUEUE_PACKETS} up"),
            format!("-n {name} link set eth0 up"),
            format!("-n {name} link set lo up"),
        ] {
            ip(&command)?;
        }
        Ok(device)
    }

    /// Routes the packets of a node to each of the others through a link.
    fn add_links(&mut self, from: usize, devices: &[Arc<SyncDevice>]) -> Result<()> {
        let (name, mut routes) = (self.namespace(from), BTreeMap::new());
        for (to, device) in devices.iter().enumerate().filter(|(to, _)| *to != from) {
            let (host, device) = (self.host(to), Arc::clone(device));
            ip(&format!("-n {name} route add {host} dev {name}t"))?;
            let link = Arc::new(Link::new(move |packet| drop(device.send(packet))));
            routes.insert(host, Arc::clone(&link));
            self.links.insert((from, to), link);
        }
        let device = Arc::clone(&devices[from]);
        spawn_real_time(move || forward(&device, &routes));
        Ok(())
    }

    pub fn namespace(&self, node: usize) -> String {
        format!("{}-{node}", self.bridge)
    }

    /// The address of a node, in the range that RFC 2544 reserves for tests.
    pub fn host(&self, node: usize) -> Ipv4Addr {
        let host = u8::try_from(node + 10).expect("there are few nodes");
        Ipv4Addr::new(198, 19, self.subnet, host)
    }

    /// Silently drops all packets on the links that `is_chosen(from, to)` selects.
    pub fn cut(&self, is_chosen: impl Fn(usize, usize) -> bool) {
        for (&(from, to), link) in &self.links {
            link.state().is_cut |= is_chosen(from, to);
        }
    }

    /// Cuts all links to and from a node.
    pub fn isolate(&self, node: usize) {
        self.cut(|from, to| from == node || to == node);
    }

    /// Ends all cuts. Impairments stay.
    pub fn heal(&self) {
        for link in self.links.values() {
            link.state().is_cut = false;
        }
    }

    /// Sets the impairment of the links that `is_chosen(from, to)` selects.
    pub fn impair(&self, impairment: Impairment, is_chosen: impl Fn(usize, usize) -> bool) {
        for (&(from, to), link) in &self.links {
            if is_chosen(from, to) {
                link.state().impairment = impairment;
            }
        }
    }

    /// Replaces all impairments with a constant delay.
    pub fn set_round_trip_ms(&self, milliseconds: u64) {
        self.impair(Impairment::round_trip_ms(milliseconds), |_, _| true);
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        // Some are missing if `create` failed.
        for node in 0..self.nodes {
            let name = self.namespace(node.into());
            let _ = ip(&format!("link delete {name}"));
            let _ = ip(&format!("-n {name} link delete {name}t"));
            let _ = ip(&format!("netns delete {name}"));
        }
        let _ = ip(&format!("link delete {}", self.bridge));
    }
}

/// Passes each packet of a device to the link of its destination, until the device is deleted.
fn forward(device: &SyncDevice, routes: &BTreeMap<Ipv4Addr, Arc<Link>>) {
    let mut buffer = [0; MTU];
    loop {
        let packet = match device.recv(&mut buffer) {
            Ok(length) => &buffer[..length],
            Err(error) if error.kind() == ErrorKind::Interrupted => continue,
            Err(_) => return,
        };
        // An IPv4 header begins with its version. Its fixed part ends with the destination.
        if let Some(&[0x40..0x50, .., a, b, c, d]) = packet.first_chunk::<20>()
            && let Some(link) = routes.get(&Ipv4Addr::new(a, b, c, d))
        {
            link.send(packet);
        }
    }
}

/// A subnet that no other run uses, or has left behind.
fn free_subnet() -> Result<u8> {
    let routes = output(Command::new("ip").arg("route"))?;
    let free = (0..=u8::MAX).filter(|subnet| !routes.contains(&format!("198.19.{subnet}.")));
    fastrand::choice(free.collect::<Vec<_>>()).context("all subnets are in use")
}

fn ip(arguments: &str) -> Result<()> {
    output(Command::new("ip").args(arguments.split(' '))).map(drop)
}
