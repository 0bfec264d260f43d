//! A client, its server or a leader lacks a field, and changes another one.
//!
//! Regression: each of these writes succeeded, and erased the field.

use bonsaidb::core::Error;
use bonsaidb::core::connection::Connection;
use bonsaidb::core::find::{Findable, UpdateFields};
use bonsaidb::core::schema::{Collection, SerializedCollection};
use bonsaidb::core::serialization::to_vec;
use bonsaidb::core::transaction::Transact;
use serde::{Deserialize, Serialize};

use super::programs::{Nodes, Served, open, refused};

macro_rules! release {
    ($name:ident $([$option:ident])? { $($field:tt)* }) => {
        #[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, Collection)]
        #[collection(name = "notes" $(, $option)?)]
        struct $name { views: u32, $($field)* }
    };
}
release!(Old {});
release!(New { color: u32 });

const NOTE: New = New { views: 0, color: 3 };

fn old_writes_keep_the_color(old: &impl Connection, new: &impl Connection) {
    NOTE.insert_into(&1, new).unwrap();
    old.transact(|tx| Old::find(tx).update(|n| n.views.increment(1)))
        .unwrap();
    old.transact(|tx| tx.get_mut::<Old>(&1).map(|n| n.views += 1))
        .unwrap();
    Old::update_fields(&1, old, |n| n.views.increment(1)).unwrap();
    New::update_fields(&1, new, |n| n.views.increment(1)).unwrap();
    let mut note = Old::get(&1, old).unwrap().unwrap();
    assert_eq!(note.contents.views, 4);
    note.modify(old, |n| n.contents.views += 1).unwrap();
    let header = Old { views: 6 }.overwrite_into(&1, old).unwrap().header;
    let stored = New::get(&1, new).unwrap().unwrap();
    assert_eq!(
        (stored.header, stored.contents),
        (header, New { views: 6, ..NOTE })
    );
}

#[test]
fn an_old_client_updates_a_document_with_a_new_required_field() {
    let server = Served::with::<New>();
    let old = server.client::<Old>();
    old_writes_keep_the_color(&old, &server.client::<New>());
    // There is nothing to merge a new document with.
    assert!(Old { views: 1 }.overwrite_into(&2, &old).is_err());
}

#[test]
fn shards_keep_the_fields_that_a_client_or_the_server_lacks() {
    for server in [Served::with_shards::<New>(3), Served::with_shards::<Old>(3)] {
        let (old, new) = (server.client::<Old>(), server.client::<New>());
        for id in 1..=6 {
            NOTE.insert_into(&id, &new).unwrap();
            Old { views: 1 }.overwrite_into(&id, &old).unwrap();
            Old::update_fields(&id, &old, |n| n.views.increment(1)).unwrap();
            let stored = New::get(&id, &new).unwrap().unwrap().contents;
            assert_eq!(stored, New { views: 2, ..NOTE });
        }
    }
}

#[test]
fn an_old_server_keeps_the_fields_of_a_new_client() {
    let server = Served::with::<Old>();
    old_writes_keep_the_color(&server.client::<Old>(), &server.client::<New>());
}

#[test]
fn a_node_that_is_not_updated_keeps_them_as_leader_and_as_follower() {
    let nodes = Nodes::with::<Old, New>();
    old_writes_keep_the_color(&nodes.leader, &nodes.follower);
    let nodes = Nodes::with::<New, Old>();
    old_writes_keep_the_color(&nodes.follower, &nodes.leader);
}

#[test]
fn protection_refuses_only_whole_writes() {
    release!(Protected [protect_unknown_fields] {});
    let server = Served::with::<Protected>();
    let (old, new) = (server.client::<Protected>(), server.client::<New>());
    NOTE.insert_into(&1, &new).unwrap();
    refused("color", Protected { views: 9 }.overwrite_into(&1, &old));
    old.transact(|tx| tx.get_mut::<Protected>(&1).map(|n| n.views += 1))
        .unwrap();
    assert_eq!(
        New::get(&1, &new).unwrap().unwrap().contents,
        New { views: 1, ..NOTE }
    );
}

/// HTTP's `PUT` and imports are such writes.
#[test]
fn protection_refuses_raw_writes_of_an_old_follower_or_client() {
    release!(Before [protect_unknown_fields] {});
    release!(After [protect_unknown_fields] { #[serde(default)] color: u32 });
    const NOTE: After = After { views: 0, color: 3 };

    fn check(old: &impl Connection, new: &impl Connection) {
        let raw = || to_vec(&Before { views: 9 }).unwrap();
        NOTE.insert_into(&1, new).unwrap();
        let notes = old.collection::<Before>();
        let mut document = notes.get(&1).unwrap().unwrap();
        document.contents = raw().into();
        refused("color", notes.update(&mut document));
        refused("color", notes.overwrite(&mut document));
        let mut stale = document.clone();
        stale.header.revision.id += 1;
        let conflict = notes.update(&mut stale);
        assert!(
            matches!(conflict, Err(Error::DocumentConflict(..))),
            "{conflict:?}"
        );
        assert_eq!(After::get(&1, new).unwrap().unwrap().contents, NOTE);

        // A program that knows the field may leave it out.
        new.collection::<After>().update(&mut document).unwrap();
        document.contents = to_vec(&Before { views: 10 }).unwrap().into();
        notes.update(&mut document).unwrap();
        let stored = After::get(&1, new).unwrap().unwrap().contents;
        assert_eq!((stored.views, stored.color), (10, 0));
    }
    let server = Served::with::<After>();
    check(&server.client::<Before>(), &server.client::<After>());
    let nodes = Nodes::with::<After, Before>();
    check(&nodes.follower, &nodes.leader);
}

#[test]
fn an_old_server_does_not_drop_a_new_field_of_an_element() {
    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    struct Plain {
        count: u32,
    }
    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    struct Colored {
        count: u32,
        color: Option<u32>,
    }
    release!(Before { items: Vec<Plain> });
    release!(After { items: Vec<Colored> });

    let server = Served::with::<Before>();
    let items = vec![Colored {
        count: 1,
        color: Some(3),
    }];
    After { views: 0, items }
        .insert_into(&1, &server.client::<After>())
        .unwrap();
    let old = server.client::<Before>();
    let mut note = Before::get(&1, &old).unwrap().unwrap();
    note.contents.items[0].count = 2;
    refused("items.color", note.update(&old));
}

#[test]
fn an_older_program_does_not_move_a_struct_with_a_new_field() {
    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    struct Line {
        count: u32,
    }
    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    struct Priced {
        count: u32,
        #[serde(default)]
        price: u32,
    }
    release!(Before { open: Vec<Line>, done: Vec<Line> });
    release!(After { open: Vec<Priced>, done: Vec<Priced> });

    fn finish(note: &mut Before) {
        note.done.append(&mut note.open);
    }
    fn check_update(old: &impl Connection) {
        let mut note = Before::get(&1, old).unwrap().unwrap();
        finish(&mut note.contents);
        refused("open.price", note.update(old));
    }
    fn check(old: &impl Connection) {
        check_update(old);
        refused(
            "open.price",
            old.transact(|tx| tx.get_mut::<Before>(&1).map(finish)),
        );
        old.transact(|tx| tx.get_mut::<Before>(&1).map(|note| note.open.clear()))
            .unwrap();
    }
    let note = || After {
        open: vec![Priced { count: 1, price: 3 }],
        ..After::default()
    };

    for server in [Served::with::<Before>(), Served::with::<After>()] {
        note().insert_into(&1, &server.client::<After>()).unwrap();
        check(&server.client::<Before>());
    }
    let nodes = Nodes::with::<Before, After>();
    note().insert_into(&1, &nodes.follower).unwrap();
    check(&nodes.leader);
    let nodes = Nodes::with::<After, Before>();
    note().insert_into(&1, &nodes.leader).unwrap();
    check(&nodes.follower);
    let shards = Served::with_shards::<After>(3);
    note().insert_into(&1, &shards.client::<After>()).unwrap();
    check_update(&shards.client::<Before>());
    let folder = tempfile::tempdir().unwrap();
    drop(open::<Before>(&folder));
    note().insert_into(&1, &open::<After>(&folder)).unwrap();
    check(&open::<Before>(&folder));
}
