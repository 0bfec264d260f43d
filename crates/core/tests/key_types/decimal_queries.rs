//! Aggregates of decimals, from a reduce tree and from a scan.

use bonsaidb_core::find::{Findable, average, max, sum};
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use rust_decimal::Decimal;
use serde::{Deserialize, Serialize};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "payments")]
#[index(day, reduce = (sum(amount), max(amount), average(amount)))]
struct Payment {
    day: u8,
    amount: Decimal,
}

#[test]
fn sums_of_decimals_are_exact() {
    let db = Database::open::<Payment>(StorageConfiguration::default().memory_only()).unwrap();
    let number = |text: &str| Decimal::from_str_exact(text).ok();
    for (day, text) in [
        (1, "0.25"),
        (1, "-10.75"),
        (2, "9"),
        (2, "10"),
        (3, "0.10000000000000000001"),
    ] {
        Payment {
            day,
            amount: number(text).unwrap(),
        }
        .push_into(&db)
        .unwrap();
    }
    // A budget of 3 is too small to read the documents.
    for query in [
        Payment::find(&db).scan_budget(3),
        Payment::find(&db).limit(9),
    ] {
        assert_eq!(
            query.clone().sum(|p| p.amount).unwrap(),
            number("8.60000000000000000001")
        );
        assert_eq!(
            query
                .clone()
                .filter(|p| p.day.eq(7))
                .sum(|p| p.amount)
                .unwrap(),
            number("0")
        );
        let days = query
            .group_by(|p| p.day)
            .aggregate(|p| (sum(p.amount), max(p.amount), average(p.amount)))
            .unwrap();
        assert_eq!(
            days[..2],
            [
                (1, (number("-10.5"), number("0.25"), Some(-5.25))),
                (2, (number("19"), number("10"), Some(9.5)))
            ]
        );
    }
}
