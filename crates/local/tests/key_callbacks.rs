//! Tests with a primary key whose `first_value` panics, and whose `next_value` causes write conflicts.

use std::borrow::Cow;
use std::cell::{Cell, RefCell};

use bonsaidb_core::Error;
use bonsaidb_core::key::{ByteSource, Key, KeyEncoding, KeyVisitor, NextValueError};
use bonsaidb_core::permissions::Permissions;
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use serde::{Deserialize, Serialize};

thread_local! {
    /// The database in which each plan of this thread meets a conflict on document 0.
    static CONTENDED: RefCell<Option<Database>> = const { RefCell::new(None) };
    static CONFLICTS: Cell<u32> = const { Cell::new(0) };
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Id(u8);

impl KeyEncoding for Id {
    type Error = <u8 as KeyEncoding>::Error;

    const LENGTH: Option<usize> = Some(1);

    fn describe<Visitor: KeyVisitor>(visitor: &mut Visitor) {
        <u8 as KeyEncoding>::describe(visitor);
    }

    fn as_ord_bytes(&self) -> Result<Cow<'_, [u8]>, Self::Error> {
        <u8 as KeyEncoding>::as_ord_bytes(&self.0)
    }
}

impl<'k> Key<'k> for Id {
    const CAN_OWN_BYTES: bool = false;

    fn from_ord_bytes<'e>(bytes: ByteSource<'k, 'e>) -> Result<Self, Self::Error> {
        u8::from_ord_bytes(bytes).map(Self)
    }

    fn first_value() -> Result<Self, NextValueError> {
        panic!("on purpose")
    }

    fn next_value(&self) -> Result<Self, NextValueError> {
        if let Some(db) = CONTENDED
            .with_borrow(Clone::clone)
            .filter(|_| self.0 == 1 && CONFLICTS.get() < 10)
        {
            let note = Note(CONFLICTS.replace(CONFLICTS.get() + 1).to_string());
            std::thread::spawn(move || note.overwrite_into(&Id(0), &db).unwrap())
                .join()
                .unwrap();
        }
        self.0.next_value().map(Self)
    }
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes", primary_key = Id)]
struct Note(String);

fn open() -> Database {
    Database::open::<Note>(StorageConfiguration::default().memory_only()).unwrap()
}

/// Regression: the validation of a long document called `first_value` outside of the guard for user code.
#[test]
fn a_panic_during_validation_fails_only_the_write() {
    let db = open()
        .with_effective_permissions(Permissions::allow_all())
        .unwrap();
    let error = Note("x".repeat(100_000)).push_into(&db).unwrap_err().error;
    assert!(matches!(error, Error::InvalidDocument { .. }), "{error}");
}

/// Regression: the fourth attempt waited for the store's lease on a thread of the runtime.
#[tokio::test]
async fn a_transaction_that_needs_a_lease_leaves_its_task() {
    let db = open();
    Note(String::new()).insert_into(&Id(0), &db).unwrap();
    CONTENDED.set(Some(db.clone()));
    let overwrite =
        |id| Operation::overwrite_serialized::<Note, _>(&Id(id), &Note("last".into())).unwrap();
    let transaction = Transaction::from(overwrite(0)).with(overwrite(1));
    transaction.apply_async(&db.to_async()).await.unwrap();
    CONTENDED.set(None);
    // The handle and the service each make at most the three attempts that need no lease.
    assert!(matches!(CONFLICTS.get(), 3 | 6), "{}", CONFLICTS.get());
    assert_eq!(Note::get(&Id(0), &db).unwrap().unwrap().contents.0, "last");
}
