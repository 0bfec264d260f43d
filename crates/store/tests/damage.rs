//! Tests of corrupt files: they cause an error or no harm, never a panic or wrong data.

use std::ops::Range;
use std::sync::Arc;

use bonsaidb_store::{
    Database, Direction, Error, Import, MemoryFolder, OpenMode, Read, Snapshot, TableId,
};
use bonsaidb_testkit::disk::{FaultyFolder, Random};
use bonsaidb_testkit::seeds::fault_points;

use crate::support::{ALL, Content, content, open_in, open_with, put, small, try_put, with_seeds};

const FILE: &str = "test/data.btree";

fn key(number: u32) -> Vec<u8> {
    format!("key {number:05}").into_bytes()
}

/// Returns a populated database and its contents.
fn original() -> (FaultyFolder, Content) {
    let folder = Arc::new(FaultyFolder::new(0));
    let (store, database) = open_in(&folder).unwrap();
    let table = database.table("things").unwrap();
    let mut random = Random::new(9);
    for batch in 0..3_u32 {
        database
            .transact(|plan| {
                for number in 0..100 {
                    let value = vec![random.number().to_le_bytes()[0]; random.below(200)];
                    plan.put(table, key(batch * 100 + number), value);
                }
                Ok::<_, Error>(())
            })
            .unwrap();
    }
    import(&database, table, 300..400).unwrap();
    let content = content(&database, table);
    store.close().unwrap();
    drop(database);
    (folder.fork(), content)
}

fn import(database: &Database, table: TableId, numbers: Range<u32>) -> Result<(), Error> {
    let mut rows = Import::default();
    for number in numbers {
        rows.put(
            table,
            |bytes| bytes.extend_from_slice(&key(number)),
            |bytes| bytes.extend_from_slice(&number.to_be_bytes().repeat(30)),
        );
    }
    database.import(&mut rows).map(drop)
}

/// Reads in all ways. Returns whether data is missing without an error.
fn lacks_rows(snapshot: &Snapshot, table: TableId, content: &Content) -> Result<bool, Error> {
    let mut lacks = false;
    for (key, expected) in content {
        match snapshot.get(table, key) {
            Ok(Some(value)) => assert_eq!(*value, **expected),
            Ok(None) => lacks = true,
            Err(_) => {}
        }
    }
    for direction in [Direction::Ascending, Direction::Descending] {
        let mut count = 0;
        let mut is_reported = false;
        for entry in snapshot.range(table, ALL, direction)?.take(1_000) {
            match entry {
                Ok((key, value)) => {
                    assert_eq!(content.get(&key).map(Vec::as_slice), Some(&*value));
                    count += 1;
                }
                Err(_) => is_reported = true,
            }
        }
        lacks |= !is_reported && count != content.len();
    }
    Ok(lacks)
}

/// Opens, reads and writes. Every value read must be correct, and an error must report all missing data.
fn exercise(folder: &FaultyFolder, content: &Content) -> Result<(), Error> {
    let (store, database) = open_in(&Arc::new(folder.clone()))?;
    let table = database.table("things")?;
    let snapshot = database.snapshot()?;
    assert!(!lacks_rows(&snapshot, table, content)?, "rows are missing");
    database.verify()?;
    database.transact(|plan| {
        for number in (0..400).step_by(11) {
            plan.put(table, key(number), content[&key(number)].clone());
        }
        Ok::<_, Error>(())
    })?;
    drop(snapshot);
    drop(import(&database, table, 500..600));
    drop(database.compact());
    store.close()
}

/// Uses a damaged file. An error must say that the file is damaged.
fn exercise_damaged(folder: &FaultyFolder, content: &Content) {
    let used = exercise(folder, content);
    assert!(used.as_ref().err().is_none_or(names_damage), "{used:?}");
}

fn names_damage(error: &Error) -> bool {
    match error {
        Error::Poisoned { cause, .. } | Error::CommitFailed { cause, .. } => names_damage(cause),
        Error::Corrupted { .. } | Error::DamagedPage { .. } => true,
        _ => false,
    }
}

/// Damages a file once for each seed. A store that refused every damaged file would fail here.
fn damage_with_seeds(count: u64, damage: impl Fn(&mut [u8], &mut Random)) {
    let (original, content) = original();
    exercise(&original.fork(), &content).expect("the file is whole");
    let (mut tried, mut usable) = (0, 0);
    with_seeds(count, |seed| {
        let mut bytes = original.content(FILE).unwrap();
        damage(&mut bytes, &mut Random::new(seed));
        let folder = original.fork();
        folder.set_content(FILE, bytes);
        tried += 1;
        usable += u64::from(open_in(&Arc::new(folder.fork())).is_ok());
        exercise_damaged(&folder, &content);
    });
    assert!(
        tried == 1 || usable * 4 >= tried,
        "{usable} of {tried} were usable"
    );
}

#[test]
fn flipped_bits_are_errors_or_harmless() {
    damage_with_seeds(15, |bytes, random| {
        // Most of the file is free; most bits to flip should be among those in use.
        let used: Vec<usize> = (0..bytes.len()).filter(|i| bytes[*i] != 0).collect();
        for _ in 0..=random.below(3) {
            let position = if random.chance(90) {
                used[random.below(used.len())]
            } else {
                random.below(bytes.len())
            };
            bytes[position] ^= 1 << random.below(8);
        }
    });
}

#[test]
fn pages_of_zeros_or_garbage_are_errors_or_harmless() {
    damage_with_seeds(20, |bytes, random| {
        for _ in 0..=random.below(3) {
            let page = random.below(bytes.len() / 4096) * 4096;
            let is_garbage = random.chance(50);
            for byte in &mut bytes[page..page + 4096] {
                *byte = if is_garbage {
                    random.number().to_le_bytes()[0]
                } else {
                    0
                };
            }
        }
    });
}

/// Regression: reads did not verify page checksums, so 16 corrupt bytes in a branch page silently hid half of the rows.
#[test]
fn damage_to_inner_pages_hides_no_rows() {
    let (original, content) = original();
    let bytes = original.content(FILE).unwrap();
    let mut random = Random::new(3);
    let pages = (4_096..bytes.len()).step_by(4_096);
    let inner: Vec<usize> = pages.filter(|page| bytes[*page] == 2).collect();
    assert!(!inner.is_empty());
    let offsets = inner.iter().flat_map(|page| (*page..page + 600).step_by(4));
    for place in fault_points(offsets, 3) {
        let mut damaged = bytes.clone();
        for byte in &mut damaged[place..place + 16] {
            *byte = random.number().to_le_bytes()[0];
        }
        let folder = original.fork();
        folder.set_content(FILE, damaged);
        let lacks_rows = open_in(&Arc::new(folder)).and_then(|(_store, database)| {
            let table = database.table("things")?;
            lacks_rows(&database.snapshot()?, table, &content)
        });
        assert!(!matches!(lacks_rows, Ok(true)), "at {place}");
    }
}

#[test]
fn truncated_empty_and_foreign_files_are_errors() {
    let (original, content) = original();
    let bytes = original.content(FILE).unwrap();
    let mut random = Random::new(5);
    let garbage: Vec<u8> = (0..100_000)
        .map(|_| random.number().to_le_bytes()[0])
        .collect();
    let foreign = [
        vec![],
        vec![0; 1],
        vec![0; 4096],
        vec![0; bytes.len()],
        b"not a database".to_vec(),
        garbage,
        bytes[..1].to_vec(),
        bytes[..300].to_vec(),
        bytes[..4096].to_vec(),
    ];
    for found in foreign {
        let folder = original.fork();
        folder.set_content(FILE, found.clone());
        let error = open_in(&Arc::new(folder.clone())).unwrap_err();
        assert!(
            matches!(error, Error::Corrupted { .. } | Error::Io { .. }),
            "{error:?}"
        );
        assert!(error.to_string().contains("data.btree"), "{error}");
        assert_eq!(folder.content(FILE).unwrap().len(), found.len());
    }
    for cut in (4_097..bytes.len()).step_by(bytes.len() / 60) {
        let folder = original.fork();
        folder.set_content(FILE, bytes[..cut].to_vec());
        exercise_damaged(&folder, &content);
    }
}

#[test]
fn a_page_with_a_damaged_value_answers_nothing() {
    let folder = Arc::new(FaultyFolder::new(0));
    let (store, database) = open_in(&folder).unwrap();
    let table = database.table("things").unwrap();
    // Long rows get leaves of their own, so the others share none with the system rows.
    put(&database, table, b"0", &vec![0; 20_000]);
    put(&database, table, b"z", &vec![0; 20_000]);
    put(&database, table, b"a", b"first value");
    put(&database, table, b"b", b"second value");
    put(&database, table, b"c", b"third value");
    store.close().unwrap();
    let mut bytes = folder.content(FILE).unwrap();
    let text = b"second value";
    let offsets: Vec<usize> = (0..bytes.len())
        .filter(|at| bytes[*at..].starts_with(text))
        .collect();
    assert!(!offsets.is_empty());
    for place in offsets {
        bytes[place] = b'S';
    }
    let folder = Arc::new(folder.fork());
    folder.set_content(FILE, bytes);
    let (_store, database) = open_in(&folder).unwrap();
    let snapshot = database.snapshot().unwrap();
    for key in [&b"a"[..], b"b", b"bb", b"c"] {
        assert!(names_damage(&snapshot.get(table, key).unwrap_err()));
    }
    let read = snapshot
        .range(table, ALL, Direction::Ascending)
        .and_then(|rows| rows.keys(2));
    assert!(names_damage(&read.unwrap_err()));
    assert_eq!(database.verify().unwrap().problems.len(), 1);
    assert!(names_damage(&database.compact().unwrap_err()));
    assert!(
        database
            .snapshot()
            .unwrap()
            .get(table, b"0")
            .unwrap()
            .is_some()
    );
}

#[test]
fn temporary_files_are_removed_after_a_crash() {
    use bonsaidb_store::Folder;
    let folder = Arc::new(MemoryFolder::new());
    let mut stores = Vec::new();
    // Once when the database is created, once when it is there already.
    for _ in 0..2 {
        stores.clear();
        for leftover in ["test/data.btree.new", "test/data.btree.compact"] {
            let file = folder.open(leftover, OpenMode::Create).unwrap();
            file.write(0, b"half").unwrap();
        }
        stores.push(open_in(&folder).unwrap());
        assert_eq!(folder.list("test").unwrap(), ["data.btree"]);
    }
    stores[0].1.compact().unwrap();
    assert_eq!(folder.list("test").unwrap(), ["data.btree"]);
}

/// Regression: the WAL kept all segments after the first one that the damaged database needed.
#[test]
fn a_database_that_cannot_checkpoint_does_not_make_the_wal_grow() {
    let folder = Arc::new(original().0);
    let mut bytes = folder.content(FILE).unwrap();
    let value = 350_u32.to_be_bytes().repeat(30);
    let at = bytes
        .windows(value.len())
        .position(|found| found == value)
        .unwrap();
    bytes[at] ^= 1;
    folder.set_content(FILE, bytes);
    let (store, damaged) = open_with(&folder, small().log_segment_bytes(20_000)).unwrap();
    let other = store.database("other").unwrap();
    let [table, others] = [&damaged, &other].map(|database| database.table("things").unwrap());
    put(&damaged, table, &key(350), b"new");
    assert!(names_damage(&damaged.compact().unwrap_err()));
    for _ in 0..100 {
        drop(try_put(&damaged, table, &key(1), b"new"));
        put(&other, others, b"key", &vec![1; 20_000]);
    }
    other.compact().unwrap();
    assert!(folder.files().len() < 20, "{:?}", folder.files());
    let (_store, damaged) = open_in(&Arc::new(folder.restart(0))).unwrap();
    assert_eq!(
        damaged
            .snapshot()
            .unwrap()
            .get(table, &key(350))
            .unwrap()
            .unwrap(),
        b"new"
    );
}
