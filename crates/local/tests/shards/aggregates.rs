//! Aggregates with `limit` and `skip`. They used to select their documents in one snapshot, and add them up in another.

use std::thread;

use bonsaidb_core::find::Findable;
use bonsaidb_core::schema::SerializedCollection;

use super::fixtures::{COUNT, Item, filled, in_memory};

#[test]
fn a_limit_holds_under_concurrent_writes() {
    let storage = in_memory();
    let db = filled(&storage);
    let all = || Item::find(&db).filter(|item| item.group.eq(0));
    all()
        .non_atomic()
        .update(|item| item.amount.set(1))
        .unwrap();
    thread::scope(|scope| {
        let reader = scope.spawn(|| {
            for _ in 0..500 {
                let limited = || all().skip(1).limit(18);
                assert_eq!(limited().count().unwrap(), COUNT - 2);
                assert_eq!(limited().sum(|item| item.amount).unwrap(), 18);
            }
        });
        let mut first = Item::get(&0, &db).unwrap().unwrap();
        while !reader.is_finished() {
            first.contents.group ^= 1;
            first.update(&db).unwrap();
        }
    });
}

#[test]
fn every_window_has_the_results_of_one_shard() {
    use bonsaidb_core::connection::StorageConnection;

    let storage = in_memory();
    let both = [
        filled(&storage),
        storage.create_database::<Item>("whole", false).unwrap(),
    ];
    for db in &both {
        for (id, group) in (0..COUNT).zip((0..3).cycle()) {
            let item = Item {
                group,
                amount: id * 7 % 11,
                ..Item::default()
            };
            item.overwrite_into(&id, db).unwrap();
        }
    }
    for (skip, limit) in [
        (0, Some(0)),
        (0, Some(7)),
        (3, Some(5)),
        (15, Some(9)),
        (4, None),
        (30, None),
    ] {
        let [sharded, whole] = both.each_ref().map(|db| {
            let window = || {
                let rest = Item::find(db)
                    .order_by(|item| item.amount.desc())
                    .skip(skip);
                match limit {
                    Some(limit) => rest.limit(limit),
                    None => rest,
                }
            };
            (
                window().count().unwrap(),
                window().min(|item| item.amount).unwrap(),
                window()
                    .group_by(|item| (item.group, item.amount))
                    .sum(|item| item.amount)
                    .unwrap(),
            )
        });
        assert_eq!(sharded, whole, "{skip} {limit:?}");
    }
}
