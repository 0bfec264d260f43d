//! The index after restores and recovery, and after the writes that the database makes itself.

use std::time::{Duration, SystemTime};

use bonsaidb_core::connection::{Connection, StorageConnection};
use bonsaidb_core::find::Findable;
use bonsaidb_core::schema::{Collection, Ref, Schema, SerializedCollection};
use bonsaidb_core::search::Searchable;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{Database, IncrementalBackups, RestoreOptions};
use bonsaidb_maintenance::recover_database;
use bonsaidb_testkit::disk::FaultyFolder;
use serde::{Deserialize, Serialize};

use super::harness::{empty, on, pause_jobs};
use super::model::{Model, refresh};
use super::schema::{ByTeam, Issue};

#[test]
fn a_restore_adds_to_the_index_of_an_open_database() {
    let (folder, db, mut model) = (
        tempfile::tempdir().unwrap(),
        empty::<ByTeam>(),
        Model::<ByTeam>::new(0),
    );
    model.write(&db, 100, 0);
    refresh::<ByTeam>(&db);
    db.storage().backup(folder.path()).unwrap();
    for existing in [0, 20] {
        let target = empty::<ByTeam>();
        model.write(&target, existing, 0);
        refresh::<ByTeam>(&target);
        target
            .storage()
            .restore_with(folder.path(), &RestoreOptions::default().only("default"))
            .unwrap();
        model.check(&target);
    }
}

#[test]
fn incremental_backups_restore_the_results_of_their_time() {
    let (folder, db, mut model) = (
        tempfile::tempdir().unwrap(),
        Database::open::<ByTeam>(on(&FaultyFolder::new(0)).keep_history(true)).unwrap(),
        Model::<ByTeam>::new(0),
    );
    let backups =
        |db: &Database| IncrementalBackups::new(&db.storage(), folder.path().to_owned()).plain();
    model.write(&db, 100, 0);
    backups(&db).add().unwrap();
    model.write(&db, 10, 30);
    let (transaction, mut earlier) = (db.last_transaction_id().unwrap().unwrap(), model.clone());
    model.write(&db, 10, 30);
    refresh::<ByTeam>(&db);
    backups(&db).add().unwrap();

    backups(&db)
        .restore_until("default", transaction, "earlier")
        .unwrap();
    earlier.check(&db.storage().database::<ByTeam>("earlier").unwrap());
    let target = empty::<ByTeam>();
    refresh::<ByTeam>(&target);
    backups(&target).restore().unwrap();
    model.check(&target);
}

#[test]
fn recovery_removes_lost_documents_from_the_index() {
    let (folder, mut model) = (tempfile::tempdir().unwrap(), Model::<ByTeam>::new(0));
    let configuration = || StorageConfiguration::new(&folder);
    let db = Database::open::<ByTeam>(configuration()).unwrap();
    let mut writes = model.generate(300, 0);
    writes.insert(
        150,
        Some(Issue {
            title: "LOST report".to_owned(),
            ..Issue::default()
        }),
    );
    model.apply(&db, &writes).unwrap();
    refresh::<ByTeam>(&db);
    drop(db);
    let path = folder.path().join("default/data.btree");
    let mut bytes = std::fs::read(&path).unwrap();
    while let Some(offset) = bytes.windows(4).position(|bytes| bytes == b"LOST") {
        bytes[offset] = 0;
    }
    std::fs::write(path, bytes).unwrap();

    recover_database(configuration().with_schema::<ByTeam>().unwrap(), "default").unwrap();
    let db = Database::open::<ByTeam>(configuration()).unwrap();
    model
        .oracle
        .documents
        .retain(|id, _| ByTeam::get(id, &db).unwrap().is_some());
    assert!(!model.oracle.documents.contains_key(&150));
    model.check(&db);
}

#[derive(Schema)]
#[schema(name = "forum", collections = [Issue, Comment])]
struct Forum;

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "comments")]
#[search(text, within = issue)]
struct Comment {
    text: String,
    #[references(on_delete = cascade)]
    issue: Ref<Issue>,
    #[expires]
    until: Option<SystemTime>,
}

#[test]
fn expiry_cascades_and_field_updates_reach_the_index() {
    let db = empty::<Forum>();
    let paused = pause_jobs(&db);
    let issues = Issue::push_all(vec![Issue::default(); 2], &db).unwrap();
    let comments = [
        (1, Some(SystemTime::now() - Duration::from_secs(60))),
        (1, None),
        (2, None),
        (2, None),
    ];
    Comment::push_all(
        comments.map(|(issue, until)| Comment {
            text: "old".to_owned(),
            issue: Ref::new(issue),
            until,
        }),
        &db,
    )
    .unwrap();
    let found = |text| {
        let search = || Comment::search(&db, text);
        (
            search().count().unwrap(),
            search().first().unwrap().map(|hit| hit.document.header.id),
        )
    };
    assert_eq!(found("old"), (3, Some(2)));
    drop(paused);
    Comment::find(&db)
        .filter(|c| c.id().eq(3))
        .update(|c| c.text.set("new"))
        .unwrap();
    assert_eq!([found("old"), found("new")], [(2, Some(2)), (1, Some(3))]);
    issues[1].delete(&db).unwrap();
    assert_eq!([found("old"), found("new")], [(1, Some(2)), (0, None)]);
    assert_eq!(db.verify().unwrap(), []);
}
