//! Tests of upserts beside partial indexes, expiry, foreign keys, natural and generated ids, and other writers.

use std::time::SystemTime;

use bonsaidb_core::connection::LowLevelConnection;
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::find::{Findable, UpdateFields};
use bonsaidb_core::internal::request::write::{Target, UpsertCommand, WriteToken};
use bonsaidb_core::schema::{Collection, Ref, Schema, SerializedCollection};
use bonsaidb_core::transaction::{Operation, OperationResult, Transaction};
use serde::{Deserialize, Serialize};

use super::{delete, ids, in_memory, open, past, pause_deletions, put, refused, stored};

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "seats")]
#[index(desc(row), lower(name), unique, where = |s| s.is_free.eq(false))]
struct Seat {
    row: u8,
    name: String,
    is_free: bool,
    price: Option<u32>,
    #[references(on_delete = cascade)]
    beside: Option<Ref<Seat>>,
    #[expires]
    until: Option<SystemTime>,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "countries")]
#[index(name, unique)]
struct Country {
    #[natural_id]
    code: String,
    name: String,
    #[expires]
    until: Option<SystemTime>,
}

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "guests", id = uuid_v7)]
#[index(number, unique)]
struct Guest {
    number: u32,
    #[serde(default)]
    note: Option<String>,
}

/// An earlier release of [`Guest`].
#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "guests", id = uuid_v7)]
struct OldGuest {
    number: u32,
}

#[derive(Debug, Schema)]
#[schema(name = "theater", collections = [Seat, Country, Guest])]
struct Theater;

fn seat(name: &str) -> Seat {
    Seat {
        name: name.to_owned(),
        ..Seat::default()
    }
}

fn command(seat: &Seat, replaces: bool) -> UpsertCommand {
    UpsertCommand {
        id: None,
        by: vec![vec!["name".into()], vec!["row".into()]],
        contents: <Seat as SerializedCollection>::serialize(seat)
            .unwrap()
            .into(),
        replaces,
    }
}

fn get_or_insert(name: &str) -> Operation {
    Operation::upsert(Seat::collection_name(), command(&seat(name), false))
}

#[test]
fn an_upsert_sees_the_earlier_operations_of_its_transaction() {
    let db = open::<Theater>(in_memory());
    Seat::push_all(["a", "b"].map(seat), &db).unwrap();
    let operations = vec![
        put(1, &seat("c")),
        get_or_insert("a"),
        get_or_insert("c"),
        delete::<Seat>(2, &db),
        get_or_insert("b"),
        put(1, &seat("d")),
        get_or_insert("c"),
    ];
    let results = Transaction { operations }.apply(&db).unwrap();
    let found = results.into_iter().filter_map(|result| match result {
        OperationResult::Upserted(one) => Some((one.header.id, one.is_new)),
        _ => None,
    });
    let expected = [(3, true), (1, false), (4, true), (5, true)];
    let expected = expected.map(|(id, is_new)| (DocumentId::from_u64(id), is_new));
    assert_eq!(found.collect::<Vec<_>>(), expected);
}

#[test]
fn the_index_decides_which_document_is_found_also_for_a_closure() {
    let db = open::<Theater>(in_memory());
    let free = Seat {
        is_free: true,
        ..seat("a")
    };
    let behind = Seat {
        row: 1,
        ..seat("a")
    };
    let upsert = Seat::upsert(&db).by(|s| (s.name, s.row));
    let all = upsert.all([free.clone(), free.clone(), behind, seat("a"), seat("A")]);
    let all = all.unwrap().into_iter().map(|one| one.document.header.id);
    assert_eq!(all.collect::<Vec<_>>(), [1, 2, 3, 4, 4]);

    let name = Seat::collection_name();
    let target = |seat: &Seat| command(seat, true).target(db.schematic(), &name).unwrap();
    assert!(target(&free).is_none());
    let Some(Target::Query(query)) = target(&seat("A")) else {
        panic!("the seat has a key");
    };
    let found = Seat::find(&db).matching(query.filter).require_index();
    let found = found.headers().unwrap().into_iter().map(|one| one.id);
    assert_eq!(found.collect::<Vec<_>>(), [4]);
}

#[test]
fn a_missing_index_or_id_is_refused_with_the_remedy() {
    let db = open::<Theater>(in_memory());
    let upsert = || Seat::upsert(&db);
    refused(upsert().one(seat("a")), "no natural id");
    refused(
        upsert().by(|s| s.row).one(seat("a")),
        "`#[index(row, unique)]`",
    );
    refused(
        upsert().by(|s| (s.row, s.row)).one(seat("a")),
        "no unique index",
    );
    refused(
        upsert().by(|s| (s.name.lower(), s.price)).one(seat("a")),
        "`#[index(lower(name), each(price), unique)]`",
    );
}

#[test]
fn an_expired_document_is_absent_and_references_are_checked() {
    let db = open::<Theater>(in_memory());
    let _paused = pause_deletions(&db);
    let expired = Seat {
        until: Some(past()),
        ..seat("a")
    };
    expired.push_into(&db).unwrap();
    assert!(!Seat::delete(&1, &db).unwrap());
    let get = Seat::get_or_insert(&db).by(|s| (s.row, s.name));
    assert!(get.one(seat("a")).unwrap().is_new);
    assert_eq!((ids::<Seat>(&db), stored::<Seat>(&db)), (vec![2], 1));

    let upsert = |name, target| {
        let beside = Some(Ref::new(target));
        let upsert = Seat::upsert(&db).by(|s| (s.row, s.name));
        upsert.one(Seat {
            beside,
            ..seat(name)
        })
    };
    refused(upsert("a", 1), "beside");
    upsert("b", 2).unwrap();
    assert!(!upsert("a", 2).unwrap().is_new);
    assert!(Seat::delete(&2, &db).unwrap());
    assert_eq!(stored::<Seat>(&db), 0);
}

#[test]
fn a_natural_id_never_changes() {
    let db = open::<Theater>(in_memory());
    let _paused = pause_deletions(&db);
    let country = |code: &str, name: &str, until| Country {
        code: code.to_owned(),
        name: name.to_owned(),
        until,
    };
    let upsert = |country| Country::upsert(&db).by(|c| c.name).one(country);
    upsert(country("IS", "Ice", Some(past()))).unwrap();
    assert!(upsert(country("IS", "Iceland", None)).unwrap().is_new);
    refused(
        upsert(country("IC", "Iceland", None)),
        "an id cannot change",
    );
    let taken = upsert(country("IS", "Israel", None));
    assert!(matches!(
        taken,
        Err(bonsaidb_core::Error::DocumentConflict(..))
    ));
    let get = Country::get_or_insert(&db).by(|c| c.name);
    let found = get.one(country("IC", "Iceland", None)).unwrap();
    assert_eq!(found.document.header.id, "IS");
}

#[test]
fn a_replaced_document_keeps_its_generated_id_and_its_unknown_fields() {
    let db = open::<Theater>(in_memory());
    let note = Some("late".to_owned());
    let upsert = Guest::upsert(&db).by(|g| g.number);
    let new = upsert.one(Guest { number: 1, note }).unwrap().document;
    let upsert = OldGuest::upsert(&db).by(|g| g.number);
    let old = upsert.one(OldGuest { number: 1 }).unwrap().document;
    assert_eq!(old.header.id, new.header.id);
    let now = Guest::get(&new.header.id, &db).unwrap().unwrap();
    assert_eq!(now.contents.note, new.contents.note);
}

#[test]
fn a_retry_returns_the_first_results() {
    let db = open::<Theater>(in_memory());
    let token = WriteToken {
        client: [1; 16],
        slot: 0,
        number: 1,
    };
    let apply = || {
        let transaction = Transaction::from(get_or_insert("a")).with(get_or_insert("A"));
        format!(
            "{:?}",
            db.with_token(token).apply_transaction(transaction).unwrap()
        )
    };
    let first = apply();
    assert!(Seat::delete(&1, &db).unwrap());
    assert_eq!((apply(), stored::<Seat>(&db)), (first, 0));
}

#[test]
fn upserts_race_with_deletions_without_a_conflict() {
    let db = open::<Theater>(in_memory());
    let work = || {
        let mut balance = 0_i64;
        for round in 0..300_u32 {
            let upsert = Seat::upsert(&db).by(|s| (s.row, s.name));
            let price = Some(round);
            let one = upsert.one(Seat { price, ..seat("a") }).unwrap();
            balance += i64::from(one.is_new);
            if round.is_multiple_of(2) {
                balance -= i64::from(Seat::delete(&one.document.header.id, &db).unwrap());
            }
        }
        balance
    };
    let balance: i64 = std::thread::scope(|scope| {
        let threads = [(); 4].map(|()| scope.spawn(work));
        threads.into_iter().map(|one| one.join().unwrap()).sum()
    });
    assert_eq!(usize::try_from(balance), Ok(stored::<Seat>(&db)));
}

#[test]
fn the_result_has_its_generated_id_as_a_field() {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "rooms")]
    #[index(number, unique)]
    struct Room {
        #[generated_id]
        id: u64,
        number: u32,
    }

    let db = open::<Room>(in_memory());
    for number in [7, 8, 7] {
        let upsert = Room::upsert(&db).by(|r| r.number);
        let room = upsert.one(Room { id: 0, number }).unwrap().document;
        assert_eq!(room.contents.id, room.header.id);
    }
}
