//! Randomized tests of crash recovery after a simulated power loss.
//!
//! Strategy: a random workload runs on a disk that loses power at a chosen sync or call. A model records the contents
//! after each transaction, and which ones were acknowledged. The disk restarts with an arbitrary subset of its unsynced
//! writes. Some recoveries lose power again. All recoveries and two thirds of the workloads run on the strict file
//! system, with its virus scanner.
//!
//! Invariants after each restart:
//! 1. Every acknowledged transaction is present.
//! 2. The contents equal a prefix of the transactions: none is partial.
//! 3. `verify` finds no problem, and writes succeed.
//! 4. Derived rows come from one batch, no older than the last flushed one, and not from lost transactions.
//! 5. Every acknowledged import is present, and each import is atomic.

use std::sync::{Arc, Mutex};
use std::thread;

use bonsaidb_store::{Database, Error, Folder, Import, LogIndex, Read, TableId};
use bonsaidb_testkit::disk::{Faults, FaultyFolder, Random};
use bonsaidb_testkit::seeds::fault_points;
use bonsaidb_testkit::strict::StrictFolder;

use crate::support::{ALL, Content, content, entries, get, open_in, open_with, tiny, with_seeds};

/// One thread's operations, with a model of the acknowledged state.
struct Workload {
    random: Random,
    /// Decides how memtables and segments are limited at each opening.
    limits: Random,
    /// The content after each transaction, the first one empty.
    states: Vec<Content>,
    acknowledged: usize,
    /// The last flushed derived value.
    flushed: Option<Vec<u8>>,
    /// The number of acknowledged imports.
    imported: usize,
}

/// Returns the log index of a transaction. The creation of the first table also takes one.
fn index_of(transaction: usize) -> LogIndex {
    LogIndex::from(transaction as u64 + 1)
}

/// The number of rows per import.
const IMPORTED_ROWS: usize = 40;

impl Workload {
    fn new(seed: u64) -> Self {
        Self {
            random: Random::new(seed),
            limits: Random::new(seed ^ 0x1357),
            states: vec![Content::new()],
            acknowledged: 0,
            flushed: None,
            imported: 0,
        }
    }

    /// Works until done, or until the power fails.
    fn run(&mut self, folder: &Arc<impl Folder>, transactions: usize) -> Result<(), Error> {
        let (mut store, mut database) = open_with(folder, tiny(&mut self.limits))?;
        let mut other = store.database("other")?;
        let table = database.table("things")?;
        for _ in 0..transactions {
            match self.random.below(24) {
                0 => database.compact()?,
                1 => self.drop_another_table(&database)?,
                2 => self.derive(&database)?,
                6 => self.import(&database)?,
                3 => {
                    // Another stream in the same WAL.
                    let table = other.table("things")?;
                    let value = vec![7; self.random.below(2_000)];
                    crate::support::try_put(&other, table, b"a", &value)?;
                }
                4 => {
                    drop(other);
                    store.delete_database("other")?;
                    other = store.database("other")?;
                    assert_eq!(crate::support::count_tables(&other), 0);
                }
                5 if self.random.chance(30) => {
                    store.close()?;
                    (store, database) = open_with(folder, tiny(&mut self.limits))?;
                    other = store.database("other")?;
                }
                _ => self.transact(&database, table)?,
            }
        }
        store.close()
    }

    /// Two rows that are derived together from the number of transactions.
    fn derive(&mut self, database: &Database) -> Result<(), Error> {
        let table = crate::support::node_table(database, "derived")?;
        let snapshot = database.snapshot()?;
        let number = snapshot.index().as_u64().to_be_bytes().to_vec();
        database.derive(|plan| {
            plan.put(table, b"left".to_vec(), number.clone());
            plan.put(table, b"right".to_vec(), number.clone());
            Ok::<_, Error>(())
        })?;
        if self.random.chance(30) {
            database.flush()?;
            self.flushed = Some(number);
        }
        Ok(())
    }

    /// Rows that lie between those of other imports.
    fn import(&mut self, database: &Database) -> Result<(), Error> {
        let table = crate::support::node_table(database, "imported")?;
        let mut rows = Import::default();
        for row in 0..IMPORTED_ROWS {
            let key = [row.to_be_bytes(), self.imported.to_be_bytes()].concat();
            rows.put(
                table,
                |bytes| bytes.extend_from_slice(&key),
                |bytes| bytes.extend_from_slice(&[9; 200]),
            );
        }
        assert_eq!(database.import(&mut rows)?, None);
        self.imported += 1;
        Ok(())
    }

    fn transact(&mut self, database: &Database, table: TableId) -> Result<(), Error> {
        let mut after = self.states.last().unwrap().clone();
        let mut changes = Vec::new();
        for _ in 0..=self.random.below(6) {
            let key = vec![b'k', self.random.number().to_le_bytes()[0] % 64];
            let value = if self.random.chance(70) {
                let length = self.random.below(3_000);
                Some(vec![self.random.number().to_le_bytes()[0]; length])
            } else {
                None
            };
            match &value {
                Some(value) => after.insert(key.clone(), value.clone()),
                None => after.remove(&key),
            };
            changes.push((key, value));
        }
        let number = self.states.len().to_be_bytes().to_vec();
        after.insert(b"number".to_vec(), number.clone());
        self.states.push(after);
        let ((), index) = database.transact(|plan| {
            for (key, value) in &changes {
                match value {
                    Some(value) => plan.put(table, key.clone(), value.clone()),
                    None => plan.delete(table, key.clone()),
                }
            }
            plan.put(table, b"number".to_vec(), number.clone());
            Ok::<_, Error>(())
        })?;
        self.acknowledged = self.states.len() - 1;
        assert_eq!(index, Some(index_of(self.acknowledged)));
        Ok(())
    }

    fn drop_another_table(&mut self, database: &Database) -> Result<(), Error> {
        let other = crate::support::node_table(database, "other")?;
        let rows = self.random.below(30);
        database.derive(|plan| {
            for row in 0..rows {
                plan.put(other, row.to_be_bytes().to_vec(), vec![1; 100]);
            }
            Ok::<_, Error>(())
        })?;
        database.drop_table(other)
    }

    /// Recovers the database, and compares it with the model.
    fn check(&self, folder: &Arc<FaultyFolder>) {
        let (store, database) = open_with(&strict(folder), tiny(&mut self.limits.clone()))
            .expect("opening needs no help");
        let verification = database.verify().unwrap();
        assert!(verification.is_sound(), "3: {:?}", verification.problems);
        let table = database.table("things").unwrap();
        let found = content(&database, table);
        let number = found.get(&b"number"[..]).map_or(0, |bytes| {
            usize::from_be_bytes(bytes.as_slice().try_into().unwrap())
        });
        assert!(
            number >= self.acknowledged,
            "1: {} acknowledged, {number} found",
            self.acknowledged
        );
        assert!(
            found == self.states[number],
            "2: transaction {number} is half there"
        );
        let index = crate::support::index(&database);
        assert_eq!(index, index_of(number));
        if let Some(derived) = crate::support::find_table(&database, "derived") {
            let snapshot = database.snapshot().unwrap();
            let left = snapshot.get(derived, b"left").unwrap();
            assert_eq!(left, snapshot.get(derived, b"right").unwrap(), "4");
            assert!(left >= self.flushed, "4: {left:?}, {:?}", self.flushed);
            let index = index.as_u64().to_be_bytes().to_vec();
            assert!(left <= Some(index), "4: from lost transactions");
        } else {
            assert_eq!(self.flushed, None, "4");
        }
        self.check_imported(&database);
        crate::support::put(&database, table, b"after", b"crash");
        store.close().unwrap();
        // Closing has checkpointed everything.
        let found_again = Arc::new(folder.restart(1));
        let (_store, database) = open_with(&found_again, tiny(&mut self.limits.clone())).unwrap();
        let after = get(&database, table, b"after");
        assert_eq!(after.as_deref(), Some(&b"crash"[..]));
        assert_eq!(content(&database, table).len(), found.len() + 1);
    }
}

impl Workload {
    fn check_imported(&self, database: &Database) {
        let Some(table) = crate::support::find_table(database, "imported") else {
            return assert_eq!(self.imported, 0, "5");
        };
        let mut found = vec![0; self.imported + 1];
        for (key, _) in content(database, table) {
            let import = usize::from_be_bytes(key[size_of::<usize>()..].try_into().unwrap());
            found[import] += 1;
        }
        let last = found.pop().unwrap();
        assert!(
            found.iter().all(|rows| *rows == IMPORTED_ROWS),
            "5: {found:?}"
        );
        assert!(
            [0, IMPORTED_ROWS].contains(&last),
            "5: {last} rows of an import"
        );
    }
}

fn strict(disk: &FaultyFolder) -> Arc<StrictFolder> {
    Arc::new(StrictFolder::on_disk(disk))
}

/// Returns whether the power failed before all was done.
fn run_and_lose_power(seed: u64, faults: Faults) -> bool {
    let folder = Arc::new(FaultyFolder::new(seed));
    let mut workload = Workload::new(seed);
    folder.set_faults(faults);
    let result = if seed % 3 == 2 {
        workload.run(&folder, 25)
    } else {
        workload.run(&strict(&folder), 25)
    };
    assert!(
        result.is_ok() || folder.is_off(),
        "failed by itself: {result:?}"
    );
    let was_off = folder.is_off();
    let mut random = Random::new(!seed);
    let mut found = Arc::new(folder.restart(random.number()));
    // Sometimes the power fails again during recovery.
    for _ in 0..random.below(3) {
        found.set_faults(Faults {
            power_off_at_call: Some(1 + random.number() % 80),
            ..Faults::default()
        });
        drop(open_with(&strict(&found), tiny(&mut random)));
        found = Arc::new(found.restart(random.number()));
    }
    workload.check(&found);
    was_off
}

#[test]
fn acknowledged_writes_survive_any_power_loss() {
    let (mut runs, mut losses) = (0, 0);
    with_seeds(50, |seed| {
        let mut random = Random::new(seed.wrapping_mul(31));
        let faults = if random.chance(70) {
            Faults {
                power_off_at_sync: Some(1 + random.number() % 60),
                ..Faults::default()
            }
        } else {
            Faults {
                power_off_at_call: Some(1 + random.number() % 350),
                ..Faults::default()
            }
        };
        runs += 1;
        losses += u32::from(run_and_lose_power(seed, faults));
    });
    assert!(
        runs == 1 || losses * 10 >= runs * 7,
        "{losses} losses in {runs} runs"
    );
}

#[test]
fn recovery_works_after_a_power_loss_at_every_sync() {
    with_seeds(1, |seed| {
        let folder = Arc::new(FaultyFolder::new(seed));
        Workload::new(seed).run(&folder, 25).unwrap();
        let syncs = folder.counts().syncs;
        assert!(syncs > 20, "only {syncs} syncs");
        for sync in fault_points(1..=syncs, 7) {
            let faults = Faults {
                power_off_at_sync: Some(sync),
                ..Faults::default()
            };
            run_and_lose_power(seed, faults);
        }
    });
}

/// The test must detect ignored syncs: of all files, of only the WAL, or of only the database files.
#[test]
fn the_test_detects_a_disk_that_ignores_syncs() {
    for end in ["", ".log", "/data.btree"] {
        let found_out = (0..20).filter(|seed| is_detected(*seed, end)).count();
        assert!(found_out > 2, "{found_out} of 20 with files in {end:?}");
    }
}

fn is_detected(seed: u64, end: &'static str) -> bool {
    let folder = Arc::new(FaultyFolder::new(seed));
    let mut workload = Workload::new(seed);
    {
        let (store, database) = open_in(&folder).unwrap();
        database.table("things").unwrap();
        store.close().unwrap();
    }
    folder.set_faults(Faults {
        swallow_syncs: Some(end),
        // A store that was closed needs no WAL.
        power_off_at_sync: Some(40),
        ..Faults::default()
    });
    drop(workload.run(&folder, 25));
    let found = Arc::new(folder.restart(seed));
    let check = std::panic::AssertUnwindSafe(|| workload.check(&found));
    std::panic::catch_unwind(check).is_err()
}

/// Several threads share commit groups. Each group is atomic, and so is each transaction.
#[test]
fn groups_of_several_threads_survive_whole_and_in_order() {
    with_seeds(3, |seed| {
        let folder = Arc::new(FaultyFolder::new(seed));
        let mut random = Random::new(seed);
        let acknowledged = Mutex::new(Vec::new());
        {
            let (_store, database) = open_in(&folder).unwrap();
            let left = database.table("left").unwrap();
            let right = database.table("right").unwrap();
            folder.set_faults(Faults {
                power_off_at_sync: Some(1 + random.number() % 12),
                ..Faults::default()
            });
            thread::scope(|scope| {
                for thread in 0..6_u8 {
                    let (database, acknowledged) = (&database, &acknowledged);
                    scope.spawn(move || {
                        for round in 0..8_u8 {
                            let result = database.transact(|plan| {
                                plan.append(left, &[thread, round], vec![thread; 300]);
                                plan.put(right, vec![thread, round], vec![round; 300]);
                                Ok::<_, Error>(())
                            });
                            let Ok(((), index)) = result else { break };
                            let written = (index.unwrap(), thread, round);
                            acknowledged.lock().unwrap().push(written);
                        }
                    });
                }
            });
        }
        let found = Arc::new(folder.restart(random.number()));
        let (_store, database) = open_in(&found).unwrap();
        assert!(database.verify().unwrap().is_sound());
        let snapshot = database.snapshot().unwrap();
        let left = database.table("left").unwrap();
        let right = database.table("right").unwrap();
        let appended = entries(&snapshot, left, ALL, bonsaidb_store::Direction::Ascending);
        assert_eq!(appended.len() as u64, snapshot.sequence().as_u64());
        for (place, (key, _)) in appended.iter().enumerate() {
            let sequence = u64::from_be_bytes(key[..8].try_into().unwrap());
            assert_eq!(sequence, place as u64 + 1);
            let other_half = snapshot.get(right, &key[8..]).unwrap();
            assert!(other_half.is_some(), "transaction {sequence} is half there");
        }
        for (index, thread, round) in acknowledged.into_inner().unwrap() {
            // Two tables were created before.
            let place = usize::try_from(index.as_u64()).unwrap() - 3;
            let (key, _) = appended.get(place).expect("acknowledged and lost");
            assert_eq!(key[8..], [thread, round]);
        }
    });
}
