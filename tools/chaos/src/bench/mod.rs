//! The benchmark of clusters. Systems take turns in each round, one at a time, with new processes and empty folders.
//!
//! Every client has its own connection. Every commit is synced before it is acknowledged.

mod bonsai;
pub mod database_move;
mod deployment;
mod etcd;
mod etcd_client;
mod latencies;
pub mod many_databases;
mod measure;
mod open_loop;
mod scenario;
pub mod stability;
mod table;
mod workload;

use std::io::Write;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use tokio::runtime::Runtime;

pub use self::bonsai::{Blob, InProcess, ReadStatus};
use self::deployment::{Deployment, Environment, Setup, System};
use self::measure::{Sample, VALUE_BYTES, measure};
use self::table::Table;
use self::workload::Workload;

#[derive(clap::Args)]
pub struct Options {
    /// The number of measurements of each figure
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..))]
    rounds: u32,
    /// The duration of one measurement; 800, or 100 round trips, unless set
    #[arg(long)]
    milliseconds: Option<u64>,
    /// The systems to measure
    #[arg(
        long,
        value_delimiter = ',',
        default_value = "single,quorum,leader,etcd"
    )]
    systems: Vec<System>,
    /// Only these workloads
    #[arg(long, value_delimiter = ',')]
    only: Vec<Workload>,
    /// The numbers of clients; 1, 16 and 64 unless set
    #[arg(long, value_delimiter = ',', value_parser = clap::value_parser!(u16).range(1..))]
    clients: Vec<u16>,
    /// The round trip between nodes, in milliseconds. Needs root
    #[arg(long)]
    round_trip: Option<u64>,
    #[command(flatten)]
    setup: Setup,
}

pub fn run(options: &Options, runtime: &Runtime) -> Result<()> {
    let (setup, mut systems) = (&options.setup, options.systems.clone());
    setup.print_version(&systems)?;
    let (environment, default_ms) = match options.round_trip {
        Some(round_trip) => (
            Environment::Namespaces,
            round_trip.saturating_mul(100).max(800),
        ),
        None => (Environment::Loopback, 800),
    };
    let rounds = options.rounds;
    let time = Duration::from_millis(options.milliseconds.unwrap_or(default_ms));
    let rows = Workload::rows(&options.clients)
        .filter(|(workload, _)| options.only.is_empty() || options.only.contains(workload))
        .collect::<Vec<_>>();
    let (mut table, mut syncs) = (Table::default(), Vec::new());
    for round in 1..=rounds {
        for &system in &systems {
            eprintln!("round {round} of {rounds}: {system:?}");
            syncs.push(measure_syncs(&setup.folder)?);
            setup.deploy(system, environment, runtime, |deployment| {
                if let Some(round_trip) = options.round_trip {
                    deployment.cluster.network()?.set_round_trip_ms(round_trip);
                }
                for &(workload, clients) in rows.iter().filter(|(row, _)| row.runs_on(system)) {
                    let sample = measure_row(deployment, workload, clients, time);
                    table.add(system, workload, clients, sample.context(workload.title())?);
                }
                Ok(())
            })?;
        }
        systems.rotate_left(1);
    }
    let Sample { p50_ms, p99_ms, .. } = Sample::median(&syncs);
    println!("Documents of {VALUE_BYTES} bytes, medians of {rounds} rounds of {time:?}.");
    if let Some(round_trip) = options.round_trip {
        println!("The round trip between nodes is {round_trip} ms.");
    }
    println!("A raw append and sync takes {p50_ms:.2} ms (p99 {p99_ms:.2} ms).\n");
    table.print(&options.systems, &rows);
    Ok(())
}

fn measure_row(
    deployment: &Deployment,
    workload: Workload,
    clients: usize,
    time: Duration,
) -> Result<Sample> {
    let (runtime, servers) = (deployment.runtime, &deployment.cluster.servers);
    let (databases, process_ids) = (workload.databases(), deployment.process_ids()?);
    if databases > 1 {
        deployment.create_databases(databases)?;
    }
    let leader = deployment.leader()?;
    let node = (leader + usize::from(workload.is_at_follower())) % servers.len();
    let sample = if workload.is_in_process() {
        let request = InProcess {
            writers: clients,
            databases,
            time,
            process_ids,
        };
        runtime.block_on(bonsai::call(&servers[node], &request))?
    } else {
        let clients = (0..clients).map(|number| deployment.connect(node, number % databases));
        let clients = clients.collect::<Result<_>>()?;
        runtime.block_on(measure(clients, workload.is_reading(), time, &process_ids))?
    };
    if deployment.leader()? != leader {
        println!(
            "{:?} has changed its leader during {}.",
            deployment.system,
            workload.title()
        );
    }
    Ok(sample)
}

/// Measures the bare disk.
fn measure_syncs(folder: &Path) -> Result<Sample> {
    let mut file = tempfile::NamedTempFile::new_in(folder)?;
    let (begin, mut latencies) = (Instant::now(), Vec::new());
    while begin.elapsed() < Duration::from_millis(200) {
        let sent_at = Instant::now();
        file.write_all(&[b'x'; VALUE_BYTES])?;
        file.as_file().sync_data()?;
        latencies.push(sent_at.elapsed());
    }
    Sample::new(latencies, begin.elapsed(), Duration::ZERO)
}
