//! The benchmark of ad hoc queries: `find` beside SQL, on the tickets of the typed-records benchmark.
//!
//! ```sh
//! cargo run --release --manifest-path tools/bench-peers/Cargo.toml --bin queries -- [--records N] [--rounds N] [--seconds S] [--only WORD]
//! ```
//!
//! `--only` selects the workloads whose name has the word. The databases take turns in each round, and must give the same results.
//! The table has medians.

#[allow(dead_code)] // shared with `records`
#[path = "../records/record.rs"]
mod record;
#[path = "../records/sqlite.rs"]
mod sqlite;
#[path = "../records/ticket_type.rs"]
mod ticket_type;
mod workloads;

use std::error::Error;
use std::time::{Duration, Instant};
use std::{env, thread};

use self::record::Random;
use self::workloads::{Databases, READS, Read, WRITES, Write};

type Result<T = ()> = std::result::Result<T, Box<dyn Error>>;

const THREADS: usize = 32;

fn main() -> Result {
    let arguments = env::args().skip(1).collect::<Vec<_>>();
    let (mut records, mut rounds, mut time, mut only) = (500_000, 5, Duration::from_secs(1), "");
    for pair in arguments.chunks(2) {
        match pair {
            [name, value] if name == "--records" => records = value.parse()?,
            [name, value] if name == "--rounds" => rounds = value.parse()?,
            [name, value] if name == "--seconds" => {
                time = Duration::try_from_secs_f64(value.parse()?)?
            }
            [name, value] if name == "--only" => only = value,
            _ => {
                return Err(
                    "the options are --records N, --rounds N, --seconds S and --only WORD".into(),
                );
            }
        }
    }
    if records < 100 || rounds == 0 {
        return Err("there must be 100 records and a round".into());
    }

    let folder = tempfile::tempdir()?;
    let databases = Databases::load(folder.path(), records)?;
    println!(
        "| {records} tickets, operations a second | BonsaiDb | SQLite | times SQLite |\n\
         |---|--:|--:|--:|"
    );
    for (name, reads) in READS.iter().filter(|(name, _)| name.contains(only)) {
        for seed in 0..5 {
            let [ours, theirs] = reads.map(|read| read(&databases, &mut Random(seed)));
            if ours? != theirs? {
                return Err(format!("{name}: the results differ").into());
            }
        }
        print_row(name, rounds, |side| {
            read_rate(&databases, reads[side], time)
        })?;
    }
    for (name, writes) in WRITES.iter().filter(|(name, _)| name.contains(only)) {
        print_row(name, rounds, |side| {
            write_rate(&databases, writes[side], time)
        })?;
    }
    Ok(())
}

/// Prints the median rates of BonsaiDb (side 0) and SQLite (side 1).
fn print_row(name: &str, rounds: usize, rate: impl Fn(usize) -> Result<f64>) -> Result {
    let mut rates = [Vec::new(), Vec::new()];
    for turn in 0..2 * rounds {
        let side = (turn + turn / 2) % 2;
        rates[side].push(rate(side)?);
    }
    let [ours, theirs] = rates.map(|mut rates| {
        rates.sort_by(f64::total_cmp);
        rates[rounds / 2]
    });
    println!(
        "| {name} | {ours:.0} | {theirs:.0} | {:.2} |",
        ours / theirs
    );
    Ok(())
}

/// Repeats `work` until `end`, and returns the number of calls.
fn repeat(end: Instant, mut work: impl FnMut() -> Result) -> Result<u32> {
    let mut count = 0;
    while count == 0 || Instant::now() < end {
        work()?;
        count += 1;
    }
    Ok(count)
}

fn read_rate(databases: &Databases, read: Read, time: Duration) -> Result<f64> {
    let (started, mut random) = (Instant::now(), Random(7));
    let count = repeat(started + time, || read(databases, &mut random).map(drop))?;
    Ok(f64::from(count) / started.elapsed().as_secs_f64())
}

fn write_rate(databases: &Databases, write: Write, time: Duration) -> Result<f64> {
    let (before, started) = (databases.counter()?, Instant::now());
    let work = || repeat(started + time, || write(databases)).map_err(|error| error.to_string());
    let count = thread::scope(|scope| {
        let threads = [(); THREADS].map(|()| scope.spawn(work));
        threads
            .into_iter()
            .map(|thread| Ok(thread.join().map_err(|_| "a writer has panicked")??))
            .sum::<Result<u32>>()
    })?;
    let rate = f64::from(count) / started.elapsed().as_secs_f64();
    if databases.counter()? - before != i64::from(count) {
        return Err("an increment is lost or repeated".into());
    }
    Ok(rate)
}
