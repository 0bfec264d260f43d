//! Tests of `rename_collection`.
//!
//! Regression: the loop that the guide taught moved documents one by one, and cascades deleted 700 of 1,200.

use bonsaidb_core::Error;
use bonsaidb_core::connection::{Connection, StorageConnection};
use bonsaidb_core::document::CollectionHeader;
use bonsaidb_core::find::Findable;
use bonsaidb_core::schema::{Collection, Ref, Schema, SerializedCollection};
use bonsaidb_core::search::Searchable;
use bonsaidb_core::transaction::Steps;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{Database, IncrementalBackups, RestoreOptions};
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

use super::steps::{deferred, failure, open};

macro_rules! collections {
    ($tree:ident, $name:literal, $pin:ident) => {
        #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
        #[collection(name = $name)]
        #[index(text)]
        #[search(text)]
        struct $tree {
            #[references(on_delete = cascade)]
            parent: Option<Ref<$tree>>,
            text: String,
            body: String,
        }

        #[derive(Debug, Serialize, Deserialize, Collection)]
        #[collection(name = "pins")]
        struct $pin {
            #[references(on_delete = cascade)]
            target: Ref<$tree>,
        }
    };
}

collections!(Memo, "memos", MemoPin);
collections!(Note, "notes", NotePin);
collections!(Page, "pages", PagePin);

#[derive(Schema)]
#[schema(name = "office", collections = [Memo, MemoPin])]
struct Before;

#[derive(Schema)]
#[schema(name = "office", collections = [Note, NotePin])]
struct Forgetful;

#[derive(Schema)]
#[schema(name = "office", collections = [Note])]
struct Unpinned;

#[derive(Schema)]
#[schema(name = "office", include = [Forgetful], steps = to_notes)]
struct Office;

#[derive(Schema)]
#[schema(name = "office", collections = [Page, PagePin], steps = to_pages)]
struct Later;

fn to_notes(steps: &mut Steps) {
    steps.rename_collection("notes", "memos", Note::collection_name());
}

fn to_pages(steps: &mut Steps) {
    steps.each::<Page>("first", |page, _| {
        page.contents.text.push('!');
        Ok(())
    });
    to_notes(steps);
    steps.rename_collection("pages", Note::collection_name(), Page::collection_name());
}

/// Stores a binary tree of 1,200 memos, one of them long, and a pin on the second. The last id is 1,201.
fn fill(db: &Database) -> Vec<CollectionHeader<u64>> {
    let memo = |id: u64| Memo {
        parent: (id > 1).then(|| Ref::new(id / 2)),
        text: format!("word{id}"),
        body: "long".repeat(if id == 7 { 100_000 } else { 0 }),
    };
    Memo::push_all((1..=1_201).map(memo), db)
        .unwrap()
        .pop()
        .unwrap()
        .delete(db)
        .unwrap();
    let mut root = Memo::get(&1, db).unwrap().unwrap();
    root.modify(db, |memo| memo.contents.text = "root".into())
        .unwrap();
    MemoPin {
        target: Ref::new(2),
    }
    .push_into(db)
    .unwrap();
    let memos = Memo::all(db).query().unwrap();
    memos.into_iter().map(|memo| memo.header).collect()
}

fn stored() -> (TempDir, Vec<CollectionHeader<u64>>) {
    let folder = tempfile::tempdir().unwrap();
    let headers = fill(&open::<Before>(&folder).unwrap());
    (folder, headers)
}

#[track_caller]
fn check_tree(db: &Database, headers: &[CollectionHeader<u64>]) {
    check_tree_and_next_id(db, headers, 1_202);
}

fn check_tree_and_next_id(db: &Database, headers: &[CollectionHeader<u64>], next_id: u64) {
    let notes = Note::all(db).query().unwrap();
    assert!(notes.iter().map(|note| &note.header).eq(headers));
    assert_eq!(
        Note::find(db)
            .filter(|note| note.text.eq("word9"))
            .count()
            .unwrap(),
        1
    );
    assert_eq!(Note::search(db, "word9").count().unwrap(), 1);
    assert_eq!(
        notes[0].contents.clone().push_into(db).unwrap().header.id,
        next_id
    );
    assert_eq!(db.verify().unwrap().len(), 0);
    db.list_executed_transactions(None, None).unwrap();
    notes[0].delete(db).unwrap();
    assert_eq!(
        (
            Note::all(db).count().unwrap(),
            NotePin::all(db).count().unwrap()
        ),
        (1, 0)
    );
}

#[test]
fn the_whole_tree_arrives() {
    let (folder, headers) = stored();
    let db = open::<Office>(&folder).unwrap();
    let changes = db.schema_changes().unwrap();
    assert!(
        changes.iter().all(|one| !one.to_string().contains("memos")),
        "{changes:?}"
    );
    assert!(matches!(
        Memo::get(&1, &db),
        Err(Error::CollectionRenamed(..))
    ));
    check_tree(&db, &headers);
    drop(db);
    let refused = open::<Before>(&folder).unwrap_err();
    assert!(matches!(refused, Error::CollectionRenamed(_, new) if *new == Note::collection_name()));
    assert_eq!(
        Note::all(&open::<Forgetful>(&folder).unwrap())
            .count()
            .unwrap(),
        1
    );
}

/// Regression: the pins referred to the notes that were pushed next, and deleting those deleted the pins.
#[test]
fn a_forgotten_rename_is_refused_if_documents_refer_to_the_collection() {
    let (folder, headers) = stored();
    for _opening in 0..2 {
        let refusal = open::<Forgetful>(&folder).unwrap_err().to_string();
        assert!(
            refusal.contains("`target` in `private.pins`") && refusal.contains("rename_collection"),
            "{refusal}"
        );
    }
    check_tree(&open::<Office>(&folder).unwrap(), &headers);
}

#[test]
fn a_new_collection_that_has_documents_refuses_the_rename_until_it_is_empty() {
    let (folder, headers) = stored();
    let note = Note {
        parent: None,
        text: "word9".to_owned(),
        body: String::new(),
    };
    let stray = note.push_into(&open::<Unpinned>(&folder).unwrap()).unwrap();
    assert!(failure(open::<Office>(&folder)).cause.contains("both"));
    assert_eq!(
        Memo::all(&open::<Before>(&folder).unwrap())
            .count()
            .unwrap(),
        1_200
    );
    let db = deferred::<Office>(&folder);
    stray.delete(&db).unwrap();
    assert_eq!(Note::search(&db, "word9").count().unwrap(), 0);
    assert_eq!(
        Note::find(&db)
            .filter(|note| note.text.eq("word9"))
            .count()
            .unwrap(),
        0
    );
    drop(db);
    check_tree(&open::<Office>(&folder).unwrap(), &headers);
}

#[test]
fn renames_chain_and_precede_other_steps() {
    for skips_release in [false, true] {
        let (folder, _) = stored();
        if !skips_release {
            open::<Office>(&folder).unwrap();
        }
        let root = Page::get(&1, &open::<Later>(&folder).unwrap())
            .unwrap()
            .unwrap();
        assert_eq!(root.contents.text, "root!");
        assert!(
            open::<Before>(&folder)
                .unwrap_err()
                .to_string()
                .contains("private.pages")
        );
    }
    open::<Later>(&tempfile::tempdir().unwrap()).unwrap();
}

#[test]
fn a_refused_type_renames_nothing() {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "notes", primary_key = String)]
    struct Keyed;
    #[derive(Schema)]
    #[schema(name = "office", collections = [Keyed], steps = to_notes)]
    struct Wrong;
    #[derive(Schema)]
    #[schema(name = "office", collections = [Memo, Note], steps = to_notes)]
    struct Both;
    let (folder, _) = stored();
    open::<Wrong>(&folder).unwrap_err();
    assert!(
        open::<Both>(&folder)
            .unwrap_err()
            .to_string()
            .contains("still uses")
    );
    assert_eq!(
        Memo::all(&open::<Before>(&folder).unwrap())
            .count()
            .unwrap(),
        1_200
    );
}

#[test]
fn a_read_only_opening_refuses_the_collection_and_backs_it_up() {
    let ((folder, headers), location) = (stored(), tempfile::tempdir().unwrap());
    let db = Database::open::<Office>(StorageConfiguration::new(&folder).read_only()).unwrap();
    assert!(
        Note::all(&db)
            .count()
            .unwrap_err()
            .to_string()
            .contains("waits for step")
    );
    assert_eq!(NotePin::all(&db).count().unwrap(), 1);
    db.storage().backup(location.path()).unwrap();

    let target = tempfile::tempdir().unwrap();
    let db = open::<Office>(&target).unwrap();
    for (options, next_id) in [
        (RestoreOptions::default(), 1_202),
        (RestoreOptions::default().replace(), 1_203),
    ] {
        db.storage()
            .restore_with(location.path(), &options.only("default"))
            .unwrap();
        check_tree_and_next_id(
            &db.storage().database::<Office>("default").unwrap(),
            &headers,
            next_id,
        );
    }
}

#[test]
fn an_older_program_replaces_nothing_by_a_renamed_collection() {
    let ((newer, _), (older, _)) = (stored(), stored());
    let location = tempfile::tempdir().unwrap();
    let storage = open::<Office>(&newer).unwrap().storage();
    storage.backup(location.path()).unwrap();
    let db = open::<Before>(&older).unwrap();
    let options = RestoreOptions::default().replace().only("default");
    let refused = db.storage().restore_with(location.path(), &options);
    assert!(refused.unwrap_err().to_string().contains("was renamed"));
    assert_eq!(Memo::all(&db).count().unwrap(), 1_200);
}

#[test]
fn incremental_backups_and_the_history_cross_a_rename() {
    let [folder, location] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let configuration = || StorageConfiguration::new(&folder).keep_history(true);
    let backups =
        |db: &Database| IncrementalBackups::new(&db.storage(), location.path().to_owned());
    let db = Database::open::<Before>(configuration()).unwrap();
    backups(&db).add().unwrap();
    let (headers, then) = (fill(&db), db.last_transaction_id().unwrap().unwrap());
    Memo::get(&1_200, &db)
        .unwrap()
        .unwrap()
        .delete(&db)
        .unwrap();
    drop(db);

    let db = Database::open::<Office>(configuration()).unwrap();
    backups(&db).add().unwrap();
    backups(&db).restore_until("default", then, "then").unwrap();
    check_tree(&db.storage().database::<Office>("then").unwrap(), &headers);
}

/// The restore took the insert of a stray note for that of the first memo, and left the memo out.
#[test]
fn the_history_of_an_emptied_collection_removes_no_document() {
    let [folder, location] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let at = || StorageConfiguration::new(&folder).keep_history(true);
    let db = Database::open::<Before>(at()).unwrap();
    let (headers, before) = (fill(&db), db.last_transaction_id().unwrap().unwrap());
    drop(db);
    let db = Database::open::<Unpinned>(at()).unwrap();
    let stray = Note {
        parent: None,
        text: String::new(),
        body: String::new(),
    };
    stray.clone().push_into(&db).unwrap().delete(&db).unwrap();
    let after = db.last_transaction_id().unwrap().unwrap();
    drop(db);

    let db = Database::open::<Office>(at()).unwrap();
    stray.push_into(&db).unwrap();
    let backups = IncrementalBackups::new(&db.storage(), location.path().to_owned());
    backups.add().unwrap();
    let refused = backups.restore_until("default", before, "before");
    assert!(matches!(
        refused,
        Err(bonsaidb_local::Error::StateNotInBackups { .. })
    ));
    backups.restore_until("default", after, "after").unwrap();
    let restored = db.storage().database::<Office>("after").unwrap();
    assert_eq!(Note::find(&restored).headers().unwrap(), headers);
}
