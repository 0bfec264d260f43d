//! Tests of steps: each runs once and in order, may fail, and resumes where it has stopped.

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::sync::{Arc, Mutex};
use std::time::SystemTime;

use bonsaidb_core::connection::{Connection, StorageConnection};
use bonsaidb_core::find::{Findable, UpdateFields};
use bonsaidb_core::schema::{Collection, Schema, SerializedCollection};
use bonsaidb_core::transaction::Steps;
use bonsaidb_core::{Error, StepFailure};
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{Database, SchemaChangeKind, Storage};
use bonsaidb_testkit::process;
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

#[derive(Clone, Debug, Default, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
#[index(visits)]
pub struct Note {
    pub visits: u64,
    pub labels: HashMap<String, u8>,
    #[expires]
    pub until: Option<SystemTime>,
}

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "tags", primary_key = String)]
#[index(number, unique)]
pub struct Tag {
    pub number: u64,
}

/// Defines a release of the program, whose first one had only the collection `notes` and was its own schema.
macro_rules! release {
    ($name:ident, |$steps:ident| $body:expr) => {
        #[derive(Schema)]
        #[schema(name = "notes", collections = [Note, Tag], steps = Self::steps)]
        pub struct $name;

        impl $name {
            fn steps($steps: &mut Steps) {
                $body;
            }
        }
    };
}

pub fn count_visit(steps: &mut Steps) {
    steps.each::<Note>("count", |note, _| {
        note.contents.visits += 1;
        Ok(())
    });
}

release!(Counting, |steps| count_visit(steps));

pub fn stored(count: usize) -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    let db = Database::open::<Note>(StorageConfiguration::new(&folder)).unwrap();
    Note::push_all(vec![Note::default(); count], &db).unwrap();
    folder
}

pub fn open<S: Schema>(folder: &TempDir) -> Result<Database, Error> {
    Ok(Database::open::<S>(StorageConfiguration::new(folder))?)
}

pub fn deferred<S: Schema>(folder: &TempDir) -> Database {
    Database::open::<S>(StorageConfiguration::new(folder).defer_steps()).unwrap()
}

pub fn visits(db: &Database) -> Vec<u64> {
    let notes = Note::all(db).query().unwrap();
    notes.iter().map(|note| note.contents.visits).collect()
}

#[track_caller]
pub fn failure<T: std::fmt::Debug>(opened: Result<T, Error>) -> StepFailure {
    match opened {
        Err(Error::StepFailed(failure)) => *failure,
        other => panic!("{other:?}"),
    }
}

fn failed_id(failure: &StepFailure) -> u64 {
    failure.document.as_ref().unwrap().1.deserialize().unwrap()
}

fn kinds(db: &Database) -> Vec<SchemaChangeKind> {
    let changes = db.schema_changes().unwrap().into_iter();
    let kinds = changes.map(|change| change.kind);
    kinds
        .filter(|kind| format!("{kind:?}").contains("Step"))
        .collect()
}

#[test]
fn steps_run_once_in_order_and_report_their_progress() {
    release!(Seeding, |steps| {
        steps.once("seed", |tx| Ok(Note::default().push_into(tx).map(drop)?));
        count_visit(steps);
    });
    let (folder, seen) = (stored(500), Arc::new(Mutex::new(Vec::new())));
    let events = Arc::clone(&seen);
    let listening = StorageConfiguration::new(&folder).on_step_progress(move |one| {
        events
            .lock()
            .unwrap()
            .push((one.step.clone(), one.documents, one.is_complete));
    });
    let db = Database::open::<Seeding>(listening).unwrap();
    assert_eq!((visits(&db), kinds(&db)), (vec![1; 501], vec![]));
    let seen = seen.lock().unwrap().clone();
    assert_eq!(seen[0], ("seed".to_owned(), 0, true));
    assert!(matches!(seen[1], (_, 1..500, false)), "{seen:?}");
    assert_eq!(seen.last().unwrap(), &("count".to_owned(), 501, true));
    let last = db.last_transaction_id().unwrap();
    drop(db);

    let db = open::<Seeding>(&folder).unwrap();
    assert_eq!(
        (visits(&db), db.last_transaction_id().unwrap()),
        (vec![1; 501], last)
    );
    drop(db);
    let unknown = SchemaChangeKind::UnknownStep("seed".to_owned());
    assert_eq!(kinds(&open::<Counting>(&folder).unwrap()), [unknown]);
    assert_eq!(
        visits(&open::<Seeding>(&tempfile::tempdir().unwrap()).unwrap()),
        [1]
    );
}

#[test]
fn an_unchanged_document_is_not_stored() {
    release!(Idle, |steps| steps.each::<Note>("idle", |_, _| Ok(())));
    let folder = stored(0);
    let labels = (0..20).map(|number| (number.to_string(), number)).collect();
    let note = Note {
        labels,
        ..Note::default()
    };
    let header = note
        .push_into(&open::<Note>(&folder).unwrap())
        .unwrap()
        .header;
    let db = open::<Idle>(&folder).unwrap();
    assert_eq!(Note::get(&1, &db).unwrap().unwrap().header, header);
}

#[test]
fn a_failed_step_keeps_its_batches_and_resumes() {
    static PANICS: AtomicBool = AtomicBool::new(false);
    release!(Failing, |steps| steps.each::<Note>("count", |note, _| {
        note.contents.visits += 1;
        if note.header.id == 700 {
            assert!(!PANICS.load(SeqCst), "too many");
            "many".parse::<u8>()?;
        }
        Ok(())
    }));
    let folder = stored(1_000);
    for (panics, cause) in [(false, "invalid digit"), (true, "too many")] {
        PANICS.store(panics, SeqCst);
        let failed = failure(open::<Failing>(&folder));
        assert_eq!((&*failed.step, failed_id(&failed)), ("count", 700));
        assert!(failed.cause.contains(cause), "{failed}");
    }

    let reading = StorageConfiguration::new(&folder).read_only();
    let db = Database::open::<Counting>(reading).unwrap();
    assert!(
        db.wait_for_steps()
            .unwrap_err()
            .to_string()
            .contains("read_only")
    );
    assert_eq!(
        kinds(&db),
        [SchemaChangeKind::PendingStep("count".to_owned())]
    );
    drop(db);

    let db = deferred::<Counting>(&folder);
    assert!((1..700).contains(&visits(&db).iter().sum::<u64>()));
    db.wait_for_steps().unwrap();
    assert_eq!(visits(&db), [1; 1_000]);
}

#[test]
fn a_stopped_step_is_reported_and_resumes_only_in_its_collection() {
    release!(Stopping, |steps| steps.each::<Note>("count", |note, _| {
        u8::try_from(note.header.id)?;
        Ok(())
    }));
    release!(Moved, |steps| steps.each::<Tag>("count", |_, _| Ok(())));
    let folder = stored(300);
    failure(open::<Stopping>(&folder));
    assert!(failure(open::<Moved>(&folder)).cause.contains("has begun"));
    let changes = open::<Note>(&folder).unwrap().schema_changes().unwrap();
    let is_reported = changes
        .iter()
        .any(|one| one.to_string().contains("stopped"));
    assert!(is_reported, "{changes:?}");

    #[cfg(feature = "full")]
    {
        let storage = open::<Note>(&folder).unwrap().storage();
        let recorded =
            bonsaidb_local::internal::release::RecordedDatabase::read(&storage, "default");
        let preview = recorded.unwrap().preview(Some(&Note::schematic().unwrap()));
        assert!(
            preview.changes[0].message.contains("stopped"),
            "{preview:?}"
        );
    }
}

#[test]
fn a_killed_step_resumes() {
    release!(Dying, |steps| steps.each::<Note>("count", |note, _| {
        if note.header.id == 700 {
            std::process::exit(9);
        }
        note.contents.visits += 1;
        Ok(())
    }));
    if process::is_child() {
        let folder = std::env::var_os("STEPS_FOLDER").unwrap();
        drop(Database::open::<Dying>(StorageConfiguration::new(folder)));
        return;
    }
    let folder = stored(1_000);
    process::run(process::this_test().env("STEPS_FOLDER", folder.path())).unwrap_err();
    let before = visits(&deferred::<Counting>(&folder)).iter().sum::<u64>();
    assert!((1..700).contains(&before), "{before}");
    assert_eq!(visits(&open::<Counting>(&folder).unwrap()), [1; 1_000]);
}

#[test]
fn an_unreadable_or_refused_document_is_named() {
    #[derive(Debug, Collection)]
    #[collection(name = "notes", serialization = None)]
    struct Raw;
    release!(Tagging, |steps| steps.each::<Note>("tag", |note, tx| {
        let id = note.header.id;
        Tag { number: id % 90 }.insert_into(&id.to_string(), tx)?;
        Ok(())
    }));
    let failed = failure(open::<Tagging>(&stored(100)));
    assert!(
        failed_id(&failed) == 91 && failed.cause.contains("unique"),
        "{failed}"
    );

    let folder = stored(10);
    let db = open::<Raw>(&folder).unwrap();
    db.collection::<Raw>()
        .push_bytes(b"garbage".to_vec())
        .unwrap();
    drop(db);
    assert_eq!(failed_id(&failure(open::<Counting>(&folder))), 11);
}

#[test]
fn a_step_does_not_visit_its_own_inserts() {
    static CALLS: AtomicU64 = AtomicU64::new(0);
    release!(Copying, |steps| steps.each::<Tag>("copy", |tag, tx| {
        if CALLS.fetch_add(1, SeqCst) == 200 {
            return Err("interrupted".into());
        }
        let number = tag.contents.number;
        // One is far ahead within the range of ids, and one is beyond it.
        for (prefix, offset) in [("m", 1_000), ("zz", 2_000)] {
            let (id, number) = (format!("{prefix}{}", tag.header.id), number + offset);
            Tag { number }.insert_into(&id, tx)?;
        }
        Ok(())
    }));
    let folder = stored(0);
    let db = open::<Counting>(&folder).unwrap();
    for number in 0..300 {
        let id = if number == 0 {
            "z".to_owned()
        } else {
            format!("a{number}")
        };
        Tag { number }.insert_into(&id, &db).unwrap();
    }
    drop(db);
    failure(open::<Copying>(&folder));
    assert_eq!(
        Tag::all(&open::<Copying>(&folder).unwrap())
            .count()
            .unwrap(),
        900
    );
}

#[test]
fn a_closure_queries_and_changes_other_documents() {
    release!(Merging, |steps| steps.each::<Note>("merge", |note, tx| {
        let id = note.header.id;
        if let Some(next) = Note::get(&(id + 1), tx)? {
            note.contents.visits = 1 + next.contents.visits;
            Note::delete(&(id + 1), tx)?;
        }
        assert_eq!(
            Note::find(tx).filter(|one| one.visits.gt(1_u64)).count()?,
            0
        );
        Ok(())
    }));
    assert_eq!(visits(&open::<Merging>(&stored(200)).unwrap()), [1; 100]);
}

#[test]
fn a_batch_may_have_many_queries() {
    release!(Asking, |steps| steps.each::<Note>("ask", |note, tx| {
        for _ in 0..20 {
            note.contents.visits = 1 + Tag::find(tx).count()?;
        }
        Ok(())
    }));
    assert_eq!(visits(&open::<Asking>(&stored(70)).unwrap()), [1; 70]);
}

#[test]
fn a_step_precedes_expiry() {
    #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "notes")]
    struct Lasting {
        visits: u64,
        labels: HashMap<String, u8>,
        until: Option<SystemTime>,
    }
    release!(Extending, |steps| steps.each::<Note>(
        "extend",
        |note, _| {
            if note.header.id % 2 == 0 {
                note.contents.until = None;
            }
            Ok(())
        }
    ));
    let (folder, until) = (stored(0), Some(SystemTime::UNIX_EPOCH));
    let past = Lasting {
        visits: 0,
        labels: HashMap::new(),
        until,
    };
    Lasting::push_all(vec![past; 3_000], &open::<Lasting>(&folder).unwrap()).unwrap();
    assert_eq!(visits(&open::<Extending>(&folder).unwrap()).len(), 1_500);
}

#[test]
fn racing_handles_commit_a_step_once() {
    let folder = stored(2_000);
    let configuration = StorageConfiguration::new(&folder).with_schema::<Counting>();
    let storage = Storage::open(configuration.unwrap()).unwrap();
    std::thread::scope(|scope| {
        for _ in 0..3 {
            scope.spawn(|| {
                assert_eq!(
                    visits(&storage.database::<Counting>("default").unwrap()),
                    [1; 2_000]
                );
            });
        }
    });
}

#[cfg(feature = "async")]
#[tokio::test]
async fn only_the_failing_database_fails_and_a_session_learns_no_document() {
    use bonsaidb_core::permissions::Permissions;
    use bonsaidb_local::AsyncStorage;

    release!(Picky, |steps| steps
        .each::<Note>("picky", |_, _| Err("a secret".into())));
    let folder = stored(1);
    let configuration = StorageConfiguration::new(&folder).with_schema::<Picky>();
    let storage = AsyncStorage::open(configuration.unwrap()).await.unwrap();
    let session = storage
        .with_effective_permissions(Permissions::allow_all())
        .unwrap();
    let hidden = failure(session.database_by_name("default").await);
    assert!(
        hidden.document.is_none() && !hidden.cause.contains("secret"),
        "{hidden}"
    );
    assert_eq!(
        failure(storage.database_by_name("default").await).cause,
        "a secret"
    );
    storage
        .as_blocking()
        .create_database::<Picky>("other", false)
        .unwrap();
    storage
        .database_by_name("other")
        .await
        .unwrap()
        .wait_for_steps()
        .await
        .unwrap();
    assert_eq!(storage.verify().await.unwrap().len(), 0);
}

#[cfg(feature = "shards")]
#[test]
fn each_runs_in_each_shard_and_reaches_no_other() {
    macro_rules! sharded {
        ($name:ident, $steps:path) => {
            #[derive(Schema)]
            #[schema(name = "notes", collections = [Note], steps = $steps)]
            struct $name;
        };
    }
    fn seed(steps: &mut Steps) {
        steps.once("seed", |_| Ok(()));
    }
    fn peek(steps: &mut Steps) {
        steps.each::<Note>("peek", |_, tx| {
            let of_all_shards: Vec<u64> = (1..=30).collect();
            Ok(Note::get_multiple(&of_all_shards, tx).map(drop)?)
        });
    }
    fn open<S: Schema>(folder: &TempDir) -> Result<Database, Error> {
        let storage = Storage::open(StorageConfiguration::new(folder).with_schema::<S>()?)?;
        storage.create_sharded_database::<S>("notes", 3, true)
    }
    sharded!(Each, count_visit);
    sharded!(Once, seed);
    sharded!(Peek, peek);
    let folder = tempfile::tempdir().unwrap();
    let db = open::<Note>(&folder).unwrap();
    for _ in 0..12 {
        Note::push_all(vec![Note::default(); 100], &db).unwrap(); // Each call chooses a shard.
    }
    drop(db);
    assert!(
        matches!(open::<Once>(&folder), Err(Error::Unsupported(text)) if text.contains("seed"))
    );
    assert!(
        failure(open::<Peek>(&folder))
            .cause
            .contains("other shards")
    );
    assert_eq!(visits(&open::<Each>(&folder).unwrap()), [1; 1_200]);
}

#[test]
fn an_included_schema_brings_its_steps_and_names_are_unique() {
    #[derive(Schema)]
    #[schema(name = "notes", include = [Counting])]
    struct Outer;
    #[derive(Schema)]
    #[schema(name = "notes", include = [Counting], steps = count_visit)]
    struct Twice;
    #[derive(Schema)]
    #[schema(name = "notes", steps = count_visit)]
    struct Lacking;
    assert_eq!(visits(&open::<Outer>(&stored(2)).unwrap()), [1, 1]);
    assert!(
        Twice::schematic()
            .unwrap_err()
            .to_string()
            .contains("declared twice")
    );
    assert!(
        Lacking::schematic()
            .unwrap_err()
            .to_string()
            .contains("the schema lacks")
    );
}
