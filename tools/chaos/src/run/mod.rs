//! One test run: form a cluster, inject faults under load, then check the history and the replicas.

mod client;
mod contents;
mod fault;
mod history;
mod history_checks;
mod linearizability;
mod load;
mod messages;
mod nemesis;
mod replicas;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use clap::ValueEnum;
use fastrand::Rng;
use tokio::runtime::Runtime;

use self::fault::{Fault, Timeline};
use self::history::History;
use self::load::Load;
use self::messages::Messages;
use self::nemesis::Nemesis;
use crate::cluster::{Cluster, Network, Server, Usage};

#[derive(clap::Args)]
pub struct Options {
    /// The duration of fault injection. Ctrl-C skips to the checks
    #[arg(long, default_value_t = 120)]
    seconds: u64,
    /// Repeats the faults of an earlier run, but not the timing of its processes
    #[arg(long)]
    seed: Option<u64>,
    /// The number of servers
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(3..=5))]
    nodes: u8,
    /// The faults to inject; all that this machine supports unless set
    #[arg(long, value_delimiter = ',')]
    faults: Vec<Fault>,
    /// Fail if this machine does not support a fault
    #[arg(long)]
    no_skip: bool,
    /// Upgrade to another build of this program, instead of to a schema with more views
    #[arg(long, value_name = "PROGRAM")]
    upgrade_to: Option<PathBuf>,
    /// Test the checker: allow some reads to be stale by this many milliseconds, so that the run should fail
    #[arg(long)]
    staleness: Option<u64>,
}

pub fn run(options: &Options, runtime: &Runtime) -> Result<()> {
    let seed = options.seed.unwrap_or_else(|| fastrand::u64(..1_000_000));
    let folder = tempfile::TempDir::with_prefix("bonsaidb-chaos-")?.keep();
    println!(
        "seed {seed}, {} nodes in {}",
        options.nodes,
        folder.display()
    );
    test(options, runtime, &folder, Rng::with_seed(seed)).with_context(|| {
        format!(
            "seed {seed} failed: data, logs and history are in {}",
            folder.display()
        )
    })?;
    Ok(std::fs::remove_dir_all(folder)?)
}

fn test(options: &Options, runtime: &Runtime, folder: &Path, mut random: Rng) -> Result<()> {
    let interrupt = runtime.spawn(tokio::signal::ctrl_c());
    let (mut cluster, mut faults) = prepare(options, folder)?;
    cluster.form()?;
    let history = Arc::new(History::new());
    let staleness = options.staleness.map(Duration::from_millis);
    let load = Load::start(&cluster.servers, &history, staleness, random.fork());
    let load = runtime.block_on(load)?;
    let messages = runtime.block_on(Messages::start(&cluster.servers, &history))?;
    let mut timeline = Timeline::default();
    let mut nemesis = Nemesis {
        cluster: &mut cluster,
        history: &history,
        timeline: &mut timeline,
        upgrade_to: options.upgrade_to.as_deref(),
        impairments: faults
            .iter()
            .copied()
            .filter(|fault| fault.is_impairment())
            .collect(),
        is_impaired: false,
        random: random.fork(),
    };
    // Every fault comes once before any comes again.
    let rounds = std::iter::repeat_with(|| {
        random.shuffle(&mut faults);
        faults.clone()
    });
    let injected = rounds
        .flatten()
        .take_while(|_| history.now().as_secs() < options.seconds && !interrupt.is_finished())
        .try_for_each(|fault| nemesis.inject(fault));
    history.announce("stop the load");
    runtime.block_on(load.stop());

    let mut has_passed = report(injected.map(|()| timeline.summarize()));
    if has_passed {
        has_passed &= report(runtime.block_on(messages.check()));
        has_passed &= check_data(&mut cluster, &history, runtime);
    }
    has_passed &= report(replicas::check_logs(&cluster.servers));
    drop(cluster);

    let events = history.events();
    has_passed &= report(history_checks::check_coverage(
        &events,
        options.nodes.into(),
    ));
    has_passed &= report(history_checks::check_available(&events, &timeline));
    has_passed &= report(history_checks::check_linearizable(&events, &timeline));
    drop(events);
    if !has_passed {
        history.save(&folder.join("history.txt"))?;
        bail!("a check has failed");
    }
    Ok(())
}

/// Returns the cluster, and the faults that this machine supports. A fault that was asked for by name is never skipped.
fn prepare(options: &Options, folder: &Path) -> Result<(Cluster, Vec<Fault>)> {
    let mut faults = options.faults.clone();
    if faults.is_empty() {
        faults.extend(Fault::value_variants());
    }
    let may_skip = options.faults.is_empty() && !options.no_skip;
    let (mut network, mut faketime) = (None, None);
    if faults.iter().any(|fault| fault.needs_namespaces()) {
        match Network::create(options.nodes) {
            Err(error) if may_skip => {
                println!(
                    "skipped: partitions, delay and loss, since the network cannot be emulated: \
                     {error:#}"
                );
                faults.retain(|fault| !fault.needs_namespaces());
            }
            created => network = Some(created?),
        }
    }
    if faults.contains(&Fault::Clock) {
        faketime = find_faketime();
        if faketime.is_none() {
            ensure!(may_skip, "clock jumps need libfaketime");
            println!("skipped: clock jumps, since libfaketime is missing");
            faults.retain(|fault| *fault != Fault::Clock);
        }
    }
    let mut cluster = Cluster::new(folder, options.nodes, network)?;
    for server in &mut cluster.servers {
        server.is_faulty = true;
        server.faketime.clone_from(&faketime);
        server.offset_clock(0)?;
    }
    Ok((cluster, faults))
}

fn find_faketime() -> Option<PathBuf> {
    let debian = format!("/usr/lib/{}-linux-gnu", std::env::consts::ARCH);
    [&debian, "/usr/lib64", "/usr/lib", "/usr/local/lib"]
        .into_iter()
        .map(|folder| Path::new(folder).join("faketime/libfaketimeMT.so.1"))
        .find(|path| path.exists())
}

/// Checks the data through clients, stops the servers, and checks their files.
fn check_data(cluster: &mut Cluster, history: &Arc<History>, runtime: &Runtime) -> bool {
    let servers = &cluster.servers;
    let mut has_passed = report(runtime.block_on(contents::read_all(servers, history)));
    has_passed &= report(runtime.block_on(contents::check_inserts(servers, history)));
    has_passed &= report(runtime.block_on(contents::check_views(servers)));
    has_passed &= report(peak_memory(servers));
    // Followers learn of the last commit with the next heartbeat.
    std::thread::sleep(Duration::from_secs(1));
    has_passed &= report(
        cluster
            .stop()
            .and_then(|()| replicas::compare(&cluster.servers)),
    );
    has_passed & report(replicas::verify(&cluster.servers))
}

fn peak_memory(servers: &[Server]) -> Result<String> {
    let peaks = servers
        .iter()
        .map(|server| Ok(Usage::of(server)?.peak_rss_mib));
    let peaks = peaks.collect::<Result<Vec<_>>>()?;
    Ok(format!(
        "peak memory of the nodes since their last start: {peaks:?} MiB"
    ))
}

/// Prints the result of a check, and returns whether it passed.
fn report(result: Result<String>) -> bool {
    result
        .map(|summary| println!("ok      {summary}"))
        .map_err(|error| println!("FAILED  {error:#}"))
        .is_ok()
}
