//! Tests of idempotent transactions: a retry with the same token returns the first results.

use bonsaidb_core::connection::LowLevelConnection;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Arc, Barrier};

use bonsaidb_core::Error;
use bonsaidb_core::connection::{Connection, ReadLevel, StorageConnection};
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::request::write::WriteToken;
use bonsaidb_core::keyvalue::{KeyTransaction, KeyValue};
use bonsaidb_core::permissions::Permissions;
use bonsaidb_core::schema::{Collection, Schema, SerializedCollection};
use bonsaidb_core::transaction::{Operation, OperationResult, Transaction};
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{Database, Storage};
use bonsaidb_testkit::disk::{Faults, FaultyFolder, Random};
use bonsaidb_testkit::seeds::with_seeds;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
struct Note(String);

#[derive(Debug, Schema)]
#[schema(name = "all", collections = [Note])]
struct All;

/// A later release, which has no notes any more.
#[derive(Debug, Schema)]
#[schema(name = "all")]
struct Nothing;

fn open(path: &Path) -> Database {
    Database::open::<All>(StorageConfiguration::new(path)).unwrap()
}

fn token(slot: u16, number: u64) -> WriteToken {
    WriteToken {
        client: [7; 16],
        slot,
        number,
    }
}

fn push(text: &str) -> Operation {
    Operation::push_serialized::<Note>(&Note(text.to_owned())).unwrap()
}

fn overwrite(id: u64, text: &str) -> Operation {
    Operation::overwrite_serialized::<Note, _>(&id, &Note(text.to_owned())).unwrap()
}

/// All notes with their revisions.
fn notes(db: &Database) -> Vec<String> {
    let documents = Note::all(db).query().unwrap();
    let documents = documents.iter();
    documents.map(|document| format!("{document:?}")).collect()
}

fn debug_text(results: &[OperationResult]) -> String {
    format!("{results:?}")
}

/// Returns a transaction with every kind of operation, including a large document.
fn everything(db: &Database) -> Transaction {
    let collection = Note::collection_name();
    let note = |text: &str| Note(text.to_owned()).push_into(db).unwrap();
    let (changed, deleted, checked) = (note("changed"), note("deleted"), note("checked"));
    let long = "long ".repeat(20_000);
    Transaction::from(push("pushed"))
        .with(Operation::insert_serialized::<Note>(Some(&100), &Note(long)).unwrap())
        .with(Operation::update_serialized::<Note>(changed.header, &Note("new".into())).unwrap())
        .with(overwrite(100, "overwritten"))
        .with(overwrite(200, "overwritten"))
        .with(Operation::check_document_is_current::<Note, _>(&checked.header).unwrap())
        .with(Operation::push_serialized::<Note>(&Note("pushed too".into())).unwrap())
        .with(Operation::delete(
            collection,
            deleted.header.try_into().unwrap(),
        ))
}

#[test]
fn a_retry_returns_the_first_results_and_changes_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let mut db = open(folder.path());
    let transaction = everything(&db);
    let first = db
        .with_token(token(0, 1))
        .apply_transaction(transaction.clone());
    let first = first.unwrap();
    assert_eq!(first.len(), transaction.operations.len());
    for round in 0..3 {
        Transaction::from(overwrite(200, &format!("changed by others {round}")))
            .apply(&db)
            .unwrap();
        let before = (notes(&db), db.last_transaction_id().unwrap());
        let again = db
            .with_token(token(0, 1))
            .apply_transaction(transaction.clone());
        assert_eq!(debug_text(&again.unwrap()), debug_text(&first));
        assert_eq!((notes(&db), db.last_transaction_id().unwrap()), before);
        drop(db);
        db = open(folder.path());
    }
    // Other slots, other clients and later numbers are independent writes.
    let others = [
        token(1, 1),
        token(0, 2),
        WriteToken {
            client: [8; 16],
            ..token(0, 1)
        },
    ];
    for (count, other) in (1..).zip(others) {
        db.with_token(other)
            .apply_transaction(push("another").into())
            .unwrap();
        let found = notes(&db);
        let found = found.iter().filter(|note| note.contains("another"));
        assert_eq!(found.count(), count);
    }
}

#[test]
fn a_read_level_keeps_the_token() {
    let folder = tempfile::tempdir().unwrap();
    let db = open(folder.path());
    let once = db
        .with_token(token(0, 1))
        .with_read_level(ReadLevel::Current);
    for _ in 0..2 {
        Transaction::from(push("once")).apply(&once).unwrap();
    }
    assert_eq!(notes(&db).len(), 1);
}

#[test]
fn stale_numbers_and_reused_tokens_are_rejected() {
    let folder = tempfile::tempdir().unwrap();
    let db = open(folder.path());
    db.with_token(token(0, 5))
        .apply_transaction(push("five").into())
        .unwrap();
    let before = notes(&db);
    let refused = db
        .with_token(token(0, 4))
        .apply_transaction(push("four").into());
    let refused = refused.unwrap_err().to_string();
    assert!(
        refused.contains("write 4 of slot 0 was followed by write 5"),
        "{refused}"
    );
    let longer = Transaction::from(push("five")).with(push("five"));
    for other in [push("six").into(), longer] {
        let refused = db.with_token(token(0, 5)).apply_transaction(other);
        let refused = refused.unwrap_err().to_string();
        assert!(refused.contains("was another transaction"), "{refused}");
    }
    assert_eq!(notes(&db), before);
}

#[test]
fn a_failed_transaction_can_be_retried_under_the_same_token() {
    let folder = tempfile::tempdir().unwrap();
    let db = open(folder.path());
    let id = DocumentId::from_u64(1);
    let check = Operation::check_document_id_exists(Note::collection_name(), id);
    let transaction = Transaction::from(check).with(push("a"));
    let failed = db
        .with_token(token(0, 1))
        .apply_transaction(transaction.clone());
    assert!(matches!(failed, Err(Error::DocumentNotFound(..))));
    Transaction::from(overwrite(1, "there")).apply(&db).unwrap();
    for _ in 0..2 {
        db.with_token(token(0, 1))
            .apply_transaction(transaction.clone())
            .unwrap();
        assert_eq!(notes(&db).len(), 2);
    }
}

#[test]
fn concurrent_attempts_apply_once_and_share_the_results() {
    let folder = tempfile::tempdir().unwrap();
    let db = open(folder.path());
    for number in 1..=300 {
        let together = Barrier::new(3);
        let attempt = || {
            together.wait();
            let results = db
                .with_token(token(0, number))
                .apply_transaction(push("once").into());
            debug_text(&results.unwrap())
        };
        std::thread::scope(|scope| {
            let attempts = [(); 3].map(|()| scope.spawn(attempt));
            let [first, second, third] = attempts.map(|attempt| attempt.join().unwrap());
            assert_eq!(first, second);
            assert_eq!(first, third);
        });
        assert_eq!(Note::all(&db).count().unwrap(), number);
    }
}

/// The outcome of so many pushes does not fit into a row.
#[test]
fn large_transactions_are_idempotent() {
    let folder = tempfile::tempdir().unwrap();
    let db = open(folder.path());
    let mut long = Transaction::new();
    for _ in 0..20_000 {
        long.push(push(""));
    }
    let first = db
        .with_token(token(0, 1))
        .apply_transaction(long.clone())
        .unwrap();
    drop(db);
    let db = open(folder.path());
    let again = db.with_token(token(0, 1)).apply_transaction(long).unwrap();
    assert_eq!(debug_text(&again), debug_text(&first));
    db.with_token(token(0, 2))
        .apply_transaction(push("short").into())
        .unwrap();
    assert_eq!(Note::all(&db).count().unwrap(), 20_001);
    assert_eq!(db.verify().unwrap(), []);
}

#[test]
fn a_retry_gets_its_stored_result_after_a_schema_change() {
    let folder = tempfile::tempdir().unwrap();
    let db = open(folder.path());
    let first = db
        .with_token(token(0, 1))
        .apply_transaction(push("a").into())
        .unwrap();
    drop(db);
    let db = Database::open::<Nothing>(StorageConfiguration::new(folder.path())).unwrap();
    let again = db
        .with_token(token(0, 1))
        .apply_transaction(push("a").into())
        .unwrap();
    assert_eq!(debug_text(&again), debug_text(&first));
    let new = db
        .with_token(token(0, 2))
        .apply_transaction(push("b").into());
    assert!(matches!(new, Err(Error::CollectionNotFound)));
}

#[test]
fn kv_changes_with_documents_apply_once() {
    let folder = tempfile::tempdir().unwrap();
    let mut db = open(folder.path());
    let sale = KeyTransaction::new()
        .only_if("open", Some(1_u64))
        .increment("sold", 3_u64)
        .get("open");
    let sell = |db: &Database| {
        let sale = (Transaction::from(push("sale")), sale.clone());
        db.with_token(token(0, 1))
            .apply_transaction_with_keys(sale.0, sale.1)
            .unwrap()
    };
    assert!(sell(&db).is_none());
    db.set_numeric_key("open", 1_u64).execute().unwrap();
    let first = format!("{:?}", sell(&db).unwrap());
    assert!(first.contains("UnsignedInteger(3)"), "{first}");
    // A retry does not check the condition again.
    db.set_numeric_key("open", 0_u64).execute().unwrap();
    for _ in 0..2 {
        assert_eq!(format!("{:?}", sell(&db).unwrap()), first);
        assert_eq!(db.get_key("sold").into_u64().unwrap(), Some(3));
        assert_eq!(notes(&db).len(), 1);
        drop(db);
        db = open(folder.path());
    }
    let other = KeyTransaction::new().increment("sold", 4_u64);
    let refused = db
        .with_token(token(0, 1))
        .apply_transaction_with_keys(push("sale").into(), other);
    refused.unwrap_err();
}

#[cfg(feature = "async")]
#[tokio::test]
async fn async_retries_return_the_same_results() {
    use bonsaidb_core::connection::AsyncLowLevelConnection;
    let folder = tempfile::tempdir().unwrap();
    let db = open(folder.path()).into_async();
    let mut long = Transaction::from(push("long"));
    for _ in 0..100 {
        long.push(push("long"));
    }
    let transactions = [push("short").into(), long, Transaction::new()];
    for (number, transaction) in (1..).zip(transactions) {
        let db = db.with_token(token(0, number));
        let (one, other) = tokio::join!(
            db.apply_transaction(transaction.clone()),
            db.apply_transaction(transaction.clone())
        );
        assert_eq!(debug_text(&one.unwrap()), debug_text(&other.unwrap()));
    }
    assert_eq!(notes(db.as_blocking()).len(), 102);
    let limited = db.with_effective_permissions(Permissions::default());
    let denied = limited.unwrap().with_token(token(0, 4));
    let denied = denied.apply_transaction(push("a").into());
    assert!(matches!(denied.await, Err(Error::PermissionDenied(_))));
}

#[test]
fn a_token_does_not_bypass_permissions() {
    let folder = tempfile::tempdir().unwrap();
    let db = open(folder.path());
    db.with_token(token(0, 1))
        .apply_transaction(push("a").into())
        .unwrap();
    let limited = db
        .with_effective_permissions(Permissions::default())
        .unwrap();
    for number in 1..=2 {
        let denied = limited
            .with_token(token(0, number))
            .apply_transaction(push("a").into());
        assert!(matches!(denied, Err(Error::PermissionDenied(_))));
        let (documents, keys) = (push("a").into(), KeyTransaction::new());
        let denied = limited
            .with_token(token(0, number))
            .apply_transaction_with_keys(documents, keys);
        assert!(matches!(denied, Err(Error::PermissionDenied(_))));
    }
    assert_eq!(notes(&db).len(), 1);
}

fn open_on(disk: &FaultyFolder, path: &Path) -> Result<Database, bonsaidb_local::Error> {
    let configuration = StorageConfiguration::new(path)
        .with_schema::<All>()?
        .on_folder(Arc::new(disk.clone()));
    Ok(Storage::open(configuration)?.create_database::<All>("notes", true)?)
}

/// Writes until the power fails at some sync, and retries the unacknowledged write, possibly through further power
/// losses.
fn lose_power(seed: u64) {
    let random = &mut Random::new(seed);
    let folder = tempfile::tempdir().unwrap();
    let mut disk = FaultyFolder::new(seed);
    let mut db = Some(open_on(&disk, folder.path()).unwrap());
    let power_off = |disk: &FaultyFolder, random: &mut Random| {
        disk.set_faults(Faults {
            power_off_at_sync: Some(1 + random.below(12) as u64),
            ..Faults::default()
        });
    };
    power_off(&disk, random);
    let mut results = BTreeMap::new();
    let mut failures = 0;
    for number in 1..=40 {
        let text = format!("write {number}");
        let response = loop {
            let slot = token(u16::try_from(number % 3).unwrap(), number);
            let response = db
                .as_ref()
                .map(|db| db.with_token(slot).apply_transaction(push(&text).into()));
            match response {
                Some(Ok(response)) => break response,
                Some(Err(error)) if !disk.is_off() => panic!("seed {seed}: {error}"),
                _ => {}
            }
            drop(db.take());
            failures += 1;
            disk = disk.restart(seed + failures);
            if failures < 10 {
                power_off(&disk, random);
            }
            db = match open_on(&disk, folder.path()) {
                Ok(db) => Some(db),
                Err(error) => {
                    assert!(disk.is_off(), "seed {seed}: {error}");
                    None
                }
            };
        };
        let [OperationResult::DocumentUpdated { header, .. }] = &response[..] else {
            panic!("seed {seed}: {response:?}");
        };
        results.insert(header.id.deserialize::<u64>().unwrap(), Note(text));
    }
    assert!(failures > 0);
    let found = Note::all(db.as_ref().unwrap()).query().unwrap();
    let found = found
        .into_iter()
        .map(|note| (note.header.id, note.contents));
    assert_eq!(found.collect::<BTreeMap<_, _>>(), results, "seed {seed}");
    assert_eq!(results.len(), 40, "seed {seed}");
}

#[test]
fn a_retry_after_a_power_loss_applies_once() {
    with_seeds(5, |seed| lose_power(seed * 100));
}

/// The model of one slot.
#[derive(Default)]
struct Slot {
    number: u64,
    last: Option<(Transaction, String)>,
}

/// Runs random writes, retries and reopens in several slots. The model applies each new write exactly once.
fn compare_with_model(seed: u64) {
    let random = &mut Random::new(seed);
    let folder = tempfile::tempdir().unwrap();
    let mut db = open(folder.path());
    let mut slots: [Slot; 3] = Default::default();
    let mut model = BTreeMap::<u64, String>::new();
    for step in 0..150 {
        let place = random.below(slots.len());
        let slot = &mut slots[place];
        let place = u16::try_from(place).unwrap();
        match (random.below(10), &slot.last) {
            (0, _) => {
                drop(db);
                db = open(folder.path());
            }
            (1..=3, Some((transaction, results))) => {
                let again = db
                    .with_token(token(place, slot.number))
                    .apply_transaction(transaction.clone());
                assert_eq!(
                    &debug_text(&again.unwrap()),
                    results,
                    "seed {seed}, step {step}"
                );
            }
            (4, Some((transaction, _))) => {
                let earlier = random.below(usize::try_from(slot.number).unwrap()) as u64;
                let refused = db
                    .with_token(token(place, earlier))
                    .apply_transaction(transaction.clone());
                refused.unwrap_err();
            }
            _ => {
                slot.number += 1 + random.below(3) as u64;
                let mut transaction = Transaction::new();
                let text = format!("step {step}");
                let existing = random.below(20) as u64;
                for _ in 0..=random.below(3) {
                    transaction.push(match random.below(3) {
                        0 => overwrite(existing, &text),
                        _ => push(&text),
                    });
                }
                let missing = random.below(40) as u64;
                if random.chance(30) {
                    let id = DocumentId::from_u64(missing);
                    let collection = Note::collection_name();
                    transaction.push(Operation::check_document_id_exists(collection, id));
                }
                let applied = db
                    .with_token(token(place, slot.number))
                    .apply_transaction(transaction.clone());
                match applied {
                    Ok(results) => {
                        for result in &results {
                            if let OperationResult::DocumentUpdated { header, .. } = result {
                                model.insert(header.id.deserialize().unwrap(), text.clone());
                            }
                        }
                        slot.last = Some((transaction, debug_text(&results)));
                    }
                    Err(Error::DocumentNotFound(..)) => {
                        assert!(!model.contains_key(&missing));
                        // The slot still has its last success.
                        slot.last = None;
                    }
                    Err(error) => panic!("seed {seed}, step {step}: {error}"),
                }
            }
        }
        let found = Note::all(&db).query().unwrap();
        let found = found
            .into_iter()
            .map(|note| (note.header.id, note.contents.0));
        assert_eq!(
            found.collect::<BTreeMap<_, _>>(),
            model,
            "seed {seed}, step {step}"
        );
    }
}

#[test]
fn random_retries_and_reopens_apply_each_write_once() {
    with_seeds(2, compare_with_model);
}
