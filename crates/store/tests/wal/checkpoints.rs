//! Tests of checkpoints beside writers and readers: back-pressure, snapshots and failures.

use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::mpsc;
use std::time::{Duration, Instant};

use super::*;
use crate::support::tiny;
use crate::sync_gate::{GateFolder, OpenOnDrop};

#[test]
fn writers_wait_for_a_checkpoint_only_when_memory_is_full() {
    let folder = Arc::new(GateFolder::default());
    // Reopen, so that the file has its final name.
    open_in(&folder).unwrap().0.close().unwrap();
    let options = small().memtable_bytes_max(40_000);
    let store = Store::open(Arc::clone(&folder) as Arc<dyn Folder>, options).unwrap();
    let database = store.database("test").unwrap();
    let table = database.table("things").unwrap();
    folder.close_for("data.btree");
    let written = AtomicU32::new(0);
    thread::scope(|scope| {
        let _open = OpenOnDrop(&folder);
        scope.spawn(|| {
            for number in 0..200 {
                put(&database, table, &key(number), &[7; 400]);
                written.fetch_add(1, Ordering::SeqCst);
            }
        });
        // Writes continue while the checkpoint is blocked.
        folder.wait_until_held();
        let started = Instant::now();
        while written.load(Ordering::SeqCst) < 70 && started.elapsed() < Duration::from_secs(10) {
            thread::yield_now();
        }
        // Writes stop when the memtables are full: about 40,000 bytes, in values of 400 plus overhead.
        thread::sleep(Duration::from_millis(50));
        let stopped = written.load(Ordering::SeqCst);
        assert!(stopped < 101, "{stopped}");
        // Reads are not blocked.
        assert_eq!(content(&database, table).len(), stopped as usize);
        folder.open();
    });
    assert_eq!(content(&database, table).len(), 200);
    store.close().unwrap();
}

/// Regression: after a transaction larger than the memtable limit, all writers waited for its checkpoint.
#[test]
fn writers_do_not_wait_for_the_checkpoint_of_a_large_transaction() {
    let folder = Arc::new(GateFolder::default());
    open_in(&folder).unwrap().0.close().unwrap();
    let (store, database) = open_with(&folder, small().memtable_bytes_max(40_000)).unwrap();
    let table = database.table("things").unwrap();
    folder.close_for("data.btree");
    let (sender, receiver) = mpsc::channel();
    thread::scope(|scope| {
        let _open = OpenOnDrop(&folder);
        put(&database, table, b"large", &vec![7; 100_000]);
        folder.wait_until_held();
        scope.spawn(|| {
            put(&database, table, b"small", b"1");
            sender.send(()).unwrap();
        });
        let answer = receiver.recv_timeout(Duration::from_secs(10));
        answer.expect("an answer while the checkpoint hangs");
    });
    store.close().unwrap();
}

#[test]
fn snapshots_do_not_change_with_checkpoints() {
    let folder = Arc::new(FaultyFolder::new(0));
    let (store, database) = open_with(&folder, small().memtable_bytes_max(3_000)).unwrap();
    let table = database.table("things").unwrap();
    let mut held = Vec::new();
    for number in 0..300 {
        put(&database, table, &key(number % 20), &value(number));
        if number % 10 == 0 {
            held.push((database.snapshot().unwrap(), content(&database, table)));
        }
    }
    for (snapshot, expected) in &held {
        for (key, value) in expected {
            let found = snapshot.get(table, key).unwrap();
            assert_eq!(found.as_deref(), Some(value.as_slice()));
        }
    }
    database.compact().unwrap();
    let (snapshot, expected) = &held[7];
    assert_eq!(
        snapshot.get(table, &key(3)).unwrap().as_deref(),
        expected.get(&key(3)).map(Vec::as_slice)
    );
    store.close().unwrap();
}

/// Any call may fail during constant checkpoints and segment rotations.
#[test]
fn any_io_call_may_fail_during_checkpoints() {
    with_seeds(8, |seed| {
        let mut random = Random::new(seed);
        let folder = Arc::new(FaultyFolder::new(seed));
        folder.set_faults(if random.chance(50) {
            Faults {
                error_at_call: Some(1 + random.number() % 250),
                ..Faults::default()
            }
        } else {
            Faults {
                room_bytes: Some(random.below(150_000)),
                ..Faults::default()
            }
        });
        let mut acknowledged = 0;
        let mut work = || {
            let (store, database) = open_with(&folder, tiny(&mut random))?;
            let table = database.table("things")?;
            for number in 0..40 {
                try_put(&database, table, &key(number), &value(number))?;
                acknowledged = number + 1;
            }
            store.close()
        };
        let _ = work();
        folder.set_faults(Faults::default());
        for found in [folder.fork(), folder.restart(seed)] {
            let found = Arc::new(found);
            let (store, database) = open_with(&found, tiny(&mut random)).unwrap();
            assert!(count_found(&database) >= acknowledged);
            assert!(database.verify().unwrap().is_sound());
            let table = database.table("things").unwrap();
            put(&database, table, b"after", b"");
            store.close().unwrap();
        }
    });
}
