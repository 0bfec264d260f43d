//! The scenarios in which no node fails, so the leader should stay: delay, starvation and overload.

use std::sync::Arc;
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use anyhow::Result;

use super::traffic::{Operation, Traffic, WARM_UP};
use super::trials::Trials;
use crate::bench::deployment::{Deployment, Environment};
use crate::bench::measure::VALUE_BYTES;
use crate::cluster::{Usage, cpu_time};

#[derive(clap::Args)]
pub struct Delay {
    /// The round trips, in milliseconds
    #[arg(long, value_delimiter = ',', default_value = "100,200,400,800,1200")]
    round_trips: Vec<u64>,
    /// The duration of each
    #[arg(long, default_value_t = 15)]
    seconds: u64,
}

impl Delay {
    pub fn run(&self, trials: &Trials) -> Result<()> {
        print_head();
        for &round_trip in &self.round_trips {
            trials.run(Environment::Namespaces, |deployment| {
                let (network, nodes) = (
                    deployment.cluster.network()?,
                    deployment.cluster.servers.len(),
                );
                let read = deployment
                    .runtime
                    .block_on(Operation::prepare_read(deployment.connect(0, 0)?))?;
                let traffic = Traffic::default()
                    .with(deployment.connect_many(nodes)?, Operation::WRITE)
                    .with(deployment.connect_many(nodes)?, read);
                let start = || {
                    network.set_round_trip_ms(round_trip);
                    (traffic, || network.set_round_trip_ms(0))
                };
                measure(
                    deployment,
                    &format!("round trip of {round_trip} ms"),
                    self.seconds,
                    start,
                )
            })?;
        }
        Ok(())
    }
}

#[derive(clap::Args)]
pub struct Starvation {
    /// The number of writers, over all nodes
    #[arg(long, default_value_t = 48)]
    writers: usize,
    /// The number of busy loops; one for each core unless set
    #[arg(long)]
    loops: Option<usize>,
    /// The duration
    #[arg(long, default_value_t = 40)]
    seconds: u64,
}

impl Starvation {
    pub fn run(&self, trials: &Trials) -> Result<()> {
        let loops = self.loops.unwrap_or(thread::available_parallelism()?.get());
        print_head();
        trials.run(Environment::Nice, |deployment| {
            let traffic =
                Traffic::default().with(deployment.connect_many(self.writers)?, Operation::WRITE);
            let title = format!("nice 19 beside {loops} busy loops");
            measure(deployment, &title, self.seconds, || {
                (traffic, start_busy_loops(loops))
            })
        })
    }
}

/// The loops end when the result is called or dropped.
fn start_busy_loops(count: usize) -> impl FnOnce() {
    let running = Arc::new(());
    for _ in 0..count {
        let running = Arc::downgrade(&running);
        thread::spawn(move || while running.strong_count() > 0 {});
    }
    move || drop(running)
}

#[derive(clap::Args)]
pub struct Overload {
    /// The number of connections, over all nodes
    #[arg(long, default_value_t = 512)]
    connections: usize,
    /// The number of writes of 200 bytes in flight
    #[arg(long, default_value_t = 8192)]
    small: usize,
    /// The number of writes of 1 MB in flight
    #[arg(long, default_value_t = 512)]
    large: usize,
    /// The duration of each
    #[arg(long, default_value_t = 10)]
    seconds: u64,
}

impl Overload {
    pub fn run(&self, trials: &Trials) -> Result<()> {
        print_head();
        let loads = [(self.small, VALUE_BYTES), (self.large, 1_000_000)];
        for (in_flight, bytes) in loads.into_iter().filter(|(in_flight, _)| *in_flight > 0) {
            trials.run(Environment::Loopback, |deployment| {
                let mut connections = deployment.connect_many(self.connections)?;
                for connection in &mut connections {
                    deployment
                        .runtime
                        .block_on(Operation::WRITE.send(connection))?; // The first request connects.
                }
                let writers = connections.into_iter().cycle().take(in_flight);
                let start = || {
                    (
                        Traffic::default().with(writers, Operation::Write(bytes)),
                        || (),
                    )
                };
                let title = format!("{in_flight} writes of {bytes} bytes in flight");
                measure(deployment, &title, self.seconds, start)
            })?;
        }
        Ok(())
    }
}

fn print_head() {
    print!("\n| | | elections | acknowledged | failed | shed | p99 | longest pause ");
    println!(
        "| cores per node | peak memory of a node |\n|---|---|{}",
        "--:|".repeat(8)
    );
}

/// Prints one row. `start` begins the stress, and returns the clients and a function that ends the stress.
fn measure<End: FnOnce()>(
    deployment: &Deployment,
    title: &str,
    seconds: u64,
    start: impl FnOnce() -> (Traffic, End),
) -> Result<()> {
    let (elections_before, process_ids) = (deployment.elections()?, deployment.process_ids()?);
    sleep(WARM_UP);
    let (cpu_before, begin) = (cpu_time(&process_ids)?, Instant::now());
    let (traffic, end) = start();
    let tally = deployment
        .runtime
        .block_on(traffic.finish(begin, Duration::from_secs(seconds)));
    let cpu = cpu_time(&process_ids)?.saturating_sub(cpu_before);
    let cores = cpu.div_duration_f64(begin.elapsed()) / f64::from(deployment.system.nodes());
    end();
    let (mut peak_mib, mut shed) = (0, 0);
    for server in &deployment.cluster.servers {
        peak_mib = peak_mib.max(Usage::of(server)?.peak_rss_mib);
        // Our client retries these by itself. The refusals of etcd are among its failed requests.
        shed += server
            .metric("bonsaidb_cluster_writes_refused_total")?
            .unwrap_or(0);
    }
    println!(
        "| {title} | {} | {} | {} | {} | {shed} | {:.2} s | {:.2} s | {cores:.3} | {peak_mib} MiB \
         |",
        deployment.system.title(),
        deployment.elections()? - elections_before,
        tally.acknowledged,
        tally.failed(),
        tally.p99.as_secs_f64(),
        tally.longest_pause.as_secs_f64(),
    );
    tally.print_errors();
    Ok(())
}
