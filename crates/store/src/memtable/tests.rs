//! Tests of the memtable: MVCC visibility, range scans, rollback and the Bloom filter.

use super::*;
use crate::rows::ALL_KEYS;

fn display_key(memtable: &Memtable, version: u64, direction: Direction) -> String {
    let rows = memtable.range(version, ALL_KEYS, direction);
    let rows = rows.map(|row| format!("{}{:?}", row.row_key()[4], row.value().map(|v| v[0])));
    rows.collect::<Vec<_>>().join(" ")
}

#[test]
fn each_version_reads_its_own_state() {
    let memtable = Memtable::new(1 << 20, &MemoryBudget::new(0));
    assert!(memtable.is_empty());
    add(&memtable, &[1], 1, Some(&[10]));
    add(&memtable, &[2], 1, Some(&[20]));
    add(&memtable, &[1], 3, None);
    add(&memtable, &[0], 4, Some(&[0]));
    add(&memtable, &[1], 5, Some(&[11]));
    let (up, down) = (Direction::Ascending, Direction::Descending);
    assert_eq!(display_key(&memtable, 0, up), "");
    assert_eq!(display_key(&memtable, 0, down), "");
    assert_eq!(display_key(&memtable, 2, up), "1Some(10) 2Some(20)");
    assert_eq!(display_key(&memtable, 2, down), "2Some(20) 1Some(10)");
    assert_eq!(display_key(&memtable, 3, up), "1None 2Some(20)");
    assert_eq!(
        display_key(&memtable, 5, up),
        "0Some(0) 1Some(11) 2Some(20)"
    );
    assert_eq!(
        display_key(&memtable, 5, down),
        "2Some(20) 1Some(11) 0Some(0)"
    );
    assert!(memtable.find(&row_key(&[1]), 0).is_none());
    assert_eq!(memtable.find(&row_key(&[1]), 4).unwrap().value(), None);
    assert_eq!(
        memtable.find(&row_key(&[1]), 9).unwrap().value(),
        Some(&[11][..])
    );
    assert!(memtable.find(&row_key(&[3]), 9).is_none());
}

#[test]
fn keys_sort_bytewise_with_any_prefix() {
    let mut keys = vec![
        vec![],
        vec![0],
        vec![0; 15],
        vec![0; 16],
        vec![0; 17],
        vec![255; 20],
    ];
    for length in [1, 15, 16, 17, 30, 38, 39, 40, 60] {
        for last in [0, 1, 255] {
            let mut key = vec![7; length];
            key.push(last);
            keys.push(key);
        }
    }
    for (a, b) in keys.iter().flat_map(|a| keys.iter().map(move |b| (a, b))) {
        assert_eq!(Key::new(a).cmp(&Key::new(b)), a.cmp(b), "{a:?} {b:?}");
    }
}

#[test]
fn a_rollback_keeps_other_versions() {
    let memtable = Memtable::new(1 << 20, &MemoryBudget::new(0));
    add(&memtable, &[1], 1, Some(&[10]));
    add(&memtable, &[1], 2, None);
    add(&memtable, &[2], 2, Some(&vec![20; 100_000]));
    memtable.undo(TABLE, &[1], 2);
    memtable.undo(TABLE, &[2], 2);
    memtable.undo(TABLE, &[3], 2);
    assert!(memtable.bytes() < 1_000);
    add(&memtable, &[2], 3, Some(&[21]));
    assert_eq!(
        display_key(&memtable, 3, Direction::Ascending),
        "1Some(10) 2Some(21)"
    );
    memtable.undo(TABLE, &[1], 1);
    memtable.undo(TABLE, &[2], 3);
    assert!(memtable.is_empty());
}

#[test]
fn scans_agree_with_a_model_whatever_the_number_of_versions() {
    let memtable = Memtable::new(1 << 20, &MemoryBudget::new(0));
    let mut model = std::collections::BTreeMap::new();
    for version in 1..=3_000_u64 {
        // Small keys get hundreds of versions, and large ones few.
        let mixed = (version.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 40).to_le_bytes();
        let (key, value) = (mixed[0] >> (mixed[1] % 8), mixed[2]);
        let value = (value % 4 > 0).then_some(value);
        add(
            &memtable,
            &[key],
            version,
            value.as_ref().map(std::slice::from_ref),
        );
        if version % 7 == 0 {
            memtable.undo(TABLE, &[key], version);
        } else {
            model.insert((key, version), value);
        }
    }
    for version in [1, 100, 1_500, 3_000] {
        let visible = model.iter().filter(|((_, of), _)| *of <= version);
        let expected = visible.map(|((key, _), value)| (*key, *value));
        let expected = Vec::from_iter(expected.collect::<std::collections::BTreeMap<_, _>>());
        let scan = |direction| {
            let rows = memtable.range(version, ALL_KEYS, direction);
            rows.map(|row| (row.row_key()[4], row.value().map(|value| value[0])))
        };
        assert!(scan(Direction::Ascending).eq(expected.iter().copied()));
        assert!(scan(Direction::Descending).eq(expected.iter().rev().copied()));
        for (key, value) in expected {
            let found = memtable.find(&row_key(&[key]), version).unwrap();
            assert_eq!(found.value().map(|value| value[0]), value);
        }
    }
}

#[test]
fn scans_agree_with_a_model_after_rollbacks_and_versions_out_of_order() {
    let memtable = Memtable::new(1 << 20, &MemoryBudget::new(0));
    let mut model = std::collections::BTreeSet::new();
    let mix = |step: u64| (step.pow(2).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32).to_le_bytes();
    for step in 0..4_000 {
        let [key, shift, version, ..] = mix(step);
        let (key, version) = (key >> (2 + shift % 6), version.max(1));
        if model.insert((key, version)) {
            add(&memtable, &[key], version.into(), Some(&[version]));
        }
        let removed = match step % 50 {
            0 => 0..=u8::MAX,
            1..10 => version..=version,
            _ => continue,
        };
        for version in removed.filter(|version| model.remove(&(key, *version))) {
            memtable.undo(TABLE, &[key], version.into());
        }
        let visible = model.iter().copied().filter(|(_, of)| *of <= shift);
        let expected = visible.collect::<std::collections::BTreeMap<_, _>>();
        let scan = |direction| {
            let rows = memtable.range(shift.into(), ALL_KEYS, direction);
            rows.map(|row| (row.row_key()[4], row.value().unwrap()[0]))
        };
        assert!(scan(Direction::Ascending).eq(expected.clone()));
        assert!(scan(Direction::Descending).eq(expected.into_iter().rev()));
    }
}

#[test]
fn a_version_chain_ends_with_its_leaf() {
    let memtable = Memtable::new(1 << 20, &MemoryBudget::new(0));
    add(&memtable, &[0], 1, None);
    (1..=100_u8).for_each(|version| add(&memtable, &[1], version.into(), Some(&[version])));
    for version in (1..=100).rev() {
        let scan = |direction| display_key(&memtable, 100, direction);
        assert_eq!(
            scan(Direction::Ascending),
            format!("0None 1Some({version})")
        );
        assert_eq!(
            scan(Direction::Descending),
            format!("1Some({version}) 0None")
        );
        memtable.undo(TABLE, &[1], version);
    }
}

#[test]
fn a_bloom_filter_built_during_inserts_contains_every_row() {
    let memtable = Memtable::new(1 << 20, &MemoryBudget::new(0));
    let keys = |thread: u32| (0..2_000_u32).map(move |n| (thread * 2_000 + n).to_be_bytes());
    std::thread::scope(|scope| {
        for thread in 0..4 {
            let memtable = &memtable;
            scope.spawn(move || {
                for key in keys(thread) {
                    add(memtable, &key, 1, None);
                }
            });
        }
    });
    assert!(memtable.filter.get().is_some());
    for key in (0..4).flat_map(keys) {
        assert!(memtable.find(&row_key(&key), 1).is_some());
    }
}

#[test]
fn bounds_hold_in_both_directions() {
    let memtable = Memtable::new(1 << 20, &MemoryBudget::new(0));
    for key in 0..5 {
        for version in 1..4 {
            add(&memtable, &[key], version, Some(&[key]));
        }
    }
    let keys = |start: Bound<u8>, end: Bound<u8>, direction| -> Vec<u8> {
        let (start, end) = (
            start.map(|key| row_key(&[key])),
            end.map(|key| row_key(&[key])),
        );
        let range = (
            start.as_ref().map(Vec::as_slice),
            end.as_ref().map(Vec::as_slice),
        );
        let rows = memtable.range(2, range, direction);
        rows.map(|row| row.row_key()[4]).collect()
    };
    let (inside, outside) = (Bound::Included, Bound::Excluded);
    for (start, end, expected) in [
        (inside(1), inside(3), vec![1, 2, 3]),
        (outside(1), outside(3), vec![2]),
        (inside(3), Bound::Unbounded, vec![3, 4]),
        (Bound::Unbounded, outside(1), vec![0]),
    ] {
        assert_eq!(keys(start, end, Direction::Ascending), expected);
        let mut back = keys(start, end, Direction::Descending);
        back.reverse();
        assert_eq!(back, expected);
    }
}

const TABLE: TableId = TableId::FIRST;

fn row_key(key: &[u8]) -> Vec<u8> {
    with_row_key(TABLE, key, <[u8]>::to_vec)
}

fn add(memtable: &Memtable, key: &[u8], version: u64, value: Option<&[u8]>) {
    let mut writes = Writes::default();
    writes.set(
        TABLE,
        key,
        value.map_or(Effect::Delete, |value| Effect::Put(value.to_vec().into())),
    );
    memtable.add(&writes, version);
}

#[test]
fn versions_may_be_added_out_of_order() {
    let memtable = Memtable::new(1 << 20, &MemoryBudget::new(0));
    for version in [2, 4, 1, 3] {
        add(&memtable, &[1], version.into(), Some(&[version]));
    }
    memtable.undo(TABLE, &[1], 3);
    let found = (1..=4).map(|version| {
        memtable
            .find(&row_key(&[1]), version)
            .unwrap()
            .value()
            .unwrap()[0]
    });
    assert!(found.eq([1, 2, 2, 4]));
}

/// Regression: each read of a queue's head skipped up to 8,192 tombstones.
#[test]
fn often_skipped_tombstones_trigger_a_checkpoint() {
    let memtable = Memtable::new(1 << 20, &MemoryBudget::new(0));
    (0..1_000_u32).for_each(|key| add(&memtable, &key.to_be_bytes(), 1, None));
    let is_large_after_reading = |_: &u32| {
        assert_eq!(
            memtable.range(1, ALL_KEYS, Direction::Ascending).count(),
            1_000
        );
        memtable.needs_checkpoint(1 << 20)
    };
    assert!(matches!((0..200).find(is_large_after_reading), Some(10..)));
}
