//! Tests of saved positions after older files have replaced a database.
//!
//! Regression: transaction ids were used again, so feeds and page tokens skipped changes without an error.

use std::fs;
use std::marker::PhantomData;
use std::path::PathBuf;

use bonsaidb::core::Error;
use bonsaidb::core::connection::ChangesError;
use bonsaidb::core::internal::request::page::{SnapshotId, Token};
use bonsaidb::core::keyvalue::KeyValue;
use bonsaidb::local::config::KeyValuePersistence;
use bonsaidb::local::{IncrementalBackups, RestoreOptions};
use bonsaidb::prelude::*;
use bonsaidb_testkit::disk::copy_folder;
use serde::{Deserialize, Serialize};
use tempfile::{TempDir, tempdir};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
#[index(number)]
struct Note {
    number: u64,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "news")]
#[access(read = anyone)]
struct News;

#[derive(Debug, Schema)]
#[schema(name = "ruled", collections = [Note, News])]
struct WithRules;

struct Folder<S = Note> {
    schema: PhantomData<S>,
    root: TempDir,
    shards: u16,
}

impl Folder {
    fn new(shards: u16) -> Self {
        Self::with_schema(shards)
    }
}

impl<S: Schema> Folder<S> {
    fn with_schema(shards: u16) -> Self {
        Self {
            schema: PhantomData,
            root: tempdir().unwrap(),
            shards,
        }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.root.path().join(name)
    }

    fn open_and_add(&self, numbers: impl IntoIterator<Item = u64>) -> Database {
        let configuration = StorageConfiguration::new(self.path("data"))
            .accept_missing_log(true) // An older file is refused otherwise.
            .transactions_kept(10)
            .keep_history(true)
            .key_value_persistence(KeyValuePersistence::lazy([]));
        let storage = Storage::open(configuration.with_schema::<S>().unwrap()).unwrap();
        let db = storage
            .create_sharded_database::<S>("notes", self.shards, true)
            .unwrap();
        add(&db, numbers);
        db
    }

    fn save(&self, part: &str) {
        copy_folder(&self.path(part), &self.path("older")).unwrap();
    }

    fn put_back(&self, part: &str) {
        fs::remove_dir_all(self.path(part)).unwrap();
        fs::rename(self.path("older"), self.path(part)).unwrap();
    }

    fn backups(&self, db: &Database) -> IncrementalBackups<PathBuf> {
        IncrementalBackups::new(&db.storage(), self.path("backups"))
    }
}

fn add(db: &Database, numbers: impl IntoIterator<Item = u64>) {
    for number in numbers {
        Note { number }.insert_into(&number, db).unwrap();
    }
}

fn last(db: &Database) -> u64 {
    db.last_transaction_id().unwrap().unwrap()
}

fn changed_after(db: &Database, position: u64) -> Result<Vec<u64>, ChangesError> {
    let (mut feed, mut ids) = (db.changes_after(position), Vec::new());
    while feed.last_id() != last(db) {
        let changes = feed.next_change()?.changes;
        ids.push(
            changes.documents().unwrap().documents[0]
                .id
                .deserialize()
                .unwrap(),
        );
    }
    Ok(ids)
}

/// Returns the tokens after the first item of a list, of a view query and of a query by filter.
fn tokens(db: &Database) -> [String; 3] {
    let mut list = Note::all(db).stream().unwrap();
    let mut view = Note::by_number(db).stream().unwrap();
    assert!(list.next().is_some() && view.next().is_some());
    [
        list.token(),
        view.token(),
        Note::find(db).page(1, None).unwrap().next.unwrap(),
    ]
}

/// Checks the number of items after each token. `None` expects a refusal.
#[track_caller]
fn expect_after(db: &Database, [list, view, find]: &[String; 3], expected: Option<u64>) {
    let counts = [
        Note::all(db).after(list).count(),
        Note::all(db)
            .after(list)
            .stream()
            .map(|all| all.count() as u64),
        Note::by_number(db)
            .after(view)
            .query()
            .map(|all| all.len() as u64),
        Note::find(db).after(find).count(),
        Note::find(db)
            .page(99, find)
            .map(|page| page.items.len() as u64),
    ];
    assert!(
        counts
            .iter()
            .all(|count| matches!(count, Ok(_) | Err(Error::Expired(_)))),
        "{counts:?}"
    );
    assert_eq!(counts.map(Result::ok), [expected; 5]);
}

#[test]
fn only_positions_of_the_shared_history_stay_valid() {
    check_positions::<Note>();
    check_positions::<WithRules>();
}

fn check_positions<S: Schema>() {
    for (part, is_running) in [("data", false), ("data", true), ("data/notes", false)] {
        let folder = Folder::<S>::with_schema(1);
        let db = folder.open_and_add([1, 2]);
        let (shared, shared_tokens) = (last(&db), tokens(&db));
        let running = is_running.then_some(db);
        folder.save(part);
        let db = running.unwrap_or_else(|| folder.open_and_add([]));
        add(&db, 3..6);
        let (lost, lost_tokens) = (last(&db), tokens(&db));
        drop(db);

        let db = folder.open_and_add([6]);
        assert_eq!(changed_after(&db, lost).unwrap(), [6]);
        expect_after(&db, &lost_tokens, Some(5));
        drop(db);

        folder.put_back(part);
        let db = folder.open_and_add([]);
        assert_eq!(last(&db), shared);
        assert!(matches!(
            changed_after(&db, lost),
            Err(ChangesError::Ahead { .. })
        ));
        expect_after(&db, &lost_tokens, None);

        add(&db, 11..16);
        let refused = changed_after(&db, lost);
        assert!(
            matches!(refused, Err(ChangesError::OtherHistory { .. })),
            "{refused:?}"
        );
        expect_after(&db, &lost_tokens, None);
        assert_eq!(changed_after(&db, shared).unwrap(), [11, 12, 13, 14, 15]);
        expect_after(&db, &shared_tokens, Some(6));
        let listed = db.list_executed_transactions(Some(lost + 1), None).unwrap();
        assert_eq!(listed.len(), 5);
        assert_eq!(changed_after(&db, listed[0].id - 1).unwrap().len(), 5);
    }
}

#[test]
fn tokens_notice_one_older_shard() {
    check_shards::<Note>();
    check_shards::<WithRules>();
}

fn check_shards<S: Schema>() {
    let folder = Folder::<S>::with_schema(2);
    let shared = tokens(&folder.open_and_add(0..8));
    folder.save("data/notes_2of2");
    let lost = tokens(&folder.open_and_add(8..16));
    folder.put_back("data/notes_2of2");
    let db = folder.open_and_add(16..40);
    expect_after(&db, &lost, None);
    expect_after(&db, &shared, Some(Note::all(&db).count().unwrap() - 1));
}

#[test]
fn under_access_rules_tokens_do_not_reveal_commits() {
    let folder = Folder::<WithRules>::with_schema(1);
    let db = folder.open_and_add(0..8);
    let (first, second) = (tokens(&db), tokens(&db));
    let id = |token: &str| Token::parse(token).unwrap().unwrap().snapshot;
    for (first, second) in first.iter().zip(&second) {
        // Without a commit in between, about half of all bits differ.
        assert!((id(first).part(0) ^ id(second).part(0)).count_ones() > 24);
    }
    for bit in 0..128 {
        let forged = first.each_ref().map(|token| {
            let changed = SnapshotId::from(id(token).part(0) ^ 1 << bit);
            token.replace(&id(token).to_string(), &changed.to_string())
        });
        expect_after(&db, &forged, None);
    }
}

#[test]
fn retention_counts_transactions_and_not_ids() {
    let folder = Folder::new(1);
    let first = folder.open_and_add(0..2);
    let (trimmed, old_tokens) = (last(&first), tokens(&first));
    drop(first);
    let kept = last(&folder.open_and_add([2]));
    folder.open_and_add(3..7);
    let db = folder.open_and_add(7..13);
    db.compact().unwrap();
    assert_eq!(
        changed_after(&db, kept).unwrap(),
        (3..13).collect::<Vec<_>>()
    );
    assert!(matches!(
        changed_after(&db, trimmed),
        Err(ChangesError::Trimmed { .. })
    ));
    expect_after(&db, &old_tokens, Some(12));
}

#[test]
fn backups_restore_each_transaction_from_its_own_history() {
    let folder = Folder::new(1);
    let shared = last(&folder.open_and_add([1]));
    folder.save("data/notes");
    let db = folder.open_and_add([2, 3]);
    folder.backups(&db).add().unwrap();
    let backed_up = last(&db);
    add(&db, [4]);
    let lost = last(&db);
    drop(db);
    folder.put_back("data/notes");
    let db = folder.open_and_add(11..15);
    let backups = folder.backups(&db);
    backups.add().unwrap();

    let state = |id: u64| {
        let name = format!("at{id}");
        backups.restore_until("notes", id, &name).ok()?;
        let notes = Note::all(&db.storage().database::<Note>(&name).unwrap())
            .query()
            .unwrap();
        Some(notes.iter().map(|note| note.header.id).collect::<Vec<_>>())
    };
    assert_eq!(state(last(&db)).unwrap(), [1, 11, 12, 13, 14]);
    assert_eq!(state(last(&db) - 4).unwrap(), [1]);
    assert_eq!(state(shared).unwrap(), [1]);
    assert_eq!(state(backed_up).unwrap(), [1, 2, 3]);
    assert_eq!(state(lost), None);
}

/// Such an entry is in the backup before it has a transaction id.
#[test]
fn a_backup_drops_a_buffered_entry_that_the_database_has_lost() {
    let folder = Folder::new(1);
    folder.backups(&folder.open_and_add([1])).add().unwrap();
    folder.save("data/notes");
    let db = folder.open_and_add([]);
    db.set_numeric_key("lost", 1_u64).execute().unwrap();
    folder.backups(&db).add().unwrap();
    drop(db);
    folder.put_back("data/notes");
    let db = folder.open_and_add([]);
    let backups = folder.backups(&db);
    let options = RestoreOptions::default()
        .only("notes")
        .rename("notes", "copy");
    backups
        .restore_backup(backups.add().unwrap().number, &options)
        .unwrap();
    let copy = db.storage().database::<Note>("copy").unwrap();
    assert_eq!(copy.get_key("lost").into_u64().unwrap(), None);
}
