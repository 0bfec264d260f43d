//! The benchmark of transactions: the five of TPC-C in their standard mix, and many lookups in one transaction. It is no audited result.
//!
//! ```sh
//! cargo run --release --manifest-path tools/bench-peers/Cargo.toml --bin tpcc -- --help
//! ```
//!
//! Each run has a fresh copy of the loaded database, and ends with the consistency conditions. `docs/reference/benchmarks.md` has the rules.

mod arguments;
mod bonsai;
mod client;
mod consistency;
mod engine;
mod folders;
mod inputs;
mod measure;
mod population;
mod postgres;
mod random;
mod report;
mod schema;
mod sql;
mod sqlite;

use std::error::Error;
use std::path::Path;

use self::arguments::{Arguments, USAGE};
use self::engine::Engine;
use self::report::Report;

type Result<T = ()> = std::result::Result<T, Box<dyn Error + Send + Sync>>;

/// Lookups are short, so each round repeats them.
const LOOKUP_REPETITIONS: usize = 3;

fn main() -> Result {
    let words = std::env::args().skip(1).collect::<Vec<_>>();
    if words.iter().any(|word| word == "--help") {
        println!("{USAGE}");
        return Ok(());
    }
    let arguments = Arguments::parse(&words)?;
    let temporary = tempfile::tempdir()?;
    let folder = arguments.folder.as_deref().unwrap_or(temporary.path());
    std::fs::create_dir_all(folder)?;
    let folder = folder.canonicalize()?;

    let mut report = Report::default();
    // The table keeps what was measured before a failure.
    let result = measure_transactions(&arguments, &folder, &mut report)
        .and_then(|()| measure_lookups(&arguments, &folder, &mut report));
    report.print(&arguments.engines);
    result
}

/// Opens the database in `folder`, or creates an empty one.
fn open(engine: &str, folder: &Path) -> Result<Box<dyn Engine>> {
    match engine {
        "embedded" => bonsai::open(folder),
        "client" => client::open(folder),
        "sqlite" => sqlite::open(folder),
        "postgres" => postgres::open(folder),
        _ => Err(format!("this build has no engine `{engine}`: choose with --engines").into()),
    }
}

fn measure_transactions(arguments: &Arguments, folder: &Path, report: &mut Report) -> Result {
    let mut answers = measure::Answers::default();
    for round in 0..arguments.rounds {
        for &threads in &arguments.threads {
            for name in alternating(&arguments.engines, round) {
                let copy = folders::loaded_copy(name, folder)?;
                eprintln!("round {}: {name}, {threads} threads", round + 1);
                let engine = open(name, copy.path())?;
                let run = measure::transactions(&*engine, threads, arguments.workload)?;
                engine.close()?;
                answers.compare(name, &run)?;
                for (figure, value) in run.figures {
                    let unit = if threads == 1 { "thread" } else { "threads" };
                    report.record(format!("{threads} {unit}: {figure}"), name, value);
                }
            }
        }
    }
    Ok(())
}

fn measure_lookups(arguments: &Arguments, folder: &Path, report: &mut Report) -> Result {
    for &count in &arguments.lookups {
        eprintln!("{count} lookups");
        for round in 0..arguments.rounds * LOOKUP_REPETITIONS {
            for name in alternating(&arguments.lookup_engines, round) {
                let empty = tempfile::tempdir_in(folder)?;
                let engine = open(name, empty.path())?;
                let time = measure::lookups(&*engine, count)?;
                engine.close()?;
                let figure = format!("{count} lookups with inserts in one transaction, ms");
                report.record(figure, name, time.as_secs_f64() * 1e3);
            }
        }
    }
    Ok(())
}

/// Returns the engines, in reverse order in every second round.
fn alternating(engines: &[String], round: usize) -> Vec<&str> {
    let mut engines = engines.iter().map(String::as_str).collect::<Vec<_>>();
    if round % 2 == 1 {
        engines.reverse();
    }
    engines
}
