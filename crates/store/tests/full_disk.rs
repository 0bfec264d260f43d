//! Tests of WAL writes on a full disk: rejected commits roll back, and writing resumes without reopening.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, mpsc};
use std::thread;
use std::time::Duration;

use bonsaidb_store::{Database, Error, LogIndex, Options, Store};
use bonsaidb_testkit::disk::{Faults, FaultyFolder, Random};

use crate::support::{Content, content, get, open_in, open_with, put, small, try_put, with_seeds};

fn with_room(folder: &FaultyFolder, room_bytes: Option<usize>) {
    folder.set_faults(Faults {
        room_bytes,
        ..Faults::default()
    });
}

#[test]
fn a_full_disk_is_reported_and_writing_resumes() {
    let folder = Arc::new(FaultyFolder::new(0));
    let (store, database) = open_in(&folder).unwrap();
    let table = database.table("things").unwrap();
    put(&database, table, b"a", b"1");
    with_room(&folder, Some(100));
    for _ in 0..3 {
        let error = try_put(&database, table, b"b", &vec![0; 50_000]).unwrap_err();
        assert!(matches!(error, Error::CommitFailed { .. }), "{error}");
        assert!(error.is_disk_full());
        assert_eq!(get(&database, table, b"a").as_deref(), Some(&b"1"[..]));
        assert_eq!(get(&database, table, b"b"), None);
    }
    with_room(&folder, None);
    let index = try_put(&database, table, b"c", b"").unwrap();
    assert_eq!(index, LogIndex::from(3), "what failed has no index");
    let found = Arc::new(folder.restart(1));
    let (_store, database) = open_in(&found).unwrap();
    assert_eq!(get(&database, table, b"b"), None);
    assert_eq!(get(&database, table, b"c").as_deref(), Some(&b""[..]));
    drop(store);
}

#[test]
fn a_large_transaction_must_fit_into_the_wal_and_the_file() {
    let folder = Arc::new(FaultyFolder::new(0));
    let (_store, database) = open_with(&folder, Options::default()).unwrap();
    let table = database.table("things").unwrap();
    put(&database, table, b"a", b"1");
    folder.set_faults(Faults {
        capacity_bytes: Some(folder.used_bytes() + 3_400_000),
        ..Faults::default()
    });
    let error = try_put(&database, table, b"b", &vec![1; 2_000_000]).unwrap_err();
    assert!(error.is_disk_full(), "{error}");
    assert!(error.to_string().contains("needs twice that"), "{error}");
    assert_eq!(get(&database, table, b"b"), None);
    put(&database, table, b"b", &vec![1; 1_400_000]);
    // Regression: it grew in whole steps, and a later opening kept that size.
    let reserve = folder.content("_log/reserve").unwrap().len();
    assert_eq!(reserve / 1_000, 1_400 / 8);
}

/// Regression: while an indexer's snapshot pinned the pages that they freed, deletions used up the reserve.
#[test]
fn deletions_wait_for_a_brief_reader() {
    let folder = Arc::new(FaultyFolder::new(0));
    let (_store, database) = open_with(&folder, Options::default()).unwrap();
    let table = database.table("things").unwrap();
    let keys = (0..1_000_u16)
        .map(|number| number.reverse_bits().to_be_bytes().repeat(200))
        .collect::<Vec<_>>();
    let write = database.transact(|plan| {
        for key in &keys {
            plan.put(table, key.clone(), vec![1; 1_000]);
        }
        Ok::<_, Error>(())
    });
    write.unwrap();
    database.compact().unwrap();
    folder.set_faults(Faults {
        capacity_bytes: Some(folder.used_bytes()),
        ..Faults::default()
    });
    let filler = |number: u32| try_put(&database, table, &number.to_be_bytes(), &[1; 10_000]);
    // A refusal makes the next write free the WAL.
    let mut refusals = (0..1_000).filter_map(|number| filler(number).err());
    is_refused(&refusals.nth(5).unwrap());
    let (reader, (progress, progressed)) = (database.snapshot().unwrap(), mpsc::channel());
    let reading = thread::spawn(move || {
        while progressed.recv_timeout(Duration::from_millis(300)).is_ok() {}
        drop(reader);
    });
    for keys in keys.chunks(20) {
        let deletion = database.transact(|plan| {
            plan.use_reserve();
            for key in keys {
                plan.delete(table, key.clone());
            }
            Ok::<_, Error>(())
        });
        deletion.unwrap();
        let _ = progress.send(());
    }
    reading.join().unwrap();
    put(&database, table, b"a", &vec![1; 200_000]);
}

/// Regression: the segments of a rejected transaction were truncated while some of its writes were unsynced. A power
/// loss could reorder the two, and leave a segment with an invalid length or end. Closing after a rejection had the
/// same bug.
#[test]
fn segments_of_a_rejected_transaction_open_after_any_power_loss() {
    for room in (0..40_000).step_by(1_700) {
        for closes in [false, true] {
            let folder = Arc::new(FaultyFolder::new(0));
            let (store, database) = open_with(&folder, small().log_segment_bytes(9_000)).unwrap();
            let table = database.table("things").unwrap();
            put(&database, table, b"a", b"1");
            with_room(&folder, Some(room));
            let refused = try_put(&database, table, b"b", &vec![1; 45_000]);
            is_refused(&refused.unwrap_err());
            with_room(&folder, None);
            if closes {
                store.close().unwrap();
            }
            for seed in 0..20 {
                let found = Arc::new(folder.restart(seed));
                let (_store, database) = open_in(&found).unwrap();
                assert_eq!(get(&database, table, b"a").as_deref(), Some(&b"1"[..]));
                assert_eq!(get(&database, table, b"b"), None);
            }
        }
    }
}

fn roomy(random: &mut Random) -> Options {
    small()
        .log_segment_bytes([80_000, 120_000, 1 << 20, 2 << 20][random.below(4)])
        .memtable_bytes_max([4_000, 30_000, 128 << 20][random.below(3)])
        .memory_bytes([0, 1 << 20][random.below(2)])
}

/// One of two databases, with its expected logged and derived rows.
struct Tracked {
    database: Database,
    logged: Content,
    derived: Content,
    /// The state that must survive a crash.
    flushed: Content,
}

impl Tracked {
    fn open(store: &Store, name: &str) -> Self {
        let database = store.database(name).unwrap();
        database.table("logged").unwrap();
        crate::support::node_table(&database, "derived").unwrap();
        database.flush().unwrap();
        Self {
            database,
            logged: Content::new(),
            derived: Content::new(),
            flushed: Content::new(),
        }
    }

    fn write(&mut self, random: &mut Random) {
        let key = vec![random.number().to_le_bytes()[0] % 20];
        let value = vec![random.number().to_le_bytes()[0]; random.below(3_000)];
        let is_derived = random.chance(30);
        let name = if is_derived { "derived" } else { "logged" };
        let table = crate::support::find_table(&self.database, name).unwrap();
        let plan = |plan: &mut bonsaidb_store::Plan<'_>| {
            plan.put(table, key.clone(), value.clone());
            Ok::<_, Error>(())
        };
        let written = if is_derived {
            self.database.derive(plan)
        } else {
            self.database.transact(plan).map(|_| ())
        };
        match written {
            Ok(()) if is_derived => {
                self.derived.insert(key, value);
            }
            Ok(()) => {
                self.logged.insert(key, value);
                self.flushed = self.derived.clone();
            }
            Err(error) => is_refused(&error),
        }
    }

    fn flush(&mut self) {
        match self.database.flush() {
            Ok(()) => self.flushed = self.derived.clone(),
            Err(error) => is_refused(&error),
        }
    }

    fn check(&self) {
        let table = |name| crate::support::find_table(&self.database, name).unwrap();
        assert!(content(&self.database, table("logged")) == self.logged);
        assert!(content(&self.database, table("derived")) == self.derived);
    }

    fn check_after_crash(&self, store: &Store, name: &str) {
        let database = store.database(name).unwrap();
        let table = |name| crate::support::find_table(&database, name).unwrap();
        assert!(content(&database, table("logged")) == self.logged);
        let derived = content(&database, table("derived"));
        for key in self.flushed.keys() {
            assert!(derived.contains_key(key), "settled, and lost");
        }
        assert!(database.verify().unwrap().is_sound());
    }
}

fn is_refused(error: &Error) {
    assert!(matches!(error, Error::CommitFailed { .. }), "{error:?}");
    assert!(error.is_disk_full(), "{error:?}");
}

#[test]
fn exactly_the_acknowledged_writes_survive() {
    with_seeds(8, |seed| {
        let mut random = Random::new(seed);
        let folder = Arc::new(FaultyFolder::new(seed));
        let store = Store::open(Arc::clone(&folder) as _, roomy(&mut random)).unwrap();
        let mut both = [Tracked::open(&store, "one"), Tracked::open(&store, "two")];
        let mut refusals = 0;
        for _ in 0..120 {
            let which = random.below(2);
            match random.below(20) {
                0 | 1 => with_room(&folder, Some(random.below(6_000))),
                2 | 3 => with_room(&folder, None),
                4 => both[which].flush(),
                5 => both.iter().for_each(Tracked::check),
                _ => both[which].write(&mut random),
            }
            refusals += u32::from(folder.counts().bytes == 0);
            if random.chance(5) {
                let found = Arc::new(folder.crash_image(random.number()));
                let after = Store::open(found, roomy(&mut random)).unwrap();
                both[0].check_after_crash(&after, "one");
                both[1].check_after_crash(&after, "two");
            }
        }
        assert!(refusals > 0);
        both.iter().for_each(Tracked::check);
        let found = Arc::new(folder.restart(random.number()));
        let after = Store::open(Arc::clone(&found) as _, roomy(&mut random)).unwrap();
        both[0].check_after_crash(&after, "one");
        both[1].check_after_crash(&after, "two");
        after.close().unwrap();
        drop(store);
    });
}

#[test]
fn a_transaction_behind_unawaited_writes_fails_instead_of_retrying_forever() {
    let folder = Arc::new(FaultyFolder::new(0));
    let (store, database) = open_with(&folder, small().group_bytes_max(1_000)).unwrap();
    let table = database.table("things").unwrap();
    let own = crate::support::node_table(&database, "own").unwrap();
    let derived = |key: &[u8]| {
        database.derive(|plan| {
            plan.put(own, key.to_vec(), vec![7; 900]);
            Ok::<_, Error>(())
        })
    };
    derived(b"a").unwrap();
    derived(b"b").unwrap();
    with_room(&folder, Some(0));
    is_refused(&try_put(&database, table, b"c", b"").unwrap_err());
    // Visible writes are not rolled back.
    assert_eq!(content(&database, own).len(), 2);
    with_room(&folder, None);
    put(&database, table, b"d", b"");
    store.close().unwrap();
    let found = Arc::new(folder.restart(0));
    let (_store, database) = open_in(&found).unwrap();
    assert_eq!(content(&database, own).len(), 2);
    assert_eq!(content(&database, table).len(), 1);
}

/// Transactions queued after a rejected one may depend on it, so they are rolled back too.
#[test]
fn a_commit_group_fails_together_and_can_retry() {
    with_seeds(3, |seed| {
        let folder = Arc::new(FaultyFolder::new(seed));
        let (_store, database) = open_with(&folder, roomy(&mut Random::new(seed))).unwrap();
        let table = database.table("things").unwrap();
        let counter = database.table("counter").unwrap();
        let (done, refused) = (AtomicBool::new(false), Mutex::new(BTreeSet::new()));
        thread::scope(|scope| {
            let writers: Vec<_> = (0..6_u8)
                .map(|thread| {
                    let (database, refused) = (&database, &refused);
                    scope.spawn(move || {
                        for round in 0..20_u8 {
                            let key = vec![thread, round];
                            let written = database.transact(|plan| {
                                plan.put(table, key.clone(), vec![round; 600]);
                                let count = plan.get_guarded(counter, b"count")?;
                                let count = count.map_or(0, |count| count[0]);
                                plan.put(counter, b"count".to_vec(), vec![count + 1]);
                                Ok::<_, Error>(())
                            });
                            if let Err(error) = written {
                                is_refused(&error);
                                refused.lock().unwrap().insert(key);
                            }
                        }
                    })
                })
                .collect();
            scope.spawn(|| {
                let mut random = Random::new(!seed);
                while !done.load(Ordering::Relaxed) {
                    with_room(&folder, Some(random.below(4_000)));
                    thread::yield_now();
                    with_room(&folder, None);
                    thread::yield_now();
                }
            });
            let joined: Vec<_> = writers
                .into_iter()
                .map(thread::ScopedJoinHandle::join)
                .collect();
            done.store(true, Ordering::Relaxed);
            for ended in joined {
                ended.unwrap();
            }
        });
        with_room(&folder, None);
        let refused = refused.into_inner().unwrap();
        let check = |database: &Database| {
            let found: BTreeSet<_> = content(database, table).into_keys().collect();
            assert_eq!(found.len() + refused.len(), 120);
            assert!(found.is_disjoint(&refused));
            let count = get(database, counter, b"count").map_or(0, |count| count[0]);
            assert_eq!(usize::from(count), found.len());
            let tables = 2;
            assert_eq!(
                crate::support::index(database).as_u64(),
                found.len() as u64 + tables
            );
        };
        check(&database);
        let found = Arc::new(folder.restart(seed));
        let (_store, database) = open_in(&found).unwrap();
        check(&database);
    });
}
