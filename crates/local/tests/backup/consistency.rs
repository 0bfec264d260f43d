//! Tests that a backup is a consistent snapshot under concurrent writes.

use super::*;

/// Each transaction has a note and a tag with the same number, in two databases one after the other.
#[test]
fn a_backup_is_a_snapshot_under_concurrent_writes() {
    let folder = tempfile::tempdir().unwrap();
    let storage = open(&folder.path().join("one"));
    let names = ["a", "b"];
    let databases = names.map(|name| storage.create_database::<Office>(name, false).unwrap());
    let has_enough = AtomicBool::new(false);
    let backup = MemoryLocation::default();
    thread::scope(|scope| {
        scope.spawn(|| {
            for number in 0_u64.. {
                let mut transaction = Transaction::new();
                let text = number.to_string();
                transaction.push(Operation::push_serialized::<Note>(&note(&text)).unwrap());
                let tag = Operation::insert_serialized::<Tag>(Some(&text), &Tag(number)).unwrap();
                transaction.push(tag);
                for db in &databases {
                    transaction.clone().apply(db).unwrap();
                }
                if has_enough.load(Ordering::Relaxed) {
                    break;
                }
            }
        });
        while Note::all(&databases[1]).count().unwrap() < 20 {}
        storage.backup(&backup).unwrap();
        has_enough.store(true, Ordering::Relaxed);
    });
    let restored = open(&folder.path().join("other"));
    restored.restore(&backup).unwrap();
    let counts = names.map(|name| {
        let db = restored.database::<Office>(name).unwrap();
        let texts = texts(&db);
        for text in &texts {
            assert!(Tag::get(text, &db).unwrap().is_some(), "{text}");
        }
        assert_eq!(Tag::all(&db).count().unwrap(), texts.len() as u64);
        texts.len()
    });
    // Each database has its own snapshot, so either may be ahead.
    assert!(counts.iter().all(|count| *count >= 20), "{counts:?}");
}

#[test]
fn documents_and_kv_entries_share_one_snapshot() {
    let folder = tempfile::tempdir().unwrap();
    let storage = open(&folder.path().join("one"));
    let db = storage.create_database::<Office>("work", false).unwrap();
    let has_enough = AtomicBool::new(false);
    thread::scope(|scope| {
        scope.spawn(|| {
            for number in 0_u64.. {
                let mut transaction = Transaction::new();
                let tag = Operation::overwrite_serialized::<Tag, _>("last", &Tag(number)).unwrap();
                transaction.push(tag);
                let keys = KeyTransaction::new().set("last", number);
                db.apply_transaction_with_keys(transaction, keys).unwrap();
                if has_enough.load(Ordering::Relaxed) {
                    break;
                }
            }
        });
        while Tag::get("last", &db).unwrap().is_none() {}
        for round in 0..20 {
            let backup = MemoryLocation::default();
            storage.backup(&backup).unwrap();
            let name = format!("copy-{round}");
            let options = RestoreOptions::default().only("work").rename("work", &name);
            storage.restore_with(&backup, &options).unwrap();
            let copy = storage.database::<Office>(&name).unwrap();
            let tag = Tag::get("last", &copy).unwrap().unwrap().contents.0;
            assert_eq!(copy.get_key("last").into_u64().unwrap(), Some(tag));
        }
        has_enough.store(true, Ordering::Relaxed);
    });
}
