//! The baseline of the cluster benchmark: a three-member etcd cluster with default settings.

use std::fs::File;
use std::io::{self, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::process::{Child, Command};
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use super::etcd_client::EtcdClient;
use super::measure::{Sample, measure};
use super::workload::Workload;
use crate::cluster::{RETRY_TIMEOUT, free_address, output, retry};

/// The processes, and where clients reach them. Dropping it kills them.
pub struct Etcd(Vec<(Child, SocketAddr)>);

impl Etcd {
    pub fn version() -> Result<String> {
        let printed = output(Command::new("etcd").arg("--version"))?;
        Ok(printed.lines().take(1).collect())
    }

    pub fn start(folder: &Path) -> Result<Self> {
        let peers = [free_address()?, free_address()?, free_address()?];
        let members = peers.map(|peer| format!("{}=http://{peer}", peer.port()));
        let mut etcd = Self(Vec::new());
        for peer in peers {
            let (name, address) = (peer.port(), free_address()?);
            let process = Command::new("etcd")
                .current_dir(folder)
                .arg(format!("--name={name}"))
                .arg(format!("--initial-cluster={}", members.join(",")))
                .arg(format!("--listen-peer-urls=http://{peer}"))
                .arg(format!("--initial-advertise-peer-urls=http://{peer}"))
                .arg(format!("--listen-client-urls=http://{address}"))
                .arg(format!("--advertise-client-urls=http://{address}"))
                .stdout(std::process::Stdio::null())
                .stderr(File::create(folder.join(format!("{name}.log")))?)
                .spawn()?;
            etcd.0.push((process, address));
        }
        Ok(etcd)
    }

    pub async fn run(&self, workload: Workload, clients: usize, time: Duration) -> Result<Sample> {
        let member = retry(|| self.leader())? + usize::from(workload.is_at_follower());
        let (_, address) = self.0[member % self.0.len()];
        let mut connections = Vec::new();
        for _ in 0..clients {
            connections.push(EtcdClient::connect(address).await?);
        }
        measure(connections, workload.is_reading(), time).await
    }

    fn leader(&self) -> Result<usize> {
        let mut leader = None;
        for (member, (_, address)) in self.0.iter().enumerate() {
            let mut stream = TcpStream::connect(address)?;
            stream.set_read_timeout(Some(RETRY_TIMEOUT))?;
            stream.write_all(b"GET /metrics HTTP/1.0\r\n\r\n")?;
            let metrics = io::read_to_string(stream)?;
            ensure!(
                metrics.contains("\netcd_server_has_leader 1"),
                "a member of etcd has no leader"
            );
            if metrics.contains("\netcd_server_is_leader 1") {
                leader = Some(member);
            }
        }
        leader.context("no member of etcd leads")
    }
}

impl Drop for Etcd {
    fn drop(&mut self) {
        for (process, _) in &mut self.0 {
            let _ = process.kill();
            let _ = process.wait();
        }
    }
}
