//! Random histories of writes, queries, merges, restarts and compactions.

use bonsaidb_core::connection::{Connection, StorageConnection};
use bonsaidb_local::Storage;
use bonsaidb_local::config::Builder;
use bonsaidb_testkit::disk::FaultyFolder;
use bonsaidb_testkit::seeds::{effort, with_seeds};

use super::harness::{FLUSH_DOCUMENTS, empty, on, open, pause_jobs, segments, wait_for_jobs};
use super::model::{Model, refresh, scores};
use super::schema::{ByTeam, Global, Variant, WithName, WithUuid};

/// Runs until several segments have been merged into one at least twice.
fn run<C: Variant>(seed: u64) {
    let (mut disk, mut model) = (FaultyFolder::new(seed), Model::<C>::new(seed));
    let (mut merges, mut hits) = (0, 0);
    for round in 0.. {
        let db = open::<C>(&disk);
        let paused = pause_jobs(&db);
        model.write(&db, 40, 10);
        for _ in 0..=model.random.below(8) {
            hits += model.check_random_query(&db);
            let (inserts, changes) = match model.random.below(60) {
                0 => (FLUSH_DOCUMENTS, 50),
                1 => (1, 300),
                _ => (model.random.below(3), 1 + model.random.below(3)),
            };
            model.write(&db, inserts, changes);
        }
        let before = segments(&db);
        drop(paused);
        if model.random.chance(80) {
            hits += model.check_random_query(&db);
            wait_for_jobs(&db);
            merges += usize::from(segments(&db).len() + 3 <= before.len());
        }
        match model.random.below(6) {
            0 => db.compact().unwrap(),
            1 => model.check(&db),
            2 | 3 => disk = disk.restart(model.random.number()),
            _ => {}
        }
        if merges >= 2 && round >= effort(10, 30) {
            break;
        }
        assert!(round < 200, "segments are not merged");
    }
    model.check(&open::<C>(&disk));
    assert!(hits > 100, "{hits}");
}

#[test]
fn a_partitioned_index_agrees_with_a_scan() {
    with_seeds(1, run::<ByTeam>);
}

#[test]
fn an_index_of_uuids_agrees_with_a_scan() {
    with_seeds(1, |seed| run::<WithUuid>(!seed));
}

#[test]
fn an_index_of_one_field_and_string_ids_agrees_with_a_scan() {
    with_seeds(1, |seed| run::<WithName>(seed + (1 << 32)));
}

#[test]
fn postings_of_many_blocks_agree_with_a_scan() {
    with_seeds(1, |seed| {
        let (db, mut model) = (empty::<Global>(), Model::<Global>::new(seed));
        model.write(&db, effort(2_000, 10_000), 0);
        for _ in 0..60 {
            model.check_random_query(&db);
            model.write(&db, 0, 5);
        }
    });
}

#[test]
fn shards_agree_with_a_scan() {
    with_seeds(1, |seed| {
        let storage = Storage::open(
            on(&FaultyFolder::new(seed))
                .with_schema::<ByTeam>()
                .unwrap(),
        )
        .unwrap();
        let (db, mut model) = (
            storage
                .create_sharded_database::<ByTeam>("issues", 3, false)
                .unwrap(),
            Model::<ByTeam>::new(seed),
        );
        for _ in 0..40 {
            for write in model.generate(6, 2) {
                model.apply(&db, &[write].into()).unwrap();
            }
            model.check_random_query(&db);
        }
        model.check(&db);
    });
}

#[test]
fn pages_keep_their_snapshot_while_its_segments_are_dropped() {
    let (db, mut model) = (empty::<ByTeam>(), Model::<ByTeam>::new(0));
    model.write(&db, 300, 0);
    let query = "report".into();
    let (expected, before) = (model.compare(&db, &query).unwrap(), segments(&db));
    let first = ByTeam::select(&db, &query).page(10, None).unwrap();
    model.write(&db, FLUSH_DOCUMENTS, 300);
    refresh::<ByTeam>(&db);
    wait_for_jobs(&db);
    assert!(segments(&db).is_disjoint(&before));
    let rest = ByTeam::select(&db, &query)
        .page(300, first.next.as_deref())
        .unwrap();
    assert!(!rest.is_snapshot_lost);
    assert_eq!([scores(first.items), scores(rest.items)].concat(), expected);
}
