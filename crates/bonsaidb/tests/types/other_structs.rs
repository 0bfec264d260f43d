//! Calls through a type that the schema of the handle does not list.
//!
//! Regression: they were not compared. A deletion of `Spam` deleted `Done` too, and a whole write erased fields.

use bonsaidb::core::Error;
use bonsaidb::core::transaction::Transaction;
use bonsaidb::prelude::*;
use serde::{Deserialize, Serialize};

use super::programs::{Nodes, Served, open, refused};

macro_rules! release {
    ($module:ident, [$($variant:tt)*], { $($field:tt)* }) => {
        mod $module {
            use super::*;

            #[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
            pub enum Status { #[default] Open, $($variant)* }

            #[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, Collection)]
            #[collection(name = "tickets")]
            pub struct Ticket { pub status: Status, pub votes: u32, $($field)* }
        }
    };
}
release!(old, [Done, Spam], { pub tel: Option<u32> });
release!(new, [#[serde(alias = "Spam")] Done], {
    #[serde(alias = "tel", skip_serializing_if = "Option::is_none")]
    pub phone: Option<u32>,
    pub color: Option<u32>,
});
use new::Ticket as New;
use old::Status::Spam;
use old::Ticket as Old;

/// Stores a ticket that is done, and one that has the renamed field.
fn fill(db: &impl Connection) {
    for (id, phone) in [(1, None), (2, Some(5))] {
        let status = new::Status::Done;
        let ticket = New {
            status,
            votes: 0,
            phone,
            color: Some(3),
        };
        ticket.insert_into(&id, db).unwrap();
    }
}

fn check(db: &impl Connection) {
    fill(db);
    refused(
        "status.Spam",
        Old::find(db).filter(|t| t.status.eq(Spam)).count(),
    );
    refused("`tel`", Old::get(&2, db));
    refused("`tel`", Old::all(db).query());
    let mut stale = Old::get(&1, db).unwrap().unwrap();
    stale.header.id = 2;
    refused("`tel`", stale.refresh(db));
    refused(
        "`tel`",
        Old::find(db)
            .stream()
            .and_then(Iterator::collect::<Result<Vec<_>, _>>),
    );
    refused("`tel`", Old::update_fields(&1, db, |t| t.tel.set(1)));
    refused("`migrate`", Old::migrate(db).run());

    let mut ticket = Old::get(&1, db).unwrap().unwrap();
    ticket.contents.votes = 1;
    ticket.update(db).unwrap();
    let (mut transaction, votes) = (Transaction::new(), 2);
    (Old {
        votes,
        ..ticket.contents
    }
    .overwrite_in_transaction(&1, &mut transaction))
    .unwrap();
    transaction.apply(db).unwrap();
    let stored = New::get(&1, db).unwrap().unwrap().contents;
    assert_eq!((stored.votes, stored.color), (2, Some(3)));
}

#[test]
fn a_client_tells_the_type_of_a_collection_outside_its_schema() {
    check(&Served::with_shards::<New>(2).client::<()>());
    let server = Served::with::<New>();
    let db = server.client::<()>();
    check(&db);
    refused(
        "status.Spam",
        Old::find(&db).filter(|t| t.status.eq(Spam)).delete(),
    );
    refused("`tel`", db.transact(|tx| Old::get(&2, tx)));
    db.transact(|tx| Ok(Old::default().overwrite_into(&1, tx)?))
        .unwrap();
    assert_eq!(New::get(&1, &db).unwrap().unwrap().contents.color, Some(3));
    assert_eq!(New::find(&db).count().unwrap(), 2);
}

#[test]
fn a_second_struct_is_compared_like_another_program() {
    check(&Served::with::<New>().client::<New>());
    check(&Nodes::with::<New, New>().follower);
    let folder = tempfile::tempdir().unwrap();
    let db = open::<New>(&folder);
    check(&db);
    refused(
        "status.Spam",
        Old::find(&db).filter(|t| t.status.eq(Spam)).delete(),
    );
    db.transact(|tx| tx.get_mut::<Old>(&1).map(|t| t.votes = 9))
        .unwrap();
    assert_eq!(New::get(&1, &db).unwrap().unwrap().contents.color, Some(3));

    let runtime = tokio::runtime::Runtime::new().unwrap();
    let db = db.into_async_with_runtime(runtime.handle().clone());
    refused("`tel`", runtime.block_on(Old::get_async(&2, &db)));
    refused(
        "`tel`",
        runtime.block_on(db.collection::<Old>().all().query()),
    );
}

#[test]
fn the_schema_keeps_the_fields_of_a_second_struct() {
    release!(colored, [Done, Spam], { pub tel: Option<u32>, pub color: Option<u32> });

    let folder = tempfile::tempdir().unwrap();
    let (db, color) = (open::<Old>(&folder), Some(3));
    (colored::Ticket {
        color,
        ..Default::default()
    }
    .insert_into(&1, &db))
    .unwrap();
    (Old {
        votes: 1,
        ..Old::default()
    }
    .overwrite_into(&1, &db))
    .unwrap();
    assert_eq!(
        colored::Ticket::get(&1, &db)
            .unwrap()
            .unwrap()
            .contents
            .color,
        color
    );
}

/// A program for BonsaiDb 0.5 may migrate by hand, before its schema has the new type.
#[test]
fn a_program_may_write_what_its_schema_cannot_read() {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "tickets")]
    struct Next {
        votes: String,
    }

    let folder = tempfile::tempdir().unwrap();
    let db = open::<Old>(&folder);
    Old::default().insert_into(&1, &db).unwrap();
    for id in [1, 2] {
        let votes = "many".to_owned();
        Next { votes }.overwrite_into(&id, &db).unwrap();
    }
    assert_eq!(Next::all(&db).query().unwrap().len(), 2);
}

#[test]
fn what_cannot_be_compared_is_refused() {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "tickets")]
    struct Generic<const N: u8> {
        votes: u32,
    }

    let folder = tempfile::tempdir().unwrap();
    let db = open::<New>(&folder);
    fill(&db);
    assert!(Generic::<0>::get(&1, &db).unwrap().is_some());
    for result in [
        Generic::<0>::find(&db).count(),
        db.transact(|tx| Old::find(tx).update(|t| t.votes.set(1))),
        db.transact(|tx| Ok(Old::default().overwrite_into(&1, tx).map(|_| 0)?)),
    ] {
        let error = result.unwrap_err();
        assert!(
            error.to_string().contains("a schema that lists this type"),
            "{error}"
        );
    }
    let mut both = Transaction::new();
    Old::default()
        .overwrite_in_transaction(&1, &mut both)
        .unwrap();
    New::default()
        .overwrite_in_transaction(&2, &mut both)
        .unwrap();
    assert!(matches!(both.apply(&db), Err(Error::InvalidRequest(_))));
    for result in [
        db.transact(|tx| {
            Old::default().push_into(tx)?;
            tx.get_mut::<New>(&1).map(|t| t.votes = 1)
        }),
        db.transact(|tx| {
            New::default().push_into(tx)?;
            Old::default().push_into(tx)?;
            Ok(())
        }),
        db.transact(|tx| {
            tx.get_mut::<New>(&1)?.color = None;
            tx.get_mut::<Old>(&1).map(|t| t.votes = 1)
        }),
    ] {
        assert!(
            matches!(result, Err(Error::InvalidRequest(_))),
            "{result:?}"
        );
    }
}
