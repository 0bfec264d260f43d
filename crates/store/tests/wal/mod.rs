//! Tests of the WAL: replay, corruption and retention.

mod checkpoints;

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::thread;

use bonsaidb_store::{Database, Error, Folder, LogIndex, Options, Read, Store, TableId};
use bonsaidb_testkit::disk::{Faults, FaultyFolder, Random};

use crate::support::{content, get, open_in, open_with, put, small, try_put, with_seeds};

fn key(number: u32) -> Vec<u8> {
    number.to_be_bytes().to_vec()
}

/// Returns a value with zeros at both ends, which could be mistaken for the end of the WAL.
fn value(number: u32) -> Vec<u8> {
    let mut value = vec![0; 40 + number as usize % 500];
    value[20..24].copy_from_slice(&number.to_be_bytes());
    value
}

fn log_files(folder: &FaultyFolder) -> Vec<String> {
    let files = folder.files().into_iter();
    files.filter(|name| name.starts_with("_log/0")).collect()
}

/// Writes `count` values without a checkpoint, and crashes.
fn crashed(folder: &Arc<FaultyFolder>, options: Options, count: u32) -> Arc<FaultyFolder> {
    let (_store, database) = open_with(folder, options).unwrap();
    let table = database.table("things").unwrap();
    for number in 0..count {
        put(&database, table, &key(number), &value(number));
    }
    Arc::new(folder.restart(u64::from(count)))
}

/// Checks that the rows are a prefix of the writes, and returns their number.
fn count_found(database: &Database) -> u32 {
    let Some(table) = crate::support::find_table(database, "things") else {
        return 0;
    };
    let found = content(database, table);
    for number in 0..u32::try_from(found.len()).unwrap() {
        assert_eq!(found.get(&key(number)), Some(&value(number)));
    }
    assert_eq!(
        crate::support::index(database),
        LogIndex::from(found.len() as u64 + 1)
    );
    u32::try_from(found.len()).unwrap()
}

#[test]
fn replay_is_idempotent() {
    for segment_bytes in [1_024, 5_000, 1 << 20] {
        let options = || small().log_segment_bytes(segment_bytes);
        let mut found = crashed(&Arc::new(FaultyFolder::new(0)), options(), 50);
        for round in 0..4 {
            {
                let (_store, database) = open_with(&found, options().read_only(true)).unwrap();
                assert_eq!(count_found(&database), 50);
                let counts = found.counts();
                assert_eq!((counts.bytes, counts.syncs), (0, 0));
            }
            // The power fails at some point of recovering.
            found.set_faults(Faults {
                power_off_at_call: Some(20 + round * 9),
                ..Faults::default()
            });
            drop(open_with(&found, options()));
            found = Arc::new(found.restart(round));
        }
        let (store, database) = open_with(&found, options()).unwrap();
        assert_eq!(count_found(&database), 50);
        store.close().unwrap();
    }
}

#[test]
fn closing_leaves_nothing_to_replay() {
    let folder = Arc::new(FaultyFolder::new(0));
    for round in 1..4_u64 {
        let (store, database) = open_with(&folder, small().log_segment_bytes(2_000)).unwrap();
        let table = database.table("things").unwrap();
        for number in 0..20 {
            put(&database, table, &key(number), &value(number));
        }
        store.close().unwrap();
        let files = log_files(&folder);
        assert_eq!(files.len(), 1, "{files:?}");
        assert_eq!(folder.content(&files[0]).unwrap().len(), 96);
        // The file alone has all the data.
        let without = Arc::new(folder.fork());
        without.remove(&files[0]).unwrap();
        let (_store, database) = open_in(&without).unwrap();
        assert_eq!(content(&database, table).len(), 20);
        assert_eq!(
            crate::support::index(&database),
            LogIndex::from(20 * round + 1)
        );
    }
}

#[test]
fn segment_numbers_are_never_reused() {
    let mut folder = Arc::new(FaultyFolder::new(0));
    let mut greatest = String::new();
    for round in 0..8 {
        let before = log_files(&folder);
        let (store, database) = open_with(&folder, small().log_segment_bytes(1_500)).unwrap();
        let table = database.table("things").unwrap();
        put(&database, table, b"a", &value(round));
        let after = log_files(&folder);
        let new = after.iter().find(|name| !before.contains(*name)).unwrap();
        assert!(*new > greatest, "{new} after {greatest}");
        greatest.clone_from(after.last().unwrap());
        if round % 2 == 0 {
            store.close().unwrap();
        } else {
            folder = Arc::new(folder.restart(u64::from(round)));
        }
    }
}

#[test]
fn a_write_set_larger_than_a_segment_is_atomic() {
    for syncs in 1..50 {
        let folder = Arc::new(FaultyFolder::new(syncs));
        let (_store, database) = open_with(&folder, small().log_segment_bytes(4_000)).unwrap();
        let table = database.table("things").unwrap();
        put(&database, table, b"before", b"1");
        folder.set_faults(Faults {
            power_off_at_sync: Some(syncs),
            ..Faults::default()
        });
        let result = database.transact(|plan| {
            for number in 0..20 {
                plan.put(table, key(number), vec![7; 1_500]);
            }
            Ok::<_, Error>(())
        });
        let found = Arc::new(folder.restart(syncs));
        let (store, database) = open_in(&found).unwrap();
        let count = content(&database, table).len();
        match result {
            Ok(_) => assert_eq!(count, 21),
            Err(_) => assert!(count == 1 || count == 21, "{count}"),
        }
        put(&database, table, b"after", b"1");
        store.close().unwrap();
        if syncs == 49 {
            assert!(result.is_ok());
        }
    }
}

#[test]
fn wal_corruption_is_an_error_or_harmless() {
    let mut outcomes = BTreeMap::new();
    let options = |seed| small().log_segment_bytes(if seed % 2 == 0 { 3_000 } else { 1 << 20 });
    let sources = [0, 1].map(|seed| crashed(&Arc::new(FaultyFolder::new(0)), options(seed), 40));
    with_seeds(30, |seed| {
        let mut random = Random::new(seed);
        let folder = Arc::new(sources[usize::try_from(seed % 2).unwrap()].fork());
        let files = log_files(&folder);
        let file = &files[random.below(files.len())];
        let mut bytes = folder.content(file).unwrap();
        let used: Vec<usize> = (0..bytes.len()).filter(|at| bytes[*at] != 0).collect();
        // The number of trailing groups whose damage is undetectable.
        let untraced = match random.below(8) {
            0 => {
                bytes.truncate(1 + random.below(bytes.len() - 1));
                u32::from(bytes.len() == 96) * 40
            }
            1 => {
                let start = used[random.below(used.len())];
                let end = bytes.len().min(start + 1 + random.below(200));
                bytes[start..end].fill(0);
                3 // A group has some 180 bytes.
            }
            _ => {
                bytes[used[random.below(used.len())]] ^= 1 << random.below(8);
                1
            }
        };
        folder.set_content(file, bytes);
        let opened = catch_unwind(AssertUnwindSafe(|| {
            let (store, database) = open_with(&folder, options(seed))?;
            let count = count_found(&database);
            let table = database.table("things")?;
            put(&database, table, &key(count), &value(count));
            store.close()?;
            Ok::<_, Error>(count)
        }));
        let outcome = match opened.expect("a panic got out") {
            Ok(count) => {
                // Only damage to the last groups can be mistaken for a torn write.
                assert!(count + untraced >= 40, "{count} of 40 left");
                format!("{count} there")
            }
            Err(error) => {
                assert!(
                    matches!(
                        error,
                        Error::Corrupted { .. }
                            | Error::CorruptedLog { .. }
                            | Error::OtherFormat { .. }
                            | Error::MissingLog { .. }
                    ),
                    "{error:?}"
                );
                assert!(
                    error.to_string().contains("_log") || error.to_string().contains("data.btree")
                );
                "an error".to_owned()
            }
        };
        *outcomes.entry(outcome).or_insert(0) += 1;
    });
    let tries = outcomes.values().sum::<u32>();
    let errors = outcomes.get("an error").copied().unwrap_or(0);
    assert!(tries == 1 || errors > tries / 2, "{outcomes:?}");
}

/// Stale frames after the end of the WAL, from this segment or another, must be ignored.
#[test]
fn stale_records_are_not_replayed() {
    let options = || small().log_segment_bytes(1 << 16);
    let ends = |folder: &FaultyFolder| {
        let file = log_files(folder).pop().unwrap();
        let bytes = folder.content(&file).unwrap();
        let end = bytes.iter().rposition(|byte| *byte != 0).unwrap() + 1;
        (file, bytes, end)
    };
    let folder = Arc::new(FaultyFolder::new(0));
    let (_store, database) = open_with(&folder, options()).unwrap();
    let table = database.table("things").unwrap();
    let mut cuts = Vec::new();
    for number in 0..12 {
        put(&database, table, &key(number), &[7; 100]);
        cuts.push(ends(&folder));
    }
    // A second run with the same transactions differs only in its salts.
    let other = Arc::new(FaultyFolder::new(0));
    let (_other_store, other_database) = open_with(&other, options()).unwrap();
    assert_eq!(other_database.table("things").unwrap(), table);
    for number in 0..12 {
        put(&other_database, table, &key(number), &[7; 100]);
    }
    let (_, other_bytes, _) = ends(&other);
    let (file, _, end) = cuts[5].clone();
    let whole = &cuts[11].1;
    let later = cuts[6].2..cuts[7].2;
    let stale = [
        other_bytes[end..].to_vec(),
        // A later and an earlier piece of the same file.
        whole[later.clone()].to_vec(),
        whole[cuts[3].2..cuts[4].2].to_vec(),
    ];
    for tail in stale {
        let copy = Arc::new(folder.fork());
        let mut bytes = cuts[5].1.clone();
        bytes[end..end + tail.len()].copy_from_slice(&tail);
        copy.set_content(&file, bytes);
        let (_store, database) = open_with(&copy, options()).unwrap();
        assert_eq!(content(&database, table).len(), 6);
        assert_eq!(crate::support::index(&database), LogIndex::from(7));
    }
    // One group is missing, and the others keep their offsets.
    let copy = Arc::new(folder.fork());
    let mut bytes = whole.clone();
    bytes[later].fill(0);
    copy.set_content(&file, bytes);
    let error = open_with(&copy, options()).unwrap_err();
    assert!(matches!(error, Error::CorruptedLog { .. }), "{error}");
}

#[test]
fn a_missing_segment_is_an_error_and_not_a_loss() {
    let source = crashed(
        &Arc::new(FaultyFolder::new(0)),
        small().log_segment_bytes(1_200),
        60,
    );
    let files = log_files(&source);
    assert!(files.len() > 2);
    let mut errors = 0;
    for file in &files[..files.len() - 1] {
        let folder = Arc::new(source.fork());
        folder.remove(file).unwrap();
        match open_in(&folder) {
            // The segment was fully checkpointed, and only awaited removal.
            Ok((_store, database)) => assert_eq!(count_found(&database), 60),
            Err(Error::CorruptedLog { .. } | Error::MissingLog { .. }) => errors += 1,
            Err(error) => panic!("{error}"),
        }
    }
    assert!(errors > 0);
}

#[test]
fn replay_does_not_resurrect_a_deleted_database() {
    for crashes in [false, true] {
        let mut folder = Arc::new(FaultyFolder::new(0));
        let store = Store::open(Arc::clone(&folder) as Arc<dyn Folder>, small()).unwrap();
        let kept = store.database("kept").unwrap();
        let kept_table = kept.table("things").unwrap();
        for round in 0..3 {
            let database = store.database("test").unwrap();
            assert_eq!(crate::support::count_tables(&database), 0);
            let table = database.table("things").unwrap();
            put(&database, table, &key(round), b"1");
            put(&kept, kept_table, &key(round), b"1");
            store.delete_database("test").unwrap();
        }
        if crashes {
            folder = Arc::new(folder.restart(1));
        } else {
            store.close().unwrap();
        }
        let store = Store::open(Arc::clone(&folder) as Arc<dyn Folder>, small()).unwrap();
        assert!(!store.database_exists("test").unwrap());
        assert_eq!(
            crate::support::count_tables(&store.database("test").unwrap()),
            0
        );
        let kept = store.database("kept").unwrap();
        assert_eq!(content(&kept, kept_table).len(), 3);
        store.close().unwrap();
        assert_eq!(log_files(&folder).len(), 1);
    }
}

/// The WAL has records of a predecessor with the same name, which are older than the file.
#[test]
fn a_database_that_was_created_again_opens_after_a_crash_before_its_first_write() {
    let folder = Arc::new(FaultyFolder::new(0));
    let (store, database) = open_with(&folder, small()).unwrap();
    put(&database, database.table("things").unwrap(), b"a", b"1");
    store.delete_database("test").unwrap();
    store.database("test").unwrap();
    let (_store, database) = open_in(&Arc::new(folder.restart(1))).unwrap();
    assert_eq!(crate::support::count_tables(&database), 0);
}

/// Closing truncates the WAL without a sync, so a power loss can resurrect the records of the deleted database.
#[test]
fn a_database_that_was_created_again_after_closing_opens_after_a_crash() {
    let folder = Arc::new(FaultyFolder::new(0));
    let store = Store::open(Arc::clone(&folder) as Arc<dyn Folder>, Options::default()).unwrap();
    for name in ["earlier", "test"] {
        let database = store.database(name).unwrap();
        put(&database, database.table("things").unwrap(), b"a", b"1");
    }
    store.delete_database("test").unwrap();
    store.close().unwrap();
    let _open = open_in(&folder).unwrap();
    for seed in 0..20 {
        let (_store, database) = open_in(&Arc::new(folder.crash_image(seed))).unwrap();
        assert_eq!(crate::support::count_tables(&database), 0);
    }
}

/// Regression: new segments announce the former stream for as long as an unreadable database retains its records. Without the
/// first announcement, it looked like that of a later database.
#[test]
fn a_database_opens_after_it_has_accepted_the_loss_of_its_first_records() {
    let mut folder = Arc::new(FaultyFolder::new(0));
    let (store, database) = open_in(&folder).unwrap();
    let both = [database, store.database("retaining").unwrap()];
    for number in 0..20 {
        for database in &both {
            let table = database.table("things").unwrap();
            put(database, table, &key(number), &value(number));
        }
    }
    folder = Arc::new(folder.restart(0));
    let _open = open_in(&folder).unwrap();
    folder = Arc::new(folder.restart(0));
    let first = &log_files(&folder)[0];
    let mut bytes = folder.content(first).unwrap();
    bytes[..1024].fill(0);
    folder.set_content(first, bytes);
    let mut files = folder.files().into_iter();
    let unreadable = files.find(|name| name.starts_with("retaining") && name.contains("btree"));
    folder.set_content(&unreadable.unwrap(), vec![1; 1 << 16]);

    for run in 0..4 {
        let (store, database) = open_with(&folder, small().accept_missing_log(run == 0)).unwrap();
        let table = database.table("later").unwrap();
        assert_eq!(content(&database, table).len(), run as usize);
        put(&database, table, &key(run), b"1");
        store.close().unwrap();
    }
}

#[test]
fn an_idle_database_does_not_pin_the_wal() {
    let folder = Arc::new(FaultyFolder::new(0));
    let options = small().log_segment_bytes(2_000).memtable_bytes_max(10_000);
    let store = Store::open(Arc::clone(&folder) as Arc<dyn Folder>, options).unwrap();
    let idle = store.database("idle").unwrap();
    let idle_table = idle.table("things").unwrap();
    put(&idle, idle_table, b"a", b"1");
    let busy = store.database("busy").unwrap();
    let table = busy.table("things").unwrap();
    let mut most = 0;
    for number in 0..600 {
        put(&busy, table, &key(number % 50), &value(number));
        most = most.max(log_files(&folder).len());
    }
    // 600 values of 300 bytes are about 100 segments, and checkpoints are made beside the writing.
    assert!(most < 70, "{most} segments");
    let found = Arc::new(folder.restart(0));
    let store = Store::open(Arc::clone(&found) as Arc<dyn Folder>, small()).unwrap();
    assert_eq!(
        get(&store.database("idle").unwrap(), idle_table, b"a").as_deref(),
        Some(&b"1"[..])
    );
}

#[test]
fn databases_share_one_wal_and_its_failure() {
    let folder = Arc::new(FaultyFolder::new(0));
    let store = Store::open(Arc::clone(&folder) as Arc<dyn Folder>, small()).unwrap();
    let databases: Vec<(Database, TableId)> = (0..4)
        .map(|number| {
            let database = store.database(&format!("db {number}")).unwrap();
            let table = database.table("things").unwrap();
            (database, table)
        })
        .collect();
    thread::scope(|scope| {
        for (database, table) in &databases {
            for thread in 0..2_u32 {
                scope.spawn(move || {
                    for number in 0..30 {
                        put(database, *table, &key(number * 2 + thread), &value(number));
                    }
                });
            }
        }
    });
    assert_eq!(log_files(&folder).len(), 1);
    let calls = folder.counts().calls;
    folder.set_faults(Faults {
        error_at_call: Some(2),
        ..Faults::default()
    });
    assert!(calls > 0);
    let (first, table) = &databases[0];
    let error = try_put(first, *table, b"a", b"1").unwrap_err();
    assert!(matches!(error, Error::CommitFailed { .. }), "{error}");
    for (database, table) in &databases {
        assert!(try_put(database, *table, b"b", b"1").is_err());
        let error = try_put(database, *table, b"b", b"1").unwrap_err();
        assert!(matches!(error, Error::Poisoned { .. }), "{error}");
        // Reads still work.
        assert_eq!(content(database, *table).len(), 60);
    }
    drop(databases);
    drop(store);
    let found = Arc::new(folder.restart(3));
    let store = Store::open(Arc::clone(&found) as Arc<dyn Folder>, small()).unwrap();
    for number in 0..4 {
        let database = store.database(&format!("db {number}")).unwrap();
        let table = database.table("things").unwrap();
        let count = content(&database, table).len();
        assert!(count == 60 || number == 0 && count == 61, "{count}");
        put(&database, table, b"b", b"1");
    }
}

#[test]
fn derived_writes_are_durable_after_the_next_transaction_or_a_flush() {
    let folder = Arc::new(FaultyFolder::new(0));
    let (_store, database) = open_in(&folder).unwrap();
    let (logged, derived) = (
        database.table("logged").unwrap(),
        crate::support::node_table(&database, "derived").unwrap(),
    );
    let derive = |value: &[u8]| {
        database
            .derive(|plan| {
                plan.put(derived, b"a".to_vec(), value.to_vec());
                Ok::<_, Error>(())
            })
            .unwrap();
    };
    let after_crash = || {
        let (_store, database) = open_in(&Arc::new(folder.fork())).unwrap();
        assert!(get(&database, logged, b"a").is_some());
        get(&database, derived, b"a")
    };
    put(&database, logged, b"a", b"1");
    let syncs = folder.counts().syncs;
    derive(b"1");
    assert_eq!(folder.counts().syncs, syncs, "derived writes need no sync");
    assert_eq!(after_crash(), None);
    database.flush().unwrap();
    assert_eq!(after_crash().as_deref(), Some(&b"1"[..]));
    derive(b"2");
    assert_eq!(after_crash().as_deref(), Some(&b"1"[..]));
    // A durable transaction implies that earlier derived writes are durable.
    put(&database, logged, b"b", b"1");
    assert_eq!(after_crash().as_deref(), Some(&b"2"[..]));
    derive(b"3");
    let dropped = database.table("dropped").unwrap();
    database.drop_table(dropped).unwrap();
    assert_eq!(after_crash().as_deref(), Some(&b"3"[..]));
}
