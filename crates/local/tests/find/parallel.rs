//! Scans that are split over threads.

use bonsaidb_core::connection::Connection;
use bonsaidb_core::find::{Findable, count, max, sum};
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_local::Database;
use bonsaidb_local::config::Builder;
use serde::{Deserialize, Serialize};

use super::fixture::{fails_with, in_memory};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "samples")]
struct Sample {
    #[natural_id]
    name: String,
    rank: u32,
}

#[test]
fn a_split_scan_reads_each_document_once() {
    let db = Database::open::<Sample>(in_memory().tasks_parallelization(3)).unwrap();
    let samples = (0..20_000_u32).map(|number| Sample {
        name: format!("s{}", number * number),
        rank: number * 7_919 % 20_000,
    });
    Sample::push_all(samples, &db).unwrap();
    for query in [
        Sample::find(&db),
        Sample::find(&db).filter(|s| s.name.ne("s7")),
    ] {
        let totals = query
            .clone()
            .aggregate(|s| (count(), sum(s.rank), max(s.rank)));
        assert_eq!(totals.unwrap(), (20_000, 199_990_000, Some(19_999)));
        assert_eq!(
            query
                .clone()
                .order_by(|s| s.name.desc())
                .skip(5)
                .aggregate(|s| (count(), sum(s.rank)))
                .unwrap()
                .0,
            19_995
        );
        let best = query.order_by(|s| s.rank).skip(2).limit(50);
        assert_eq!(best.clone().explain().unwrap().documents_read, 20_000);
        assert!(
            best.select(|s| s.rank)
                .rows()
                .unwrap()
                .into_iter()
                .eq(2..52)
        );
    }
    db.collection::<Sample>()
        .insert_bytes("s8x", b"not pot".to_vec())
        .unwrap();
    fails_with(Sample::find(&db).sum(|s| s.rank), "s8x");
}
