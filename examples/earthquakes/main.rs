//! An example that imports a week of earthquake reports, and queries them with typed filters and map/reduce views.
//!
//! ```text
//! cargo run --bin earthquakes [-- [FILE] [--data DIR]]
//! ```
//!
//! It shows:
//!
//! - a collection with natural ids, an index and two views: `schema.rs`
//! - inserts and updates of many documents in one transaction: `import.rs`
//! - counts, sums and rankings: `report.rs`
//!
//! `arguments.rs`, `feed.rs` and `calendar.rs` do not use the database.

mod arguments;
mod calendar;
mod feed;
mod import;
mod report;
mod schema;

use std::error::Error;
use std::io::{self, Write};
use std::process::ExitCode;

use bonsaidb::prelude::*;

use crate::arguments::Arguments;
use crate::schema::Earthquake;

fn main() -> ExitCode {
    match run() {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("earthquakes: {error}");
            ExitCode::FAILURE
        }
    }
}

fn run() -> Result<(), Box<dyn Error>> {
    let Some(arguments) = Arguments::parse(std::env::args_os().skip(1))? else {
        println!("{}", arguments::USAGE);
        return Ok(());
    };
    // The whole file is read and checked before the database is touched.
    let earthquakes = feed::read(&arguments.file)?;

    let data = &arguments.data;
    let database = Database::open::<Earthquake>(StorageConfiguration::new(data))
        .map_err(|error| format!("cannot open the database {}: {error}", data.display()))?;
    let imported = import::import(&earthquakes, &database)?;

    let mut out = io::stdout().lock();
    writeln!(out, "database: {}", data.display())?;
    writeln!(out, "{imported}")?;
    report::print(&database, &mut out)
}
