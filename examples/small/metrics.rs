//! An example of time-series aggregates: minimum, maximum and average over any time range, in logarithmic time.

use bonsaidb::core::schema::{Collection, SerializedCollection};
use bonsaidb::local::Database;
use bonsaidb::local::config::{Builder, StorageConfiguration};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "samples")]
#[index(station, minute, reduce = (min(celsius), max(celsius), average(celsius)))]
struct Sample {
    station: String,
    minute: u32,
    celsius: f32,
}

fn main() -> Result<(), bonsaidb::core::Error> {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let db = Database::open::<Sample>(StorageConfiguration::new(folder.path()))?;
    let samples = (0..10_000_u16).map(|minute| Sample {
        station: if minute % 2 == 0 { "Davos" } else { "Basel" }.to_owned(),
        minute: minute.into(),
        celsius: f32::from(minute % 240) / 10.0,
    });
    Sample::push_all(samples, &db)?;

    let hour = ("Davos".to_owned(), 6_000)..("Davos".to_owned(), 6_060);
    let (min, max, average) = Sample::by_station_and_minute(&db)
        .with_key_range(hour)
        .reduce()?;
    println!("{min} to {max}, {average:.2} on average");
    assert_eq!(
        (min.get(), max.get(), average.count()),
        (Some(&0.0), Some(&5.8), 30)
    );

    let basel = Sample::by_station_and_minute(&db).with_first_field("Basel");
    let latest = basel.descending().document()?;
    assert_eq!(latest.map(|sample| sample.contents.minute), Some(9_999));
    Ok(())
}

#[test]
fn runs() {
    main().unwrap();
}
