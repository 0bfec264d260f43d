//! Tests of foreign keys: checks, referential actions, races, permissions, and existing data.

use std::collections::HashSet;
use std::sync::Barrier;

use bonsaidb_core::connection::{Connection, StorageConnection};
use bonsaidb_core::permissions::Statement;
use bonsaidb_core::permissions::bonsai::{collection_resource_name, parse_action_name};
use bonsaidb_core::schema::Ref;
use bonsaidb_engine::changes::history;
use bonsaidb_local::{RestoreOptions, Storage};
use serde::{Deserialize, Serialize};

use super::*;

#[derive(Schema)]
#[schema(name = "tracker", collections = [Bug, Team, Person])]
pub struct Tracker;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "teams")]
#[index(name)]
pub struct Team {
    pub name: String,
    #[references(on_delete = cascade)]
    pub charter: Option<Ref<Bug>>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "people", primary_key = String)]
pub struct Person;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "bugs")]
#[index(reviewer)]
#[index(number, unique)]
pub struct Bug {
    pub number: u64,
    #[references(on_delete = cascade)]
    #[serde(rename = "owner")]
    pub team: Ref<Team>,
    #[references(on_delete = clear)]
    pub reviewer: Option<Ref<Team>>,
    #[references(on_delete = clear)]
    pub watchers: Vec<Ref<Team>>,
    #[references(on_delete = cascade)]
    pub parent: Option<Ref<Bug>>,
    #[references(Bug)]
    pub blocker: Option<u64>,
    #[references(Person, on_delete = clear)]
    pub voters: HashSet<String>,
    #[references(unchecked)]
    pub former: Ref<Team>,
}

/// The schema before it had foreign keys.
#[derive(Schema)]
#[schema(name = "tracker", collections = [OldBug, OldTeam])]
struct OldTracker;

#[derive(Collection)]
#[collection(name = "bugs", serialization = None)]
struct OldBug;

#[derive(Collection)]
#[collection(name = "teams", serialization = None)]
struct OldTeam;

pub fn team(id: u64) -> Operation {
    put(
        id,
        &Team {
            name: format!("team {id}"),
            charter: None,
        },
    )
}

pub fn bug(id: u64, team: u64) -> Operation {
    bug_with(id, team, |_| {})
}

pub fn bug_with(id: u64, team: u64, change: impl FnOnce(&mut Bug)) -> Operation {
    let mut bug = Bug {
        number: id,
        team: Ref::new(team),
        reviewer: None,
        watchers: Vec::new(),
        parent: None,
        blocker: None,
        voters: HashSet::new(),
        former: Ref::new(404),
    };
    change(&mut bug);
    put(id, &bug)
}

pub fn tracker(operations: impl IntoIterator<Item = Operation>) -> Database {
    let db = open::<Tracker>(in_memory().keep_history(true));
    apply(&db, operations).unwrap();
    db
}

/// Returns the permission for an action on the documents of `C`.
pub fn allow<C: Collection>(action: &str) -> Statement {
    let resource = collection_resource_name("default", &C::collection_name()).to_owned();
    Statement::for_resource(resource)
        .allowing(&parse_action_name(&format!("Database.Document.{action}")).unwrap())
}

#[test]
fn references_are_checked_on_the_end_state() {
    let db = tracker([bug(1, 1), team(1), bug(2, 9), bug(2, 1)]);
    let changes: [fn(&mut Bug); 5] = [
        |bug| bug.team = Ref::new(9),
        |bug| bug.reviewer = Some(Ref::new(0)),
        |bug| bug.watchers = vec![Ref::new(1), Ref::new(9)],
        |bug| bug.blocker = Some(9),
        |bug| bug.voters = [String::new()].into(),
    ];
    for (change, field) in changes
        .into_iter()
        .zip(["team", "reviewer", "watchers", "blocker", "voters"])
    {
        for id in [1, 3] {
            let error = apply(
                &db,
                [team(2), bug_with(id, 1, change), bug_with(id, 1, change)],
            )
            .unwrap_err();
            assert!(
                matches!(&error, Error::ReferenceNotFound(broken) if broken.field == field),
                "{error}"
            );
        }
    }
    refused(
        apply(&db, [bug(3, 1), delete::<Team>(1, &db)]),
        "field `team` of document 3 of `private.bugs` refers to document 1 of `private.teams`",
    );
    assert_eq!((ids::<Team>(&db), ids::<Bug>(&db)), (vec![1], vec![1, 2]));
    apply(&db, [delete::<Team>(1, &db), bug(2, 2), team(2)]).unwrap();
    assert_eq!(ids::<Bug>(&db), [2]);
}

#[test]
fn a_restriction_stops_a_cascade_unless_its_document_is_deleted_too() {
    let blocked = |id, team| bug_with(id, team, |bug| bug.blocker = Some(1));
    let db = tracker([
        team(1),
        team(2),
        blocked(1, 1),
        blocked(2, 1),
        blocked(3, 2),
    ]);
    let error = apply(&db, [delete::<Team>(1, &db)]).unwrap_err();
    assert!(matches!(error, Error::DocumentReferenced(_)), "{error}");
    refused(
        Team::by_name(&db).limit(1).delete_docs(),
        "`blocker` of document 3",
    );
    assert_eq!(ids::<Bug>(&db), [1, 2, 3]);
    assert_eq!(Team::by_name(&db).delete_docs().unwrap(), 2);
    assert_eq!(stored::<Bug>(&db), 0);
}

#[test]
fn actions_update_indexes_and_the_change_feed() {
    let db = tracker([
        team(1),
        team(2),
        team(3),
        bug_with(1, 1, |bug| bug.reviewer = Some(Ref::new(1))),
        bug_with(2, 2, |bug| {
            bug.reviewer = Some(Ref::new(1));
            bug.watchers = [1, 2, 3, 1].map(Ref::new).into();
        }),
    ]);
    let reviewed = || {
        Bug::by_reviewer(&db)
            .with_key(&Some(Ref::<Team>::new(1)))
            .count()
            .unwrap()
    };
    assert_eq!(reviewed(), 2);
    let mut stale = Bug::get(&2, &db).unwrap().unwrap();
    apply(&db, [delete::<Team>(1, &db), delete::<Team>(3, &db)]).unwrap();
    let cleared = Bug::get(&2, &db).unwrap().unwrap().contents;
    assert_eq!(
        (cleared.reviewer, cleared.watchers, reviewed()),
        (None, vec![Ref::new(2)], 0)
    );
    refused(stale.update(&db), "conflict");

    let executed = db.list_executed_transactions(None, None).unwrap();
    let changes = executed[1].changes.documents().unwrap().iter();
    let changes = changes
        .map(|(name, one)| format!("{} {} {}", name.name, one.id[7], one.deleted))
        .collect::<Vec<_>>();
    assert_eq!(
        changes,
        [
            "teams 1 true",
            "teams 3 true",
            "bugs 1 true",
            "bugs 2 false",
            "bugs 2 false"
        ]
    );
    let (snapshot, mut counts) = (db.access().engine.store.snapshot().unwrap(), Vec::new());
    history::visit(&snapshot, history::find(&snapshot).unwrap(), |_, images| {
        counts.push(history::read(&images?)?.len());
        Ok(())
    })
    .unwrap();
    assert_eq!(counts[1..], [changes.len()]);

    apply(&db, [bug_with(7, 2, |bug| bug.number = 1)]).unwrap();
    assert_eq!(db.verify().unwrap(), []);
}

#[test]
fn a_cascade_follows_a_long_cycle() {
    let ring =
        (0..5_000).map(|id| bug_with(id, 1, |bug| bug.parent = Some(Ref::new((id + 1) % 5_000))));
    let chartered = put(
        2,
        &Team {
            name: String::new(),
            charter: Some(Ref::new(77)),
        },
    );
    let db = tracker(ring.chain([team(1), chartered, bug(5_000, 2), bug(5_001, 1)]));
    apply(&db, [delete::<Bug>(0, &db)]).unwrap();
    assert_eq!((ids::<Team>(&db), ids::<Bug>(&db)), (vec![1], vec![5_001]));
}

#[test]
fn an_insert_that_races_a_deletion_leaves_no_orphan() {
    let (db, start) = (tracker((0..60).map(team)), Barrier::new(2));
    for id in 0..60 {
        // The cascade takes long enough to overlap with inserts.
        apply(&db, (0..30).map(|number| bug(number, id))).unwrap();
        std::thread::scope(|scope| {
            scope.spawn(|| {
                start.wait();
                apply(&db, [delete::<Team>(id, &db)]).unwrap();
            });
            start.wait();
            let error = (30..).find_map(|number| apply(&db, [bug(number, id)]).err());
            assert!(
                matches!(error, Some(Error::ReferenceNotFound(_))),
                "{error:?}"
            );
        });
        assert_eq!(stored::<Bug>(&db), 0);
    }
}

#[test]
fn actions_need_no_permission_and_errors_hide_ids() {
    let db = tracker([
        team(1),
        team(2),
        bug(1, 1),
        bug_with(2, 2, |bug| bug.blocker = Some(1)),
    ]);
    let limited = db
        .with_effective_permissions(allow::<Team>("Delete").into())
        .unwrap();
    refused(
        apply(&limited, [delete::<Team>(1, &db)]),
        "of a document of `private.bugs` refers to a document of `private.bugs`",
    );
    let denied = apply(&limited, [delete::<Bug>(2, &db)]);
    assert!(matches!(denied, Err(Error::PermissionDenied(_))));
    apply(&limited, [delete::<Team>(2, &db)]).unwrap();
    assert_eq!(ids::<Bug>(&db), [1]);
}

#[test]
fn existing_dangling_references_are_reported_editable_and_restored() {
    let folder = tempfile::tempdir().unwrap();
    let (data, backup) = (folder.path().join("data"), folder.path().join("backup"));
    apply(
        &open::<OldTracker>(on_disk(&data)),
        [team(1), bug(1, 1), bug(2, 9)],
    )
    .unwrap();
    let storage = Storage::open(on_disk(&data).with_schema::<Tracker>().unwrap()).unwrap();
    storage.backup(&backup).unwrap();
    storage
        .create_database::<Tracker>("existing", false)
        .unwrap();
    for name in ["new", "existing"] {
        storage
            .restore_with(
                &backup,
                &RestoreOptions::default()
                    .only("default")
                    .rename("default", name),
            )
            .unwrap();
    }
    for name in ["default", "new", "existing"] {
        let db = storage.database::<Tracker>(name).unwrap();
        let problems = db
            .verify()
            .unwrap()
            .into_iter()
            .map(|problem| problem.detail)
            .collect::<Vec<_>>();
        assert_eq!(
            problems,
            [
                "field `team` of document 2 refers to document 9 of `private.teams`, which does \
                 not exist"
            ]
        );
        apply(&db, [delete::<Team>(1, &db)]).unwrap();
        assert_eq!(ids::<Bug>(&db), [2]);
        apply(&db, [bug_with(2, 9, |bug| bug.number = 5)]).unwrap();
        apply(&db, [team(9)]).unwrap();
        assert_eq!(db.verify().unwrap(), []);
    }
}

#[test]
fn an_unreadable_document_may_refer_to_anything() {
    let folder = tempfile::tempdir().unwrap();
    let junk = Operation::insert(Bug::collection_name(), None, b"junk".to_vec());
    apply(&open::<OldTracker>(on_disk(&folder)), [team(1), junk]).unwrap();
    let db = open::<Tracker>(on_disk(&folder));
    assert!(matches!(
        apply(&db, [delete::<Team>(1, &db)]),
        Err(Error::IncompleteView(_))
    ));
    apply(&db, [bug(1, 1)]).unwrap();
    apply(&db, [delete::<Team>(1, &db)]).unwrap();
    assert_eq!(stored::<Bug>(&db), 0);
}

#[test]
fn a_missing_target_and_shards_are_refused() {
    refused(
        Database::open::<Team>(in_memory()),
        "refers to `private.bugs`, which is not part of the schema",
    );
    let storage = Storage::open(in_memory().with_schema::<Tracker>().unwrap()).unwrap();
    refused(
        storage.create_sharded_database::<Tracker>("bugs", 2, false),
        "cannot enforce the references in field `team`",
    );
}

#[test]
fn only_an_operator_may_skip_the_checks() {
    let db = tracker([]);
    let import = |db: &Database| Transaction::from(bug(1, 1)).apply_without_reference_checks(db);
    let writer = db
        .with_effective_permissions(allow::<Bug>("Overwrite").into())
        .unwrap();
    refused(import(&writer), "Compact");
    import(&db).unwrap();
    assert_eq!(db.verify().unwrap().len(), 1);
    refused(apply(&db, [bug(2, 1)]), "does not exist");
    apply(&db, [team(1)]).unwrap();
    assert_eq!(db.verify().unwrap(), []);
}
