//! Tests of group commit, and of the visibility of queued writes.

use std::collections::VecDeque;
use std::ops::Bound;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, mpsc};
use std::thread;

use bonsaidb_store::{
    Database, Direction, Error, Folder, LogIndex, Options, Plan, Read, Store, TableId,
};

use crate::support::{ALL, entries, get, is_failed_commit, put, small, try_put};
use crate::sync_gate::{GateFolder, OpenOnDrop};
use bonsaidb_testkit::disk::FaultyFolder;

fn open(options: Options) -> (Arc<GateFolder>, Store, Database, TableId) {
    let folder = Arc::new(GateFolder::default());
    let store = Store::open(Arc::clone(&folder) as Arc<dyn Folder>, options).unwrap();
    let database = store.database("test").unwrap();
    let table = database.table("things").unwrap();
    (folder, store, database, table)
}

/// Waits until the next plan would see `count` queued write sets, by counting their keys.
fn wait_until_queued(database: &Database, table: TableId, count: usize) {
    loop {
        let mut seen = 0;
        // A plan that returns an error would wait for the queue, so leave it by a panic.
        let looked = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
            database.transact(|plan| -> Result<(), Error> {
                seen = entries(plan, table, ALL, Direction::Ascending).len();
                std::panic::resume_unwind(Box::new(()));
            })
        }));
        assert!(looked.is_err());
        if seen >= count {
            return;
        }
        thread::yield_now();
    }
}

#[test]
fn commits_that_arrive_during_a_sync_share_the_next_one() {
    let (folder, _store, database, table) = open(small());
    let before = AtomicU64::new(0);
    folder.close();
    thread::scope(|scope| {
        let _open = OpenOnDrop(&folder);
        scope.spawn(|| put(&database, table, b"first", b""));
        folder.wait_until_held();
        before.store(folder.syncs(), Ordering::SeqCst);
        for thread in 0..15_u8 {
            let database = &database;
            scope.spawn(move || put(database, table, &[thread], b""));
        }
        wait_until_queued(&database, table, 16);
        assert_eq!(folder.syncs(), before.load(Ordering::SeqCst));
        folder.open();
    });
    assert_eq!(crate::support::index(&database), LogIndex::from(17));
    // The first commit's sync was already running, and one more served the other fifteen.
    assert_eq!(folder.syncs() - before.into_inner(), 1);
}

#[test]
fn a_group_is_bounded_in_size_but_never_empty() {
    let (folder, _store, database, table) = open(small().group_bytes_max(1_000));
    folder.close();
    let before = folder.syncs();
    thread::scope(|scope| {
        let _open = OpenOnDrop(&folder);
        scope.spawn(|| put(&database, table, b"first", &[0; 2_000]));
        folder.wait_until_held();
        for thread in 0..6_u8 {
            let database = &database;
            scope.spawn(move || put(database, table, &[thread], &[0; 400]));
        }
        wait_until_queued(&database, table, 7);
        folder.open();
    });
    // The first, and three pairs.
    assert_eq!(folder.syncs() - before, 4);
}

#[test]
fn queued_writes_are_seen_by_plans_and_not_by_snapshots() {
    let (folder, _store, database, table) = open(small());
    for key in [b"a", b"b", b"c"] {
        put(&database, table, key, b"stored");
    }
    folder.close();
    thread::scope(|scope| {
        let _open = OpenOnDrop(&folder);
        scope.spawn(|| {
            database.transact(|plan| {
                plan.delete(table, b"b".to_vec());
                plan.put(table, b"bb".to_vec(), b"queued".to_vec());
                plan.put(table, b"c".to_vec(), b"queued".to_vec());
                Ok::<_, Error>(())
            })
        });
        folder.wait_until_held();
        assert_eq!(get(&database, table, b"c").as_deref(), Some(&b"stored"[..]));
        assert_eq!(get(&database, table, b"bb"), None);
        let seen = scope.spawn(|| {
            database.transact(|plan| {
                plan.put(table, b"d".to_vec(), b"own".to_vec());
                assert_eq!(plan.get(table, b"b")?, None);
                assert_eq!(plan.get(table, b"c")?.as_deref(), Some(&b"queued"[..]));
                let range = (Bound::Excluded(&b"a"[..]), Bound::Unbounded);
                let mut seen = entries(plan, table, range, Direction::Ascending);
                let back = entries(plan, table, range, Direction::Descending);
                seen.reverse();
                assert_eq!(seen, back);
                Ok::<_, Error>(back)
            })
        });
        wait_until_queued(&database, table, 4);
        folder.open();
        let (seen, index) = seen.join().unwrap().unwrap();
        let keys: Vec<_> = seen.iter().map(|(key, _)| key.as_slice()).collect();
        assert_eq!(keys, [&b"d"[..], b"c", b"bb"]);
        assert_eq!(index, Some(LogIndex::from(6)));
    });
}

#[test]
fn a_result_that_depends_on_a_queued_write_waits_for_its_sync() {
    let (folder, _store, database, table) = open(small());
    folder.close();
    let (results, completed) = mpsc::channel();
    thread::scope(|scope| {
        let _open = OpenOnDrop(&folder);
        scope.spawn(|| put(&database, table, b"a", b"1"));
        folder.wait_until_held();
        let planned = Arc::new(AtomicUsize::new(0));
        for fails in [true, false] {
            let (results, planned, database) = (results.clone(), Arc::clone(&planned), &database);
            scope.spawn(move || {
                let result = database.transact(|plan| {
                    let seen = plan.get(table, b"a")?.is_some();
                    planned.fetch_add(1, Ordering::SeqCst);
                    if fails {
                        Err(Error::InvalidName(format!("seen: {seen}")))
                    } else {
                        Ok(seen)
                    }
                });
                results.send(result).unwrap();
            });
        }
        while planned.load(Ordering::SeqCst) < 2 {
            thread::yield_now();
        }
        // Both results depend on the queued write, so neither is returned yet.
        assert!(completed.try_recv().is_err());
        assert_eq!(get(&database, table, b"a"), None);
        folder.open();
        for _ in 0..2 {
            match completed.recv().unwrap() {
                Ok((seen, index)) => assert_eq!((seen, index), (true, None)),
                Err(error) => assert_eq!(
                    error.to_string(),
                    "`seen: true` cannot be the name of a database"
                ),
            }
            assert!(get(&database, table, b"a").is_some());
        }
    });
}

#[test]
fn a_failed_sync_fails_all_waiters() {
    let (folder, _store, database, table) = open(small());
    put(&database, table, b"before", b"1");
    folder.close();
    thread::scope(|scope| {
        let _open = OpenOnDrop(&folder);
        let first = scope.spawn(|| try_put(&database, table, b"first", b""));
        folder.wait_until_held();
        let queued: Vec<_> = (0..5_u8)
            .map(|thread| {
                let database = &database;
                scope.spawn(move || try_put(database, table, &[thread], b""))
            })
            .collect();
        wait_until_queued(&database, table, 7);
        let rests_on_it = scope.spawn(|| {
            database.transact(|plan| match plan.get(table, b"first")? {
                Some(_) => Err(Error::InvalidName("exists".to_owned())),
                None => Ok(()),
            })
        });
        folder.open_failing();
        let first = first.join().unwrap().unwrap_err();
        assert!(matches!(first, Error::CommitFailed { .. }), "{first}");
        for thread in queued {
            let error = thread.join().unwrap().unwrap_err();
            assert!(matches!(error, Error::Poisoned { .. }), "{error}");
        }
        let error = rests_on_it.join().unwrap().unwrap_err();
        assert!(is_failed_commit(&error), "{error}");
    });
    let refused = try_put(&database, table, b"later", b"").unwrap_err();
    assert!(matches!(refused, Error::Poisoned { ref database, .. } if database == "test"));
    assert!(
        refused
            .to_string()
            .ends_with(": the sync failed (simulated)"),
        "{refused}"
    );
    // Reads of cached data still work.
    let snapshot = database.snapshot().unwrap();
    match snapshot.get(table, b"before") {
        Ok(value) => assert_eq!(value.as_deref(), Some(&b"1"[..])),
        Err(error) => assert!(matches!(error, Error::Poisoned { .. }), "{error}"),
    }
    assert_eq!(snapshot.index(), LogIndex::from(2));
}

/// A checkpoint ends at one write set, although later ones are already queued and in memory.
#[test]
fn a_checkpoint_between_queued_writes_contains_only_the_earlier_one() {
    let (folder, store, database, table) = open(small());
    put(&database, table, b"before", b"1");
    folder.close_for(".log");
    thread::scope(|scope| {
        let _open = OpenOnDrop(&folder);
        for key in [b"a", b"b"] {
            let database = &database;
            scope.spawn(move || put(database, table, key, b"queued"));
        }
        folder.wait_until_held();
        wait_until_queued(&database, table, 3);
        let compacted = scope.spawn(|| database.compact());
        // Once it waits for the queue, the next write goes into another memtable.
        thread::sleep(std::time::Duration::from_millis(20));
        scope.spawn(|| put(&database, table, b"c", b"behind"));
        wait_until_queued(&database, table, 4);
        let snapshot = database.snapshot().unwrap();
        let seen = entries(&snapshot, table, ALL, Direction::Ascending);
        assert_eq!(seen, [(b"before".to_vec(), b"1".to_vec())]);
        folder.open();
        compacted.join().unwrap().unwrap();
    });
    let check = |database: &Database| {
        let snapshot = database.snapshot().unwrap();
        let seen = entries(&snapshot, table, ALL, Direction::Ascending);
        let keys: Vec<_> = seen.iter().map(|(key, _)| key.as_slice()).collect();
        assert_eq!(keys, [&b"a"[..], b"b", b"before", b"c"]);
        assert_eq!(snapshot.index(), LogIndex::from(5));
    };
    check(&database);
    store.close().unwrap();
    let store = Store::open(folder as Arc<dyn Folder>, small()).unwrap();
    check(&store.database("test").unwrap());
}

#[test]
fn max_merges_never_conflict() {
    let (_folder, _store, database, table) = open(small());
    let plans = AtomicUsize::new(0);
    thread::scope(|scope| {
        for thread in 0..8_u8 {
            let (database, plans) = (&database, &plans);
            scope.spawn(move || {
                for round in 0..50_u8 {
                    database
                        .transact(|plan| {
                            plans.fetch_add(1, Ordering::SeqCst);
                            plan.merge_max(table, b"mark".to_vec(), vec![round, thread]);
                            Ok::<_, Error>(())
                        })
                        .unwrap();
                }
            });
        }
    });
    assert_eq!(plans.into_inner(), 400);
    assert_eq!(get(&database, table, b"mark"), Some(vec![49, 7]));
}

/// One sync covers many pipelined transactions of one thread.
#[test]
fn transactions_that_one_thread_submits_share_a_sync() {
    let folder = Arc::new(FaultyFolder::new(0));
    let (_store, database) = crate::support::open_in(&folder).unwrap();
    let table = database.table("things").unwrap();
    put(&database, table, b"first", b"");
    let before = folder.counts().syncs;
    let count = |plan: &mut Plan<'_>| {
        let count = plan
            .get_guarded(table, b"count")?
            .map_or(0, |count| count[0]);
        plan.put(table, b"count".to_vec(), vec![count + 1]);
        match count {
            7 => Err(Error::InvalidName("seven".to_owned())),
            _ => Ok(count),
        }
    };
    let pending = (0..10).map(|_| database.submit(count).unwrap());
    let pending = pending.collect::<Vec<_>>();
    assert_eq!(
        get(&database, table, b"count"),
        None,
        "not durable, not seen"
    );
    assert_eq!(folder.counts().syncs, before);
    for (number, pending) in pending.into_iter().enumerate() {
        match pending.wait() {
            Ok((count, _)) => assert_eq!(usize::from(count), number),
            Err(error) => assert!(number >= 7 && error.to_string().contains("seven")),
        }
    }
    assert_eq!(folder.counts().syncs, before + 1);
    assert_eq!(get(&database, table, b"count"), Some(vec![7]));
}

/// Regression: a thread under back-pressure deadlocked on its own unflushed transactions.
#[test]
fn a_thread_can_submit_more_than_fits_memory_before_it_waits() {
    let options = small().memtable_bytes_max(20_000);
    let (_folder, _store, database, table) = open(options);
    let submit = |number: u32| {
        let submitted = database.submit(move |plan| {
            plan.put(table, number.to_be_bytes().to_vec(), vec![0; 1_000]);
            Ok::<_, Error>(())
        });
        submitted.unwrap()
    };
    let mut pending = VecDeque::new();
    for number in 0..500 {
        pending.push_back(submit(number));
        if pending.len() == 100 {
            pending.pop_front().unwrap().wait().unwrap();
        }
    }
    for one in pending {
        one.wait().unwrap();
    }
    let snapshot = database.snapshot().unwrap();
    let found = entries(&snapshot, table, ALL, Direction::Ascending);
    assert_eq!(found.len(), 500);
}

/// Regression: a leader that panicked never finished its group, and all other writers hung.
#[test]
fn a_panicking_leader_fails_all_waiters() {
    let (folder, _store, database, table) = open(small());
    put(&database, table, b"before", b"1");
    folder.close();
    thread::scope(|scope| {
        let _open = OpenOnDrop(&folder);
        let first = scope.spawn(|| try_put(&database, table, b"first", b""));
        folder.wait_until_held();
        let second = scope.spawn(|| try_put(&database, table, b"second", b""));
        wait_until_queued(&database, table, 3);
        folder.open_panicking();
        let first = first.join().unwrap().unwrap_err();
        assert!(matches!(first, Error::CommitFailed { .. }), "{first}");
        let second = second.join().unwrap().unwrap_err();
        assert!(matches!(second, Error::Poisoned { .. }), "{second}");
    });
}

/// Regression: a checkpoint that panicked counted as running, and writers waited for memory forever.
#[test]
fn when_a_checkpoint_panics_writes_are_refused() {
    let options = small().memtable_bytes_max(3_000).log_segment_bytes(1_024);
    let (folder, _store, database, table) = open(options);
    folder.break_checkpoints();
    let mut keys = (0..10_000_u32).map(u32::to_be_bytes);
    let refused = keys.find_map(|key| try_put(&database, table, &key, &[0; 200]).err());
    assert!(
        matches!(
            &refused,
            Some(Error::Poisoned { cause, .. }) if matches!(**cause, Error::Panicked)
        ),
        "{refused:?}"
    );
}

/// Regression: a commit whose sync found the disk full was reported as aborted, although it may be durable.
#[test]
fn a_commit_whose_sync_finds_the_disk_full_has_an_unknown_outcome() {
    let (folder, _store, database, table) = open(small());
    put(&database, table, b"before", b"1");
    folder.open_failing_with(std::io::ErrorKind::StorageFull);
    let error = try_put(&database, table, b"first", b"").unwrap_err();
    assert!(!error.is_disk_full());
    let start = "a commit to database `test` failed, and its outcome is unknown; open the storage \
                 again: cannot sync";
    assert!(error.to_string().starts_with(start), "{error}");
    let error = try_put(&database, table, b"later", b"").unwrap_err();
    assert!(matches!(error, Error::Poisoned { .. }), "{error}");
}
