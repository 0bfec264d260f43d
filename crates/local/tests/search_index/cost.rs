//! The work of a search, by the counters of `explain`, and the space of an index.

use bonsaidb_core::connection::Connection;
use bonsaidb_core::find::Findable;
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_core::search::Searchable;
use bonsaidb_local::Database;

use super::generate::{self, Query, Teams};
use super::harness::{FLUSH_DOCUMENTS, empty, segments, wait_for_jobs};
use super::model::{Model, refresh, scores};
use super::schema::{ByTeam, Global, Issue, Variant};

#[test]
fn other_teams_change_neither_the_scores_nor_the_work() {
    let mut model = Model::<ByTeam>::new(0);
    let mut writes = model.generate(1_000, 0);
    let (crowded, alone) = (empty::<ByTeam>(), empty::<ByTeam>());
    model.apply(&crowded, &writes).unwrap();
    writes.retain(|_, issue| issue.as_ref().unwrap().team == "ab");
    model.apply(&alone, &writes).unwrap();
    for _ in 0..40 {
        let query = Query {
            teams: Teams::One("ab"),
            ..generate::query(&mut model.random)
        };
        let [crowded, alone] = [&crowded, &alone].map(|db| {
            let search = || ByTeam::select(db, &query).limit(10);
            let work = search().explain().unwrap();
            (
                scores(search().hits().unwrap()),
                work.entries_read,
                work.documents_read,
            )
        });
        assert_eq!(crowded, alone, "{query:?}");
    }
}

#[test]
fn the_top_ten_skip_blocks_of_low_scores() {
    const BLOCKS: usize = 60;
    let db = empty::<Global>();
    let issues = (0..BLOCKS * 128).map(|number| {
        let is_best = number < 10 || number == 3_000;
        Issue {
            title: if is_best {
                "crash report ".repeat(2 + number / 1_000)
            } else {
                "a crash report".to_owned()
            },
            ..Issue::default()
        }
        .into()
    });
    Global::push_all(issues, &db).unwrap();
    for text in [
        "crash",
        "crash report",
        "crash OR report",
        "\"crash report\"",
    ] {
        let search = || Global::search(&db, text).snippets(0);
        let top = search().limit(10).explain().unwrap();
        assert!(
            top.entries_read < BLOCKS as u64 / 2 && top.documents_read <= 11,
            "{top}"
        );
        assert_eq!(search().first().unwrap().unwrap().document.header.id, 3_001);
    }
}

#[test]
fn compaction_frees_the_space_of_deleted_documents_without_a_search() {
    let bytes = |db: &Database| {
        wait_for_jobs(db);
        db.compact().unwrap();
        let snapshot = db.access().engine.store.snapshot().unwrap();
        segments(db)
            .into_iter()
            .map(|table| snapshot.table_bytes(table).unwrap())
            .sum::<u64>()
    };
    let db = empty::<Global>();
    Model::<Global>::new(0).write(&db, 3_000, 0);
    refresh::<Global>(&db);
    let full = bytes(&db);
    Global::find(&db).filter(|i| i.rank.gt(0)).delete().unwrap();
    let rest = bytes(&db);
    assert!(rest > 0 && rest < full / 3, "{rest} of {full}");
    Global::find(&db).delete().unwrap();
    assert_eq!(bytes(&db), 0);
}

/// Only a search started merges, so the first one after a load had to do them itself.
#[test]
fn a_load_without_searches_merges_its_segments() {
    let db = empty::<Global>();
    for _ in 0..20 {
        Global::push_all((0..FLUSH_DOCUMENTS).map(|_| Issue::default().into()), &db).unwrap();
        let engine = db.access().engine;
        for index in engine.indexes.iter() {
            if !index.follow(engine, 0).unwrap() {
                index.catch_up(engine).unwrap();
            }
        }
    }
    assert!(segments(&db).len() < 16);
}
