//! The benchmark of importing CSV: the command `import` beside `sqlite3`'s `.import`, on the tickets of the typed-records benchmark.
//!
//! ```sh
//! cargo run --release --manifest-path tools/bench-peers/Cargo.toml --bin import -- [RECORDS [ROUNDS]]
//! ```
//!
//! It needs `sqlite3` on the path. Each command is a process with default settings, which starts without a database, and ends with
//! durable rows and current indexes. The commands take turns in each round, and the table has medians.

#[allow(dead_code)] // shared with `records`
#[path = "../records/record.rs"]
mod record;
#[allow(dead_code)]
#[path = "../records/sqlite.rs"]
mod sqlite;
#[path = "../records/ticket_type.rs"]
mod ticket_type;

use std::env;
use std::error::Error;
use std::fs::{self, File};
use std::io::{BufWriter, Write};
use std::path::Path;
use std::process::{Command, ExitCode};
use std::time::Instant;

use bonsaidb::core::schema::Schema;
use serde_json::Value;

use self::record::Record;
use self::sqlite::{Columns, INDEXES};
use self::tickets::{Ticket, Unindexed};

type Result<T = ()> = std::result::Result<T, Box<dyn Error>>;

mod tickets {
    crate::ticket_type::define_ticket!();

    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "unindexed")]
    #[serde(transparent)]
    pub struct Unindexed(Ticket);
}

#[derive(Debug, Schema)]
#[schema(name = "tracker", collections = [Ticket, Unindexed])]
struct Tracker;

fn main() -> Result<ExitCode> {
    let arguments = env::args().skip(1).map(|text| text.parse::<u64>());
    let Ok(numbers) = arguments.collect::<std::result::Result<Vec<_>, _>>() else {
        // The benchmark runs itself as the command line.
        return Ok(bonsaidb::cli::main::<Tracker>("tracker"));
    };
    let (records, rounds) = (
        *numbers.first().unwrap_or(&1_000_000),
        *numbers.get(1).unwrap_or(&3),
    );
    let folder = tempfile::tempdir()?;
    write_csv(&folder.path().join("tickets.csv"), records)?;
    let mut cases = [
        ("BonsaiDb, three indexes", Case::Bonsai("tickets")),
        (
            "SQLite, three indexes",
            Case::Sqlite {
                before: INDEXES,
                after: "",
            },
        ),
        (
            "SQLite, creating them afterwards",
            Case::Sqlite {
                before: "",
                after: INDEXES,
            },
        ),
        ("BonsaiDb, no index", Case::Bonsai("unindexed")),
        (
            "SQLite, no index",
            Case::Sqlite {
                before: "",
                after: "",
            },
        ),
    ]
    .map(|(name, case)| (name, case, Vec::new()));
    for _ in 0..rounds.max(1) {
        for (name, case, times) in &mut cases {
            let seconds = case.measure(tempfile::tempdir_in(&folder)?.path(), records)?;
            eprintln!("{name}: {seconds:.2?}");
            times.push(seconds);
        }
    }
    println!("| {records} rows | seconds | processor seconds |\n|---|--:|--:|");
    for (name, _, mut times) in cases {
        let [wall, processor] = [0, 1].map(|column| {
            times.sort_by(|one, other| one[column].total_cmp(&other[column]));
            times[times.len() / 2][column]
        });
        println!("| {name} | {wall:.1} | {processor:.1} |");
    }
    Ok(ExitCode::SUCCESS)
}

fn write_csv(path: &Path, records: u64) -> Result {
    let names = Ticket::COLUMNS
        .split(',')
        .filter_map(|column| column.split_whitespace().next())
        .collect::<Vec<_>>();
    let mut file = BufWriter::new(File::create(path)?);
    writeln!(file, "id,{}", names.join(","))?;
    for id in 1..=records {
        let ticket = serde_json::to_value(Ticket::generate(id))?;
        write!(file, "{id}")?;
        for name in &names {
            match &ticket[name] {
                Value::Null => write!(file, ",")?,
                Value::Bool(flag) => write!(file, ",{}", u8::from(*flag))?,
                // No text has a quote or a backslash, so JSON's quoting is that of CSV.
                value => write!(file, ",{value}")?,
            }
        }
        writeln!(file)?;
    }
    Ok(file.into_inner()?.sync_all()?)
}

#[derive(Clone, Copy)]
enum Case {
    /// An import into this collection.
    Bonsai(&'static str),
    /// An import between these statements.
    Sqlite {
        before: &'static str,
        after: &'static str,
    },
}

impl Case {
    /// Returns the elapsed and the processor time of an import, in seconds, and checks its result.
    fn measure(self, folder: &Path, records: u64) -> Result<[f64; 2]> {
        let (begun, processor) = (Instant::now(), processor_seconds());
        match self {
            Self::Bonsai(collection) => {
                self.run(folder, &["import", collection, "../tickets.csv"])?
            }
            Self::Sqlite { before, after } => {
                let create = format!(
                    "CREATE TABLE records (id INTEGER PRIMARY KEY, {}); {before}",
                    Ticket::COLUMNS
                );
                self.run(
                    folder,
                    &[
                        "db",
                        &create,
                        ".import --csv --skip 1 ../tickets.csv records",
                        after,
                    ],
                )?
            }
        };
        let seconds = [
            begun.elapsed().as_secs_f64(),
            processor_seconds() - processor,
        ];
        let count = match self {
            Self::Bonsai(collection) => {
                let info = self.run(folder, &["info", "--json"])?;
                assert_eq!(info.matches(r#""behind":0"#).count(), 3, "{info}");
                self.run(folder, &["list", collection, "--count"])?
            }
            Self::Sqlite { .. } => self.run(folder, &["db", "SELECT count(*) FROM records"])?,
        };
        assert_eq!(count.trim().parse(), Ok(records));
        Ok(seconds)
    }

    fn run(self, folder: &Path, arguments: &[&str]) -> Result<String> {
        let program = match self {
            Self::Bonsai(_) => env::current_exe()?,
            Self::Sqlite { .. } => "sqlite3".into(),
        };
        let output = Command::new(program)
            .args(arguments)
            .current_dir(folder)
            .output()?;
        assert!(output.status.success(), "{output:?}");
        Ok(String::from_utf8(output.stdout)?)
    }
}

/// Returns the user and system time of all ended child processes (`proc_pid_stat(5)`), or NaN outside of Linux.
fn processor_seconds() -> f64 {
    fs::read_to_string("/proc/self/stat").map_or(f64::NAN, |stat| {
        stat.split(' ')
            .skip(15)
            .take(2)
            .flat_map(str::parse::<f64>)
            .sum::<f64>()
            / 100.
    })
}
