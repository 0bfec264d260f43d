//! Randomized tests of the reduce tree (a view's stored partial aggregates): after each batch of changes it equals a
//! fresh build, keeps all invariants, and agrees with a plain recomputation.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

use bonsaidb_core::connection::{Bound, Range, SerializedQueryKey};
use bonsaidb_store::{Direction, Plan, Read, TableId};
use bonsaidb_testkit::disk::Random;
use bonsaidb_testkit::seeds::{fault_points, with_seeds};

use super::functions::{Function, Reducing, concatenation, count, extremes, sum};
use super::model::{Model, change, compare, memory, reducer, shape, some_key, tables};
use crate::Error;
use crate::views::entry::Layout;
use crate::views::index::Tables;
use crate::views::reduce_tree::apply::TreeUpdate;
use crate::views::reduce_tree::build::TreeBuilder;
use crate::views::reduce_tree::check::{Violation, check};
use crate::views::reduce_tree::hash::Shape;
use crate::views::reduce_tree::read::Reader;
use crate::views::reduce_tree::record::{Meta, Phase, Record};
use crate::views::reduce_tree::rows::Rows;

const FUNCTIONS: [Function; 5] = [concatenation, sum, count, extremes, concatenation];

/// A test tree within one uncommitted plan.
struct Bench<'v> {
    view: &'v Reducing,
    layout: Layout,
    tables: Tables,
    shape: Shape,
    root: Option<Record>,
}

impl Bench<'_> {
    fn apply(&mut self, plan: &mut Plan<'_>, dirty: &[Vec<u8>]) {
        let mut apply = TreeUpdate {
            plan,
            tables: self.tables,
            layout: self.layout,
            shape: &self.shape,
            reducer: reducer(self.view),
        };
        let dirty = dirty.iter().map(Vec::as_slice).collect::<Vec<_>>();
        self.root = apply.apply(self.root.clone(), &dirty).unwrap();
    }

    fn rows<'r>(&self, plan: &'r Plan<'_>) -> Rows<'r> {
        Rows {
            reader: plan,
            tables: self.tables,
            layout: self.layout,
        }
    }

    fn meta(&self) -> Meta {
        Meta {
            phase: Phase::Complete,
            shape: self.shape.clone(),
            applied: 0,
            root: self.root.clone(),
        }
    }

    fn violation(&self, plan: &Plan<'_>) -> Option<Violation> {
        let reducer = Some(reducer(self.view));
        check(&self.rows(plan), &self.meta(), reducer).unwrap()
    }

    /// Builds the same tree afresh in another table.
    fn fresh(&self, plan: &mut Plan<'_>, reduce_tree: TableId) -> Option<Record> {
        for (row, _) in all(plan, reduce_tree) {
            plan.delete(reduce_tree, row);
        }
        let mut rows = Vec::new();
        let mut build = TreeBuilder {
            shape: &self.shape,
            reducer: reducer(self.view),
            sink: &mut |row| {
                rows.push(row);
                Ok(())
            },
        };
        let root = build.run(&self.rows(plan)).unwrap();
        for (row, record) in rows {
            let before = plan.get(reduce_tree, &row).unwrap();
            assert!(before.is_none(), "a row was built twice");
            plan.put(reduce_tree, row, record.encode());
        }
        root
    }
}

fn all(plan: &Plan<'_>, table: TableId) -> super::model::Rows {
    let all = (std::ops::Bound::Unbounded, std::ops::Bound::Unbounded);
    plan.range(table, all, Direction::Ascending)
        .unwrap()
        .map(Result::unwrap)
        .collect()
}

fn key(random: &mut Random, keys: usize) -> Vec<u8> {
    let number = random.below(keys);
    let mut key = u32::try_from(number).unwrap().to_be_bytes().to_vec();
    if number.is_multiple_of(3) {
        key.push(0);
    }
    if number.is_multiple_of(7) {
        key.extend([0, 1]);
    }
    if number.is_multiple_of(11) {
        key.clear();
    }
    key
}

/// Changes entries at random. Returns the keys of those that were touched.
fn batch(
    plan: &mut Plan<'_>,
    bench: &Bench<'_>,
    model: &mut Model,
    random: &mut Random,
    (keys, documents, changes): (usize, usize, usize),
) -> Vec<Vec<u8>> {
    let place = (bench.tables, bench.layout);
    let mut dirty = BTreeSet::new();
    let style = random.below(12);
    if style >= 10 && bench.layout == Layout::NonUnique {
        // Replace the documents of the keys, and keep their number.
        let only = some_key(model, random);
        let removed = model.keys().filter(|(key, _)| style == 10 || *key == only);
        for (key, id) in removed.cloned().collect::<Vec<_>>() {
            dirty.insert(change(plan, place, model, (&key, &id), None));
            let id = id.iter().map(|byte| byte ^ 0x80).collect::<Vec<_>>();
            let value = Some(random.number().to_le_bytes().to_vec());
            dirty.insert(change(plan, place, model, (&key, &id), value));
        }
    } else if style < 2 {
        // Delete all entries, or all of one key.
        let only = some_key(model, random);
        let removed = model.keys().filter(|(key, _)| style == 0 || *key == only);
        for (key, id) in removed.cloned().collect::<Vec<_>>() {
            dirty.insert(change(plan, place, model, (&key, &id), None));
        }
    } else {
        let deletes = if style < 5 { 70 } else { 30 };
        for _ in 0..=random.below(changes) {
            let key = key(random, keys);
            if random.chance(deletes) {
                let next = model.range((key, Vec::new())..).next();
                if let Some(((key, id), _)) = next.map(|(place, value)| (place.clone(), value)) {
                    dirty.insert(change(plan, place, model, (&key, &id), None));
                }
                continue;
            }
            let mut id = (random.below(documents) as u64).to_be_bytes()[6..].to_vec();
            if bench.layout == Layout::Unique {
                id = b"any".to_vec();
            } else if id == [0, 0] {
                id.clear();
            }
            let value = i64::try_from(random.below(2_000)).unwrap() - 1_000;
            let value = Some(value.to_le_bytes().to_vec());
            dirty.insert(change(plan, place, model, (&key, &id), value));
        }
    }
    if random.chance(20)
        && let Some((entry, _)) = all(plan, bench.tables.entries).into_iter().next()
    {
        dirty.insert(entry); // Dirty, but unchanged.
    }
    dirty.into_iter().collect()
}

/// Splits the dirty keys into several sorted batches, after all entries have changed.
fn dealt(dirty: Vec<Vec<u8>>, random: &mut Random) -> Vec<Vec<Vec<u8>>> {
    if random.chance(50) {
        return vec![dirty];
    }
    let mut parts = vec![Vec::new(); 1 + random.below(4)];
    for entry in dirty {
        let part = random.below(parts.len());
        parts[part].push(entry);
    }
    parts
}

fn history(seed: u64, plan: &mut Plan<'_>, tables: Tables, other: TableId) {
    let mut random = Random::new(seed);
    let view = Reducing::new(FUNCTIONS[random.below(FUNCTIONS.len())]);
    let layout = if random.chance(20) {
        Layout::Unique
    } else {
        Layout::NonUnique
    };
    let mut bench = Bench {
        view: &view,
        layout,
        tables,
        shape: shape(&mut random),
        root: None,
    };
    let mut model = Model::new();
    let keys = [1, 2, 5, 30, 400, 100_000][random.below(6)];
    let documents = [1, 3, 40, 3_000][random.below(4)];
    let changes = [1, 4, 40, 200][random.below(4)];
    for round in 0..8 {
        let context = format!("seed {seed}, round {round}");
        let changes = if round == 0 { changes * 4 } else { changes };
        let scale = (keys, documents, changes);
        let dirty = batch(plan, &bench, &mut model, &mut random, scale);
        for part in dealt(dirty, &mut random) {
            bench.apply(plan, &part);
        }
        let fresh = bench.fresh(plan, other);
        assert_eq!(bench.root, fresh, "S8, {context}");
        let reduce_tree = all(plan, tables.reduce_tree);
        assert_eq!(reduce_tree, all(plan, other), "S9, {context}");
        assert_eq!(bench.violation(plan), None, "{context}");
        let reader = Reader {
            mask: None,
            rows: bench.rows(plan),
            meta: Some(bench.meta()),
            reducer: reducer(&view),
        };
        compare(&reader, &model, &view, &mut random, &context);
    }
}

/// Runs `test` in a plan that is aborted.
fn on_a_plan(test: impl Fn(&mut Plan<'_>, Tables, TableId)) {
    let database = memory();
    let ours = tables(&database, "ours", false);
    let other = tables(&database, "other", false).reduce_tree;
    let result = database.derive(|plan| {
        test(plan, ours, other);
        Err::<(), _>(Error::InternalCommunication)
    });
    assert!(matches!(result, Err(Error::InternalCommunication)));
}

#[test]
fn any_history_leaves_the_reduce_tree_that_a_fresh_build_makes() {
    with_seeds(20, |seed| {
        on_a_plan(|plan, tables, other| history(seed, plan, tables, other));
    });
}

/// Regression: with deletions in the first nodes still unapplied, the reduce function got unsorted keys.
#[test]
fn keys_are_in_order_while_deleted_first_entries_are_not_applied_yet() {
    on_a_plan(|plan, tables, other| history(30_276, plan, tables, other));
}

/// Keys at the threshold split and join segments again and again.
#[test]
fn keys_become_heavy_and_light_again() {
    on_a_plan(|plan, tables, other| {
        let mut random = Random::new(1);
        let view = Reducing::new(concatenation);
        let mut bench = Bench {
            view: &view,
            layout: Layout::NonUnique,
            tables,
            shape: Shape {
                heavy_min: 16,
                ..shape(&mut random)
            },
            root: None,
        };
        let mut model = Model::new();
        for round in 0..60_u8 {
            let mut dirty = Vec::new();
            for key in 0..8_u8 {
                // 14 to 17 documents.
                let wanted = 14 + usize::from(round.wrapping_mul(key + 1) % 4);
                for id in 0..20_u8 {
                    let place = (&[key][..], &[id][..]);
                    let exists = model.contains_key(&(vec![key], vec![id]));
                    let value = (usize::from(id) < wanted).then(|| vec![b'v'; 8]);
                    if exists != value.is_some() {
                        let at = (tables, Layout::NonUnique);
                        dirty.push(change(plan, at, &mut model, place, value));
                    }
                }
            }
            bench.apply(plan, &dirty);
            let fresh = bench.fresh(plan, other);
            assert_eq!(bench.root, fresh);
            assert_eq!(
                all(plan, tables.reduce_tree),
                all(plan, other),
                "round {round}"
            );
        }
    });
}

/// A heavy key loses most documents in one batch, and gains others in the next. In between it looks light.
#[test]
fn a_heavy_key_changes_its_documents_in_two_parts() {
    for seed in fault_points(0..40, 3) {
        on_a_plan(|plan, tables, other| {
            let mut random = Random::new(seed);
            let view = Reducing::new(sum);
            let mut bench = Bench {
                view: &view,
                layout: Layout::NonUnique,
                tables,
                shape: Shape {
                    first_bits: 2,
                    upper_bits: 1,
                    heavy_min: 40,
                    value_bytes_max: 100,
                    ..shape(&mut random)
                },
                root: None,
            };
            let mut model = Model::new();
            let at = (tables, Layout::NonUnique);
            let mut put = |plan: &mut Plan<'_>, id: u16, exists: bool| {
                let value = exists.then(|| vec![1; 8]);
                change(plan, at, &mut model, (b"key", &id.to_be_bytes()), value)
            };
            let old = (0..300).map(|id| put(plan, id, true)).collect::<Vec<_>>();
            bench.apply(plan, &old);
            let is_boundary = old
                .iter()
                .rposition(|entry| bench.shape.is_boundary(entry, 1));
            // The last node remains, and receives all new entries.
            let last = u16::try_from(is_boundary.unwrap()).unwrap();
            let gone = (0..last).map(|id| put(plan, id, false)).collect::<Vec<_>>();
            let new = (1_000..1_045).map(|id| put(plan, id, true));
            let new = new.collect::<Vec<_>>();
            bench.apply(plan, &gone);
            bench.apply(plan, &new);
            let fresh = bench.fresh(plan, other);
            assert_eq!(bench.root, fresh, "seed {seed}");
            assert_eq!(
                all(plan, tables.reduce_tree),
                all(plan, other),
                "seed {seed}"
            );
        });
    }
}

/// The check finds the violation of each invariant that shows in rows.
#[test]
fn each_violated_invariant_is_detected() {
    on_a_plan(|plan, tables, other| {
        let view = Reducing::new(sum);
        let mut random = Random::new(3);
        let mut bench = Bench {
            view: &view,
            layout: Layout::NonUnique,
            tables,
            shape: Shape {
                first_bits: 2,
                upper_bits: 2,
                heavy_min: 16,
                ..shape(&mut random)
            },
            root: None,
        };
        bench.shape.value_bytes_max = 100;
        let mut model = Model::new();
        let at = (tables, Layout::NonUnique);
        let mut dirty = Vec::new();
        for number in 0..400_u32 {
            let key = if number < 100 { 50 } else { number };
            let place = (&key.to_be_bytes()[..], &number.to_be_bytes()[..]);
            let value = Some(i64::from(number).to_le_bytes().to_vec());
            dirty.push(change(plan, at, &mut model, place, value));
        }
        dirty.sort();
        bench.apply(plan, &dirty);
        assert_eq!(bench.violation(plan), None);
        let rows = all(plan, tables.reduce_tree);
        assert_eq!(bench.fresh(plan, other), bench.root);
        let found = |plan: &mut Plan<'_>, row: &[u8], damaged: Option<Vec<u8>>| {
            let sound = rows.iter().find(|(stored, _)| stored == row);
            match damaged {
                Some(damaged) => plan.put(tables.reduce_tree, row.to_vec(), damaged),
                None => plan.delete(tables.reduce_tree, row.to_vec()),
            }
            let violation = bench.violation(plan).map(|violation| violation.invariant);
            match sound {
                Some((row, sound)) => plan.put(tables.reduce_tree, row.clone(), sound.clone()),
                None => plan.delete(tables.reduce_tree, row.to_vec()),
            }
            violation
        };
        let a_record = Record {
            height: 0,
            count: 1,
            value: Some(vec![0; 8]),
        };
        for (row, value) in &rows {
            let record = Record::decode(value).unwrap();
            let is_inner = row[0] > 0x80;
            let missing = if row[0] == 1 { 2 } else { 5 };
            assert_eq!(found(plan, row, None), Some(missing), "{row:02x?}");
            let other_height = Record {
                height: record.height + 1,
                ..record.clone()
            };
            assert_eq!(found(plan, row, Some(other_height.encode())), Some(3));
            let other_count = Record {
                count: record.count + 1,
                ..record.clone()
            };
            assert_eq!(found(plan, row, Some(other_count.encode())), Some(6));
            let other_value = Record {
                value: Some(vec![9; 8]),
                ..record
            };
            assert_eq!(found(plan, row, Some(other_value.encode())), Some(6));
            let extra = [&row[..], &[7]].concat();
            let too_many = match row[0] {
                _ if is_inner => 4,
                1 => 2,
                _ => 5,
            };
            assert_eq!(found(plan, &extra, Some(a_record.encode())), Some(too_many));
        }
        assert!(
            rows.iter().any(|(row, _)| row[0] == 0x82),
            "an inner tree with levels"
        );
        assert_eq!(found(plan, &[15], Some(a_record.encode())), Some(7));
        bench.root.as_mut().unwrap().count += 1;
        assert_eq!(bench.violation(plan).unwrap().invariant, 8);
    });
}

/// With fan-outs of 32 and 16, the number of reduce calls for a change, a range and a build follows the height of the
/// tree.
#[test]
fn calls_of_the_function_grow_with_the_height() {
    const COUNT: u32 = 100_000;
    on_a_plan(|plan, tables, _| {
        let view = Reducing::new(sum);
        let mut bench = Bench {
            view: &view,
            layout: Layout::NonUnique,
            tables,
            shape: Shape {
                seed: [7; 16],
                ..Shape::new()
            },
            root: None,
        };
        let mut model = Model::new();
        let at = (tables, Layout::NonUnique);
        let mut dirty = Vec::new();
        for number in 0..COUNT {
            // A quarter belongs to a single key.
            let key = if number < COUNT / 4 { 0 } else { number };
            let place = (&key.to_be_bytes()[..], &number.to_be_bytes()[..]);
            let value = Some(i64::from(number).to_le_bytes().to_vec());
            dirty.push(change(plan, at, &mut model, place, value));
        }
        bench.apply(plan, &dirty);
        assert_eq!(bench.root.as_ref().unwrap().count, u64::from(COUNT));
        let called = || {
            let values = view.values.swap(0, Ordering::Relaxed);
            (view.calls.swap(0, Ordering::Relaxed), values)
        };
        called();

        let mut random = Random::new(5);
        let mut most = (0, 0);
        for round in 0..200 {
            let reader = Reader {
                mask: None,
                rows: bench.rows(plan),
                meta: Some(bench.meta()),
                reducer: reducer(&view),
            };
            let mut bound = || {
                let key = u32::try_from(random.below(COUNT as usize)).unwrap();
                Bound::Included(key.to_be_bytes().to_vec().into())
            };
            let (start, end) = (bound(), bound());
            let query = SerializedQueryKey::Range(Range { start, end });
            reader.reduce(Some(&query)).unwrap();
            let calls = called();
            assert!(
                calls.0 < 600 && calls.1 < 1_500,
                "{calls:?} in round {round}"
            );
            most = (most.0.max(calls.0), most.1.max(calls.1));
        }
        assert!(most.0 > 10, "ranges are answered by the function: {most:?}");

        for number in [3, COUNT / 8, COUNT / 2, COUNT - 1] {
            let key = if number < COUNT / 4 { 0 } else { number };
            let place = (&key.to_be_bytes()[..], &number.to_be_bytes()[..]);
            let value = Some((-5_i64).to_le_bytes().to_vec());
            let dirty = change(plan, at, &mut model, place, value);
            bench.apply(plan, &[dirty]);
            let calls = called();
            assert!(calls.0 < 400 && calls.1 < 1_500, "{calls:?} for {number}");
        }
        let reader = Reader {
            mask: None,
            rows: bench.rows(plan),
            meta: Some(bench.meta()),
            reducer: reducer(&view),
        };
        let one = SerializedQueryKey::Matches(vec![0; 4].into());
        for query in [None, Some(&one)] {
            reader.reduce(query).unwrap();
            assert_eq!(called(), (0, 0), "stored results are returned as they are");
        }
    });
}
