//! Tests of the states of a full-text index that a program cannot observe or cause.

use std::sync::{Arc, mpsc};

use bonsaidb_core::schema::Collection;
use bonsaidb_search::{Syntax, TextQuery};
use bonsaidb_store::{Options, Store};
use bonsaidb_testkit::disk::FaultyFolder;
use serde::{Deserialize, Serialize};

use super::SearchIndex;
use crate::index::Index;
use crate::jobs::Jobs;
use crate::testing::TestDatabase;

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
#[search(text)]
struct Note {
    text: String,
}

/// Opens a database whose background jobs are paused until the sender is dropped.
fn open() -> (TestDatabase, Arc<SearchIndex>, mpsc::SyncSender<()>) {
    let jobs = Arc::new(Jobs::new(1));
    let (guard, released) = mpsc::sync_channel(0);
    jobs.spawn(move || while released.recv().is_ok() {});
    guard.send(()).unwrap();
    // A store in memory cannot be replicated.
    let store = Store::open(Arc::new(FaultyFolder::new(0)), Options::default()).unwrap();
    let db = TestDatabase::open_in::<Note>(store, |options| options.jobs = jobs);
    let index = db.indexes.of_type::<SearchIndex>().next().unwrap();
    (db, index, guard)
}

fn add(db: &TestDatabase, count: usize) {
    db.push((0..count).map(|number| Note {
        text: format!("tree {number}"),
    }));
}

fn count(db: &TestDatabase, index: &SearchIndex) -> u64 {
    let query = TextQuery::parse("tree", &index.analyzer, Syntax::default());
    let snapshot = index.refresh(db).unwrap();
    snapshot.searcher(&query, None, u64::MAX).count().unwrap()
}

#[test]
fn an_idle_index_frees_its_segments_in_memory_and_derives_them_again() {
    let (db, index, _paused) = open();
    for total in [10, 20] {
        add(&db, 10);
        assert_eq!(count(&db, &index), total);
    }
    let in_memory = || index.state().unwrap().current.unflushed_bytes();
    assert_ne!(in_memory(), 0);
    index.release_memory();
    assert_eq!(in_memory(), 0);
    assert_eq!(count(&db, &index), 20);
}

#[test]
fn compaction_leaves_one_segment() {
    let (db, index, _paused) = open();
    for _ in 0..2 {
        add(&db, 600);
        count(&db, &index);
    }
    let segments = || index.state().unwrap().stored.segments.len();
    assert_eq!(segments(), 2);
    index.compact(&db).unwrap();
    assert_eq!((segments(), count(&db, &index)), (1, 1_200));
}

#[cfg(feature = "replication")]
#[test]
fn a_leader_without_a_quorum_searches_although_it_cannot_flush() {
    use bonsaidb_store::{Content, EntryId, LogIndex, Step};

    let (db, index, _paused) = open();
    add(&db, 600);
    db.storage.replicate("test", None).unwrap();
    let replica = db.storage.replica("test").unwrap();
    replica.on_propose(drop);
    let next = LogIndex::from(replica.entries().last().index.as_u64() + 1);
    let entry = (
        EntryId {
            term: 1,
            index: next,
        },
        Step::Known(Content::Empty),
    );
    replica.entries().append([entry]).unwrap();
    replica.entries().sync().unwrap();
    replica.apply(next, &|_, _| Ok(())).unwrap();
    assert!(replica.lead(1));
    let _uncommitted = db
        .store
        .submit(|plan| plan.table("other", bonsaidb_store::Scope::Replicated))
        .unwrap();
    replica.abandon();

    assert_eq!(count(&db, &index), 600);
    assert!(index.state().unwrap().stored.segments.is_empty());
}
