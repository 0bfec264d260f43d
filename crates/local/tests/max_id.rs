//! Tests of auto-increment ids after the maximum id is taken.
//!
//! Regression: a user who inserted a document with the maximum id blocked all further pushes, even after its deletion.

use std::collections::BTreeSet;
use std::sync::Barrier;
use std::thread;

use bonsaidb_core::connection::Connection;
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "orders")]
struct Order(u32);

fn push(db: &Database) -> u64 {
    Order(0).push_into(db).unwrap().header.id
}

fn insert_and_delete(id: u64, db: &Database) {
    let order = Order(1).insert_into(&id, db).unwrap();
    order.delete(db).unwrap();
}

#[test]
fn ids_continue_after_the_last_one_that_was_assigned() {
    let folder = tempfile::tempdir().unwrap();
    let open = || Database::open::<Order>(StorageConfiguration::new(folder.path())).unwrap();
    let db = open();
    assert_eq!([push(&db), push(&db), push(&db)], [1, 2, 3]);
    Order::get(&3, &db).unwrap().unwrap().delete(&db).unwrap();
    insert_and_delete(u64::MAX, &db);
    assert_eq!(push(&db), 4, "3 was assigned before");
    Order::get(&4, &db).unwrap().unwrap().delete(&db).unwrap();
    drop(db);
    let db = open();
    assert_eq!(push(&db), 5, "4 was assigned before");
    Order(0).insert_into(&7, &db).unwrap();
    let orders = Order::push_all([Order(6), Order(8), Order(9)], &db).unwrap();
    let ids = orders.iter().map(|order| order.header.id);
    assert_eq!(ids.collect::<Vec<_>>(), [6, 8, 9]);
}

#[test]
fn ids_near_the_maximum_do_not_exhaust_the_range() {
    let folder = tempfile::tempdir().unwrap();
    let configuration = StorageConfiguration::new(folder.path()).memory_only();
    let db = Database::open::<Order>(configuration).unwrap();
    assert_eq!(push(&db), 1);
    // Each of them leaves a shorter gap.
    for bit in 0..64 {
        insert_and_delete(u64::MAX - (u64::MAX >> 1 >> bit), &db);
    }
    assert_eq!([push(&db), push(&db)], [2, 3]);
}

/// Ids that were allocated before the gap was recorded must not fall into it, because a deleted document leaves no
/// trace there.
#[test]
fn no_id_is_assigned_twice_while_the_last_one_is_taken() {
    const THREADS: usize = 4;
    for _ in 0..40 {
        let folder = tempfile::tempdir().unwrap();
        let configuration = StorageConfiguration::new(folder.path()).memory_only();
        let db = Database::open::<Order>(configuration).unwrap();
        let begin = Barrier::new(THREADS + 1);
        let push_and_delete = || {
            begin.wait();
            let ids = (0..30).map(|_| {
                let order = Order(0).push_into(&db).unwrap();
                order.delete(&db).unwrap();
                order.header.id
            });
            ids.collect::<Vec<_>>()
        };
        let ids = thread::scope(|scope| {
            let threads = [(); THREADS].map(|()| scope.spawn(push_and_delete));
            begin.wait();
            while db.list_executed_transactions(None, Some(20)).unwrap().len() < 20 {}
            insert_and_delete(u64::MAX, &db);
            threads.map(|thread| thread.join().unwrap()).concat()
        });
        let different = ids.iter().collect::<BTreeSet<_>>();
        assert_eq!(different.len(), ids.len(), "{ids:?}");
    }
}
