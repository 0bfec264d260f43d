//! A write that changes no value writes nothing.
//!
//! Regression: beside a `HashMap` it was a new revision, so a listener that marked its results never rested.

use std::collections::{HashMap, HashSet};

use bonsaidb_core::connection::Connection;
use bonsaidb_core::find::{Findable, UpdateFields};
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_core::transaction::Transact;
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "messages")]
struct Message {
    is_seen: bool,
    reactions: HashMap<String, u32>,
    readers: HashSet<u32>,
    order: Vec<u32>,
}

fn open() -> Database {
    let db = Database::open::<Message>(StorageConfiguration::default().memory_only()).unwrap();
    let message = Message {
        is_seen: true,
        reactions: (0..20).map(|n| (format!("kind {n}"), n)).collect(),
        readers: (0..20).collect(),
        order: (0..20).collect(),
    };
    message.push_into(&db).unwrap();
    db
}

#[test]
fn a_field_update_or_a_closure_without_a_difference_is_no_revision_and_no_event() {
    let db = open();
    let state = || {
        let message = Message::get(&1, &db).unwrap().unwrap();
        (message.header, db.last_transaction_id().unwrap())
    };
    let before = state();
    Message::update_fields(&1, &db, |m| m.is_seen.set(true)).unwrap();
    Message::update_fields(&1, &db, |m| m.readers.push(3)).unwrap();
    assert_eq!(
        Message::find(&db).update(|m| m.is_seen.set(true)).unwrap(),
        1
    );
    db.transact(|tx| Message::find(tx).update(|m| m.is_seen.set(true)))
        .unwrap();
    db.transact(|tx| tx.get_mut::<Message>(&1).map(|m| m.is_seen = true))
        .unwrap();
    assert_eq!(state(), before);
}

#[test]
fn a_whole_write_is_a_revision_only_if_a_value_or_a_list_has_changed() {
    let db = open();
    let mut message = Message::get(&1, &db).unwrap().unwrap();
    let before = message.header;
    message.update(&db).unwrap();
    assert_eq!(message.header, before);
    message.modify(&db, |m| m.contents.order.reverse()).unwrap();
    assert_eq!(
        Message::get(&1, &db).unwrap().unwrap().contents.order[0],
        19
    );
}
