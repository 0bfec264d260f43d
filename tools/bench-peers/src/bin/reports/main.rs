//! The benchmark of reports: joins, groups and computed values beside SQL, on the bookings of a sports club. It needs Linux.
//!
//! ```sh
//! cargo run --release --manifest-path tools/bench-peers/Cargo.toml --bin reports -- [BOOKINGS MEMBERS]
//! ```
//!
//! Each database runs each report in a process of its own, for a second, and both must give the same rows. The table has the median
//! time, the mean processor time, the time of the first call, and the peak memory of the process.

mod club;
mod workloads;

use std::hash::{DefaultHasher, Hasher};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Instant;
use std::{env, fs};

use self::workloads::{REPORTS, Rows};

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;

fn main() -> Result {
    match &env::args().skip(1).collect::<Vec<_>>()[..] {
        [] => compare(400_000, 30).and_then(|()| compare(400_000, 4_000)),
        [bookings, members] => compare(bookings.parse()?, members.parse()?),
        [side, report, folder] => run(side, report.parse()?, folder.as_ref()),
        _ => Err("the arguments are the numbers of bookings and of members".into()),
    }
}

fn compare(bookings: u32, members: u32) -> Result {
    let folder = tempfile::tempdir()?;
    club::load(folder.path(), bookings, members)?;
    println!(
        "\n| {bookings} bookings, {members} members | ms | SQLite | times SQLite | processor | \
         first call | MB | SQLite |\n|---|--:|--:|--:|--:|--:|--:|--:|"
    );
    for (number, (name, ..)) in REPORTS.iter().enumerate() {
        let figures = |side: &str| -> Result<Vec<f64>> {
            let mut child = Command::new(env::current_exe()?);
            let output = child
                .args([side, &number.to_string()])
                .arg(folder.path())
                .stderr(Stdio::inherit())
                .output()?;
            String::from_utf8(output.stdout)?
                .split_whitespace()
                .map(|figure| Ok(figure.parse()?))
                .collect()
        };
        let (ours, theirs) = (figures("bonsaidb")?, figures("sqlite")?);
        if ours.is_empty() || ours.last() != theirs.last() {
            return Err(format!("{name}: the results differ").into());
        }
        let [time, processor, first] = [0, 1, 2].map(|at| ours[at] / theirs[at]);
        println!(
            "| {name} | {:.2} | {:.2} | {time:.2} | {processor:.2} | {first:.2} | {:.0} | {:.0} |",
            ours[0], theirs[0], ours[3], theirs[3]
        );
    }
    Ok(())
}

fn run(side: &str, report: usize, folder: &Path) -> Result {
    let (_, sql, query) = REPORTS.get(report).ok_or("there is no such report")?;
    if side == "bonsaidb" {
        let db = club::bonsai(folder)?;
        return measure(&|| query(&db));
    }
    let sqlite = club::sqlite(folder)?;
    measure(&|| {
        Ok(sqlite
            .prepare_cached(sql)?
            .query_map([], |row| row.try_into())?
            .collect::<rusqlite::Result<_>>()?)
    })
}

/// Prints the figures, and a hash of the rows.
fn measure(report: &dyn Fn() -> Result<Rows>) -> Result {
    let (before, mut times, mut rows) = (processor_ticks()?, Vec::new(), Vec::new());
    let began = Instant::now();
    while times.len() < 5 || began.elapsed().as_secs() < 1 {
        let start = Instant::now();
        rows = report()?;
        times.push(start.elapsed().as_secs_f64() * 1e3);
    }
    let (first, processor) = (
        times[0],
        (processor_ticks()? - before) / f64::from(u32::try_from(times.len())?),
    );
    times.sort_by(f64::total_cmp);
    let mut hash = DefaultHasher::new();
    hash.write(format!("{rows:?}").as_bytes());
    let status = fs::read_to_string("/proc/self/status")?;
    let peak = status
        .split_whitespace()
        .skip_while(|word| *word != "VmHWM:")
        .nth(1);
    let megabytes = peak.ok_or("no VmHWM")?.parse::<f64>()? * 1.024e-3;
    println!(
        "{} {processor} {first} {megabytes} {}",
        times[times.len() / 2],
        hash.finish()
    );
    Ok(())
}

/// Returns the time of all threads, in the program and in the kernel.
fn processor_ticks() -> Result<f64> {
    let stat = fs::read_to_string("/proc/self/stat")?;
    stat.split_whitespace()
        .skip(13)
        .take(2)
        .map(|ticks| Ok(ticks.parse::<f64>()?))
        .sum()
}
