//! The benchmark of clusters. Systems take turns in each round, one at a time, with new processes and empty folders.
//!
//! Every client has its own connection. Every commit is synced before it is acknowledged.

mod bonsai;
pub mod database_move;
mod etcd;
mod etcd_client;
mod latencies;
pub mod many_databases;
mod measure;
mod open_loop;
mod scenario;
mod table;
mod usage;
mod workload;

use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use tokio::runtime::Runtime;

pub use self::bonsai::{Blob, InProcess};
use self::etcd::Etcd;
use self::measure::{Sample, VALUE_BYTES};
use self::table::Table;
use self::workload::Workload;
use crate::cluster::Cluster;

#[derive(clap::Args)]
pub struct Options {
    /// The number of measurements of each figure
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..))]
    rounds: u32,
    /// The duration of one measurement
    #[arg(long, default_value_t = 800)]
    milliseconds: u64,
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
    /// Only this number of clients: 1, 16 or 64
    #[arg(long)]
    clients: Option<usize>,
    /// A folder on the disk to use
    #[arg(long, default_value_os_t = std::env::temp_dir())]
    folder: PathBuf,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, clap::ValueEnum)]
enum System {
    /// One node, without a cluster
    Single,
    /// Three voters
    Quorum,
    /// One leader with two replicas
    Leader,
    /// Three members of etcd
    Etcd,
}

struct Bench<'a> {
    runtime: &'a Runtime,
    time: Duration,
    rows: Vec<(Workload, usize)>,
    table: Table,
}

pub fn run(options: &Options, runtime: &Runtime) -> Result<()> {
    let mut systems = options.systems.clone();
    if systems.contains(&System::Etcd) {
        let version = Etcd::version().context("install etcd, or leave it out of --systems")?;
        println!("{version}.");
    }
    if cfg!(debug_assertions) {
        println!("This build is not optimized: use --release for figures.");
    }
    let (rounds, time) = (options.rounds, Duration::from_millis(options.milliseconds));
    let rows = Workload::rows().filter(|(workload, clients)| {
        (options.only.is_empty() || options.only.contains(workload))
            && options.clients.is_none_or(|only| only == *clients)
    });
    let mut bench = Bench {
        runtime,
        time,
        rows: rows.collect(),
        table: Table::default(),
    };
    let mut syncs = Vec::new();
    for round in 1..=rounds {
        for &system in &systems {
            eprintln!("round {round} of {rounds}: {system:?}");
            let folder = tempfile::TempDir::with_prefix_in("bonsaidb-bench-", &options.folder)?;
            syncs.push(measure_syncs(folder.path())?);
            let measured = match system {
                System::Etcd => bench.measure_etcd(folder.path()),
                _ => bench.measure_bonsai(system, folder.path()),
            };
            measured.with_context(|| format!("logs are in {}", folder.keep().display()))?;
        }
        systems.rotate_left(1);
    }
    let Sample { p50_ms, p99_ms, .. } = Sample::median(&syncs);
    println!("Documents of {VALUE_BYTES} bytes, medians of {rounds} rounds of {time:?}.");
    println!("A raw append and sync takes {p50_ms:.2} ms (p99 {p99_ms:.2} ms).\n");
    bench.table.print();
    Ok(())
}

impl Bench<'_> {
    fn measure_bonsai(&mut self, system: System, folder: &Path) -> Result<()> {
        let is_single = system == System::Single;
        let mut cluster = Cluster::new(folder, if is_single { 1 } else { 3 }, None)?;
        cluster.form()?;
        if system == System::Leader {
            cluster.servers[0].run("cluster mode leader --force")?;
        }
        for &(workload, clients) in &self.rows {
            if is_single && workload.is_at_follower() {
                continue;
            }
            let created = bonsai::create_databases(&cluster.servers[0], workload.databases());
            self.runtime.block_on(created)?;
            let leader = if is_single {
                0
            } else {
                cluster.wait_until_healthy()?
            };
            let node = leader + usize::from(workload.is_at_follower());
            let server = &cluster.servers[node % cluster.servers.len()];
            let sample = bonsai::run(server, workload, clients, self.time);
            let sample = self.runtime.block_on(sample).context(workload.title())?;
            self.table.add(system, workload, clients, sample);
        }
        Ok(())
    }

    fn measure_etcd(&mut self, folder: &Path) -> Result<()> {
        let etcd = Etcd::start(folder)?;
        for &(workload, clients) in &self.rows {
            if !workload.is_in_process() && workload.databases() == 1 {
                let sample = etcd.run(workload, clients, self.time);
                let sample = self.runtime.block_on(sample).context(workload.title())?;
                self.table.add(System::Etcd, workload, clients, sample);
            }
        }
        Ok(())
    }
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
    Sample::new(latencies, begin.elapsed())
}
