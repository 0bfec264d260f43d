//! The scenarios in which a node fails: the time until the cluster, and the clients of that node, continue.

use std::collections::BTreeMap;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use tokio::task::JoinSet;
use tokio::time::{interval, timeout};

use super::traffic::{Operation, Traffic, WARM_UP};
use super::trials::Trials;
use crate::bench::deployment::{Connection, Deployment, Environment, System};
use crate::cluster::RETRY_TIMEOUT;

/// The resolution of a failover time.
const PROBE_INTERVAL: Duration = Duration::from_millis(20);

#[derive(clap::Args)]
pub struct Failover {
    /// The number of trials of each failure
    #[arg(long, default_value_t = 5)]
    rounds: u32,
    /// The round trip between nodes, in milliseconds
    #[arg(long, default_value_t = 0)]
    round_trip: u64,
}

#[derive(Clone, Copy, Debug)]
enum Failure {
    Killed,
    Paused,
    Isolated,
}

impl Failover {
    pub fn run(&self, trials: &Trials) -> Result<()> {
        println!("\n| first write after the leader is | | shortest | median | longest |");
        println!("|---|---|--:|--:|--:|");
        for failure in [Failure::Killed, Failure::Paused, Failure::Isolated] {
            let mut times = BTreeMap::<_, Vec<_>>::new();
            for _ in 0..self.rounds {
                trials.run(Environment::Namespaces, |deployment| {
                    let time = self.measure(deployment, failure)?;
                    times
                        .entry(deployment.system.title())
                        .or_default()
                        .push(time);
                    Ok(())
                })?;
            }
            for (system, mut times) in times {
                times.sort_unstable();
                let cells = [0, times.len() / 2, times.len() - 1]
                    .map(|rank| format!("{:.2} s", times[rank].as_secs_f64()));
                let failure = format!("{failure:?}").to_lowercase();
                println!("| {failure} | {system} | {} |", cells.join(" | "));
            }
        }
        Ok(())
    }

    fn measure(&self, deployment: &mut Deployment, failure: Failure) -> Result<Duration> {
        deployment
            .cluster
            .network()?
            .set_round_trip_ms(self.round_trip);
        let mut clients = deployment.connect_many(deployment.cluster.servers.len())?;
        let _traffic = Traffic::default().with(clients.clone(), Operation::WRITE);
        warm_up();
        let leader = deployment.leader()?;
        clients.remove(leader);
        let begin = Instant::now();
        match failure {
            Failure::Killed => deployment.cluster.servers[leader].kill()?,
            Failure::Paused => deployment.cluster.servers[leader].signal("STOP")?,
            Failure::Isolated => deployment.cluster.network()?.isolate(leader),
        }
        let probed = deployment
            .runtime
            .block_on(timeout(RETRY_TIMEOUT, probe(&clients)));
        probed.context("no write is acknowledged")?;
        Ok(begin.elapsed())
    }
}

/// Starts writes until one is acknowledged. None waits for another, so the timeout of a lost write does not count.
async fn probe(clients: &[Connection]) {
    let (mut ticks, mut writes) = (interval(PROBE_INTERVAL), JoinSet::new());
    ticks.reset(); // A signal needs a moment to stop all threads.
    for mut client in clients.iter().cloned().cycle() {
        tokio::select! {
            Some(written) = writes.join_next() => if matches!(written, Ok(Ok(()))) {
                return;
            },
            _ = ticks.tick() => {
                writes.spawn(async move { Operation::WRITE.send(&mut client).await });
            }
        }
    }
}

#[derive(clap::Args)]
pub struct CutOff {
    /// The duration of each cut
    #[arg(long, default_value_t = 10)]
    seconds: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Cut {
    Follower,
    Leader,
    LinkToLeader,
}

impl CutOff {
    pub fn run(&self, trials: &Trials) -> Result<()> {
        println!("\n| the client's node | | client | longest pause | failed |");
        println!("|---|---|---|--:|--:|");
        for (cut, title) in [
            (Cut::Follower, "an isolated follower"),
            (Cut::Leader, "the isolated leader"),
            (
                Cut::LinkToLeader,
                "a follower without its link to the leader",
            ),
        ] {
            trials.run(Environment::Namespaces, |deployment| {
                self.measure(deployment, cut, title)
            })?;
        }
        Ok(())
    }

    fn measure(&self, deployment: &Deployment, cut: Cut, title: &str) -> Result<()> {
        let (cluster, runtime, leader) = (
            &*deployment.cluster,
            deployment.runtime,
            deployment.leader()?,
        );
        let node = (leader + usize::from(cut != Cut::Leader)) % cluster.servers.len();
        let read = runtime.block_on(Operation::prepare_read(deployment.connect(node, 0)?))?;
        let transports: &[_] = match deployment.system {
            System::Etcd => &[("gRPC", "http")],
            _ => &[("WebSocket", "ws"), ("QUIC", "bonsaidb")],
        };
        let mut clients = Vec::new();
        for (transport, scheme) in transports {
            for (role, operation) in [("writer", Operation::WRITE), ("reader", read)] {
                let client = deployment.connect_to(cluster.servers_from(node), scheme, 0)?;
                clients.push((
                    format!("{transport} {role}"),
                    Traffic::default().with([client], operation),
                ));
            }
        }
        warm_up();
        let (network, begin) = (cluster.network()?, Instant::now());
        match cut {
            Cut::Follower | Cut::Leader => network.isolate(node),
            Cut::LinkToLeader => {
                network.cut(|from, to| [(from, to), (to, from)].contains(&(node, leader)));
            }
        }
        for (client, traffic) in clients {
            let tally = runtime.block_on(traffic.finish(begin, Duration::from_secs(self.seconds)));
            let (system, pause) = (deployment.system.title(), tally.longest_pause.as_secs_f64());
            println!(
                "| {title} | {system} | {client} | {pause:.2} s | {} |",
                tally.failed()
            );
            tally.print_errors();
        }
        Ok(())
    }
}

/// Its random length keeps the failure out of phase with the timers of the nodes.
fn warm_up() {
    sleep(WARM_UP + Duration::from_millis(fastrand::u64(..500)));
}
