//! Ranges and orders of a field with `#[expires]`, by the expiry index.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use bonsaidb_core::find::Findable;
use bonsaidb_core::key::time::TimestampAsSeconds;
use bonsaidb_core::keyvalue::Timestamp;
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_core::transaction::Transact;
use bonsaidb_local::Database;
use serde::{Deserialize, Serialize};

use super::fixture::{in_memory, work};

const YEAR_SECONDS: u32 = 365 * 86_400;

fn years(count: u32) -> Duration {
    Duration::from_secs(YEAR_SECONDS.into()) * count
}

/// Defines the test of a type, with the function from years since 1970 to its values.
macro_rules! test {
    ($name:ident, $ty:ty, $time:expr) => {
        #[test]
        fn $name() {
            #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
            #[collection(name = "offers")]
            struct Offer {
                year: u32,
                #[expires(after = years(200) + Duration::from_nanos(7))]
                time: $ty,
            }

            let (db, time) = (&Database::open::<Offer>(in_memory()).unwrap(), $time);
            let offer = |year| Offer {
                year,
                time: time(year),
            };
            // The index clamps the first three.
            let all = [900, 700, 800].into_iter().chain((0..100).rev());
            Offer::push_all(all.map(offer), db).unwrap();
            let from = |year| Offer::find(db).filter(|o| o.time.ge(time(year)));
            for (query, expected) in [
                (from(0).order_by(|o| o.time), &[0, 1, 2, 3][..]),
                (from(0).order_by(|o| o.time.desc()), &[900, 800, 700, 99]),
                (from(5).filter(|o| o.time.lt(time(7))), &[6, 5]),
                (from(5).filter(|o| o.time.le(time(7))), &[7, 6, 5]),
                (from(0).filter(|o| o.time.gt(time(700))), &[900, 800]),
                (from(0).filter(|o| o.time.eq(time(70))), &[70]),
                (from(0).filter(|o| o.time.eq(time(800))), &[800]),
            ] {
                let query = query.limit(4);
                let explanation = query.clone().explain().unwrap();
                let (index, entries, documents) = work(&explanation);
                assert!(
                    index == "_expiry" && entries + documents < 20,
                    "{explanation}"
                );
                assert_eq!(query.select(|o| o.year).rows().unwrap(), expected);
            }
            assert_eq!(from(98).count().unwrap(), 5);
            let mut token = None;
            for year in [98, 99, 700, 800, 900] {
                let query = from(98).order_by(|o| o.time).select(|o| o.year);
                let page = query.page(1, &token).unwrap();
                assert_eq!(page.items, [year]);
                token = page.next;
            }
            let own = db.transact(|tx| {
                Offer::push_all([660, 650, 640].map(offer), tx)?;
                let query = Offer::find(tx).filter(|o| o.time.gt(time(600)));
                query
                    .order_by(|o| o.time)
                    .limit(1)
                    .select(|o| o.year)
                    .rows()
            });
            assert_eq!(own.unwrap(), [640]);
        }
    };
}

test!(it_serves_system_times, SystemTime, |year| UNIX_EPOCH
    + years(year));
test!(it_serves_timestamps, Timestamp, |year| Timestamp::MIN
    + years(year));
test!(it_serves_units, TimestampAsSeconds, |year| {
    TimestampAsSeconds::try_from(UNIX_EPOCH + years(year)).unwrap()
});

#[test]
fn it_serves_an_option_only_without_none() {
    #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "offers")]
    struct Offer {
        #[expires]
        until: Option<SystemTime>,
    }

    let db = &Database::open::<Offer>(in_memory()).unwrap();
    let times = [Some(300), None, Some(200), Some(1), Some(0)];
    let times = times.map(|year| year.map(|year| UNIX_EPOCH + years(year)));
    Offer::push_all(times.map(|until| Offer { until }), db).unwrap();
    let all = Offer::find(db).order_by(|o| o.until).limit(2);
    let some = all.clone().filter(|o| o.until.is_some());
    for (query, index, expected) in [(all, "", [1, 2]), (some, "_expiry", [2, 0])] {
        assert_eq!(work(&query.clone().explain().unwrap()).0, index);
        assert_eq!(
            query.select(|o| o.until).rows().unwrap(),
            expected.map(|at| times[at])
        );
    }
}
