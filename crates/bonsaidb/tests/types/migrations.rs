//! Tests of `migrate` and of fills through clients, with shards, and on two nodes.

use std::sync::atomic::{AtomicU64, Ordering};

use bonsaidb::core::find::{Findable, UpdateFields};
use bonsaidb::core::schema::{Collection, SerializedCollection};
use bonsaidb::core::transaction::Transact;
use serde::{Deserialize, Serialize};

use super::programs::{Nodes, Served, open, refused};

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

/// Regression: each read gave another value.
#[test]
fn a_newer_client_reads_no_default_that_its_server_cannot_store() {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "orders", previous = [Ticketed])]
    struct Converted(u64);

    impl From<Ticketed> for Converted {
        fn from(order: Ticketed) -> Self {
            Self(order.ticket)
        }
    }

    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "orders")]
    struct Constant {
        number: u32,
        #[serde(default)]
        ticket: u64,
    }

    for server in [Served::with::<Before>(), Served::with::<Constant>()] {
        let (db, text) = (&server.client::<Ticketed>(), "differs at each read");
        (Before { number: 1 }.push_into(&server.client::<Before>())).unwrap();
        let stored = Ticketed {
            number: 2,
            ticket: 7,
        }
        .push_into(db)
        .unwrap();
        assert_eq!(Ticketed::get(&2, db).unwrap().unwrap(), stored);
        refused(text, Ticketed::get(&1, db));
        refused(text, Ticketed::find(db).documents());
        refused(text, db.transact(|tx| Ticketed::get(&1, tx)));
        assert_eq!(Ticketed::find(db).sum(|o| o.number).unwrap(), 3);

        let db = &server.client::<Converted>();
        refused(text, Converted::get(&1, db));
        assert_eq!(Converted::get(&2, db).unwrap().unwrap().contents.0, 7);
    }

    let server = Served::with_shards::<Before>(2);
    (Before { number: 1 }.insert_into(&1, &server.client::<Before>())).unwrap();
    let db = &server.client::<Ticketed>();
    refused(
        "`ticket`",
        Ticketed::update_fields(&1, db, |o| o.number.set(2)),
    );
    assert_eq!(Ticketed::find(db).sum(|o| o.number).unwrap(), 1);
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

#[test]
fn a_migration_keeps_a_document_that_the_type_could_not_read_again() {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "notes")]
    struct Old {
        tags: Vec<String>,
    }
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "notes")]
    struct New {
        #[serde(skip_serializing_if = "Vec::is_empty")] // It lacks `default`.
        tags: Vec<String>,
    }
    let folder = tempfile::tempdir().unwrap();
    let tags = Vec::new();
    Old { tags }.push_into(&open::<Old>(&folder)).unwrap();
    let db = open::<New>(&folder);
    let report = New::migrate(&db).run().unwrap();
    New::get(&1, &db).unwrap().unwrap();
    let errors = format!("{:?}", report.errors);
    assert!(errors.contains("missing field `tags`"), "{errors}");
}
