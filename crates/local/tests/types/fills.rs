//! Tests of fills: a computed default is stored once, before anything reads or indexes it.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use bonsaidb_core::connection::Connection;
use bonsaidb_core::find::Findable;
use bonsaidb_core::schema::{Collection, Schema, SerializedCollection};
use bonsaidb_core::transaction::Steps;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{Consequence, Database};
use bonsaidb_testkit::process;
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

fn next_number() -> u64 {
    static NEXT: AtomicU64 = AtomicU64::new(0);
    NEXT.fetch_add(1, Ordering::Relaxed)
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "orders")]
#[index(number, unique)]
struct Before {
    number: u32,
    note: String,
}

/// It lacks `note`, so the former type stays held.
#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "orders")]
#[index(number, unique)]
#[index(ticket, unique)]
#[allow(clippy::duplicated_attributes)] // Both indexes are unique.
struct Order {
    number: u32,
    #[serde(default = "next_number")]
    ticket: u64,
}

fn open<S: Schema>(folder: &TempDir) -> Database {
    Database::open::<S>(StorageConfiguration::new(folder)).unwrap()
}

fn store(folder: &TempDir, numbers: std::ops::Range<u32>) {
    let orders = numbers.map(|number| Before {
        number,
        note: String::new(),
    });
    Before::push_all(orders, &open::<Before>(folder)).unwrap();
}

/// Returns the tickets, which a second read and the index must confirm.
fn tickets(db: &Database) -> Vec<u64> {
    let orders = Order::all(db).query().unwrap();
    for order in &orders {
        let found = Order::find(db).filter(|one| one.ticket.eq(order.contents.ticket));
        assert_eq!(found.documents().unwrap()[0].header, order.header);
    }
    assert_eq!(Order::by_number(db).query().unwrap().len(), orders.len());
    assert!(db.verify().unwrap().is_empty());
    orders.iter().map(|order| order.contents.ticket).collect()
}

fn is_due(db: &Database) -> bool {
    let changes = db.schema_changes().unwrap();
    changes
        .iter()
        .any(|change| change.consequence == Consequence::Rewrite)
}

/// Regression: each read gave another value, and a lookup found nothing.
#[test]
fn a_computed_default_is_stored_once_and_again_after_a_rollback() {
    let folder = tempfile::tempdir().unwrap();
    store(&folder, 0..10);
    let db = open::<Order>(&folder);
    let (first, last_write) = (tickets(&db), db.last_transaction_id().unwrap());
    assert!(is_due(&db));
    drop(db);
    let db = open::<Order>(&folder);
    assert_eq!(
        (tickets(&db), db.last_transaction_id().unwrap()),
        (first.clone(), last_write)
    );
    assert!(!is_due(&db));
    drop(db);

    store(&folder, 10..12);
    let second = tickets(&open::<Order>(&folder));
    assert_eq!((&second[..10], second.len()), (&first[..], 12));
    assert_eq!(tickets(&open::<Order>(&folder)), second);
}

#[test]
fn a_read_only_storage_refuses_the_collection_until_it_is_filled() {
    let folder = tempfile::tempdir().unwrap();
    store(&folder, 0..3);
    let read_only = || Database::open::<Order>(StorageConfiguration::new(&folder).read_only());
    let db = read_only().unwrap();
    for error in [
        Order::get(&1, &db).unwrap_err(),
        Order::find(&db).documents().unwrap_err(),
    ] {
        let text = error.to_string();
        assert!(
            text.contains("`ticket`") && text.contains("read-only"),
            "{text}"
        );
    }
    drop(db);
    let filled = tickets(&open::<Order>(&folder));
    assert_eq!(tickets(&read_only().unwrap()), filled);
}

/// Regression: each later release filled again, so an updated follower served nothing.
#[test]
fn a_fill_holds_for_a_later_type_unless_it_has_left_documents() {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "orders")]
    struct Narrow {
        number: u8,
        #[serde(default = "next_number")]
        ticket: u64,
    }
    for (last, later, holds) in [(255, 0, true), (256, 0, false), (255, 256, false)] {
        let folder = tempfile::tempdir().unwrap();
        store(&folder, 254..last + 1);
        let db = open::<Narrow>(&folder);
        let filled = Narrow::get(&1, &db).unwrap().unwrap();
        Before {
            number: later,
            note: String::new(),
        }
        .push_into(&db)
        .unwrap();
        drop(db);
        let db = Database::open::<Order>(StorageConfiguration::new(&folder).read_only()).unwrap();
        let ticket = Order::get(&1, &db).map(|order| order.unwrap().contents.ticket);
        assert_eq!(ticket.ok(), holds.then_some(filled.contents.ticket));
    }
}

#[test]
fn a_fill_reports_its_progress_before_the_indexes() {
    let folder = tempfile::tempdir().unwrap();
    store(&folder, 0..1_100);
    let events = Arc::new(Mutex::new(Vec::new()));
    let listener = Arc::clone(&events);
    let configuration = StorageConfiguration::new(&folder).on_indexing_progress(move |progress| {
        let event = (
            progress.view.name.as_ref().to_owned(),
            progress.documents,
            progress.is_complete,
        );
        listener.lock().unwrap().push(event);
    });
    drop(Database::open::<Order>(configuration).unwrap());
    let expected = [(1_024, false), (1_100, false), (1_100, true)];
    let expected = expected.map(|(count, is_complete)| ("_fill".to_owned(), count, is_complete));
    assert_eq!(events.lock().unwrap()[..3], expected);
}

#[test]
fn a_default_that_differs_from_the_recorded_one_is_stored() {
    fn seconds<const NOW: u64>() -> u64 {
        NOW
    }
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "orders")]
    struct Stamped<const NOW: u64> {
        number: u32,
        note: String,
        #[serde(default = "seconds::<NOW>")]
        seen_at: u64,
    }

    let folder = tempfile::tempdir().unwrap();
    store(&folder, 0..1);
    drop(open::<Stamped<1>>(&folder));
    drop(open::<Stamped<2>>(&folder));
    let order = Stamped::<3>::get(&1, &open::<Stamped<3>>(&folder))
        .unwrap()
        .unwrap();
    assert_eq!(order.contents.seen_at, 2);
}

/// Regression: both types have one fingerprint, so the documents counted as filled.
#[test]
fn a_constant_default_that_becomes_computed_is_stored() {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "orders")]
    struct Constant {
        #[serde(default = "next_number")]
        ticket: u64,
        #[serde(default)]
        token: u64,
    }
    #[derive(Debug, PartialEq, Serialize, Deserialize, Collection)]
    #[collection(name = "orders")]
    struct Computed {
        #[serde(default = "next_number")]
        ticket: u64,
        #[serde(default = "next_number")]
        token: u64,
    }
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "orders")]
    struct First {
        ticket: u64,
    }

    let folder = tempfile::tempdir().unwrap();
    First { ticket: 1 }
        .push_into(&open::<First>(&folder))
        .unwrap();
    drop(open::<Constant>(&folder));
    let db = open::<Computed>(&folder);
    let read = || Computed::get(&1, &db).unwrap().unwrap().contents;
    assert_eq!(read(), read());
}

/// Regression: after a skipped release, the earlier version got another default at each read.
#[test]
fn a_computed_default_of_an_earlier_version_is_stored() {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "orders", previous = [Order])]
    struct Converted {
        code: u64,
    }
    impl From<Order> for Converted {
        fn from(order: Order) -> Self {
            Self { code: order.ticket }
        }
    }

    let folder = tempfile::tempdir().unwrap();
    store(&folder, 0..1);
    let db = open::<Converted>(&folder);
    let read = || Converted::get(&1, &db).unwrap().unwrap().contents.code;
    assert!(is_due(&db));
    assert_eq!(read(), read());
}

#[test]
fn a_restore_fills_the_documents_of_an_older_backup() {
    let [folder, backup, restored] = [(); 3].map(|()| tempfile::tempdir().unwrap());
    store(&folder, 0..3);
    open::<Before>(&folder)
        .storage()
        .backup(backup.path())
        .unwrap();
    let configuration = StorageConfiguration::new(&restored)
        .with_schema::<Order>()
        .unwrap();
    let storage = bonsaidb_local::Storage::open(configuration).unwrap();
    storage.restore(backup.path()).unwrap();
    drop(storage);
    let first = tickets(&open::<Order>(&restored));
    assert_eq!(
        (first.len(), tickets(&open::<Order>(&restored))),
        (3, first)
    );
}

#[test]
fn a_killed_fill_keeps_its_batches_and_is_due_until_it_has_ended() {
    #[derive(Debug, PartialEq, Serialize, Deserialize, Collection)]
    #[collection(name = "orders", previous = [Order])]
    struct Dying {
        ticket: u64,
        is_of_child: bool,
    }
    impl From<Order> for Dying {
        fn from(Order { number, ticket }: Order) -> Self {
            let is_of_child = process::is_child();
            if is_of_child && number == 1_050 {
                std::process::exit(9);
            }
            Self {
                ticket,
                is_of_child,
            }
        }
    }

    if process::is_child() {
        let folder = std::env::var_os("FILLS_FOLDER").unwrap();
        drop(Database::open::<Dying>(StorageConfiguration::new(folder)));
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    store(&folder, 0..1_100);
    process::run(process::this_test().env("FILLS_FOLDER", folder.path())).unwrap_err();
    let read_only = Database::open::<Dying>(StorageConfiguration::new(&folder).read_only());
    Dying::get(&1, &read_only.unwrap()).unwrap_err();
    let db = open::<Dying>(&folder);
    let orders = Dying::all(&db).query().unwrap();
    let kept = orders.iter().filter(|order| order.contents.is_of_child);
    assert_eq!((kept.count(), orders.len()), (1_024, 1_100));
    assert_eq!(Dying::all(&db).query().unwrap(), orders);
}

#[test]
fn a_step_after_a_rename_sees_the_defaults_that_the_fill_has_stored() {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "sales")]
    struct Sale {
        #[serde(default = "next_number")]
        ticket: u64,
        copy: Option<u64>,
    }
    #[derive(Schema)]
    #[schema(name = "orders", collections = [Sale], steps = steps)]
    struct Shop;
    fn steps(steps: &mut Steps) {
        steps.rename_collection("sales", "orders", Sale::collection_name());
        steps.each::<Sale>("copy", |sale, _| {
            sale.contents.copy = Some(sale.contents.ticket);
            Ok(())
        });
    }

    let folder = tempfile::tempdir().unwrap();
    store(&folder, 0..100);
    let sales = Sale::all(&open::<Shop>(&folder)).query().unwrap();
    let copied = (sales.iter()).filter(|sale| sale.contents.copy == Some(sale.contents.ticket));
    assert_eq!(copied.count(), 100);
}
