//! The large cascades that are deferred in a database with access rules, and those that are not.

use std::time::SystemTime;

use bonsaidb_core::connection::Connection;
use bonsaidb_core::schema::{Collection, Ref, Schema, SerializedCollection};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use serde::{Deserialize, Serialize};

/// More documents than the first batch of a deferred cascade has.
const MANY: usize = 2_100;

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "doctors")]
struct Doctor {}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "wards")]
struct Ward {}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "diaries")]
#[access(scope = user, read = owner, write = owner)]
struct Diary {
    user: u64,
    #[references(on_delete = clear)]
    ward: Option<Ref<Ward>>,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "rooms")]
struct Room {}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "lifts")]
struct Lift {}

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "beds")]
struct Bed {
    #[references(on_delete = clear)]
    room: Option<Ref<Room>>,
    #[references(on_delete = clear)]
    lift: Option<Ref<Lift>>,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "theatres")]
struct Theatre {}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "bookings")]
struct Booking {
    #[references(on_delete = restrict)]
    theatre: Ref<Theatre>,
    #[expires]
    until: Option<SystemTime>,
}

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "comments")]
#[access(scope = user, read = owner, write = owner)]
struct Comment {
    user: u64,
    #[references(on_delete = cascade)]
    booking: Ref<Booking>,
}

/// No deletion of a room or a lift changes one.
#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "reviews")]
#[access(scope = user, read = owner, write = owner)]
struct Review {
    user: u64,
    #[references(on_delete = cascade)]
    bed: Option<Ref<Bed>>,
    #[references(on_delete = restrict)]
    lift: Option<Ref<Lift>>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, Collection)]
#[collection(name = "visits")]
struct Visit {
    #[references(on_delete = cascade)]
    doctor: Option<Ref<Doctor>>,
    #[references(on_delete = clear)]
    deputy: Option<Ref<Doctor>>,
    #[references(on_delete = cascade)]
    diary: Option<Ref<Diary>>,
}

#[derive(Schema)]
#[schema(name = "clinic", collections = [
    Doctor, Ward, Diary, Visit, Room, Lift, Bed, Review, Theatre, Booking, Comment
])]
struct Clinic;

fn diary() -> Diary {
    Diary {
        user: 1,
        ward: Some(Ref::new(1)),
    }
}

fn open() -> Database {
    let db = Database::open::<Clinic>(StorageConfiguration::default().memory_only()).unwrap();
    Doctor {}.insert_into(&1, &db).unwrap();
    Ward {}.insert_into(&1, &db).unwrap();
    diary().insert_into(&1, &db).unwrap();
    db
}

/// Deletes document 1, and returns the number of other documents that its transaction has changed.
fn delete<C: SerializedCollection<PrimaryKey = u64>>(db: &Database) -> usize {
    let next = db.last_transaction_id().unwrap().map(|last| last + 1);
    C::get(&1, db).unwrap().unwrap().delete(db).unwrap();
    let executed = db.list_executed_transactions(next, Some(1)).unwrap();
    executed[0].changes.documents().unwrap().len() - 1
}

/// One rule anywhere in the schema used to defer all large cascades.
#[test]
fn a_cascade_that_meets_no_rules_is_one_transaction() {
    let some = Some(Ref::new(1));
    for (doctor, deputy) in [(some, None), (None, some)] {
        let visit = Visit {
            doctor,
            deputy,
            diary: None,
        };
        let db = open();
        Visit::push_all(vec![visit; MANY], &db).unwrap();
        assert_eq!(delete::<Doctor>(&db), MANY);
    }
}

#[test]
fn rules_behind_a_clear_or_a_restriction_defer_nothing() {
    let db = open();
    Room {}.insert_into(&1, &db).unwrap();
    Lift {}.insert_into(&1, &db).unwrap();
    let bed = Bed {
        room: Some(Ref::new(1)),
        lift: Some(Ref::new(1)),
    };
    Bed::push_all(vec![bed; MANY], &db).unwrap();
    assert_eq!([delete::<Room>(&db), delete::<Lift>(&db)], [MANY; 2]);
}

#[test]
fn a_cascade_from_a_collection_with_rules_is_deferred() {
    let db = open();
    let visit = Visit {
        diary: Some(Ref::new(1)),
        ..Visit::default()
    };
    Visit::push_all(vec![visit; MANY], &db).unwrap();
    assert!((1..MANY).contains(&delete::<Diary>(&db)));
}

#[test]
fn a_cascade_into_a_collection_with_rules_is_deferred() {
    let db = open();
    Diary::push_all((1..MANY).map(|_| diary()), &db).unwrap();
    assert!((1..MANY).contains(&delete::<Ward>(&db)));
}

#[test]
fn a_cascade_through_an_expired_restriction_is_deferred() {
    let db = open();
    Theatre {}.insert_into(&1, &db).unwrap();
    let booking = Booking {
        theatre: Ref::new(1),
        until: None,
    };
    let mut booking = booking.insert_into(&1, &db).unwrap();
    let comment = Comment {
        user: 1,
        booking: Ref::new(1),
    };
    Comment::push_all(vec![comment; MANY], &db).unwrap();
    booking.contents.until = Some(SystemTime::now());
    booking.update(&db).unwrap();
    // In a slow run, the background may have deleted the booking first.
    assert!(delete::<Theatre>(&db) < MANY);
}
