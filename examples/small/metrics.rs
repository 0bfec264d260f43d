//! An example of time-series aggregates: minimum, maximum and average over any time range, in logarithmic time.

use bonsaidb::core::find::{average, count, max, min};
use bonsaidb::prelude::*;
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

    let (total, lowest, highest, mean) = Sample::find(&db)
        .filter(|s| s.station.eq("Davos") & s.minute.in_range(6_000..6_060))
        .aggregate(|s| (count(), min(s.celsius), max(s.celsius), average(s.celsius)))?;
    if let (Some(lowest), Some(highest), Some(mean)) = (lowest, highest, mean) {
        println!("{lowest} to {highest}, {mean:.2} on average");
    }
    assert_eq!((total, lowest, highest), (30, Some(0.0), Some(5.8)));

    let basel = Sample::find(&db).filter(|s| s.station.eq("Basel"));
    let latest = basel.order_by(|s| s.minute.desc()).first()?;
    assert_eq!(latest.map(|sample| sample.contents.minute), Some(9_999));
    Ok(())
}

#[test]
fn runs() {
    main().unwrap();
}
