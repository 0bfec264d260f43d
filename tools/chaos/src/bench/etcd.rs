//! The baseline of the cluster benchmarks: members of etcd with default settings.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::cluster::{Server, output};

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

/// The most leaders that any member has seen.
pub fn elections(servers: &[Server]) -> Result<u64> {
    servers.iter().try_fold(0, |most, server| {
        Ok(metric(server, "leader_changes_seen_total")?.max(most))
    })
}

fn metric(server: &Server, name: &str) -> Result<u64> {
    let value = server.metric(&format!("etcd_server_{name}"))?;
    value.with_context(|| format!("etcd lacks the metric {name}"))
}
