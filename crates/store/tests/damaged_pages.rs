//! Tests of scans past a damaged page. In an encrypted database such a page is never used in part.

use std::collections::BTreeSet;
use std::ops::{Bound, ControlFlow};
use std::sync::Arc;

use bonsaidb_store::{Database, Direction, Error, KeyGap, Read, Snapshot, Store, TableId};
use bonsaidb_testkit::disk::FaultyFolder;
use bonsaidb_testkit::seeds::{effort, fault_points};

use crate::support::{ALL, Content, KeyRange, content, open_with, put, small, with_keys};

const FILE: &str = "test/data.btree";
const PAGE_BYTES: usize = 4_096;
const COUNT: u32 = 1_400;

fn key(number: u32) -> Vec<u8> {
    number.to_be_bytes().to_vec()
}

fn open(folder: &FaultyFolder) -> Result<(Store, Database), Error> {
    open_with(&Arc::new(folder.clone()), with_keys(small(), true))
}

/// Returns an encrypted database with a three-level tree, and its contents.
fn original() -> (FaultyFolder, Content) {
    let folder = FaultyFolder::new(0);
    let (store, database) = open(&folder).unwrap();
    let table = database.table("things").unwrap();
    let written = database.transact(|plan| {
        for number in 0..COUNT {
            plan.put(table, key(number), number.to_be_bytes().repeat(100));
        }
        Ok::<_, Error>(())
    });
    written.unwrap();
    let content = content(&database, table);
    store.close().unwrap();
    (folder.fork(), content)
}

/// The same files with damaged pages.
fn damaged(folder: &FaultyFolder, pages: &[usize]) -> FaultyFolder {
    let mut bytes = folder.content(FILE).unwrap();
    for page in pages {
        bytes[page * PAGE_BYTES + 40] ^= 1;
    }
    let folder = folder.fork();
    folder.set_content(FILE, bytes);
    folder
}

/// The result of scanning a range.
#[derive(Debug, Default)]
struct ScanResult {
    keys: BTreeSet<Vec<u8>>,
    /// The key under which each damaged page is reported, and its neighbouring keys.
    gaps: Vec<(Vec<u8>, KeyGap)>,
}

impl ScanResult {
    fn read(
        snapshot: &Snapshot,
        table: TableId,
        range: KeyRange<'_>,
        direction: Direction,
        content: &Content,
    ) -> Result<Self, Error> {
        let mut found = Self::default();
        let mut rows = snapshot.range_past_damage(table, range, direction)?;
        rows.visit_all(|key, value| {
            match value {
                Ok(value) => {
                    assert_eq!(content[key], value);
                    assert!(found.keys.insert(key.to_vec()), "{key:?} came twice");
                }
                Err(Error::DamagedPage { keys, .. }) => found.gaps.push((key.to_vec(), keys)),
                Err(error) => return Err(error),
            }
            Ok(ControlFlow::Continue(()))
        })?;
        Ok(found)
    }

    /// Asserts that all missing rows are in reported gaps, and returns their number.
    fn missing(&self, content: &Content) -> usize {
        let missing = content.keys().filter(|key| !self.keys.contains(*key));
        let missing = missing.collect::<Vec<_>>();
        for key in &missing {
            let is_reported = self.gaps.iter().any(|(_, beside)| {
                beside.after.as_ref().is_none_or(|after| after < *key)
                    && beside.before.as_ref().is_none_or(|before| *key < before)
            });
            assert!(
                is_reported,
                "{key:?} is missing, and {:?} are reported",
                self.gaps
            );
        }
        missing.len()
    }
}

/// Damages each leaf and each branch in turn.
#[test]
fn a_damaged_page_loses_only_its_own_rows() {
    let (original, content) = original();
    let pages = original.content(FILE).unwrap().len() / PAGE_BYTES;
    let (mut missing, mut leaves) = (0, 0);
    for page in fault_points(17..pages, 5) {
        let folder = damaged(&original, &[page]);
        // The database does not open without its catalog pages.
        let Ok((_store, database)) = open(&folder) else {
            continue;
        };
        let Ok(table) = database.table("things") else {
            continue;
        };
        let snapshot = database.snapshot().unwrap();
        let read =
            |range, direction| ScanResult::read(&snapshot, table, range, direction, &content);
        let found = read(ALL, Direction::Ascending).unwrap();
        let lost = found.missing(&content);
        missing += lost;
        assert_eq!(lost == 0, found.gaps.is_empty());
        let backwards = read(ALL, Direction::Descending).unwrap();
        assert_eq!(backwards.keys, found.keys, "page {page}");
        assert_eq!(backwards.gaps.len(), found.gaps.len());

        let Some((place, beside)) = found.gaps.first() else {
            continue;
        };
        leaves += usize::from(lost < 20);
        // A scan that resumes after the reported key does not fail there again.
        let behind = read(
            (Bound::Excluded(place), Bound::Unbounded),
            Direction::Ascending,
        );
        let behind = behind.unwrap();
        assert!(behind.gaps.is_empty(), "page {page}: {behind:?}");
        let is_behind = |key: &&Vec<u8>| beside.before.as_ref().is_some_and(|first| *key >= first);
        assert!(behind.keys.iter().eq(found.keys.iter().filter(is_behind)));
        let place = &backwards.gaps[0].0;
        let before = read(
            (Bound::Unbounded, Bound::Excluded(place)),
            Direction::Descending,
        );
        let before = before.unwrap();
        assert!(before.gaps.is_empty(), "page {page}: {before:?}");
        assert_eq!(before.keys.len() + behind.keys.len(), found.keys.len());

        let verification = database.verify().unwrap();
        let reported = verification.problems.iter().map(|problem| &problem.between);
        let reported = reported.collect::<Vec<_>>();
        assert!(
            reported.contains(&&Some(beside.clone())),
            "{verification:?}"
        );
    }
    assert!(leaves > effort(20, 100), "{leaves} pages with rows");
    // Once for each level.
    assert!(missing <= 3 * content.len(), "{missing} rows are missing");
}

#[test]
fn several_damaged_pages_are_all_named_by_verify() {
    let (original, content) = original();
    let pages = original.content(FILE).unwrap().len() / PAGE_BYTES;
    let is_leaf = |page: &usize| {
        let (_store, database) = open(&damaged(&original, &[*page])).ok()?;
        let table = database.table("things").ok()?;
        let snapshot = database.snapshot().ok()?;
        let found = ScanResult::read(&snapshot, table, ALL, Direction::Ascending, &content).ok()?;
        (1..20).contains(&found.missing(&content)).then_some(())
    };
    let pages = (20..pages)
        .step_by(20)
        .filter(|page| is_leaf(page).is_some());
    let mut pages = pages.take(3).collect::<Vec<_>>();
    // Include two adjacent pages.
    pages.push(pages[0] + 1);
    let (_store, database) = open(&damaged(&original, &pages)).unwrap();
    let problems = database.verify().unwrap().problems;
    assert_eq!(problems.len(), 4, "{problems:?}");
    for problem in &problems {
        assert_eq!(problem.table.as_deref(), Some("things"));
    }
    let snapshot = database.snapshot().unwrap();
    let table = database.table("things").unwrap();
    let found = ScanResult::read(&snapshot, table, ALL, Direction::Ascending, &content).unwrap();
    assert_eq!(found.gaps.len(), 4);
    assert!(found.missing(&content) < 80);
    // An ordinary scan ends there, and a lookup in the page fails.
    let rows = snapshot.range(table, ALL, Direction::Ascending).unwrap();
    assert!(rows.last().unwrap().is_err());
    let lost = content.keys().find(|key| !found.keys.contains(*key));
    assert!(snapshot.get(table, lost.unwrap()).is_err());
}

/// An old snapshot keeps its pages while the file is written.
#[test]
fn old_snapshots_locate_damaged_pages_during_writes() {
    let (original, content) = original();
    let pages = original.content(FILE).unwrap().len() / PAGE_BYTES;
    let mut checked = 0;
    for page in fault_points((17..pages).step_by(19), 3) {
        let folder = damaged(&original, &[page]);
        let options = with_keys(small(), true).memtable_bytes_max(2_000);
        let Ok((_store, database)) = open_with(&Arc::new(folder), options) else {
            continue;
        };
        let Ok(table) = database.table("things") else {
            continue;
        };
        let snapshot = database.snapshot().unwrap();
        let other = database.table("others").unwrap();
        for number in 0..200 {
            put(&database, other, &key(number), &[7; 500]);
        }
        let found =
            ScanResult::read(&snapshot, table, ALL, Direction::Ascending, &content).unwrap();
        let now = database.snapshot().unwrap();
        let found_now = ScanResult::read(&now, table, ALL, Direction::Ascending, &content).unwrap();
        assert_eq!(found.missing(&content), found_now.missing(&content));
        assert_eq!(found.keys, found_now.keys);
        checked += usize::from(!found.gaps.is_empty());
    }
    assert!(checked > effort(1, 3), "{checked} pages were in use");
}

/// Writes after the damage are in the memtable, and stay readable.
#[test]
fn memtable_rows_are_readable_over_a_damaged_page() {
    let (original, mut content) = original();
    let pages = original.content(FILE).unwrap().len() / PAGE_BYTES;
    for page in (17..pages).step_by(41) {
        let Ok((_store, database)) = open(&damaged(&original, &[page])) else {
            continue;
        };
        let Ok(table) = database.table("things") else {
            continue;
        };
        let snapshot = database.snapshot().unwrap();
        let found =
            ScanResult::read(&snapshot, table, ALL, Direction::Ascending, &content).unwrap();
        let lost = content.keys().filter(|key| !found.keys.contains(*key));
        let lost = lost.cloned().collect::<Vec<_>>();
        if lost.len() > 20 {
            continue;
        }
        for key in &lost {
            put(&database, table, key, b"again");
            content.insert(key.clone(), b"again".to_vec());
        }
        let snapshot = database.snapshot().unwrap();
        for direction in [Direction::Ascending, Direction::Descending] {
            let found = ScanResult::read(&snapshot, table, ALL, direction, &content).unwrap();
            assert_eq!(found.keys.len(), content.len());
            assert_eq!(found.gaps.is_empty(), lost.is_empty());
        }
        for key in &lost {
            let number = u32::from_be_bytes(key[..].try_into().unwrap());
            content.insert(key.clone(), number.to_be_bytes().repeat(100));
        }
    }
}
