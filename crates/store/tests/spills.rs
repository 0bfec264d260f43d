//! Memtables that are spilled to a temporary file instead of being checkpointed.
//!
//! Invariants:
//! 1. Each read sees spilled rows and tombstones, and so do imports, compactions and checkpoints.
//! 2. No crash, failed call or full disk loses an acknowledged write.
//! 3. A damaged spill tree gives errors, and never reaches the database file.

use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use bonsaidb_store::{
    Database, Direction, Error, Import, Options, Plan, Probe, Read, Snapshot, Store, TableId, Usage,
};
use bonsaidb_testkit::disk::{Faults, FaultyFolder, Random};

use crate::support::{Content, content, entries, open_with, put, small, with_keys, with_seeds};

const FILE: &str = "test/data.btree";
const KEYS: usize = 6_000;
const MEMTABLE_BYTES: usize = 24 << 10;

/// A database of many times the size of its memtables, and its model.
struct Scattered {
    folder: Arc<FaultyFolder>,
    store: Store,
    database: Database,
    table: TableId,
    model: Content,
    random: Random,
    is_encrypted: bool,
}

fn options(is_encrypted: bool) -> Options {
    with_keys(small(), is_encrypted)
        .memtable_bytes_max(MEMTABLE_BYTES)
        .log_segment_bytes(MEMTABLE_BYTES / 4)
        .manual_checkpoints()
}

fn key(number: usize) -> Vec<u8> {
    number.to_be_bytes().to_vec()
}

impl Scattered {
    fn new(seed: u64) -> Self {
        let (folder, is_encrypted) = (Arc::new(FaultyFolder::new(seed)), seed % 2 == 1);
        let (store, database) = open_with(&folder, options(is_encrypted)).unwrap();
        let table = database.table("things").unwrap();
        let numbers = (0..KEYS).step_by(2);
        let model: Content = numbers.map(|number| (key(number), vec![1; 90])).collect();
        let mut import = Import::default();
        for (key, value) in &model {
            import.put(table, |to| to.extend(key), |to| to.extend(value));
        }
        assert_eq!(database.import(&mut import).unwrap(), None);
        Self {
            folder,
            store,
            database,
            table,
            model,
            random: Random::new(seed),
            is_encrypted,
        }
    }

    /// Commits puts, and deletions for `None`. The model has them only if they were acknowledged.
    fn commit(&mut self, writes: &[(Vec<u8>, Option<Vec<u8>>)]) -> Result<(), Error> {
        self.database.transact(|plan| {
            for (key, value) in writes.iter().cloned() {
                match value {
                    Some(value) => plan.put(self.table, key, value),
                    None => plan.delete(self.table, key),
                }
            }
            if writes.iter().all(|(_, value)| value.is_none()) {
                plan.use_reserve();
            }
            Ok::<_, Error>(())
        })?;
        for (key, value) in writes.iter().cloned() {
            match value {
                Some(value) => self.model.insert(key, value),
                None => self.model.remove(&key),
            };
        }
        Ok(())
    }

    fn memtable_bytes(&self) -> u64 {
        self.store.statistics().unwrap().databases[0].memtable_bytes
    }

    /// Writes one deletion and scattered puts, also of values that look like the tombstone of a spill tree.
    fn fill_memtable(&mut self) -> Result<(), Error> {
        let mut bytes = 0;
        let mut writes = vec![(key(self.random.below(KEYS)), None)];
        while bytes < MEMTABLE_BYTES * 9 / 16 {
            let byte = [0, 0xff, self.random.number().to_le_bytes()[0]][self.random.below(3)];
            let value = vec![byte; [0, 1, 2, 60, 200][self.random.below(5)]];
            bytes += value.len() + 25;
            writes.push((key(self.random.below(KEYS)), Some(value)));
        }
        self.commit(&writes)
    }

    /// Writes a memtable and flushes it. Returns whether it was spilled.
    fn flush_memtable(&mut self) -> bool {
        self.fill_memtable().unwrap();
        let before = self.folder.content(FILE).unwrap();
        self.database.checkpoint_if_due().unwrap();
        assert_eq!(self.memtable_bytes(), 0);
        self.folder.content(FILE).unwrap() == before
    }

    fn spill(&mut self) {
        assert!((0..3).any(|_| self.flush_memtable()));
    }

    fn reopen(&mut self, folder: FaultyFolder) {
        self.folder = Arc::new(folder);
        (self.store, self.database) = open_with(&self.folder, options(self.is_encrypted)).unwrap();
        self.check();
        self.database.checkpoint_if_due().unwrap();
    }

    fn check(&self) {
        assert!(content(&self.database, self.table) == self.model);
        let verification = self.database.verify().unwrap();
        assert!(verification.is_sound(), "{:?}", verification.problems);
        assert_eq!(verification.entries, self.model.len() as u64);
    }
}

fn compare(snapshot: &Snapshot, table: TableId, model: &Content, random: &mut Random) {
    let first = random.below(KEYS);
    let keys = (first..first + 300).map(key).collect::<Vec<_>>();
    let keys = keys.iter().map(Vec::as_slice).collect::<Vec<_>>();
    let mut found = vec![None; keys.len()];
    let collect = |position: usize, value: Result<&[u8], Error>| {
        value.map(|value| found[position] = Some(value.to_vec()))
    };
    snapshot.visit_many(table, &keys, collect).unwrap();
    for (key, found) in keys.iter().zip(found) {
        assert_eq!(found.as_ref(), model.get(*key));
        assert_eq!(found, snapshot.get(table, key).unwrap());
        let exists = snapshot.contains(&Probe::new(table, key)).unwrap();
        assert_eq!(exists, found.is_some());
    }
    let range = (Bound::Excluded(keys[0]), Bound::Included(keys[299]));
    let expected = model.range::<[u8], _>(range);
    let expected = expected.map(|(key, value)| (key.clone(), value.clone()));
    let mut expected = expected.collect::<Vec<_>>();
    for direction in [Direction::Ascending, Direction::Descending] {
        assert_eq!(entries(snapshot, table, range, direction), expected);
        expected.reverse();
    }
}

#[test]
fn scattered_writes_rewrite_the_file_once_for_five_memtables() {
    let mut db = Scattered::new(0);
    assert!(!db.flush_memtable());
    let mut checkpoints = 0;
    for _ in 0..20 {
        checkpoints += usize::from(!db.flush_memtable());
        let log_bytes = db.store.statistics().unwrap().log_bytes;
        assert!(log_bytes < 4 * MEMTABLE_BYTES as u64, "{log_bytes}");
    }
    assert_eq!(checkpoints, 4);
    db.check();
}

#[test]
fn appends_and_deletions_are_not_spilled() {
    let mut db = Scattered::new(0);
    assert!(!db.flush_memtable());
    let deletions = (0..KEYS).step_by(12).map(|number| (key(number), None));
    let appends = |round: usize| {
        let numbers = (KEYS + 100 * round..).take(100);
        numbers
            .map(|number| (key(number), Some(vec![2; 100])))
            .collect::<Vec<_>>()
    };
    // The first appends are spilled, until a checkpoint has shown how cheap they are.
    let rounds = (0..7).map(|round| (appends(round), round >= 4));
    for (writes, is_checkpointed) in [(deletions.collect(), true)].into_iter().chain(rounds) {
        db.commit(&writes).unwrap();
        let before = db.folder.content(FILE);
        db.database.checkpoint_if_due().unwrap();
        assert_eq!(db.folder.content(FILE) != before, is_checkpointed);
    }
}

#[test]
fn spilled_rows_match_the_model_through_crashes_and_maintenance() {
    with_seeds(2, |seed| {
        let (mut db, mut random) = (Scattered::new(seed), Random::new(!seed));
        for event in (0..7).map(|event| (event + seed) % 7) {
            db.spill();
            let (earlier, then) = (db.database.snapshot().unwrap(), db.model.clone());
            for _ in 0..random.below(3) {
                db.flush_memtable();
            }
            if random.chance(50) {
                db.fill_memtable().unwrap();
            }
            let now = db.database.snapshot().unwrap();
            compare(&now, db.table, &db.model, &mut random);
            compare(&earlier, db.table, &then, &mut random);
            drop((earlier, now));
            match event {
                0 => db.database.compact().unwrap(),
                1 => db.reopen(db.folder.restart(random.number())),
                2 => db.reopen(db.folder.kill()),
                3 => {
                    db.store.close().unwrap();
                    db.reopen(db.folder.restart(random.number()));
                }
                4 => {
                    // Only later writes have odd keys.
                    let spilled = then.keys().find(|key| key[key.len() - 1] % 2 == 1);
                    let spilled = spilled.filter(|key| db.model.contains_key(*key));
                    let mut import = Import::default();
                    if let Some(key) = spilled {
                        import.put(db.table, |to| to.extend(key), |_| ());
                        assert!(db.database.import(&mut import).unwrap().is_some());
                    }
                }
                5 => {
                    db.folder.set_faults(Faults {
                        power_off_at_call: Some(random.below(150) as u64 + 1),
                        ..Faults::default()
                    });
                    let _ = db.database.drop_tombstones();
                    db.reopen(db.folder.restart(random.number()));
                }
                _ => {
                    db.folder.set_faults(Faults {
                        error_at: Some(("read", random.below(60) as u64 + 1)),
                        ..Faults::default()
                    });
                    let _ = db.database.drop_tombstones();
                    db.folder.set_faults(Faults::default());
                }
            }
            db.database.checkpoint_if_due().unwrap();
            db.check();
        }
    });
}

#[test]
fn an_idle_database_checkpoints_its_spilled_rows() {
    let mut db = Scattered::new(0);
    db.spill();
    db.spill();
    let log_bytes = |db: &Scattered| db.store.statistics().unwrap().log_bytes;
    let before = log_bytes(&db);
    db.database.drop_tombstones().unwrap();
    assert!(log_bytes(&db) < before / 2);
    db.check();
}

#[test]
fn a_flush_ends_although_writers_keep_filling_memtables() {
    let mut db = Scattered::new(0);
    db.spill();
    let (store, table) = (db.store.clone(), db.table);
    let fills = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&fills);
    // It runs after each step of a checkpoint, and fills the active memtable if that is empty.
    db.database.on_checkpoint(move || {
        let bytes = store.statistics().unwrap().databases[0].memtable_bytes;
        if bytes < MEMTABLE_BYTES as u64 && counted.fetch_add(1, Relaxed) < 9 {
            let write = |plan: &mut Plan<'_>| {
                (0..KEYS)
                    .step_by(50)
                    .for_each(|number| plan.put(table, key(number), vec![4; 90]));
                Ok::<_, Error>(())
            };
            store.database("test").unwrap().transact(write).unwrap();
        }
    });
    db.fill_memtable().unwrap();
    db.database.drop_tombstones().unwrap();
    assert_eq!(fills.load(Relaxed), 2);
}

#[test]
fn nothing_is_spilled_if_that_would_make_the_space_scarce() {
    let mut db = Scattered::new(0);
    db.spill();
    db.folder.set_faults(Faults {
        capacity_bytes: Some(db.folder.used_bytes() + (256 << 20) + 4 * MEMTABLE_BYTES),
        ..Faults::default()
    });
    assert!(!db.flush_memtable());
}

#[test]
fn spills_do_not_retain_the_segments_that_another_database_has_filled() {
    let mut db = Scattered::new(0);
    db.spill();
    let other = db.store.database("unrelated").unwrap();
    let table = other.table("things").unwrap();
    db.fill_memtable().unwrap();
    for number in 0..60 {
        put(&other, table, b"key", &[1; 1_000]);
        other.checkpoint_if_due().unwrap();
        db.commit(&[(key(number), Some(Vec::new()))]).unwrap();
    }
    let before = db.folder.content(FILE);
    db.database.checkpoint_if_due().unwrap();
    assert!(db.folder.content(FILE) != before);
}

#[test]
fn a_memtable_that_cannot_be_spilled_is_checkpointed() {
    let mut db = Scattered::new(0);
    db.spill();
    db.fill_memtable().unwrap();
    let before = db.folder.content(FILE);
    db.folder.set_faults(Faults {
        error_at: Some(("write", 1)),
        ..Faults::default()
    });
    db.database.checkpoint_if_due().unwrap();
    assert_eq!(db.folder.failed_call().unwrap().path, None);
    assert!(db.folder.content(FILE) != before);
    db.check();
}

#[test]
fn a_damaged_spill_tree_gives_errors_and_loses_nothing() {
    for seed in 0..2 {
        let mut db = Scattered::new(seed);
        db.spill();
        db.spill();
        db.fill_memtable().unwrap();
        // It has the leaves that reuse the blocks of the first spill.
        db.folder.set_faults(Faults {
            lost_write: Some(1),
            ..Faults::default()
        });
        let _ = db.database.checkpoint_if_due();
        assert_eq!(db.folder.failed_call().unwrap().path, None);
        db.folder.set_faults(Faults::default());
        let snapshot = db.database.snapshot().unwrap();
        for (key, value) in &db.model {
            match snapshot.get(db.table, key) {
                Ok(found) => assert_eq!(found.as_ref(), Some(value)),
                Err(error) => assert!(matches!(error, Error::Io { .. }), "{error}"),
            }
        }
        drop(snapshot);
        let error = db.database.drop_tombstones().unwrap_err();
        assert!(matches!(error, Error::Poisoned { .. }), "{error}");
        let _ = db.store.close();
        db.reopen(db.folder.restart(seed));
    }
}

#[test]
fn deletions_make_room_on_a_full_disk_beside_spilled_rows() {
    let mut db = Scattered::new(0);
    db.spill();
    db.spill();
    db.folder.set_faults(Faults {
        capacity_bytes: Some(db.folder.used_bytes()),
        ..Faults::default()
    });
    assert!((0..20).any(|_| db.fill_memtable().is_err_and(|error| error.is_disk_full())));
    for first in (0..KEYS * 3 / 4).step_by(500) {
        let deletions = (first..first + 500).map(|number| (key(number), None));
        db.commit(&deletions.collect::<Vec<_>>()).unwrap();
    }
    db.commit(&[(key(0), Some(vec![3; 100]))]).unwrap();
    db.check();
    db.reopen(db.folder.restart(0));
}

#[test]
fn a_recovery_spills_what_exceeds_its_memtables() {
    let folder = Arc::new(FaultyFolder::new(0));
    let roomy = small().log_segment_bytes(16 << 20).manual_checkpoints();
    let (_store, database) = open_with(&folder, roomy).unwrap();
    let (table, mut model) = (database.table("things").unwrap(), Content::new());
    for number in 0..100 {
        let (key, value) = (key(number % 70), key(number).repeat(12_500));
        put(&database, table, &key, &value);
        model.insert(key, value);
    }
    let folder = Arc::new(folder.restart(0));
    for read_only in [true, false] {
        let (store, database) = open_with(&folder, options(false).read_only(read_only)).unwrap();
        assert!(database.memory().reserved_bytes(Usage::Memtables) < 5 << 20);
        assert!(content(&database, table) == model);
        store.close().unwrap();
    }
    assert!(content(&open_with(&folder, small()).unwrap().1, table) == model);
}
