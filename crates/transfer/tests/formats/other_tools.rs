//! Imports of the same two rows, as four databases have written them (`fixtures/make.sh`).

use std::time::{Duration, SystemTime};

use bonsaidb_core::schema::Collection;
use bonsaidb_transfer::import::{Csv, ExtendedJson, Import, JsonLines, Source, SqliteFile, Unit};
use rust_decimal::Decimal;
use serde::{Deserialize, Serialize};

use super::support::{all, database, fixture};

#[derive(Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "parcels")]
struct Parcel {
    note: Option<String>,
    sent_at: SystemTime,
    packed_at: time::OffsetDateTime,
    transit: Duration,
    price: Decimal,
    grams: u32,
    fragile: bool,
    seal: Option<Vec<u8>>,
    #[serde(default)]
    tags: Vec<String>,
    route: Option<Route>,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "via")]
enum Route {
    Oslo { at: jiff::Timestamp },
}

#[test]
fn each_file_gives_the_same_documents() {
    let time = |text: &str| text.parse::<jiff::Timestamp>().unwrap();
    let with_offset =
        |text| time::OffsetDateTime::from_unix_timestamp(time(text).as_second()).unwrap();
    let full = Parcel {
        note: Some("one\ntwo\t\"\\n\"".into()),
        sent_at: time("2024-07-01T10:00:00.5Z").try_into().unwrap(),
        packed_at: with_offset("2024-07-01T07:30Z"),
        transit: Duration::from_secs(93_600),
        price: 20.into(),
        grams: 1_234_567,
        fragile: true,
        seal: Some(vec![1, 0xab]),
        tags: ["a", "b, it's \"c\"", "NULL"].map(String::from).into(),
        route: Some(Route::Oslo {
            at: time("2024-07-02T00:00Z"),
        }),
    };
    let sparse = Parcel {
        note: None,
        sent_at: time("2024-01-01T00:00Z").try_into().unwrap(),
        packed_at: with_offset("2023-12-31T23:00Z"),
        transit: Duration::from_millis(1_500),
        price: Decimal::new(1999, 2),
        grams: 5,
        fragile: false,
        seal: None,
        tags: Vec::new(),
        route: None,
    };
    let expected = [(1, full), (2, sparse)];
    for name in [
        "db",
        "duckdb.csv",
        "duckdb.json",
        "mongodb.csv",
        "mongodb.json",
        "postgresql.csv",
        "postgresql.json",
        "postgresql.tsv",
    ] {
        let (path, parcels) = (fixture(&format!("parcels.{name}")), database::<Parcel>());
        let file = std::fs::File::open(&path).unwrap();
        let mut source: Box<dyn Source> = match name.split_once('.') {
            None => Box::new(SqliteFile::open(path).unwrap().table("parcels").unwrap()),
            Some((_, "csv")) => Box::new(Csv::new(name, file).unwrap()),
            Some((_, "tsv")) => Box::new(
                Csv::with_format(name, file, b'\t', &[])
                    .unwrap()
                    .escapes(true),
            ),
            Some(("mongodb", _)) => Box::new(ExtendedJson::new(name, file)),
            Some(_) => Box::new(JsonLines::new(name, file)),
        };
        let import = Import::new()
            .zone("Europe/Oslo")
            .unit("*", Unit::Milliseconds);
        let report = import.run(&mut *source, &parcels, "parcels").expect(name);
        assert!(
            report.ignored.is_empty() && report.warnings.is_empty(),
            "{report:?}"
        );
        assert_eq!(all::<Parcel>(&parcels), expected, "{name}");
    }
}
