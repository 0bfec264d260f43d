//! The typed-records benchmark: structs with three indexes in BonsaiDb, SQLite and `native_db`.
//!
//! ```sh
//! cargo run --release --manifest-path tools/bench-peers/Cargo.toml --bin records -- [--records N] [--rounds N] [--seconds S] [--memory MIB] [--only WORDS]
//! ```
//!
//! `--only tickets,bonsaidb,SQLite` selects shapes and databases. In each round the databases take turns, each in a process of its own.
//! The tables have medians. Memory is measured on Linux only.

mod bonsai;
mod native;
mod quake;
mod record;
mod sqlite;
mod ticket;
mod ticket_type;
mod workloads;

use std::env;
use std::error::Error;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use self::bonsai::{Bonsai, Indexed};
use self::native::{Modelled, Native};
use self::quake::Quake;
use self::sqlite::{Columns, Sqlite};
use self::ticket::Ticket;
use self::workloads::{Figures, ROWS, Scale, measure};

type Result<T = ()> = std::result::Result<T, Box<dyn Error>>;

const SHAPES: [&str; 2] = ["tickets", "earthquakes"];
const DATABASES: [&str; 3] = ["BonsaiDb", "SQLite", "native_db"];

fn main() -> Result {
    let arguments = env::args().skip(1).collect::<Vec<_>>();
    let (mut scale, mut rounds) = (
        Scale {
            records: 500_000,
            time: Duration::from_secs(2),
            memory: None,
        },
        3,
    );
    let (mut only, mut child) = (String::new(), None);
    for pair in arguments.chunks(2) {
        match pair {
            [name, value] if name == "--records" => scale.records = value.parse()?,
            [name, value] if name == "--rounds" => rounds = value.parse()?,
            [name, value] if name == "--seconds" => {
                scale.time = Duration::try_from_secs_f64(value.parse()?)?
            }
            [name, value] if name == "--memory" => {
                scale.memory = Some(value.parse::<usize>()? << 20)
            }
            [name, value] if name == "--only" => only = value.to_lowercase(),
            [name, value] if name == "--one" => child = value.split_once(','),
            _ => {
                return Err(
                    "the options are --records N, --rounds N, --seconds S, --memory MIB and --only WORDS".into(),
                );
            }
        }
    }
    if scale.records == 0 || rounds == 0 {
        return Err("there must be a record and a round".into());
    }
    if let Some((shape, database)) = child {
        let folder = tempfile::tempdir()?;
        let measure = if shape == SHAPES[0] {
            measure_one::<Ticket>
        } else {
            measure_one::<Quake>
        };
        println!(
            "{}",
            serde_json::to_string(&measure(database, folder.path(), scale)?)?
        );
        return Ok(());
    }

    let databases = selected(&DATABASES, &only);
    for shape in selected(&SHAPES, &only) {
        let mut figures = vec![Vec::new(); databases.len()];
        for turn in 0..rounds * databases.len() {
            // Each round begins with another database.
            let place = (turn + turn / databases.len()) % databases.len();
            let output = Command::new(env::current_exe()?)
                .args(&arguments)
                .args(["--one", &format!("{shape},{}", databases[place])])
                .stderr(Stdio::inherit())
                .output()?;
            if !output.status.success() {
                return Err(format!("{} has failed", databases[place]).into());
            }
            figures[place].push(serde_json::from_slice(&output.stdout)?);
        }
        print_table(&format!("{} {shape}", scale.records), &databases, &figures);
    }
    Ok(())
}

/// Returns the names that `only` has, or all if it has none.
fn selected(names: &[&'static str], only: &str) -> Vec<&'static str> {
    let is_named = |name: &&str| only.split(',').any(|word| word == name.to_lowercase());
    let takes_all = !names.iter().any(is_named);
    names
        .iter()
        .copied()
        .filter(|name| takes_all || is_named(name))
        .collect()
}

fn measure_one<R: Indexed + Columns + Modelled>(
    database: &str,
    folder: &Path,
    scale: Scale,
) -> Result<Figures> {
    match database {
        "BonsaiDb" => measure::<R, Bonsai>(folder, scale),
        "SQLite" => measure::<R, Sqlite>(folder, scale),
        _ => measure::<R, Native>(folder, scale),
    }
}

/// Prints Markdown: the medians of each database, and the first one's as a multiple of each other's.
fn print_table(title: &str, databases: &[&str], figures: &[Vec<Figures>]) {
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
    for (row, name) in ROWS.iter().enumerate() {
        let median = |rounds: &Vec<Figures>| {
            let mut values = rounds
                .iter()
                .map(|figures| figures[row])
                .collect::<Vec<_>>();
            values.sort_by(f64::total_cmp);
            values[values.len() / 2]
        };
        let medians = figures.iter().map(median).collect::<Vec<_>>();
        let values = medians.iter().map(|value| format!("{value:.0}"));
        let ratios = medians[1..]
            .iter()
            .map(|peer| format!("{:.2}", medians[0] / peer));
        println!(
            "| {name} | {} |",
            values.chain(ratios).collect::<Vec<_>>().join(" | ")
        );
    }
    println!();
}
