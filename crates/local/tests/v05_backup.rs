//! Tests of restoring a backup made by BonsaiDb 0.5, including the translation of its key encodings.
//!
//! `tests/published/backup.txt` lists the backup's files in hexadecimal. Unless a test expects otherwise, each document
//! contains its own id as text.

use std::path::Path;
use std::time::Duration;

use bonsaidb_core::admin::{AuthenticationToken, PermissionGroup, Role, User};
use bonsaidb_core::connection::{SensitiveString, StorageConnection};
use bonsaidb_core::key::Key;
use bonsaidb_core::key::time::TimestampAsSeconds;
use bonsaidb_core::keyvalue::{KeyValue, Numeric, Timestamp, Value};
use bonsaidb_core::schema::{Collection, NamedCollection, Schema, SerializedCollection};
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::internal::{LocalSnapshot, SnapshotReader};
use bonsaidb_local::{Database, Storage};
use serde::{Deserialize, Serialize};

macro_rules! collections {
    ($($type:ident $name:literal $key:ty;)*) => {$(
        #[derive(Debug, Serialize, Deserialize, Collection)]
        #[collection(name = $name, primary_key = $key)]
        struct $type {
            text: String,
        }
    )*};
}

#[derive(Debug, Clone, Copy, Eq, PartialEq, Ord, PartialOrd, Key)]
enum Level {
    Low,
    High,
}

#[derive(Debug, Clone, Eq, PartialEq, Ord, PartialOrd, Key)]
enum Shape {
    Point,
    Circle(u8),
    Label(String),
}

#[derive(Clone, Eq, PartialEq, Ord, PartialOrd, Key)]
struct Address {
    country: String,
    number: i32,
    note: Option<u16>,
}

/// Prints the type name that the documents of the backup contain.
impl std::fmt::Debug for Address {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Place")
            .field("country", &self.country)
            .field("number", &self.number)
            .field("note", &self.note)
            .finish()
    }
}

#[derive(Debug, Clone, Eq, PartialEq, Ord, PartialOrd, Key)]
#[key(null_handling = allow)]
struct Raw {
    bytes: Vec<u8>,
    more: String,
}

collections! {
    ByNumber "numbers" u64;
    BySigned "signed" i32;
    ByText "texts" String;
    ByBytes "bytes" Vec<u8>;
    ByPair "pairs" (String, i64);
    ByThree "threes" (u8, String, Vec<u8>);
    ByAddress "places" Address;
    ByRaw "raws" Raw;
    ByLevel "levels" Level;
    ByShape "shapes" Shape;
    ByOption "options" Option<i32>;
    ByTime "times" TimestampAsSeconds;
    ByVariable "variables" isize;
    ByNested "nested" ((String, u8), String);
    ByLong "longs" u128;
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
enum Kind {
    Plain,
    With(u32),
}

#[derive(Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "kinds_of.things", authority = "old_shop")]
struct Thing {
    kind: Kind,
    weight: Option<f64>,
}

#[derive(Debug, Schema)]
#[schema(name = "everything", collections = [
    ByNumber,
    BySigned,
    ByText,
    ByBytes,
    ByPair,
    ByThree,
    ByAddress,
    ByRaw,
    ByLevel,
    ByShape,
    ByOption,
    ByTime,
    ByVariable, ByNested, ByLong, Thing
])]
struct Everything;

/// Writes the files of the backup to a folder.
fn unpack(folder: &Path) {
    bonsaidb_testkit::golden::unpack_listing(include_str!("published/backup.txt"), folder);
}

fn open(folder: &Path) -> Storage {
    let configuration = StorageConfiguration::new(folder).with_schema::<Everything>();
    Storage::open(configuration.unwrap()).unwrap()
}

/// The ids of a collection, each of which is the text of its document.
macro_rules! ids {
    ($db:expr, $type:ident) => {{
        let documents = $type::all($db).query().unwrap().into_iter();
        let ids = documents.map(|document| {
            let id = document.header.id;
            assert_eq!(document.contents.text, format!("{id:?}"));
            assert!($type::get(&id, $db).unwrap().is_some(), "{id:?}");
            id
        });
        ids.collect::<Vec<_>>()
    }};
}

/// Checks that each id has its document, and how many there are.
macro_rules! check {
    ($db:expr; $($type:ident $count:literal)*) => {
        $(assert_eq!(ids!($db, $type).len(), $count, stringify!($type));)*
    };
}

fn check(db: &Database) {
    check! {
        db;
        BySigned 5 ByText 6 ByBytes 3 ByPair 3 ByThree 2 ByAddress 3 ByRaw 1 ByLevel 2 ByShape 3
        ByOption 3 ByTime 1 ByVariable 3 ByNested 2 ByLong 1
    }
    let signed = ids!(db, BySigned);
    assert_eq!(signed, [i32::MIN, -1, 0, 1, i32::MAX]);
    let texts = ids!(db, ByText);
    assert_eq!(
        texts,
        ["$100", "a$5", "hello", "two words", "with $ign", "Ünï"]
    );
    let numbers = ByNumber::all(db).query().unwrap();
    let numbers = numbers
        .iter()
        .map(|one| (one.header.id, one.contents.text.as_str()));
    let greatest = u64::MAX.to_string();
    let expected = [
        (0, "0"),
        (1, "pushed 0"),
        (2, "pushed 1"),
        (3, "pushed 2"),
        (300, "300"),
    ];
    assert!(numbers.eq(expected.into_iter().chain([(u64::MAX, &*greatest)])));
    let things = Thing::all(db).query().unwrap().into_iter();
    let things = things.map(|thing| thing.contents).collect::<Vec<_>>();
    let thing = |kind, weight| Thing { kind, weight };
    assert_eq!(
        things,
        [thing(Kind::Plain, None), thing(Kind::With(5), Some(1.5))]
    );

    assert_eq!(
        db.get_key("text").into::<String>().unwrap().unwrap(),
        "some text"
    );
    assert_eq!(
        db.get_key("expires-late")
            .into::<Vec<u32>>()
            .unwrap()
            .unwrap(),
        [1, 2]
    );
    let value = |key| db.get_key(key).query().unwrap();
    let bytes = |bytes: &[u8]| Some(Value::Bytes(bytes.into()));
    assert_eq!(value("expires-soon"), None); // expired by now
    assert_eq!(value("binary"), bytes(&[0, 1, 255]));
    assert_eq!(value("a._key._c"), bytes(b"odd name"));
    assert_eq!(
        value("unsigned"),
        Some(Value::Numeric(Numeric::UnsignedInteger(7)))
    );
    assert_eq!(value("signed"), Some(Value::Numeric(Numeric::Integer(-7))));
    assert_eq!(value("float"), Some(Value::Numeric(Numeric::Float(0.25))));
    let space = db.with_key_namespace("space");
    assert_eq!(
        space.get_key("unsigned").into_u64().unwrap(),
        Some(u64::MAX)
    );
    assert_eq!(
        db.with_key_namespace("dot.ted")
            .get_key("key")
            .into()
            .unwrap(),
        Some(true)
    );
}

#[test]
fn documents_kv_entries_and_users_are_restored() {
    let folder = tempfile::tempdir().unwrap();
    let backup = folder.path().join("backup");
    unpack(&backup);
    let storage = open(&folder.path().join("storage"));
    storage.restore(&backup).unwrap();
    let db = storage.database::<Everything>("old").unwrap();
    check(&db);
    let mut names = storage.list_databases().unwrap();
    names.retain(|database| database.name != "_admin");
    assert_eq!(
        names.len(),
        1,
        "databases without anything in them are in no backup of 0.5"
    );

    let admin = storage.admin();
    let user = User::load("mira", &admin).unwrap().unwrap();
    let group = PermissionGroup::load("readers", &admin).unwrap().unwrap();
    let role = Role::load("clerk", &admin).unwrap().unwrap();
    assert_eq!(user.contents.groups, [group.header.id]);
    assert_eq!(user.contents.roles, [role.header.id]);
    assert_eq!(group.contents.statements.len(), 2);
    let password = SensitiveString::from("correct horse");
    let login = storage.authenticate_with_password("mira", password);
    assert_eq!(login.is_ok(), cfg!(feature = "password-hashing"));

    // Back up again, and restore that too.
    let again = folder.path().join("again");
    storage.backup(&again).unwrap();
    let other = open(&folder.path().join("other"));
    other.restore(&again).unwrap();
    check(&other.database::<Everything>("old").unwrap());
}

#[test]
fn times_of_expiration_are_kept() {
    let folder = tempfile::tempdir().unwrap();
    let backup = folder.path().join("backup");
    unpack(&backup);
    let storage = open(&folder.path().join("storage"));
    storage.restore(&backup).unwrap();
    storage.backup(&folder.path().join("again")).unwrap();
    let again = open(&folder.path().join("other"));
    again.restore(&folder.path().join("again")).unwrap();
    for storage in [storage, again] {
        let snapshot = LocalSnapshot::take(storage.database::<Everything>("old").unwrap());
        let mut expirations = Vec::new();
        let visited = snapshot.unwrap().visit_keys(&mut |row, entry| {
            if row.ends_with(b"signed") {
                expirations.extend(entry?.expiration);
            }
            Ok(())
        });
        visited.unwrap();
        let late = Timestamp::MIN + Duration::new(4_102_444_800, 5);
        assert_eq!(expirations, [late]);
    }
}

#[test]
fn a_token_is_stored_without_its_secret_and_keeps_working() {
    let (backup, folder) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    unpack(backup.path());
    let storage = open(folder.path());
    storage.restore(&backup.path().to_owned()).unwrap();
    let token = AuthenticationToken::all(&storage.admin())
        .query()
        .unwrap()
        .remove(0);
    // A later revision would mean that the WAL has had the secret.
    assert!(!token.contents.has_secret() && token.header.revision.id == 0);
    let secret = "Q-o0Y#oHyYK5CDNHjrh49TLI4d8#hzci".into();
    drop(
        storage
            .authenticate_with_token(token.header.id, &secret)
            .unwrap(),
    );
}
