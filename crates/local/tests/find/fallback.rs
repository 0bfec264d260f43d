//! Reads in result order whose matches cluster at the other end. They used to read nearly all documents.

use bonsaidb_core::find::Findable;
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_core::transaction::Transact;
use bonsaidb_local::Database;
use serde::{Deserialize, Serialize};

use super::fixture::{in_memory, work};

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "events")]
#[index(time)]
#[index(day)]
#[index(spread)]
struct Event {
    number: u32,
    time: u32,
    day: u32,
    spread: u32,
}

/// The events 3 and 7, and the last 1,000, have a time from 9,000 on.
const fn event(number: u32) -> Event {
    Event {
        number,
        time: if matches!(number, 3 | 7) {
            20_000
        } else {
            number
        },
        day: number / 10,
        spread: number % 100,
    }
}

fn events() -> Database {
    let db = Database::open::<Event>(in_memory()).unwrap();
    Event::push_all((0..10_000).map(event), &db).unwrap();
    Event::by_time(&db).limit(1).query().unwrap();
    Event::by_day(&db).limit(1).query().unwrap();
    Event::by_spread(&db).limit(1).query().unwrap();
    db
}

#[test]
fn only_clustered_matches_change_the_plan() {
    let db = &events();
    let late = || Event::find(db).filter(|e| e.time.ge(9_000));
    let first = [3, 7, 9_000, 9_001, 9_002];
    for (query, indexes, expected) in [
        (late(), "by-time", first),
        (late().skip(1), "by-time", [7, 9_000, 9_001, 9_002, 9_003]),
        (
            late().skip(3),
            "by-time",
            [9_001, 9_002, 9_003, 9_004, 9_005],
        ),
        (
            late().filter(|e| e.number.ne(9_001)),
            "by-time",
            [3, 7, 9_000, 9_002, 9_003],
        ),
        (late().order_by(|e| e.day), "by-day by-time", first),
        (
            late().order_by(|e| e.day).scan_budget(20_000),
            "by-day by-time",
            first,
        ),
        (
            late().order_by(|e| (e.day, e.number.desc())),
            "by-day by-time",
            [7, 3, 9_009, 9_008, 9_007],
        ),
        (
            Event::find(db)
                .filter(|e| e.time.lt(1_000))
                .order_by(|e| e.id().desc()),
            "by-time",
            [999, 998, 997, 996, 995],
        ),
        (
            Event::find(db).filter(|e| e.spread.ge(90)),
            "",
            [90, 91, 92, 93, 94],
        ),
    ] {
        let explanation = query.clone().limit(5).explain().unwrap();
        let (names, entries, documents) = work(&explanation);
        assert!(
            names == indexes && entries.max(documents) < 3_000,
            "{explanation}"
        );
        assert_eq!(
            query.limit(5).select(|e| e.number).rows().unwrap(),
            expected
        );
    }
    let mut token = None;
    for number in first {
        let page = late().select(|e| e.number).page(1, &token).unwrap();
        assert_eq!(page.items, [number]);
        token = page.next;
    }
}

#[test]
fn a_closure_sees_its_writes_in_a_fallback_and_a_maximum() {
    let read = events().transact(|tx| {
        event(9_500).overwrite_into(&5_000, tx)?;
        event(0).overwrite_into(&9_002, tx)?;
        event(30_000).push_into(tx)?;
        let late = Event::find(tx).filter(|e| e.time.ge(9_000)).limit(5);
        let last = Event::find(tx).scan_budget(10).max(|e| e.time)?;
        Ok::<_, bonsaidb_core::Error>((late.select(|e| e.number).rows()?, last))
    });
    assert_eq!(
        read.unwrap(),
        (vec![3, 7, 9_500, 9_000, 9_002], Some(30_000))
    );
}
