//! Processor time and peak memory, and the child processes that measure them without the corpus in memory.

use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Instant;

use crate::Result;
use crate::engine::{Engine, Layout, System};
use crate::query::{Operator, Query};

pub const CHILD: &str = "--child";
const TICKS_PER_SECOND: f64 = 100.0;

/// Returns the elapsed seconds of `work`, and the processor seconds of all threads.
pub fn time(work: impl FnOnce() -> Result) -> Result<(f64, f64)> {
    let (before, start) = (processor_seconds()?, Instant::now());
    work()?;
    Ok((start.elapsed().as_secs_f64(), processor_seconds()? - before))
}

/// Searches once, so that a lazy index has caught up.
pub fn catch_up(engine: &dyn Engine) -> Result {
    engine
        .search(&Query::new(Operator::And, &["bonsai"]))
        .map(drop)
}

/// Builds an index in a child process. Returns seconds, processor seconds and peak megabytes.
pub fn build(system: System, layout: Layout, folder: &Path, corpus: &Path) -> Result<[f64; 3]> {
    let output = Command::new(std::env::current_exe()?)
        .args([CHILD, system.name(), &(layout == Layout::Teams).to_string()])
        .args([folder, corpus])
        .stderr(Stdio::inherit())
        .output()?;
    let figures = String::from_utf8(output.stdout)?
        .split_whitespace()
        .flat_map(str::parse)
        .collect::<Vec<f64>>();
    Ok(figures
        .try_into()
        .map_err(|_| format!("{} failed to build its index", system.name()))?)
}

pub fn run_child(arguments: &[String]) -> Result {
    let [system, has_teams, folder, corpus] = arguments else {
        return Err("a child process takes four arguments".into());
    };
    let system = System::named(system).ok_or("unknown system")?;
    let layout = if has_teams.parse()? {
        Layout::Teams
    } else {
        Layout::Whole
    };
    let start = Instant::now();
    let mut engine = system.open(folder.as_ref(), layout)?;
    engine.build(corpus.as_ref())?;
    catch_up(&*engine)?;
    let seconds = start.elapsed().as_secs_f64();
    engine.close()?;
    println!("{seconds} {} {}", processor_seconds()?, peak_megabytes()?);
    Ok(())
}

fn processor_seconds() -> Result<f64> {
    let status = std::fs::read_to_string("/proc/self/stat")?;
    let (_, fields) = status.rsplit_once(')').ok_or("no process name")?;
    let user_and_system = fields.split_whitespace().skip(11).take(2);
    Ok(user_and_system.flat_map(str::parse::<f64>).sum::<f64>() / TICKS_PER_SECOND)
}

fn peak_megabytes() -> Result<f64> {
    let status = std::fs::read_to_string("/proc/self/status")?;
    let kibibytes = status
        .split_whitespace()
        .skip_while(|word| *word != "VmHWM:")
        .nth(1);
    Ok(kibibytes.ok_or("no VmHWM")?.parse::<f64>()? * 1024.0 / 1e6)
}
