//! Tests of the integrity check `verify`: consistency between documents, views, key-value entries and the transaction log.

use std::ops::Bound;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime};

use bonsaidb_core::connection::Connection;
use bonsaidb_core::document::{CollectionDocument, Emit};
use bonsaidb_core::keyvalue::KeyValue;
use bonsaidb_core::schema::{
    Collection, CollectionMapReduce, ReduceResult, SerializedCollection, View, ViewMapResult,
    ViewMappedValue, ViewSchema,
};
use bonsaidb_local::Database;
use bonsaidb_local::config::{
    Builder, CompactionProgress, StorageConfiguration, VerificationProgress,
};
use bonsaidb_store::{Direction, DiskFolder, Error, Options, Plan, Read, Scope, Store, TableId};
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

const COUNT: u64 = 300;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "items", views = [Lazy, Eager, Unique])]
struct Item {
    kind: u8,
    text: String,
}

macro_rules! counts {
    ($view:ident, $name:literal, $policy:ident, $item:ident => $key:expr) => {
        #[derive(Clone, Debug, View, ViewSchema)]
        #[view(collection = Item, key = String, value = u64, name = $name)]
        #[view_schema(policy = $policy)]
        struct $view;

        impl CollectionMapReduce for $view {
            fn map<'doc>(&self, $item: CollectionDocument<Item>) -> ViewMapResult<'doc, Self> {
                $item.header.emit_key_and_value($key, 1)
            }

            fn reduce(&self, counts: &[ViewMappedValue<'_, Self>], _: bool) -> ReduceResult<Self> {
                Ok(counts.iter().map(|count| count.value).sum())
            }
        }
    };
}

counts!(Lazy, "lazy", Lazy, item => item.contents.kind.to_string());
counts!(Eager, "eager", Eager, item => item.contents.kind.to_string());
counts!(Unique, "unique", Unique, item => item.header.id.to_string());

/// Returns a closed database with every kind of data.
fn database() -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    let db = Database::open::<Item>(StorageConfiguration::new(folder.path())).unwrap();
    let items = (1..=COUNT).map(|id| Item {
        kind: (id % 7) as u8,
        text: "text ".repeat(if id == 5 { 30_000 } else { 5 }),
    });
    Item::push_all(items, &db).unwrap();
    assert_eq!(db.view::<Lazy>().reduce().unwrap(), COUNT);
    assert_eq!(db.view::<Eager>().reduce().unwrap(), COUNT);
    let year = SystemTime::now() + Duration::from_secs(365 * 24 * 3_600);
    let expiring = db.set_numeric_key("expiring", 1_u64).expire_at(year);
    expiring.execute().unwrap();
    db.compact_key_value_store().unwrap();
    db.storage().close().unwrap();
    folder
}

type Change = fn(&mut Plan<'_>) -> Result<(), Error>;

/// Writes to the tables of a closed database.
fn change(folder: &Path, change: Change) {
    let store = Store::open(Arc::new(DiskFolder::new(folder)), Options::default()).unwrap();
    let database = store.database("default").unwrap();
    database.transact(change).unwrap();
    store.close().unwrap();
}

fn table(plan: &Plan<'_>, name: &str) -> TableId {
    let found = [Scope::Replicated, Scope::Node].map(|scope| plan.find_table(name, scope));
    found.into_iter().flatten().next().unwrap()
}

/// A row of a table: the first one whose key begins with `prefix`.
fn row(plan: &Plan<'_>, table: TableId, prefix: &[u8]) -> (Vec<u8>, Vec<u8>) {
    let range = (Bound::Included(prefix), Bound::Unbounded);
    let mut rows = plan.range(table, range, Direction::Ascending).unwrap();
    rows.next().unwrap().unwrap()
}

fn problems(folder: &Path) -> Vec<String> {
    let db = Database::open::<Item>(StorageConfiguration::new(folder)).unwrap();
    let problems = db.verify().unwrap();
    assert_eq!(db.storage().verify().unwrap(), problems);
    problems.iter().map(ToString::to_string).collect()
}

/// Each corruption, with the problems that `verify` must report.
const CHANGES: [(Change, &[&str]); 14] = [
    (
        |plan| {
            let entries = table(plan, "entries/private.items.eager/0");
            let (key, _) = row(plan, entries, b"3");
            plan.delete(entries, key);
            Ok(())
        },
        &["entries of document 3 are missing"],
    ),
    (
        |plan| {
            let entries = table(plan, "entries/private.items.lazy/0/lazy");
            let (mut key, value) = row(plan, entries, b"3");
            key[0] = b'9';
            plan.put(entries, key, value);
            Ok(())
        },
        &["there are entries that document 3 did not emit"],
    ),
    (
        |plan| {
            let documents = table(plan, "documents/private.items");
            plan.delete(documents, 9_u64.to_be_bytes().to_vec());
            Ok(())
        },
        &[
            "eager`: there are entries of document 9, which is deleted",
            "lazy`: there are entries of document 9, which is deleted",
            "unique`: there are entries of document 9, which is deleted",
        ],
    ),
    (
        |plan| {
            let documents = table(plan, "documents/private.items");
            let (key, mut value) = row(plan, documents, &9_u64.to_be_bytes());
            value[1] = 1;
            plan.put(documents, key, value);
            Ok(())
        },
        &[
            "eager`: entries of document 9 are of a former revision",
            "lazy`: entries of document 9 are of a former revision",
            "unique`: entries of document 9 are of a former revision",
        ],
    ),
    (
        |plan| {
            let contents = table(plan, "contents/private.items");
            let (key, mut value) = row(plan, contents, &5_u64.to_be_bytes());
            value[100] ^= 1;
            plan.put(contents, key, value);
            Ok(())
        },
        &["document 5 has contents that do not match its revision"],
    ),
    (
        |plan| {
            let contents = table(plan, "contents/private.items");
            let (key, _) = row(
                plan,
                contents,
                &[&5_u64.to_be_bytes()[..], &[0, 0, 0, 1]].concat(),
            );
            plan.delete(contents, key);
            Ok(())
        },
        &["document 5 is damaged: its contents are incomplete"],
    ),
    (
        |plan| {
            let contents = table(plan, "contents/private.items");
            let key = [&7_u64.to_be_bytes()[..], &[0; 4]].concat();
            plan.put(contents, key, b"left over".to_vec());
            Ok(())
        },
        &["1 overflow chunks belong to no document"],
    ),
    (
        |plan| {
            let meta = table(plan, "meta");
            let greatest = 200_u64.to_be_bytes().to_vec();
            plan.put(meta, b"greatest-id/private.items".to_vec(), greatest);
            Ok(())
        },
        &["document 300 is there, and the next new one would be given the id after 200"],
    ),
    (
        |plan| {
            let expirations = table(plan, "expirations");
            let (key, _) = row(plan, expirations, b"");
            plan.delete(expirations, key);
            Ok(())
        },
        &["key `expiring` takes space after it has expired"],
    ),
    (
        |plan| {
            let keys = table(plan, "keys");
            plan.put(keys, b"\0odd".to_vec(), vec![9]);
            Ok(())
        },
        &["the value of key `odd` is damaged"],
    ),
    (
        |plan| {
            let emitted = table(plan, "emitted/private.items.eager/0");
            plan.put(emitted, 8_u64.to_be_bytes().to_vec(), vec![200]);
            Ok(())
        },
        &["the emitted keys of document 8 cannot be read"],
    ),
    (
        |plan| {
            let summary = table(plan, "summary/private.items.lazy/0/lazy");
            let (key, mut value) = row(plan, summary, &[1]);
            value[1] += 1;
            plan.put(summary, key, value);
            Ok(())
        },
        &["its partial reductions are not those of its entries"],
    ),
    (
        |plan| {
            let transactions = table(plan, "transactions");
            plan.put(transactions, 9_000_u64.to_be_bytes().to_vec(), vec![7]);
            Ok(())
        },
        &["the executed transactions: a record is damaged"],
    ),
    (
        |plan| {
            let outcomes = table(plan, "outcomes");
            plan.put(outcomes, vec![7; 18], vec![0x80]);
            Ok(())
        },
        &["the idempotency table: a record is damaged"],
    ),
];

#[test]
fn inconsistencies_are_reported() {
    for (changed, expected) in CHANGES {
        let folder = database();
        assert_eq!(problems(folder.path()), <[&str; 0]>::default());
        change(folder.path(), changed);
        let found = problems(folder.path());
        assert_eq!(found.len(), expected.len(), "{found:?}, not {expected:?}");
        for (found, expected) in found.iter().zip(expected) {
            assert!(found.contains(expected), "{found:?}, not {expected:?}");
        }
    }
}

/// Stored data is cross-checked even without the schema.
#[test]
fn databases_of_unknown_schemas_are_verified() {
    let folder = database();
    change(folder.path(), CHANGES[0].0);
    let storage = bonsaidb_local::Storage::open(StorageConfiguration::new(folder.path())).unwrap();
    let problems = storage.verify().unwrap();
    assert_eq!(problems.len(), 1, "{problems:?}");
    assert!(problems[0].detail.contains(CHANGES[0].1[0]));
}

/// A lazy view may be behind its documents, and a map function may have changed with its version.
#[test]
fn stale_views_pass_verification() {
    let folder = database();
    let db = Database::open::<Item>(StorageConfiguration::new(folder.path())).unwrap();
    let mut changed = Item::get(&1, &db).unwrap().unwrap();
    changed.contents.kind = 100;
    changed.update(&db).unwrap();
    Item::get(&2, &db).unwrap().unwrap().delete(&db).unwrap();
    let new = Item {
        kind: 101,
        text: String::new(),
    };
    new.push_into(&db).unwrap();
    assert_eq!(db.verify().unwrap(), []);
    assert_eq!(db.view::<Lazy>().reduce().unwrap(), COUNT);
    assert_eq!(db.verify().unwrap(), []);
}

#[test]
fn verification_reports_progress() {
    let folder = database();
    let reports = Arc::new(Mutex::new(Vec::<VerificationProgress>::new()));
    let sink = Arc::clone(&reports);
    let configuration = StorageConfiguration::new(folder.path())
        .on_verification_progress(move |progress| sink.lock().unwrap().push(progress.clone()));
    let db = Database::open::<Item>(configuration).unwrap();
    db.verify().unwrap();
    let reports = reports.lock().unwrap();
    assert!(reports.is_sorted_by_key(|progress| progress.rows));
    let last = reports.last().unwrap();
    assert!(last.is_complete && last.rows > 3 * COUNT, "{last:?}");
    assert_eq!(last.database, "default");
}

#[test]
fn compaction_reports_progress() {
    let folder = database();
    let reports = Arc::new(Mutex::new(Vec::<CompactionProgress>::new()));
    let sink = Arc::clone(&reports);
    let configuration = StorageConfiguration::new(folder.path())
        .on_compaction_progress(move |progress| sink.lock().unwrap().push(progress.clone()));
    let db = Database::open::<Item>(configuration).unwrap();
    db.compact().unwrap();
    let reports = reports.lock().unwrap();
    assert!(reports.is_sorted_by_key(|progress| progress.rows));
    let last = reports.last().unwrap();
    assert!(last.is_complete && last.rows > COUNT, "{last:?}");
    assert_eq!(last.database, "default");
}
