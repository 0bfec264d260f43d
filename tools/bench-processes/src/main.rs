//! The benchmark of several processes on one database, beside SQLite. The two tools take turns, and each figure is a median.
//!
//! ```sh
//! cd tools/bench-processes
//! cargo build --release && target/release/bonsaidb-bench-processes [PART_OF_A_NAME]
//! ```

mod tool;

use std::thread::sleep;
use std::time::Duration;

use bonsaidb_bench_processes::{Result, TASKS};

use self::tool::{Running, Tool};

/// The rounds of a figure that takes milliseconds, and of one that takes a second.
const MANY: usize = 201;
const FEW: usize = 7;

fn main() -> Result {
    println!("| | BonsaiDb | SQLite | times SQLite | quartiles |\n|---|--:|--:|--:|--:|");
    compare("commits a second from eight processes", FEW, |tool| {
        Ok(write_together(tool)?.0)
    })?;
    compare("the slowest of those commits, ms", FEW, |tool| {
        Ok(write_together(tool)?.1)
    })?;
    for command in ["add", "get"] {
        compare(
            &format!("a whole `{command}` beside an owner, ms"),
            MANY,
            |tool| {
                tool.keep_open()?;
                tool.time(command)
            },
        )?;
        compare(&format!("a whole `{command}` alone, ms"), MANY, |tool| {
            tool.time(command)
        })?;
    }
    compare("a whole `list` alone, after an `add`, ms", MANY, |tool| {
        tool.time("add").and_then(|_| tool.time("list"))
    })?;
    compare(
        "a whole `add` that creates the database, ms",
        MANY,
        |tool| tool.on_new_path().time("add"),
    )?;
    compare("a get in the owner, µs", FEW, |tool| {
        get(&mut tool.start()?)
    })?;
    compare("a get in another process, µs", FEW, |tool| {
        tool.keep_open()?;
        get(&mut tool.start()?)
    })?;
    compare("a get after a takeover, µs", FEW, |tool| {
        let (owner, mut next) = (tool.start()?, tool.start()?);
        drop(owner);
        get(&mut next)
    })?;
    compare("the pause when the owner exits, ms", FEW, |tool| {
        pause(tool, drop)
    })?;
    compare("the pause when the owner is killed, ms", FEW, |tool| {
        pause(tool, Running::kill)
    })
}

/// Prints a row of the table.
fn compare(name: &str, rounds: usize, measure: impl Fn(&mut Tool) -> Result<f64>) -> Result {
    if !name.contains(&std::env::args().nth(1).unwrap_or_default()) {
        return Ok(());
    }
    let (mut bonsai, mut sqlite) = (Tool::new("tasks_bonsaidb")?, Tool::new("tasks_sqlite")?);
    let mut pairs = Vec::new();
    for _ in 0..rounds {
        let (ours, theirs) = (measure(&mut bonsai)?, measure(&mut sqlite)?);
        pairs.push([ours, theirs, ours / theirs]);
    }
    let [[_, ours, _], [_, theirs, _], [low, ratio, high]] = [0, 1, 2].map(|column| {
        pairs.sort_by(|a, b| a[column].total_cmp(&b[column]));
        [1, 2, 3].map(|quarter| pairs[quarter * rounds / 4][column])
    });
    println!("| {name} | {ours:.2} | {theirs:.2} | {ratio:.2} | {low:.2} to {high:.2} |");
    Ok(())
}

/// Returns the commits a second, and the milliseconds of the slowest.
fn write_together(tool: &mut Tool) -> Result<(f64, f64)> {
    tool.on_new_path().time("fill")?;
    let mut writers = (0..8).map(|_| tool.start()).collect::<Result<Vec<_>>>()?;
    writers
        .iter_mut()
        .try_for_each(|writer| writer.begin("add 1000"))?;
    let (mut commits, mut slowest) = (0.0, 0.0);
    for writer in &mut writers {
        let [calls, _, seconds] = writer.figures()?;
        (commits, slowest) = (commits + calls, seconds.max(slowest));
    }
    drop(writers);
    if tool.run("count")?.trim() != (commits + f64::from(TASKS)).to_string() {
        return Err("a commit is lost or doubled".into());
    }
    Ok((commits, slowest * 1e3))
}

/// Returns the mean time of a get, in microseconds.
fn get(process: &mut Running) -> Result<f64> {
    process.repeat("get 20")?;
    let [calls, seconds, _] = process.repeat("get 300")?;
    Ok(seconds / calls * 1e6)
}

/// Returns the milliseconds of the slowest commit of a process that has been writing for half a second when the owner ends.
fn pause(tool: &Tool, end: fn(Running)) -> Result<f64> {
    let (owner, mut writer) = (tool.start()?, tool.start()?);
    writer.begin("add 700")?;
    sleep(Duration::from_millis(500));
    end(owner);
    Ok(writer.figures()?[2] * 1e3)
}
