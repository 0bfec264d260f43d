//! Repeated field updates of one document, which skip an eager index while their keys stay.

use bonsaidb_core::Error;
use bonsaidb_core::find::UpdateFields;
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use serde::{Deserialize, Serialize};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "seats")]
#[index(number, unique)]
struct Seat {
    number: u32,
    uses: u32,
}

#[test]
fn a_unique_index_follows_repeated_refused_and_interleaved_updates() {
    let db = Database::open::<Seat>(StorageConfiguration::default().memory_only()).unwrap();
    Seat::push_all([10, 20].map(|number| Seat { number, uses: 0 }), &db).unwrap();
    let update =
        |number: u32| Seat::update_fields(&1, &db, |s| s.number.set(number) & s.uses.increment(1));
    let first_key = || Seat::by_number(&db).query().unwrap()[0].key;

    for number in [10, 10, 10, 11, 11] {
        update(number).unwrap();
        assert_eq!(first_key(), number);
    }
    Seat {
        number: 12,
        uses: 0,
    }
    .overwrite_into(&1, &db)
    .unwrap();
    update(11).unwrap();
    assert_eq!(first_key(), 11);
    for _ in 0..2 {
        assert!(matches!(update(20), Err(Error::UniqueKeyViolation { .. })));
    }
}
