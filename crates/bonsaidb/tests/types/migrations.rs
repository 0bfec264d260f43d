//! Tests of `migrate` and of fills through clients, with shards, and on two nodes.

use std::sync::atomic::{AtomicU64, Ordering};

use bonsaidb::core::schema::{Collection, SerializedCollection};
use serde::{Deserialize, Serialize};

use super::programs::{Nodes, Served, refused};

fn next_number() -> u64 {
    static NEXT: AtomicU64 = AtomicU64::new(0);
    NEXT.fetch_add(1, Ordering::Relaxed)
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "orders")]
struct Before {
    number: u32,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "orders")]
struct Noted {
    number: u32,
    #[serde(default)]
    note: String,
}

#[derive(Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "orders")]
struct Ticketed {
    number: u32,
    #[serde(default = "next_number")]
    ticket: u64,
}

#[test]
fn a_client_migrates_all_shards_unless_it_is_older() {
    let server = Served::with_shards::<Noted>(3);
    let (old, new) = (server.client::<Before>(), server.client::<Noted>());
    for number in 0..20 {
        Before { number }.push_into(&old).unwrap();
    }
    refused("`migrate`", Before::migrate(&old).run());
    for counts in [(20, 0), (0, 20)] {
        let migrated = Noted::migrate(&new).run().unwrap();
        assert_eq!((migrated.converted, migrated.current), counts);
    }
}

#[test]
fn the_writes_of_an_older_client_are_filled_at_once() {
    let server = Served::with::<Ticketed>();
    let (old, new) = (server.client::<Before>(), server.client::<Ticketed>());
    let mut pushed = Before { number: 1 }.push_into(&old).unwrap();
    Before { number: 2 }.overwrite_into(&2, &old).unwrap();
    let first = Ticketed::all(&new).query().unwrap();
    assert_eq!(Ticketed::all(&new).query().unwrap(), first);
    pushed.contents.number = 3;
    pushed.update(&old).unwrap();
    let updated = Ticketed::get(&1, &new).unwrap().unwrap().contents;
    assert_eq!(
        (updated.number, updated.ticket),
        (3, first[0].contents.ticket)
    );
}

#[test]
fn the_leader_migrates_for_a_follower_of_its_type() {
    let nodes = Nodes::with::<Noted, Noted>();
    Before { number: 1 }.push_into(&nodes.leader).unwrap();
    assert_eq!(Noted::migrate(&nodes.follower).run().unwrap().converted, 1);
}

#[test]
fn a_follower_serves_no_value_that_its_older_leader_cannot_store() {
    let nodes = Nodes::with::<Before, Ticketed>();
    Before { number: 1 }.push_into(&nodes.leader).unwrap();
    let error = Ticketed::get(&1, &nodes.follower).unwrap_err();
    assert!(
        error.is_unavailable() && error.to_string().contains("`ticket`"),
        "{error}"
    );
    refused("`migrate`", Ticketed::migrate(&nodes.follower).run());
}
