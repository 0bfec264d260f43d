//! The benchmarks of imports from SQLite and from MongoDB.
//!
//! ```sh
//! cargo run --release --manifest-path tools/bench-peers/Cargo.toml --bin import_sources -- [sqlite|mongodb [ROUNDS]]
//! ```
//!
//! Each import has default settings, starts without a database, and ends with a closed one. The two sides take turns.

use std::fmt::Write;
use std::path::Path;
use std::time::{Instant, SystemTime};

use bonsaidb::prelude::*;
use bonsaidb::transfer::import::{ExtendedJson, Import, SqliteFile};
use serde::{Deserialize, Serialize};

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;

const BOOKINGS: u64 = 400_000;
const TABLES: &str = "
    CREATE TABLE courts (id INTEGER PRIMARY KEY, name TEXT);
    CREATE TABLE members (id INTEGER PRIMARY KEY, name TEXT);
    CREATE TABLE bookings (id INTEGER PRIMARY KEY, court INTEGER REFERENCES courts,
        member INTEGER REFERENCES members, start DATETIME, slots INTEGER);";

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "courts")]
struct Court {
    name: String,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "members")]
struct Member {
    name: String,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "bookings")]
#[index(court, start)]
#[index(member, start)]
#[index(start)]
struct Booking {
    #[references]
    court: Ref<Court>,
    #[references]
    member: Ref<Member>,
    start: jiff::civil::DateTime,
    slots: u32,
}

#[derive(Debug, Schema)]
#[schema(name = "club", collections = [Court, Member, Booking])]
struct Club;

#[derive(Debug, Serialize, Deserialize)]
struct Reading<T> {
    level: u32,
    at: T,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "hours")]
struct StdHour {
    readings: Vec<Reading<SystemTime>>,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "hours")]
struct JiffHour {
    readings: Vec<Reading<jiff::Timestamp>>,
}

fn main() -> Result {
    let chosen = std::env::args().nth(1).unwrap_or_default();
    println!("| | seconds | beside | ratio | range |\n|---|--:|--:|--:|--:|");
    if "sqlite".contains(&chosen) {
        bookings("30 members, in the order of time", 30, "n")?;
        bookings("3,000 members, in no order", 3_000, "n * 48271 % 400009")?;
    }
    if "mongodb".contains(&chosen) {
        dates(5_000, 60)?;
        dates(200, 1_440)?;
    }
    Ok(())
}

/// Compares with SQLite's `INSERT .. SELECT`. `order` gives the rank in time of the booking `n`.
fn bookings(name: &str, members: u32, order: &str) -> Result {
    let folder = tempfile::tempdir()?;
    let source = folder.path().join("club.db");
    rusqlite::Connection::open(&source)?.execute_batch(&format!(
        "{TABLES}
        CREATE TEMP TABLE numbers AS WITH up(n) AS
            (SELECT 1 UNION ALL SELECT n + 1 FROM up LIMIT {BOOKINGS}) SELECT n FROM up;
        INSERT INTO courts SELECT n, 'Court ' || n FROM numbers LIMIT 9;
        INSERT INTO members SELECT n, 'Member ' || n FROM numbers LIMIT {members};
        INSERT INTO bookings SELECT n, 1 + n * n % 1000003 % 9, 1 + n * n % 999983 % {members},
            datetime(1e9 + ({order}) / 2 * 1800, 'unixepoch'), 1 + n % 4 FROM numbers"
    ))?;
    let ours = |path: &Path| {
        let db = Database::open::<Club>(StorageConfiguration::new(path))?;
        let report = SqliteFile::open(&source)?.import(&Import::new(), &db)?;
        assert_eq!(report.imported[2].1.stored, BOOKINGS);
        assert!(report.imported[2].1.index_errors.is_empty());
        Ok(())
    };
    compare(name, &ours, &|path| {
        let sqlite = rusqlite::Connection::open(path)?;
        sqlite.execute("ATTACH ? AS old", [source.to_str()])?;
        Ok(sqlite.execute_batch(&format!(
            "PRAGMA foreign_keys = ON; BEGIN; {TABLES}
            CREATE INDEX by_court ON bookings (court, start);
            CREATE INDEX by_member ON bookings (member, start);
            CREATE INDEX by_start ON bookings (start);
            INSERT INTO courts SELECT * FROM old.courts;
            INSERT INTO members SELECT * FROM old.members;
            INSERT INTO bookings SELECT * FROM old.bookings; COMMIT"
        ))?)
    })
}

/// Compares dates as `SystemTime` with dates as `jiff::Timestamp`.
fn dates(documents: i64, dates: i64) -> Result {
    fn import<S: Schema>(lines: &str, path: &Path) -> Result {
        let db = Database::open::<S>(StorageConfiguration::new(path))?;
        let mut source = ExtendedJson::new("hours", lines.as_bytes());
        assert!(
            Import::new()
                .run(&mut source, &db, "hours")?
                .ignored
                .is_empty()
        );
        Ok(())
    }
    let mut lines = String::new();
    for id in 1..=documents {
        let reading = |index| {
            let millis = 1_700_000_000_000 + (id * dates + index) * 60_007;
            let at = jiff::Timestamp::from_millisecond(millis)?;
            Ok(format!(r#"{{"level":{index},"at":{{"$date":"{at}"}}}}"#))
        };
        let readings = (0..dates).map(reading).collect::<Result<Vec<_>>>()?;
        writeln!(
            lines,
            r#"{{"_id":{id},"readings":[{}]}}"#,
            readings.join(",")
        )?;
    }
    compare(
        &format!("{documents} documents with {dates} dates"),
        &|path| import::<StdHour>(&lines, path),
        &|path| import::<JiffHour>(&lines, path),
    )
}

/// Prints the medians of two imports into new paths.
fn compare(name: &str, one: &dyn Fn(&Path) -> Result, other: &dyn Fn(&Path) -> Result) -> Result {
    let seconds = |import: &dyn Fn(&Path) -> Result| {
        let (folder, begun) = (tempfile::tempdir()?, Instant::now());
        import(&folder.path().join("new")).map(|()| begun.elapsed().as_secs_f64())
    };
    let rounds = std::env::args()
        .nth(2)
        .map_or(Ok(7), |text| text.parse::<usize>())?
        .max(1);
    let mut pairs = Vec::new();
    for _ in 0..rounds {
        let (one, other) = (seconds(one)?, seconds(other)?);
        pairs.push([one, other, one / other]);
    }
    let [one, other, ratio] = [0, 1, 2].map(|column| {
        pairs.sort_by(|a, b| a[column].total_cmp(&b[column]));
        pairs[rounds / 2][column]
    });
    let (low, high) = (pairs[0][2], pairs[rounds - 1][2]);
    println!("| {name} | {one:.2} | {other:.2} | {ratio:.2} | {low:.2} to {high:.2} |");
    Ok(())
}
