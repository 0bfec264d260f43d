//! A field with `#[generated_id]` has the id of its document, whatever has written it. The tests read it as it is stored.

use bonsaidb_core::connection::Connection;
use bonsaidb_core::document::Revision;
use bonsaidb_core::find::{Findable, UpdateFields};
use bonsaidb_core::internal::request::write::WriteToken;
use bonsaidb_core::schema::{Collection, Schema, SerializedCollection};
use bonsaidb_core::transaction::{Transact, Transaction};
use bonsaidb_core::{Error, Result};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use serde::{Deserialize, Serialize};
use tempfile::{TempDir, tempdir};

#[derive(Clone, Debug, Default, Serialize, Deserialize, Collection)]
#[collection(name = "tasks")]
#[index(rank, id, unique)]
struct Task {
    #[generated_id]
    #[serde(default)]
    id: u64,
    rank: u8,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "tasks")]
struct WithoutField {
    rank: u8,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "tasks")]
struct WithoutAttribute {
    #[serde(default)]
    id: u64,
    rank: u8,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "tasks")]
struct WithoutDefault {
    #[generated_id]
    id: u64,
    rank: u8,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "tasks", previous = [Task])]
struct NextVersion {
    #[generated_id]
    id: u64,
}

/// It loses the id of some.
impl From<Task> for NextVersion {
    fn from(task: Task) -> Self {
        let id = task.id * u64::from(task.rank);
        Self { id }
    }
}

fn open<S: Schema>(folder: &TempDir) -> Database {
    Database::open::<S>(StorageConfiguration::new(folder.path())).unwrap()
}

#[track_caller]
fn assert_ids(db: &Database, ids: &[u64]) {
    let stored = db.collection::<Task>().all().query().unwrap();
    let fields = stored.iter().map(|one| {
        assert_eq!(
            one.header.revision.sha256,
            Revision::new(&one.contents).sha256
        );
        <Task as SerializedCollection>::deserialize(&one.contents)
            .unwrap()
            .id
    });
    assert_eq!(fields.collect::<Vec<_>>(), ids);
    for id in ids {
        let found = Task::find(db).filter(|t| t.id.eq(*id)).require_index();
        assert_eq!(
            found.select(|t| (t.id(), t.id)).rows().unwrap(),
            [(*id, *id)]
        );
    }
}

#[test]
fn each_write_stores_and_returns_the_id() -> Result<()> {
    let folder = tempdir().unwrap();
    let (db, task) = (&open::<Task>(&folder), || Task { id: 77, rank: 0 });
    let mut first = task().push_into(db)?;
    assert_eq!(first.contents.id, 1);
    assert_eq!(Task::push_all([task(), task()], db)?[1].contents.id, 3);
    assert_eq!(task().insert_into(&5, db)?.contents.id, 5);
    for id in [5, 6] {
        assert_eq!(task().overwrite_into(&id, db)?.contents.id, id);
    }
    let bytes = <WithoutField as SerializedCollection>::serialize(&WithoutField { rank: 0 })?;
    Transaction::insert(Task::collection_name(), None, bytes).apply(db)?;
    let unreadable = Transaction::insert(Task::collection_name(), None, vec![1]).apply(db);
    assert!(matches!(unreadable, Err(Error::InvalidDocument { .. })));

    let header = first.header;
    first.contents.id = 9;
    first.update(db)?;
    assert_eq!((first.header, first.contents.id), (header, 1));
    assert_eq!(
        Task::update_fields(&1, db, |t| t.id.set(9_u64))?.header,
        header
    );
    assert_ids(db, &[1, 2, 3, 5, 6, 7]);
    Ok(())
}

#[test]
fn an_upsert_by_the_field_of_the_id_names_by_id() {
    let folder = tempdir().unwrap();
    let db = &open::<Task>(&folder);
    let error = Task::upsert(db).by(|t| t.id).one(Task::default());
    assert!(error.unwrap_err().to_string().contains("use `by_id`"));
}

#[test]
fn a_closure_sees_the_id_and_predicts_the_revision() -> Result<()> {
    let folder = tempdir().unwrap();
    let db = &open::<Task>(&folder);
    let pushed = db.transact(|tx| {
        let pushed = Task::default().push_into(tx)?;
        assert_eq!(Task::find(tx).select(|t| t.id).rows()?, [1]);
        Ok(pushed)
    })?;
    assert_eq!(Task::get(&1, db)?.unwrap().header, pushed.header);
    assert_ids(db, &[1]);
    Ok(())
}

#[test]
fn an_opening_writes_the_ids_of_older_documents() -> Result<()> {
    let folder = tempdir().unwrap();
    WithoutField { rank: 0 }.push_into(&open::<WithoutField>(&folder))?;
    // This release cannot read the document, so it proves nothing about it.
    assert!(WithoutDefault::get(&1, &open::<WithoutDefault>(&folder)).is_err());
    assert_ids(&open::<Task>(&folder), &[1]);
    // A rollback.
    WithoutAttribute { id: 1, rank: 0 }.push_into(&open::<WithoutAttribute>(&folder))?;
    assert_ids(&open::<Task>(&folder), &[1, 2]);
    Ok(())
}

#[test]
fn a_new_version_rewrites_only_the_documents_that_lose_their_id() -> Result<()> {
    let folder = tempdir().unwrap();
    Task::push_all(
        [0, 1].map(|rank| Task { id: 0, rank }),
        &open::<Task>(&folder),
    )?;
    let db = &open::<NextVersion>(&folder);
    assert_eq!(NextVersion::find(db).select(|t| t.id).rows()?, [1, 2]);
    let headers = NextVersion::find(db).headers()?;
    assert_eq!([headers[0].revision.id, headers[1].revision.id], [1, 0]);
    Ok(())
}

#[cfg(feature = "maintenance")]
#[test]
fn a_restore_writes_the_ids() {
    let [old, backup, new] = [(); 3].map(|()| tempdir().unwrap());
    let (db, backup) = (open::<WithoutField>(&old), backup.path().to_owned());
    WithoutField { rank: 0 }.push_into(&db).unwrap();
    db.storage().backup(&backup).unwrap();
    let db = open::<Task>(&new);
    db.storage().restore(&backup).unwrap();
    assert_ids(&db, &[1]);
}

/// It had the hash of the contents without the id, so the next update was a conflict.
#[test]
fn a_retried_push_returns_the_stored_revision() {
    let folder = tempdir().unwrap();
    let db = open::<Task>(&folder);
    let token = WriteToken {
        client: [1; 16],
        slot: 0,
        number: 1,
    };
    let push = || {
        db.with_token(token)
            .collection::<Task>()
            .push(&Task::default())
            .unwrap()
    };
    let (first, retried) = (push(), push());
    assert_eq!(retried, first);
    assert_eq!(retried, Task::get(&first.id, &db).unwrap().unwrap().header);
}
