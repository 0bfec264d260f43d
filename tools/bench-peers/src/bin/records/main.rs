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
mod rounds;
mod sqlite;
mod ticket;
mod ticket_type;
mod workloads;

use std::env;
use std::error::Error;
use std::path::Path;
use std::time::Duration;

use self::bonsai::{Bonsai, Indexed};
use self::native::{Modelled, Native};
use self::quake::Quake;
use self::rounds::{compare, run_child, selected};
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
                    "the options are --records N, --rounds N, --seconds S, --memory MIB and --only \
                     WORDS".into(),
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
        let title = format!("{} {shape}", scale.records);
        compare(&title, &ROWS, &databases, rounds, |database| {
            run_child(&format!("{shape},{database}"))
        })?;
    }
    Ok(())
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
