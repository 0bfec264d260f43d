//! The contents of the golden files: a schema with each feature that leaves a trace on disk, and its data.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use bonsaidb_core::Error;
use bonsaidb_core::admin::User;
use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::find::Findable;
use bonsaidb_core::key::Key;
use bonsaidb_core::keyvalue::{KeyValue, Timestamp};
use bonsaidb_core::schema::{Collection, NamedCollection, Ref, Schema, SerializedCollection};
use bonsaidb_local::Storage;
use bonsaidb_local::config::{Builder, Compression, StorageConfiguration};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "Members")]
#[index(lower(email), unique, where = |member| member.has_left.eq(false))]
pub struct Member {
    #[natural_id]
    name: String,
    email: String,
    has_left: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "loans")]
#[index(each(tags), desc(fee))]
#[index(shelf, reduce = sum(days))]
pub struct Loan {
    #[references(on_delete = cascade)]
    member: Ref<Member>,
    #[expires]
    until: Option<Timestamp>,
    tags: Vec<String>,
    fee: f64,
    shelf: usize,
    days: u64,
    state: State,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum State {
    Open,
    Late(i16),
    Lost { note: String },
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Key)]
pub struct Position {
    room: String,
    floor: i32,
    row: Option<u16>,
    offset: (usize, isize),
    label: Uuid,
}

#[derive(Serialize, Deserialize)]
struct BookV1(String);

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "books", primary_key = Position, previous = [BookV1])]
pub struct Book {
    text: String,
    initial: char,
    cover: Bytes,
    copy: Uuid,
    pages: BTreeMap<u8, Option<()>>,
    numbers: (u128, i64, f32, f64),
    #[serde(flatten)]
    rest: BTreeMap<String, bool>,
}

impl From<BookV1> for Book {
    fn from(BookV1(text): BookV1) -> Self {
        Self {
            text,
            ..Self::default()
        }
    }
}

#[derive(Debug, Schema)]
#[schema(name = "library", collections = [Member, Loan, Book])]
pub struct Library;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "visits", primary_key = i64)]
pub struct Visit(pub i64);

pub fn configuration(folder: &Path) -> StorageConfiguration {
    let configuration = StorageConfiguration::new(folder).default_compression(Compression::Lz4);
    configuration
        .with_schema::<Library>()
        .unwrap()
        .with_schema::<Visit>()
        .unwrap()
}

pub fn open(folder: &Path) -> Storage {
    Storage::open(configuration(folder)).unwrap()
}

/// The members, in the order of their ids.
fn members() -> Vec<Member> {
    let names = ["", "$100", "Bob", "a/b", "ada", &"long/".repeat(60), "Ünï"];
    let members = names.iter().zip(0..).map(|(name, number)| Member {
        name: (*name).to_owned(),
        email: format!("Member{number}@example.com"),
        has_left: number == 1,
    });
    members.collect()
}

fn loan(id: u8) -> Loan {
    Loan {
        member: Ref::new(if id <= 10 { "Bob" } else { "ada" }.to_owned()),
        until: (id > 20).then(|| Timestamp::MIN + Duration::from_secs(8_000_000_000)),
        tags: vec!["all".to_owned(), format!("tag {}", id % 4)],
        fee: f64::from(id) / 10.0 - 1.0,
        shelf: usize::from(id % 3) * 70_000,
        days: id.into(),
        state: match id % 3 {
            0 => State::Open,
            1 => State::Late(-300),
            _ => State::Lost {
                note: "at sea".to_owned(),
            },
        },
    }
}

fn books() -> [(Position, Book); 2] {
    let position = |room: &str, floor, row, offset| Position {
        room: room.to_owned(),
        floor,
        row,
        offset,
        label: Uuid::from_u128(0x1234 << 100),
    };
    let long = Book {
        text: "a line of a long book\n".repeat(4_000),
        initial: 'ß',
        cover: Bytes::from(b"png".to_vec()),
        copy: Uuid::from_u128(7),
        pages: [(1, None), (2, Some(()))].into(),
        numbers: (u128::MAX, i64::MIN, 0.1, f64::NEG_INFINITY),
        rest: [("signed".to_owned(), true)].into(),
    };
    [
        (position("a\0\u{1}b", -2, None, (0, -9)), long),
        (
            position(&"hall ".repeat(30), 3, Some(4), (70_000, 300)),
            Book::default(),
        ),
    ]
}

/// Writes the data that [`check`] expects, and calls `halfway` before the updates and deletions.
pub fn fill(storage: &Storage, halfway: impl FnOnce()) {
    storage.create_user("mira").unwrap();
    let db = storage.create_database::<Library>("Town", false).unwrap();
    Member::push_all(members(), &db).unwrap();
    Loan::push_all((1..=31).map(|id| loan(id.max(2))), &db).unwrap();
    for (position, book) in books() {
        book.insert_into(&position, &db).unwrap();
    }
    let sharded = storage
        .create_sharded_database::<Visit>("visits", 2, false)
        .unwrap();
    for id in -3..3 {
        Visit(id).insert_into(&id, &sharded).unwrap();
    }
    halfway();
    loan(1).overwrite_into(&1, &db).unwrap();
    Loan::get(&31, &db).unwrap().unwrap().delete(&db).unwrap();
    db.set_key("Theme", &"dark").execute().unwrap();
    db.with_key_namespace("a/b")
        .set_numeric_key("count", -7_i64)
        .execute()
        .unwrap();
    check(storage); // Builds the lazy indexes.
}

/// Compares all data with what [`fill`] wrote.
pub fn check(storage: &Storage) {
    assert!(User::load("mira", &storage.admin()).unwrap().is_some());
    let db = storage.database::<Library>("Town").unwrap();
    let found = Member::all(&db).query().unwrap().into_iter();
    assert!(found.map(|one| one.contents).eq(members()));
    let found = Book::all(&db).query().unwrap().into_iter();
    assert!(found.map(|one| (one.header.id, one.contents)).eq(books()));
    let found = Loan::all(&db).query().unwrap().into_iter();
    let found = found.map(|one| (one.header.id, one.header.revision.id, one.contents));
    assert!(found.eq((1..=30).map(|id| (id.into(), (id == 1).into(), loan(id)))));

    assert_eq!(
        Loan::by_shelf(&db)
            .with_key(&70_000)
            .reduce()
            .unwrap()
            .get(),
        145
    );
    let tagged = Loan::find(&db).filter(|loan| loan.tags.contains("tag 1") & loan.fee.lt(0.0));
    assert_eq!(tagged.count().unwrap(), 3);

    assert_eq!(
        db.get_key("Theme").into::<String>().unwrap().unwrap(),
        "dark"
    );
    assert_eq!(
        db.with_key_namespace("a/b")
            .get_key("count")
            .into_i64()
            .unwrap(),
        Some(-7)
    );
    let sharded = storage.database::<Visit>("visits").unwrap();
    for id in -3..3 {
        assert_eq!(
            Visit::get(&id, &sharded).unwrap().unwrap().contents,
            Visit(id)
        );
    }
}

/// Runs [`check`], and then writes to show that id counters and constraints still hold.
pub fn check_and_use(storage: &Storage) {
    check(storage);
    let db = storage.database::<Library>("Town").unwrap();
    assert_eq!(loan(32).push_into(&db).unwrap().header.id, 32);
    let join = |email: &str| {
        let (name, email) = ("cy".to_owned(), email.to_owned());
        Member {
            name,
            email,
            has_left: false,
        }
        .push_into(&db)
        .map_err(Error::from)
    };
    assert!(matches!(
        join("MEMBER2@example.com"),
        Err(Error::UniqueKeyViolation { .. })
    ));
    join("MEMBER1@example.com").unwrap();
    Member::get("Bob", &db)
        .unwrap()
        .unwrap()
        .delete(&db)
        .unwrap();
    assert_eq!(Loan::all(&db).count().unwrap(), 21);
}
