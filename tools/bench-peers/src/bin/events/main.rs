//! The benchmark of a large and aged database: events with random ids and two indexes, many times the memory budget, in BonsaiDb and SQLite.
//!
//! ```sh
//! cargo run --release --manifest-path tools/bench-peers/Cargo.toml --bin events -- [--events N] [--batch N] [--rounds N] [--seconds S] [--memory MIB] [--only NAME]
//! ```
//!
//! It prints a table of medians. With `--growth FILE.svg` it plots times and sizes up to that number of events instead, and with
//! `--retention FILE.svg [--minutes N]` each minute of replacing old events by new ones. Nothing calls `compact` or `VACUUM`.

mod bonsai;
mod event;
mod plots;
#[allow(dead_code)] // shared with `records`
#[path = "../records/record.rs"]
mod record;
#[path = "../records/rounds.rs"]
mod rounds;
mod sqlite;
mod workloads;

use std::env;
use std::error::Error;
use std::num::NonZero;
use std::time::Duration;

use self::event::Events;
use self::rounds::{compare, run_child, selected};
use self::workloads::{ROWS, Scale};

type Result<T = ()> = std::result::Result<T, Box<dyn Error>>;

const DATABASES: [&str; 2] = ["BonsaiDb", "SQLite"];
const USAGE: &str = "the options are --events N, --batch N, --rounds N, --seconds S, --memory \
    MIB, --only NAME, --growth FILE, --retention FILE and --minutes N";

#[derive(Clone, Copy)]
enum Report<'a> {
    Table,
    Growth(&'a str),
    Retention(&'a str),
}

fn main() -> Result {
    let arguments = env::args().skip(1).collect::<Vec<_>>();
    let mut scale = Scale {
        events: 2_000_000,
        batch: 10_000,
        time: Duration::from_secs(5),
        memory: 32 << 20,
    };
    let (mut report, mut rounds, mut minutes) = (Report::Table, 3, 30);
    let (mut only, mut child) = (String::new(), None);
    for pair in arguments.chunks(2) {
        let [name, value] = pair else {
            return Err(USAGE.into());
        };
        match name.as_str() {
            "--events" => scale.events = value.parse()?,
            "--batch" => scale.batch = value.parse::<NonZero<u64>>()?.get(),
            "--rounds" => rounds = value.parse()?,
            "--seconds" => scale.time = Duration::try_from_secs_f64(value.parse()?)?,
            "--memory" => scale.memory = value.parse::<usize>()? << 20,
            "--only" => only = value.to_lowercase(),
            "--growth" => report = Report::Growth(value),
            "--retention" => report = Report::Retention(value),
            "--minutes" => minutes = value.parse()?,
            "--one" => child = Some(value.as_str()),
            _ => return Err(USAGE.into()),
        }
    }
    if scale.events == 0 || rounds == 0 || minutes == 0 {
        return Err("there must be an event, a round and a minute".into());
    }
    let databases = selected(&DATABASES, &only);
    let draw = |plot: plots::Plot, path: &str| {
        let series = databases.iter().map(|name| Ok((*name, run_child(name)?)));
        let series = series.collect::<Result<Vec<_>>>()?;
        println!("{}", serde_json::to_string(&series)?);
        plot.draw(path.as_ref(), &series)
    };
    match (child, report) {
        (Some("SQLite"), _) => measure::<sqlite::Sqlite>(report, scale, minutes),
        (Some(_), _) => measure::<bonsai::Bonsai>(report, scale, minutes),
        (None, Report::Table) => {
            let title = format!("{} events", scale.events);
            compare(&title, &ROWS, &databases, rounds, run_child)
        }
        (None, Report::Growth(path)) => draw(plots::GROWTH, path),
        (None, Report::Retention(path)) => draw(plots::RETENTION, path),
    }
}

/// Prints the figures of one database as JSON.
fn measure<D: Events>(report: Report<'_>, scale: Scale, minutes: u32) -> Result {
    let folder = tempfile::tempdir()?;
    let path = folder.path();
    let figures = match report {
        Report::Table => serde_json::to_string(&workloads::measure::<D>(path, scale)?),
        Report::Growth(_) => serde_json::to_string(&plots::growth::<D>(path, scale)?),
        Report::Retention(_) => {
            serde_json::to_string(&plots::retention::<D>(path, scale, minutes)?)
        }
    };
    println!("{}", figures?);
    Ok(())
}
