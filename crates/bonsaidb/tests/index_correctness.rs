//! Tests of index edge cases: duplicate keys, rebuilds, undecodable documents, and deferred unique constraints.

use bonsaidb::core::Error;
use bonsaidb::core::connection::{Connection, LowLevelConnection, StorageConnection};
use bonsaidb::core::document::{CollectionDocument, DocumentId, Emit};
use bonsaidb::core::key::Key;
use bonsaidb::core::permissions::Permissions;
use bonsaidb::core::schema::reductions::Sum;
use bonsaidb::core::schema::{
    Collection, CollectionMapReduce, Schema, SerializedCollection, View, ViewMapResult, ViewSchema,
};
use bonsaidb::core::transaction::{Operation, Transaction};
use bonsaidb::local::Database;
use bonsaidb::local::config::{Builder, StorageConfiguration};
use serde::{Deserialize, Serialize};
use tempfile::{TempDir, tempdir};

fn open<S: Schema>(folder: &TempDir) -> Database {
    Database::open::<S>(StorageConfiguration::new(folder.path())).unwrap()
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "bookings", views = [Balance])]
#[index(each(labels), name = by_label)]
struct Booking {
    lines: Vec<(String, i32)>,
    labels: Vec<u8>,
}

#[derive(Debug, Clone, View, ViewSchema)]
#[view(collection = Booking, key = String, value = Sum<i32>, reduce)]
struct Balance;

impl CollectionMapReduce for Balance {
    fn map<'doc>(&self, booking: CollectionDocument<Booking>) -> ViewMapResult<'doc, Self> {
        let lines = booking.contents.lines.into_iter();
        lines
            .map(|(account, cents)| booking.header.emit_key_and_value(account, Sum::of(cents)))
            .collect()
    }
}

#[test]
fn a_duplicate_emitted_key_counts_twice_in_a_view_and_once_in_an_each_index() {
    let folder = tempdir().unwrap();
    let db = open::<Booking>(&folder);
    let lines = [("food", 700), ("food", 300), ("bank", -1_000)];
    let lines = lines
        .map(|(account, cents)| (account.to_owned(), cents))
        .into();
    let mut booking = Booking {
        lines,
        labels: vec![1, 2, 1],
    }
    .push_into(&db)
    .unwrap();
    let food = || {
        db.view::<Balance>()
            .with_key("food")
            .reduce()
            .unwrap()
            .get()
    };
    assert_eq!(food(), 1_000);
    assert_eq!(Booking::by_label(&db).count().unwrap(), 2);

    booking.contents.lines.remove(0);
    booking.update(&db).unwrap();
    assert_eq!(food(), 300);
    assert!(db.storage().verify().unwrap().is_empty());
}

macro_rules! bugs {
    ($program:ident { $($variants:tt)* }) => {
        mod $program {
            use super::*;

            #[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, Key)]
            pub enum Status { $($variants)* }

            #[derive(Debug, Serialize, Deserialize, Collection)]
            #[collection(name = "bugs")]
            #[index(status)]
            pub struct Bug {
                pub status: Status,
            }
        }
    };
}

bugs!(first {
    Open,
    Closed,
    Declined
});
bugs!(merged {
    Open,
    #[serde(alias = "Declined")]
    Closed,
    Spam
});
bugs!(older { Open, Closed });

fn bugs_of_the_first_program() -> TempDir {
    use first::{Bug, Status};
    let folder = tempdir().unwrap();
    let db = open::<Bug>(&folder);
    Bug::push_all(
        [Status::Open, Status::Closed, Status::Declined].map(|status| Bug { status }),
        &db,
    )
    .unwrap();
    assert_eq!(Bug::by_status(&db).count().unwrap(), 3);
    folder
}

#[test]
fn a_new_variant_does_not_inherit_the_entries_of_a_merged_one() {
    use merged::{Bug, Status};
    let folder = bugs_of_the_first_program();
    let db = open::<Bug>(&folder);
    let count = |status| Bug::by_status(&db).with_key(&status).count().unwrap();
    assert_eq!((count(Status::Spam), count(Status::Closed)), (0, 2));
}

#[test]
fn an_incomplete_index_fails_queries_unless_they_skip_unreadable_documents() {
    use older::Bug;
    let folder = bugs_of_the_first_program();
    let db = open::<Bug>(&folder);
    let view = || Bug::by_status(&db);
    for outcome in [
        view().count().map(drop),
        view().query().map(drop),
        view().reduce_grouped().map(drop),
        view().stream().map(drop),
        view().delete_docs().map(drop),
    ] {
        let Err(Error::IncompleteView(incomplete)) = outcome else {
            panic!("{outcome:?}");
        };
        assert_eq!(
            (incomplete.count, &incomplete.documents[0].0),
            (1, &DocumentId::from_u64(3))
        );
    }
    assert_eq!(view().skip_unreadable().count().unwrap(), 2);
    assert_eq!(view().skip_unreadable().documents().unwrap().len(), 2);
}

macro_rules! words {
    ($program:ident, $key:expr, $value:expr) => {
        mod $program {
            use super::*;

            #[derive(Debug, Serialize, Deserialize, Collection)]
            #[collection(name = "words", views = [ByText])]
            pub struct Word(pub String);

            #[derive(Debug, Clone, View, ViewSchema)]
            #[view(collection = Word, key = String, value = (u8, u8), name = "by-text")]
            pub struct ByText;

            impl CollectionMapReduce for ByText {
                fn map<'doc>(&self, word: CollectionDocument<Word>) -> ViewMapResult<'doc, Self> {
                    word.header
                        .emit_key_and_value($key(&word.contents.0), $value)
                }
            }
        }
    };
}

words!(exact, String::clone, (1, 2));
words!(folded, str::to_lowercase, (1, 2));
words!(swapped, str::to_lowercase, (2, 1));

#[test]
fn a_map_function_that_changed_without_a_new_version_is_noticed() {
    let folder = tempdir().unwrap();
    let db = open::<exact::Word>(&folder);
    exact::Word("Tree".to_owned()).push_into(&db).unwrap();
    assert_eq!(db.view::<exact::ByText>().query().unwrap()[0].key, "Tree");
    drop(db);
    let db = open::<folded::Word>(&folder);
    assert_eq!(db.view::<folded::ByText>().query().unwrap()[0].key, "tree");
    drop(db);
    let db = open::<swapped::Word>(&folder);
    assert_eq!(
        db.view::<swapped::ByText>().query().unwrap()[0].value,
        (2, 1)
    );
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "users")]
struct FormerUser {
    email: String,
}

/// `bio` is new, and `#[serde(default)]` was forgotten.
#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "users")]
#[index(email, unique)]
struct User {
    email: String,
    bio: String,
}

#[test]
fn an_incomplete_unique_index_accepts_only_repairing_writes() {
    let folder = tempdir().unwrap();
    let email = || "ada".to_owned();
    FormerUser { email: email() }
        .push_into(&open::<FormerUser>(&folder))
        .unwrap();
    let db = open::<User>(&folder);
    let user = || User {
        email: email(),
        bio: String::new(),
    };
    let push = || user().push_into(&db).unwrap_err().error;
    assert!(matches!(push(), Error::IncompleteView(_)));
    assert!(matches!(
        User::by_email(&db).with_key("ada").document(),
        Err(Error::IncompleteView(_))
    ));

    user().overwrite_into(&1, &db).unwrap();
    assert!(matches!(push(), Error::UniqueKeyViolation { .. }));
}

#[test]
fn a_session_cannot_store_what_does_not_decode() {
    let folder = tempdir().unwrap();
    let db = open::<first::Bug>(&folder);
    let session = db
        .storage()
        .with_effective_permissions(Permissions::allow_all())
        .unwrap();
    let as_session = session.database::<first::Bug>("default").unwrap();
    let pushed = as_session
        .collection::<first::Bug>()
        .push_bytes(b"no bug".to_vec());
    assert!(
        matches!(pushed, Err(Error::InvalidDocument { .. })),
        "{pushed:?}"
    );
    assert_eq!(first::Bug::by_status(&db).count().unwrap(), 0);
}

#[test]
fn a_session_cannot_store_a_key_that_is_too_long() {
    let folder = tempdir().unwrap();
    let db = open::<exact::Word>(&folder);
    let session = db
        .storage()
        .with_effective_permissions(Permissions::allow_all())
        .unwrap();
    let as_session = session.database::<exact::Word>("default").unwrap();
    let push = |length| {
        exact::Word("a".repeat(length))
            .push_into(&as_session)
            .map(drop)
            .map_err(Error::from)
    };
    push(100_000).unwrap();
    assert!(matches!(
        push(1_100_000),
        Err(Error::InvalidDocument { .. })
    ));
    assert_eq!(db.view::<exact::ByText>().query().unwrap().len(), 1);
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "chains")]
struct Chain {
    next: Option<Box<Self>>,
}

#[test]
fn a_document_that_is_too_deep_to_be_read_is_not_stored() {
    let folder = tempdir().unwrap();
    let db = open::<Chain>(&folder);
    let chain = |depth| {
        (0..depth).fold(Chain { next: None }, |next, _| Chain {
            next: Some(Box::new(next)),
        })
    };
    chain(200).push_into(&db).unwrap();
    let error = chain(300).push_into(&db).unwrap_err().error;
    assert!(error.to_string().contains("nested"), "{error}");
    assert_eq!(Chain::all(&db).query().unwrap().len(), 1);
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "slides")]
#[index(position, unique)]
struct Slide {
    position: u32,
}

#[test]
fn unique_keys_are_checked_on_the_end_state() {
    let folder = tempdir().unwrap();
    let db = open::<Slide>(&folder);
    let move_to = |positions: [u32; 2]| {
        let mut transaction = Transaction::new();
        for (position, id) in positions.into_iter().zip(1_u64..) {
            Slide { position }
                .overwrite_in_transaction(&id, &mut transaction)
                .unwrap();
        }
        transaction.apply(&db).map(drop)
    };
    for positions in [[1, 2], [2, 1], [3, 2], [4, 3]] {
        move_to(positions).unwrap();
    }
    assert!(matches!(
        move_to([5, 5]),
        Err(Error::UniqueKeyViolation { .. })
    ));
    assert!(db.storage().verify().unwrap().is_empty());
}

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "accounts")]
struct Account {
    #[natural_id]
    name: String,
}

#[test]
fn no_write_makes_a_natural_id_differ_from_the_id() {
    let folder = tempdir().unwrap();
    let db = open::<Account>(&folder);
    let mut account = Account {
        name: "old".to_owned(),
    }
    .push_into(&db)
    .unwrap();
    account.contents.name = "new".to_owned();
    let renamed = account.contents.clone();
    let id = DocumentId::new::<String, str>("old").unwrap();
    let bytes = <Account as SerializedCollection>::serialize(&renamed).unwrap();
    let raw = Operation::overwrite(Account::collection_name(), id, bytes);
    for outcome in [
        account.update(&db),
        renamed
            .clone()
            .overwrite_into("old", &db)
            .map(drop)
            .map_err(Error::from),
        renamed
            .insert_into("third", &db)
            .map(drop)
            .map_err(Error::from),
        db.apply_transaction(raw.into()).map(drop),
    ] {
        assert!(
            matches!(outcome, Err(Error::NaturalIdMismatch { .. })),
            "{outcome:?}"
        );
    }
}
