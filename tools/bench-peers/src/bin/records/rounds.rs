//! The rounds of a benchmark, in which each database is measured by a process of its own, and the table of their medians.

use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use std::{env, fs};

use serde::de::DeserializeOwned;

use crate::Result;

/// Returns the names that the comma-separated `only` has, or all if it has none.
pub fn selected(names: &[&'static str], only: &str) -> Vec<&'static str> {
    let is_named = |name: &&str| only.split(',').any(|word| word == name.to_lowercase());
    let takes_all = !names.iter().any(is_named);
    names
        .iter()
        .copied()
        .filter(|name| takes_all || is_named(name))
        .collect()
}

/// Runs this program again with its arguments and `--one NAME`, and parses the JSON that it prints.
pub fn run_child<T: DeserializeOwned>(name: &str) -> Result<T> {
    let output = Command::new(env::current_exe()?)
        .args(env::args().skip(1))
        .args(["--one", name])
        .stderr(Stdio::inherit())
        .output()?;
    if !output.status.success() {
        return Err(format!("{name} has failed").into());
    }
    Ok(serde_json::from_slice(&output.stdout)?)
}

/// Measures the databases in turns, and prints Markdown: the medians of each, and the first one's as a multiple of each other's.
pub fn compare(
    title: &str,
    rows: &[&str],
    databases: &[&str],
    rounds: usize,
    measure: impl Fn(&str) -> Result<Vec<f64>>,
) -> Result {
    let mut figures = vec![Vec::new(); databases.len()];
    for turn in 0..rounds * databases.len() {
        // Each round begins with another database.
        let place = (turn + turn / databases.len()) % databases.len();
        figures[place].push(measure(databases[place])?);
    }
    let ratios = databases[1..].iter().map(|peer| format!("times {peer}"));
    let columns = databases
        .iter()
        .map(ToString::to_string)
        .chain(ratios)
        .collect::<Vec<_>>();
    println!(
        "| {title} | {} |\n|---|{}",
        columns.join(" | "),
        "--:|".repeat(columns.len())
    );
    for (row, name) in rows.iter().enumerate() {
        let median = |rounds: &Vec<Vec<f64>>| {
            let mut values = rounds
                .iter()
                .map(|figures| figures[row])
                .collect::<Vec<_>>();
            values.sort_by(f64::total_cmp);
            values[values.len() / 2]
        };
        let medians = figures.iter().map(median).collect::<Vec<_>>();
        let values = medians
            .iter()
            .map(|value| format!("{value:.*}", usize::from(*value < 100.)));
        let ratios = medians[1..]
            .iter()
            .map(|peer| format!("{:.2}", medians[0] / peer));
        println!(
            "| {name} | {} |",
            values.chain(ratios).collect::<Vec<_>>().join(" | ")
        );
    }
    println!();
    Ok(())
}

pub fn check(is_right: bool, what: &str) -> Result {
    if is_right {
        Ok(())
    } else {
        Err(format!("{what} is wrong").into())
    }
}

/// Returns the calls of `work` per second.
pub fn rate(time: Duration, mut work: impl FnMut() -> Result) -> Result<f64> {
    let (started, mut count) = (Instant::now(), 0.);
    loop {
        work()?;
        count += 1.;
        let elapsed = started.elapsed();
        if elapsed >= time {
            return Ok(count / elapsed.as_secs_f64());
        }
    }
}

/// Returns the length of all files, with their holes: a copy or a backup tool may fill these.
pub fn length(path: &Path) -> Result<u64> {
    if !path.is_dir() {
        // An open database may have removed it meanwhile.
        return Ok(path.metadata().map_or(0, |file| file.len()));
    }
    fs::read_dir(path)?
        .map(|entry| length(&entry?.path()))
        .sum()
}

pub fn peak_megabytes() -> f64 {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    line.and_then(|line| line.trim_end_matches("kB").trim().parse::<f64>().ok())
        .unwrap_or(0.)
        * 1.024e-3
}
