//! A benchmark of document compression: size and speed for parsed earthquake reports, raw GeoJSON reports, and Cargo
//! package metadata.
//!
//! `cargo run --release -p bonsaidb-bench --features examples --example compression [ROUNDS]`, in the folder of the repository. Each document is
//! compressed by itself, so every set is stored many times over, under other ids. `docs/reference/benchmarks.md` has the figures.

#[path = "../../../examples/earthquakes/calendar.rs"]
#[allow(dead_code)]
mod calendar;
#[path = "../../../examples/earthquakes/feed.rs"]
mod feed;
#[path = "../../../examples/earthquakes/schema.rs"]
mod schema;

use std::error::Error;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use bonsaidb::core::connection::{Connection, LowLevelConnection, Sort};
use bonsaidb::core::document::DocumentId;
use bonsaidb::core::schema::{Collection, SerializedCollection};
use bonsaidb::core::transaction::{Operation, Transaction};
use bonsaidb::local::Database;
use bonsaidb::local::config::{Builder, Compression, StorageConfiguration};
use serde::{Deserialize, Serialize};
use serde_json::Value;

type Outcome<T = ()> = Result<T, Box<dyn Error>>;

const FEED: &str = "examples/earthquakes/earthquakes.json";
const BYTES_STORED: usize = 32 << 20;
const BATCH: usize = 100;

#[derive(Debug, Collection)]
#[collection(name = "documents", primary_key = u64, serialization = None)]
struct Document;

/// Any JSON, stored as a program would store its own types.
#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "records")]
struct Record(Value);

/// The results of one database.
#[derive(Clone, Copy, Default)]
struct Measured {
    file_bytes: u64,
    insert: Duration,
    get: Duration,
    list: Duration,
}

fn main() -> Outcome {
    let rounds = std::env::args()
        .nth(1)
        .map_or(Ok(5), |given| given.parse())?;
    println!("| documents | bytes each | | bytes in the file | insert | get | list |");
    println!("|---|---|---|---|---|---|---|");
    for (name, documents) in [
        ("earthquakes", earthquakes()?),
        ("reports of them", reports()?),
        ("packages", packages()?),
    ] {
        let bytes = documents.iter().map(Vec::len).sum::<usize>();
        let copies = (BYTES_STORED / bytes).max(1);
        let mut measured = [Vec::new(), Vec::new()];
        for round in 0..rounds {
            // Alternate the order between rounds.
            for way in [round % 2, (round + 1) % 2] {
                measured[way].push(measure(&documents, copies, way == 1)?);
            }
        }
        for (way, name_of_way) in ["plain", "LZ4"].into_iter().enumerate() {
            let count = documents.len() * copies;
            let least = |part: fn(&Measured) -> Duration| {
                let least = measured[way].iter().map(part).min();
                least.unwrap_or_default() / u32::try_from(count).unwrap_or(u32::MAX)
            };
            println!(
                "| {name} | {} | {name_of_way} | {} | {:.2?} | {:.2?} | {:.2?} |",
                bytes / documents.len(),
                measured[way][0].file_bytes / count as u64,
                least(|one| one.insert),
                least(|one| one.get),
                least(|one| one.list),
            );
        }
    }
    Ok(())
}

/// Earthquakes as the example has them.
fn earthquakes() -> Outcome<Vec<Vec<u8>>> {
    let earthquakes = feed::read(Path::new(FEED))?;
    let documents = earthquakes
        .iter()
        .map(<schema::Earthquake as SerializedCollection>::serialize);
    Ok(documents.collect::<Result<_, _>>()?)
}

/// The complete GeoJSON reports.
fn reports() -> Outcome<Vec<Vec<u8>>> {
    let mut feed = serde_json::from_slice::<Value>(&fs::read(FEED)?)?;
    records(feed["features"].take())
}

fn packages() -> Outcome<Vec<Vec<u8>>> {
    let mut cargo = Command::new(std::env::var("CARGO").unwrap_or_else(|_| "cargo".to_owned()));
    let printed = cargo
        .args(["metadata", "--format-version=1", "--locked"])
        .output()?;
    let mut metadata = serde_json::from_slice::<Value>(&printed.stdout)?;
    records(metadata["packages"].take())
}

fn records(list: Value) -> Outcome<Vec<Vec<u8>>> {
    let records = serde_json::from_value::<Vec<Value>>(list)?.into_iter();
    let documents =
        records.map(|record| <Record as SerializedCollection>::serialize(&Record(record)));
    Ok(documents.collect::<Result<_, _>>()?)
}

fn measure(documents: &[Vec<u8>], copies: usize, is_compressed: bool) -> Outcome<Measured> {
    let folder = tempfile::tempdir()?;
    let mut configuration = StorageConfiguration::new(folder.path()).memory_bytes(1 << 30);
    if is_compressed {
        configuration = configuration.default_compression(Compression::Lz4);
    }
    let database = Database::open::<Document>(configuration)?;
    let count = documents.len() * copies;
    let stored = || (0_u64..).zip(documents.iter().cycle()).take(count);
    let mut measured = Measured::default();

    let mut transactions = Vec::new();
    let mut operations = stored().map(|(id, contents)| {
        let id = DocumentId::from_u64(id);
        Operation::insert(Document::collection_name(), Some(id), contents.clone())
    });
    loop {
        let operations = operations.by_ref().take(BATCH).collect::<Vec<_>>();
        if operations.is_empty() {
            break;
        }
        transactions.push(Transaction { operations });
    }
    let started = Instant::now();
    for transaction in transactions {
        database.apply_transaction(transaction)?;
    }
    measured.insert = started.elapsed();
    database.compact()?;
    let file = folder.path().join("default/data.btree");
    measured.file_bytes = fs::metadata(file)?.blocks() * 512;

    let name = Document::collection_name();
    let list = || database.list_from_collection((..).into(), Sort::Ascending, None, &name);
    for _ in 0..2 {
        let started = Instant::now();
        let listed = list()?;
        // The first one fills the cache.
        measured.list = started.elapsed();
        assert!(
            listed
                .iter()
                .zip(stored())
                .all(|(found, (_, contents))| *found.contents == **contents)
        );
        assert_eq!(listed.len(), count);
    }
    let started = Instant::now();
    for number in 0..count {
        let place = number.wrapping_mul(2_654_435_761) % count;
        let found = database.get_from_collection(DocumentId::from_u64(place as u64), &name)?;
        let length = found.map(|found| found.contents.len());
        assert_eq!(length, Some(documents[place % documents.len()].len()));
    }
    measured.get = started.elapsed();
    Ok(measured)
}
