//! The benchmark of many databases on three nodes: their idle cost, and the duration of wake-ups, failover and
//! balancing.

use std::path::PathBuf;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use bonsaidb::client::AsyncRemoteDatabase;
use bonsaidb::core::connection::AsyncStorageConnection;
use tokio::runtime::Runtime;

use super::measure::VALUE_BYTES;
use super::scenario::{Document, client, concurrently, wait_until_caught_up, with_cluster};

use super::{Blob, latencies};
use crate::cluster::{Cluster, RETRY_TIMEOUT, Usage};

/// Databases quiesce within this time.
const QUIESCE_TIME: Duration = Duration::from_secs(8);
/// The duration of the idle measurement.
const IDLE: Duration = Duration::from_secs(5);
/// The number of databases that are woken one by one.
const WOKEN: usize = 100;

#[derive(clap::Args)]
pub struct Options {
    /// The number of databases
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u32).range(1..))]
    databases: u32,
    /// The number of concurrent creations or writes
    #[arg(long, default_value_t = 16, value_parser = clap::value_parser!(u16).range(1..))]
    writers: u16,
    /// A folder on the disk to use
    #[arg(long, default_value_os_t = std::env::temp_dir())]
    folder: PathBuf,
}

pub fn run(options: &Options, runtime: &Runtime) -> Result<()> {
    with_cluster(&options.folder, 3, |cluster| {
        measure(options, runtime, cluster)
    })
}

fn measure(options: &Options, runtime: &Runtime, cluster: &mut Cluster) -> Result<()> {
    let leader = cluster.wait_until_healthy()?;
    let (client, writers) = (client(cluster, leader)?, usize::from(options.writers));
    let begin = Instant::now();
    let creations = (0..options.databases).map(|number| {
        let (client, name) = (client.clone(), format!("many-{number}"));
        async move { Ok(client.create_database::<Blob>(&name, true).await?) }
    });
    let databases = runtime.block_on(concurrently(writers, creations))?;
    println!(
        "Created {} databases in {:.1?}, {writers} at a time.",
        databases.len(),
        begin.elapsed()
    );
    runtime.block_on(write_all(
        "After creation",
        Instant::now(),
        &databases,
        writers,
    ))?;

    sleep(QUIESCE_TIME);
    measure_idle(cluster)?;
    runtime.block_on(measure_waking(&databases))?;

    let leader = wait_until_caught_up(cluster)?;
    sleep(QUIESCE_TIME);
    let begin = Instant::now();
    cluster.servers[leader].kill()?;
    runtime.block_on(write_all(
        "After the leader is killed",
        begin,
        &databases,
        writers,
    ))?;

    let begin = Instant::now();
    cluster.servers[leader].start()?;
    let leader = wait_until_caught_up(cluster)?;
    println!(
        "`cluster status` succeeds {:.1?} after its restart.",
        begin.elapsed()
    );

    let begin = Instant::now();
    cluster.servers[leader].run_long("cluster balance --apply")?;
    println!("`cluster balance --apply` takes {:.1?}.", begin.elapsed());
    Ok(())
}

/// Writes to each database once. Failed writes are counted and repeated.
async fn write_all(
    title: &str,
    begin: Instant,
    databases: &[AsyncRemoteDatabase],
    writers: usize,
) -> Result<()> {
    let inserts = databases.iter().cloned().map(|database| async move {
        let (sent_at, mut failed) = (Instant::now(), 0_u32);
        while let Err(error) = Document::insert(database.clone(), VALUE_BYTES).await {
            if sent_at.elapsed() > 2 * RETRY_TIMEOUT {
                return Err(error);
            }
            failed += 1;
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        Ok((begin.elapsed(), failed))
    });
    let written = concurrently(writers, inserts).await?;
    let (first, _) = written.iter().min().context("no databases")?;
    let (all, failed) = (
        begin.elapsed(),
        written.iter().map(|(_, failed)| failed).sum::<u32>(),
    );
    println!("{title}: first write after {first:.2?}, all after {all:.2?}, {failed} failed.");
    Ok(())
}

fn measure_idle(cluster: &Cluster) -> Result<()> {
    let usages = || {
        cluster
            .servers
            .iter()
            .map(Usage::of)
            .collect::<Result<Vec<_>>>()
    };
    let before = usages()?;
    sleep(IDLE);
    for (node, (before, after)) in before.iter().zip(usages()?).enumerate() {
        let cpu = after.cpu.saturating_sub(before.cpu).div_duration_f64(IDLE) * 100.0;
        let (rss, peak) = (after.rss_mib, after.peak_rss_mib);
        println!("Node {node}, idle: {cpu:.1} % of a core, RSS {rss} MiB (peak {peak} MiB).");
    }
    Ok(())
}

/// Writes twice to some databases: the first write wakes each.
async fn measure_waking(databases: &[AsyncRemoteDatabase]) -> Result<()> {
    let (mut sleeping, mut awake) = (Vec::new(), Vec::new());
    for database in databases.iter().step_by(databases.len().div_ceil(WOKEN)) {
        for latencies in [&mut sleeping, &mut awake] {
            let begin = Instant::now();
            Document::insert(database.clone(), VALUE_BYTES).await?;
            latencies.push(begin.elapsed());
        }
    }
    latencies::print_head();
    latencies::print_row("write to a sleeping database", sleeping);
    latencies::print_row("the next write to it", awake);
    println!();
    Ok(())
}
