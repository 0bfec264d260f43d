//! The benchmark of a large database that moves to other nodes while clients use it. Each node has one client, so the share of forwarded
//! requests is the same before and after.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;
use std::path::PathBuf;
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow, ensure};
use bonsaidb::core::connection::AsyncStorageConnection;
use tokio::runtime::Runtime;

use super::open_loop::{self, Request};
use super::scenario::{Document, client, concurrently, wait_until_caught_up, with_cluster};

use super::{Blob, latencies};
use crate::cluster::{Cluster, Usage};

const DATABASE: &str = "moved";
/// With its key and header, it nearly fills a page of 64 KiB.
const DOCUMENT_BYTES: u32 = 65_000;
/// The concurrency while the database is filled and checked.
const CONCURRENCY: usize = 64;
/// The last checkpoints of the filling must not count as the baseline.
const WARM_UP: Duration = Duration::from_secs(10);
const BASELINE: Duration = Duration::from_secs(60);
/// Old replicas may be deleted after the command has returned.
const AFTER: Duration = Duration::from_secs(10);

#[derive(clap::Args)]
pub struct Options {
    /// The size of the database. Each node needs as much disk
    #[arg(long, default_value_t = 10.0)]
    gigabytes: f64,
    /// The replication factor
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..10))]
    replicas: u8,
    /// The number of replicas that move, the leader's first
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u8).range(1..10))]
    moved: u8,
    /// The rate limit for snapshots, in MB/s
    #[arg(long, default_value_t = 50)]
    rate: u32,
    /// Writes per second, and as many reads
    #[arg(long, default_value_t = 200, value_parser = clap::value_parser!(u32).range(1..))]
    requests: u32,
    /// A folder on the disk to use
    #[arg(long, default_value_os_t = std::env::temp_dir())]
    folder: PathBuf,
}

pub fn run(options: &Options, runtime: &Runtime) -> Result<()> {
    ensure!(
        options.moved <= options.replicas,
        "--moved is more than --replicas"
    );
    ensure!(options.gigabytes > 0.0, "--gigabytes must be more than 0");
    with_cluster(
        &options.folder,
        options.replicas + options.moved,
        |cluster| measure(options, runtime, cluster),
    )
}

fn measure(options: &Options, runtime: &Runtime, cluster: &mut Cluster) -> Result<()> {
    let (replicas, moved) = (usize::from(options.replicas), usize::from(options.moved));
    let place = move_command(cluster, 0..replicas)?;
    let command = move_command(cluster, (replicas..replicas + moved).chain(moved..replicas))?;
    runtime.block_on(client(cluster, 0)?.create_database::<Blob>(DATABASE, true))?;
    cluster.servers[0].run_long(&place)?;
    let mut connections = Vec::new();
    for node in 0..cluster.servers.len() {
        connections.push(runtime.block_on(client(cluster, node)?.database::<Blob>(DATABASE))?);
    }

    let (begin, count) = (
        Instant::now(),
        options.gigabytes * 1e9 / f64::from(DOCUMENT_BYTES),
    );
    let inserts = (0..u32::MAX)
        .take_while(|number| f64::from(*number) < count)
        .map(|number| {
            if number % 10_000 == 0 {
                eprintln!("filling: {number} of {count:.0} documents");
            }
            Document::insert(connections[0].clone(), DOCUMENT_BYTES as usize)
        });
    let mut documents = runtime.block_on(concurrently(CONCURRENCY, inserts))?;
    wait_until_caught_up(cluster)?;
    println!(
        "Filled {} GB in {:.1?}.",
        options.gigabytes,
        begin.elapsed()
    );

    cluster.servers[0].run(&format!("cluster set --copy-rate {}", options.rate))?;
    let (requests, during) = thread::scope(|scope| {
        let operator = scope.spawn(|| operate(cluster, &command));
        let requests = open_loop::run(runtime, &connections, &documents, options.requests, || {
            operator.is_finished()
        });
        (requests, operator.join())
    });
    let during = during.map_err(|_| anyhow!("the move has panicked"))??;
    let time = during.end - during.start;
    let rate = options.gigabytes * 1e3 * f64::from(options.moved) / time.as_secs_f64();
    println!("Moved {moved} of {replicas} replicas in {time:.1?}: {rate:.1} MB/s.");
    let failed = report(&requests, &during);

    documents.extend(
        requests
            .into_iter()
            .filter_map(|request| request.outcome.ok()?),
    );
    let checks = documents
        .iter()
        .map(|document| document.check(connections[replicas].clone()));
    runtime.block_on(concurrently(CONCURRENCY, checks))?;
    println!(
        "The new leader has all {} acknowledged documents.",
        documents.len()
    );
    ensure!(failed == 0, "{failed} requests have failed");
    Ok(())
}

fn move_command(cluster: &Cluster, nodes: impl Iterator<Item = usize>) -> Result<String> {
    let ids = nodes
        .map(|node| cluster.id(node))
        .collect::<Result<Vec<_>>>()?;
    Ok(format!("cluster move {DATABASE} --to {}", ids.join(",")))
}

/// Runs the command after the baseline, and prints what it has cost each node. Returns when it ran.
fn operate(cluster: &Cluster, command: &str) -> Result<Range<Instant>> {
    sleep(WARM_UP + BASELINE);
    let servers = &cluster.servers;
    if let Err(error) = servers.iter().try_for_each(Usage::reset_peak) {
        println!("Peaks of memory include the filling: {error}.");
    }
    let before = servers.iter().map(Usage::of).collect::<Result<Vec<_>>>()?;
    let begin = Instant::now();
    servers[0].run_long(command)?;
    let during = begin..Instant::now();
    for (node, before) in before.iter().enumerate() {
        let after = Usage::of(&servers[node])?;
        let (rss, peak, cpu) = (
            before.rss_mib,
            after.peak_rss_mib,
            after.cpu.saturating_sub(before.cpu),
        );
        println!("Node {node}: RSS {rss} MiB before, {peak} MiB at its peak, {cpu:.1?} of CPU.");
    }
    sleep(AFTER);
    Ok(during)
}

/// Prints latencies and failures, and returns the number of those.
fn report(requests: &[Request], during: &Range<Instant>) -> usize {
    let baseline = during.start.checked_sub(BASELINE).unwrap_or(during.start);
    let phases = [
        ("before", baseline..during.start),
        ("during", during.clone()),
        ("after", during.end..Instant::now()),
    ];
    latencies::print_head();
    for (kind, is_write) in [("writes", true), ("reads", false)] {
        for (phase, time) in &phases {
            let chosen = requests
                .iter()
                .filter(|request| request.is_write == is_write && time.contains(&request.start));
            latencies::print_row(
                &format!("{kind} {phase}"),
                chosen.map(|request| request.latency).collect(),
            );
        }
    }
    println!("\nThe slowest request of each of the worst seconds:");
    let mut slowest = BTreeMap::new();
    for request in requests.iter().filter(|one| one.start >= during.start) {
        let second = (request.start - during.start).as_secs();
        let latency = slowest.entry(second).or_default();
        *latency = request.latency.max(*latency);
    }
    let mut slowest = Vec::from_iter(slowest);
    slowest.sort_by_key(|(_, latency)| Reverse(*latency));
    for (second, latency) in slowest.iter().take(5) {
        println!("- {second} s into the move: {latency:.0?}");
    }
    let errors = requests
        .iter()
        .filter_map(|request| Some((request.start, request.outcome.as_ref().err()?)));
    let failed = errors.clone().count();
    println!("\nFailed requests: {failed}.");
    for (start, error) in errors.take(10) {
        println!("- {:.1?} into the move: {error:#}", start - during.start);
    }
    failed
}
