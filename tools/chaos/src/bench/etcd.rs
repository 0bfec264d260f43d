//! The baseline of the cluster benchmarks: members of etcd with default settings.

use std::io::{self, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::cluster::{RETRY_TIMEOUT, Server, output};

pub fn version(program: &Path) -> Result<String> {
    let printed = output(Command::new(program).arg("--version"))?;
    Ok(printed.lines().take(1).collect())
}

/// Starts etcd as the process of one of the servers.
pub fn start(program: &Path, servers: &mut [Server], member: usize) -> Result<()> {
    let members = servers.iter().enumerate();
    let members = members.map(|(name, server)| format!("{name}=http://{}", server.peer_address));
    let members = members.collect::<Vec<_>>().join(",");
    let server = &mut servers[member];
    let (peer, address) = (server.peer_address, server.address);
    let mut command = server.launcher();
    command
        .args(["setpriv", "--pdeathsig=KILL"]) // No member outlives its benchmark.
        .arg(program)
        .arg(format!("--name={member}"))
        .arg(format!("--data-dir={}", server.folder.display()))
        .arg(format!("--initial-cluster={members}"))
        .arg(format!("--listen-peer-urls=http://{peer}"))
        .arg(format!("--initial-advertise-peer-urls=http://{peer}"))
        .arg(format!("--listen-client-urls=http://{address}"))
        .arg(format!("--advertise-client-urls=http://{address}"));
    server.spawn(&mut command)
}

/// Fails unless every member knows a leader, and exactly one leads.
pub fn leader(servers: &[Server]) -> Result<usize> {
    let mut leaders = Vec::new();
    for (member, server) in servers.iter().enumerate() {
        ensure!(
            metric(server, "has_leader")? == 1,
            "member {member} of etcd has no leader"
        );
        if metric(server, "is_leader")? == 1 {
            leaders.push(member);
        }
    }
    ensure!(leaders.len() == 1, "the leaders of etcd are {leaders:?}");
    Ok(leaders[0])
}

fn metric(server: &Server, name: &str) -> Result<u64> {
    let mut stream = TcpStream::connect(server.address)?;
    stream.set_read_timeout(Some(RETRY_TIMEOUT))?;
    stream.write_all(b"GET /metrics HTTP/1.0\r\n\r\n")?;
    let (metrics, prefix) = (io::read_to_string(stream)?, format!("etcd_server_{name} "));
    let value = metrics.lines().find_map(|line| line.strip_prefix(&prefix));
    Ok(value
        .with_context(|| format!("etcd lacks the metric {name}"))?
        .parse()?)
}
