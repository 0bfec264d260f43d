//! Fault-injection tests and benchmarks for clusters of real processes. This program is also their server.

mod bench;
mod cluster;
mod node;
mod run;
mod schema;

use clap::Parser;

/// Runs clusters of real processes, on Linux.
#[derive(Parser)]
enum Command {
    /// Inject faults under load, then check the history and compare the replicas
    Run(run::Options),
    /// Measure one node, three nodes and etcd
    Bench(bench::Options),
    /// Compare three nodes with etcd under delay, starvation, overload and failures
    Stability(bench::stability::Options),
    /// Measure the move of a large database under load
    Move(bench::database_move::Options),
    /// Measure three nodes with many databases
    Many(bench::many_databases::Options),
    /// Run a command of one server, such as `serve` or `cluster status`
    Node(node::Options),
}

fn main() -> anyhow::Result<()> {
    let command = Command::parse();
    let runtime = tokio::runtime::Runtime::new()?;
    let _context = runtime.enter();
    match command {
        Command::Run(options) => run::run(&options, &runtime),
        Command::Bench(options) => bench::run(&options, &runtime),
        Command::Stability(options) => bench::stability::run(&options, &runtime),
        Command::Move(options) => bench::database_move::run(&options, &runtime),
        Command::Many(options) => bench::many_databases::run(&options, &runtime),
        Command::Node(options) => runtime.block_on(node::run(options)),
    }
}
