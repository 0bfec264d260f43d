//! The benchmarks of stability: three nodes and three members of etcd in adverse conditions. Each trial has new
//! processes with default settings, and the systems take turns.

mod recovery;
mod stress;
mod traffic;
mod trials;

use anyhow::Result;
use tokio::runtime::Runtime;

use self::trials::Trials;
use super::deployment::{Setup, System};

#[derive(clap::Args)]
pub struct Options {
    #[command(subcommand)]
    scenario: Scenario,
    /// The systems to measure: quorum, etcd or both
    #[arg(
        long,
        value_delimiter = ',',
        default_value = "quorum,etcd",
        global = true
    )]
    systems: Vec<System>,
    #[command(flatten)]
    setup: Setup,
}

#[derive(clap::Subcommand)]
enum Scenario {
    /// Raise the round trip between nodes abruptly, with a writer and a reader on each node. Needs root
    Delay(stress::Delay),
    /// Run the nodes at `nice 19` beside a busy loop for each core
    Starvation(stress::Starvation),
    /// Keep thousands of small writes in flight, then hundreds of large ones
    Overload(stress::Overload),
    /// Time the first write after the leader is killed, paused or isolated. Needs root
    Failover(recovery::Failover),
    /// Time the pause of clients whose node is cut off from other nodes. Needs root
    CutOff(recovery::CutOff),
}

pub fn run(options: &Options, runtime: &Runtime) -> Result<()> {
    let trials = Trials::new(&options.setup, &options.systems, runtime)?;
    match &options.scenario {
        Scenario::Delay(scenario) => scenario.run(&trials),
        Scenario::Starvation(scenario) => scenario.run(&trials),
        Scenario::Overload(scenario) => scenario.run(&trials),
        Scenario::Failover(scenario) => scenario.run(&trials),
        Scenario::CutOff(scenario) => scenario.run(&trials),
    }
}
