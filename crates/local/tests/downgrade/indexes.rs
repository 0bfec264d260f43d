//! Indexes and constraints across an update, a downgrade with writes, and another update.

use std::time::{Duration, SystemTime};

use bonsaidb_core::Error;
use bonsaidb_core::connection::Connection;
use bonsaidb_core::find::{Findable, UpdateFields};
use bonsaidb_core::schema::Ref;
use bonsaidb_core::schema::{Collection, Schema, SerializedCollection};
use bonsaidb_core::transaction::Transact;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{Database, SchemaChangeKind as Kind};
use serde::{Deserialize, Serialize};

use super::{error, open};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "teams")]
pub struct Team;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "labels")]
struct Label;

/// The first release has no index.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "bugs")]
struct PlainBug {
    number: u64,
    votes: u32,
    team: u64,
    watcher: Option<u64>,
    until: Option<SystemTime>,
}

#[derive(Schema)]
#[schema(name = "tracker", collections = [Team, PlainBug])]
struct Plain;

/// Defines a release with every kind of index.
macro_rules! release {
    ($name:ident $(, $previous:ty)?) => {
        mod $name {
            use super::*;

            #[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
            #[collection(name = "bugs" $(, previous = [$previous])?)]
            #[index(number, unique)]
            #[index(votes, reduce = sum(number))]
            #[index(team, votes, eager, reduce = sum(votes))]
            #[allow(clippy::duplicated_attributes)]
            pub struct Bug {
                pub number: u64,
                pub votes: u32,
                #[references(on_delete = cascade)]
                pub team: Ref<Team>,
                #[references(on_delete = clear)]
                pub watcher: Option<Ref<Team>>,
                #[expires]
                pub until: Option<SystemTime>,
            }

            #[derive(Schema)]
            #[schema(name = "tracker", collections = [Team, Bug, Label])]
            pub struct Tracker;

            /// Compares all indexes with a scan, and returns the number of bugs.
            pub fn check(db: &Database) -> usize {
                let all = Bug::all(db).query().unwrap();
                let bugs = || all.iter().map(|bug| &bug.contents);
                assert_eq!(Bug::by_number(db).query().unwrap().len(), all.len());
                let numbers = bugs().map(|bug| bug.number).sum::<u64>();
                assert_eq!(Bug::by_votes(db).reduce().unwrap().get(), u128::from(numbers));
                let votes = bugs().map(|bug| bug.votes).sum::<u32>();
                assert_eq!(Bug::by_team_and_votes(db).reduce().unwrap().get(), u64::from(votes));
                assert_eq!(problems(db), [""; 0]);
                all.len()
            }
        }
    };
}

release!(indexed);
release!(versioned, PlainBug);

impl From<PlainBug> for versioned::Bug {
    fn from(bug: PlainBug) -> Self {
        Self {
            number: bug.number,
            votes: 10 * bug.votes,
            team: Ref::new(bug.team),
            watcher: bug.watcher.map(Ref::new),
            until: bug.until,
        }
    }
}

fn bug(number: u64) -> PlainBug {
    PlainBug {
        number,
        votes: (number % 7) as u32,
        team: 1 + number % 2,
        watcher: Some(3),
        until: None,
    }
}

fn problems(db: &Database) -> Vec<String> {
    db.verify()
        .unwrap()
        .iter()
        .map(ToString::to_string)
        .collect()
}

fn unknown(db: &Database) -> Vec<Kind> {
    let kinds = db.schema_changes().unwrap().into_iter().map(|one| one.kind);
    let is_unknown = |kind: &Kind| !matches!(kind, Kind::NewIndex(_) | Kind::Expiry);
    kinds.filter(is_unknown).collect()
}

fn delete<C: SerializedCollection<PrimaryKey = u64> + 'static>(
    id: u64,
    db: &Database,
) -> Result<bool, Error> {
    db.transact(|tx| C::delete(&id, tx))
}

/// Returns a folder with three teams, a label and 600 indexed bugs. That is more than the sample which checks an index.
fn tracker() -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    let db = open::<indexed::Tracker>(&folder);
    Team::push_all([Team, Team, Team], &db).unwrap();
    Label.push_into(&db).unwrap();
    PlainBug::push_all((1..=600).map(bug), &db).unwrap();
    assert_eq!(indexed::check(&db), 600);
    folder
}

#[test]
fn an_older_program_lists_what_it_does_not_know() {
    let folder = tracker();
    assert_eq!(
        unknown(&open::<versioned::Tracker>(&folder)),
        [Kind::NewVersion(2)]
    );
    let mut expected = vec![Kind::NewerVersion(2), Kind::UnknownCollection];
    let schematic = versioned::Tracker::schematic().unwrap();
    expected.extend(
        schematic
            .views()
            .map(|view| Kind::UnknownIndex(view.view_name())),
    );
    assert_eq!(expected.len(), 7);

    let read_only = StorageConfiguration::new(&folder).read_only();
    assert_eq!(
        unknown(&Database::open::<Plain>(read_only).unwrap()),
        expected
    );
    assert_eq!(unknown(&open::<Plain>(&folder)), expected);
    assert_eq!(unknown(&open::<Plain>(&folder)), expected[..2]);

    let db = open::<versioned::Tracker>(&folder);
    assert_eq!(unknown(&db), []);
    assert_eq!(Label::all(&db).count().unwrap(), 1);
}

#[test]
fn a_known_index_may_have_an_unknown_constraint() {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "bugs")]
    #[index(number)]
    struct LaxBug {
        number: u64,
    }

    #[derive(Schema)]
    #[schema(name = "tracker", collections = [LaxBug])]
    struct Lax;

    let folder = tracker();
    let mut items = open::<Lax>(&folder).schema_changes().unwrap();
    items.retain(|item| matches!(item.kind, Kind::UnknownUniqueConstraint(_)));
    assert_eq!(
        items.iter().map(ToString::to_string).collect::<Vec<_>>(),
        [
            "collection `private.bugs`: the schema lacks the unique constraint of index \
             `by-number`, so it is dropped"
        ]
    );
}

#[test]
fn indexes_include_the_writes_of_older_programs() {
    type Open = fn(&std::path::Path) -> Database;
    let [plain, unversioned, newest]: [Open; 3] = [
        |path| open::<Plain>(path),
        |path| open::<indexed::Tracker>(path),
        |path| open::<versioned::Tracker>(path),
    ];
    for (older, newer, check) in [
        (plain, unversioned, indexed::check as fn(&Database) -> usize),
        (plain, newest, versioned::check),
        (unversioned, newest, versioned::check),
    ] {
        let folder = tracker();
        assert_eq!(check(&newer(folder.path())), 600);

        let db = older(folder.path());
        bug(1_001).overwrite_into(&301, &db).unwrap();
        delete::<PlainBug>(303, &db).unwrap();
        PlainBug {
            until: Some(SystemTime::UNIX_EPOCH),
            ..bug(305)
        }
        .overwrite_into(&305, &db)
        .unwrap();
        bug(1_002).push_into(&db).unwrap();
        drop(db);

        let db = newer(folder.path());
        assert_eq!(check(&db), 599);
        assert!(matches!(
            error(bug(1_001).push_into(&db)),
            Error::UniqueKeyViolation { .. }
        ));
        delete::<Team>(1, &db).unwrap();
        delete::<Team>(3, &db).unwrap();
        assert_eq!(check(&db), 298);
    }
}

#[test]
fn constraints_that_an_older_program_broke_are_named() {
    let folder = tracker();
    let broken = PlainBug {
        team: 9,
        ..bug(300)
    }
    .push_into(&open::<Plain>(&folder))
    .unwrap()
    .header
    .id;

    let db = open::<indexed::Tracker>(&folder);
    for duplicate in [
        error(indexed::Bug::by_number(&db).query()),
        error(bug(1_000).push_into(&db)),
    ] {
        let text = duplicate.to_string();
        assert!(
            text.contains(&format!(
                "document {broken} and document 300 have `number = "
            )),
            "{text}"
        );
    }
    assert!(problems(&db).concat().contains("refers to document 9"));
    delete::<PlainBug>(broken, &db).unwrap();
    assert_eq!(indexed::check(&db), 600);
}

#[test]
fn no_constraint_changes_a_newer_document() {
    let folder = tracker();
    let db = open::<versioned::Tracker>(&folder);
    assert_eq!(versioned::check(&db), 600);
    let until = SystemTime::now() + Duration::from_secs(5);
    versioned::Bug::from(PlainBug {
        until: Some(until),
        ..bug(300)
    })
    .overwrite_into(&300, &db)
    .unwrap();
    drop(db);

    let db = open::<indexed::Tracker>(&folder);
    for incomplete in [
        error(delete::<Team>(1, &db)),
        error(delete::<Team>(3, &db)),
        error(bug(1_000).push_into(&db)),
        error(indexed::Bug::by_votes(&db).reduce()),
    ] {
        assert!(
            matches!(incomplete, Error::IncompleteView(_)),
            "{incomplete}"
        );
        assert!(
            incomplete.to_string().contains("newer program"),
            "{incomplete}"
        );
    }
    assert_eq!(
        indexed::Bug::find(&db)
            .skip_unreadable()
            .documents()
            .unwrap()
            .len(),
        599
    );
    std::thread::sleep(
        until.duration_since(SystemTime::now()).unwrap_or_default() + Duration::from_millis(300),
    );
    assert!(db.collection::<indexed::Bug>().get(&300).unwrap().is_some());
    drop(db);

    assert_eq!(versioned::check(&open::<versioned::Tracker>(&folder)), 599);
}

/// Regression: it found nothing, while inserts failed.
#[test]
fn verify_finds_duplicates_that_an_older_program_left() {
    let folder = tracker();
    bug(300).push_into(&open::<Plain>(&folder)).unwrap();
    let writable = StorageConfiguration::new(&folder);
    for configuration in [writable.clone().read_only(), writable] {
        let found = problems(&Database::open::<indexed::Tracker>(configuration).unwrap());
        assert!(
            matches!(&*found, [only] if only.contains("documents 300 and 601")),
            "{found:?}"
        );
    }
}

#[test]
fn verify_finds_a_duplicate_among_more_keys_than_fit_in_memory() {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "pages")]
    struct LaxPage {
        url: String,
    }
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "pages")]
    #[index(url, unique)]
    struct Page {
        url: String,
    }

    let folder = tempfile::tempdir().unwrap();
    let page = |number| LaxPage {
        url: format!("{number:02000}"),
    };
    let verify = || {
        let configuration = StorageConfiguration::new(&folder)
            .memory_bytes(16 << 20)
            .read_only();
        problems(&Database::open::<Page>(configuration).unwrap()).concat()
    };
    LaxPage::push_all((1..=4_500).map(page), &open::<LaxPage>(&folder)).unwrap();
    assert_eq!(verify(), "");
    page(4_400).push_into(&open::<LaxPage>(&folder)).unwrap();
    assert!(verify().contains("documents 4400 and 4501"));
}
