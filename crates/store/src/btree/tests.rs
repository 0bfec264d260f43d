//! Model-based tests of the B+ tree: random batches of edits and range deletions, with rows of all sizes, while older
//! snapshots stay open.

use std::collections::BTreeMap;
use std::ops::Bound;

use bonsaidb_testkit::seeds::effort;
use proptest::prelude::*;

use super::page::BLOCK_BYTES;
use super::*;
use crate::fs::{Folder, MemoryFolder, OpenMode};
use crate::rows::{ALL_KEYS, Direction, KeyRange, is_empty_range};

type Model = BTreeMap<Vec<u8>, Vec<u8>>;
type Edits = BTreeMap<Vec<u8>, Option<Vec<u8>>>;

const ALL: KeyRange<'_> = ALL_KEYS;
const PLAIN: u32 = 16;
const PACKED: u32 = 17;

fn file() -> Arc<dyn Backing> {
    MemoryFolder::new().open("f", OpenMode::Create).unwrap()
}

/// The budget allows pinned branches but no cache, which exposes a page that is reused too early.
fn open(file: &Arc<dyn Backing>) -> BTreeFile {
    BTreeFile::open(
        FileInfo::new("d".to_owned(), "f".into()),
        Arc::clone(file),
        &MemoryBudget::new(32 << 10),
        false,
    )
    .unwrap()
}

/// Returns a key. Those of later tables are long, which makes the trees tall.
fn key(table: u32, number: u32) -> Vec<u8> {
    let padding = [0, 0, 300, 5_000][(table - PLAIN) as usize];
    [
        &table.to_be_bytes()[..],
        &vec![7; padding],
        &(number / 2).to_be_bytes(),
        &[0][..number as usize % 2],
    ]
    .concat()
}

fn commit(btree: &BTreeFile, cleared: &[KeySpan], edits: &Edits) -> Arc<Tree> {
    let edits_count = edits.len();
    let edits = &mut edits
        .iter()
        .map(|(key, value)| Edit::Write(key.clone(), value.as_deref()));
    let packed = &PackedTables([PACKED, PACKED + 1].map(TableId::new).into());
    let batch = Batch {
        cleared,
        bridged_max: edits_count % 5,
        ..Batch::new(edits, packed)
    };
    let tree = btree.commit_all(batch).unwrap();
    btree.check_free_list().unwrap();
    tree
}

fn check(tree: &Tree, model: &Model, range: KeyRange<'_>) {
    let mut expected = model.range::<[u8], _>(range).collect::<Vec<_>>();
    for direction in [Direction::Ascending, Direction::Descending] {
        let mut cursor = Cursor::new(tree, range, direction);
        for (key, value) in &expected {
            assert!(cursor.advance().unwrap() && cursor.key() == *key && cursor.value() == *value);
        }
        assert!(!cursor.advance().unwrap());
        expected.reverse();
    }
}

/// Checks that both fences of each leaf are in one table.
fn check_sections(tree: &Tree) {
    tree.visit_bottom_up(&mut |at, fences, _| {
        let is_branch = tree.file.page(at, crate::memory::Reuse::Never).unwrap()[0] == page::BRANCH;
        assert!(is_branch || fences.0.unwrap()[..4] == fences.1.unwrap()[..4]);
        false
    })
    .unwrap();
}

/// Edits of evenly spaced rows: removals, or values up to a given length.
fn run() -> impl Strategy<Value = (u32, u32, u32, u32, Option<u32>)> {
    let length = prop::option::weighted(
        0.7,
        prop::sample::select(&[1_u32, 8, 40, 400, 3_000, 40_000][..]),
    );
    (
        PLAIN..PLAIN + 4,
        0..3_000_u32,
        prop_oneof![1..4_u32, 1..3_000_u32],
        prop_oneof![Just(1), 1..200_u32],
        length,
    )
}

fn bound() -> impl Strategy<Value = Bound<(u32, u32)>> {
    let span = || (PLAIN..PLAIN + 4, 0..4_000_u32);
    prop_oneof![
        1 => Just(Bound::Unbounded),
        4 => span().prop_map(Bound::Included),
        4 => span().prop_map(Bound::Excluded)
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(effort(40, 3_000)))]

    #[test]
    fn trees_match_the_model(
        batches in prop::collection::vec(
            (prop::collection::vec(run(), 0..5), [bound(), bound()], 0..8_u8),
            1..14,
        ),
    ) {
        let (file, mut model, mut held) = (file(), Model::new(), Vec::new());
        let mut btree = open(&file);
        for (runs, bounds, choice) in batches {
            let bounds = bounds.map(|bound| bound.map(|(table, number)| key(table, number)));
            let range = Some(
                KeyRange::from(bounds.each_ref().map(|bound| bound.as_ref().map(Vec::as_slice)))
            ).filter(|range| !is_empty_range(*range));
            let cleared = range.filter(|_| choice < 2);
            model.retain(
                |key, _| cleared.is_none_or(
                    |range| !std::ops::RangeBounds::<[u8]>::contains(&range, &key[..])
                )
            );
            let mut edits = Edits::new();
            for (table, first, count, step, length) in runs {
                let count_max = 400_000 / (key(table, 0).len() + length.unwrap_or(0) as usize);
                for number in (0..count).take(count_max).map(|index| first + index * step) {
                    let seed = (number ^ count).wrapping_mul(0x9e37_79b9);
                    let value = length.map(
                        |length| (0..(seed >> 8) % length)
                            .map(|at| (seed >> (at % 29) & 1) as u8)
                            .collect()
                    );
                    edits.insert(key(table, number), value);
                }
            }
            let tree = commit(&btree, cleared.map(KeySpan::new).as_slice(), &edits);
            for (key, value) in edits {
                assert!(tree.get(&key).unwrap() == value);
                match value {
                    Some(value) => model.insert(key, value),
                    None => model.remove(&key),
                };
            }
            check_sections(&tree);
            assert!(
                model
                    .iter()
                    .step_by(7)
                    .all(|(key, value)| tree.get(key).unwrap().as_ref() == Some(value))
            );
            check(&tree, &model, range.unwrap_or(ALL));
            held.push((tree, model.clone()));
            for (tree, model) in &held {
                check(tree, model, ALL);
            }
            match choice {
                2 | 3 => {}
                4 => drop(held.remove(0)),
                5 => {
                    held.clear();
                    btree.close(false, true).unwrap();
                    btree = open(&file);
                }
                _ => drop(held.pop()),
            }
        }
    }

    #[test]
    fn any_bytes_can_be_read_as_a_page(
        kind in 1..6_u8,
        rest in prop::collection::vec(prop_oneof![Just(0), 0..40_u8, any::<u8>()], 0..200),
    ) {
        let page = [&[kind][..], &rest, &[0; BLOCK_BYTES]].concat();
        let (branch, packed) = (page::Branch::new(&page), packed::PackedLeaf::new(&page));
        let _ = (
            page::used_bytes(&page),
            leaf::Leaf::new(&page).rows().count(),
            branch.child(branch.separators),
            branch.separator(0),
        );
        packed.decode(
            packed.find_group(b"key")..packed.groups(),
            &mut row_buffer::RowBuffer::default(),
        );
        assert!(!packed.is_intact() && FreeList::decode(&page).is_none());
    }
}

#[test]
fn rows_that_are_appended_one_commit_at_a_time_fill_their_pages() {
    let file = file();
    let btree = open(&file);
    for number in 0..1_000 {
        commit(
            &btree,
            &[],
            &[
                (key(PLAIN, 2 * number), Some(vec![1; 180])),
                (key(PACKED, 0), Some(Vec::new())),
            ]
            .into(),
        );
    }
    let length = file.length().unwrap();
    assert!((180_000..240_000).contains(&length), "{length}");
}

#[test]
fn packed_rows_store_only_differences() {
    let btree = open(&file());
    commit(
        &btree,
        &[],
        &(0..100_000)
            .map(|number| (key(PACKED, 2 * number), Some(vec![1; 20])))
            .collect(),
    );
    assert!(btree.used_bytes().unwrap() < 350_000);
}

#[test]
fn leaves_are_merged_when_rows_are_removed() {
    let btree = open(&file());
    let keys = (0..4_000)
        .map(|number| key(PLAIN, number))
        .collect::<Vec<_>>();
    commit(
        &btree,
        &[],
        &keys
            .iter()
            .map(|key| (key.clone(), Some(vec![1; 180])))
            .collect(),
    );
    let full = btree.used_bytes().unwrap();
    for leaf in keys.chunks(20).rev() {
        commit(
            &btree,
            &[],
            &leaf[1..].iter().map(|key| (key.clone(), None)).collect(),
        );
    }
    assert!(btree.used_bytes().unwrap() < full / 4);
}

/// Splitting each full leaf in halves would leave them two thirds full.
#[test]
fn random_inserts_fill_four_fifths_of_the_leaves() {
    let btree = open(&file());
    for batch in 0..200_u32 {
        let numbers = (0..50).map(|number| (50 * batch + number).wrapping_mul(0x9e37_79b9) & !1);
        let rows = numbers.map(|number| (key(PLAIN, number), Some(vec![1; 88])));
        commit(&btree, &[], &rows.collect());
    }
    let used = btree.used_bytes().unwrap();
    assert!(used < 10_000 * 100 * 5 / 4, "{used}");
}

#[test]
fn a_step_copies_short_gaps_between_its_leaves() {
    let btree = open(&file());
    let rows = (0..40).map(|leaf| (key(PLAIN, 2 * leaf), Some(vec![1; 4_000])));
    let leaves = |tree: Arc<Tree>| {
        let mut leaves = Vec::new();
        let mut add = |at: page::PageRef, _: page::Fences<'_>, _| {
            leaves.push(at.block);
            false
        };
        tree.visit_bottom_up(&mut add).unwrap();
        leaves[..40].to_vec()
    };
    let before = leaves(commit(&btree, &[], &rows.collect()));
    let rows =
        [3, 5, 10, 16, 30].map(|leaf| MemtableRow::copy(&key(PLAIN, 2 * leaf), Some(&[2; 4_000])));
    let (system, packed) = (&Writes::default(), &PackedTables::default());
    let after = leaves(
        btree
            .write_step(system, rows.into_iter(), u64::MAX, packed)
            .unwrap(),
    );
    let copied = (0..40).filter(|leaf| before[*leaf] != after[*leaf]);
    assert_eq!(
        copied.collect::<Vec<_>>(),
        [3, 4, 5, 6, 7, 8, 9, 10, 16, 30]
    );
}
