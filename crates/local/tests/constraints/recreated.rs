//! Tests of a target that one transaction deletes and stores again. It once inherited the referrers of its predecessor.

use bonsaidb_core::document::{DocumentId, Revision};
use bonsaidb_core::find::UpdateFields;
use bonsaidb_core::internal::request::write::{Modification, Mutation, Target, UpsertCommand};
use bonsaidb_core::schema::Ref;
use bonsaidb_core::transaction::Transact;

use super::foreign_keys::{Bug, Team, bug, bug_with, team, tracker};
use super::*;

/// Team 1 owns the bugs 1 and 2, and reviews and watches bug 3. Bug 4 is a child of bug 1.
fn filled() -> Database {
    tracker([
        team(1),
        team(2),
        team(3),
        bug(1, 1),
        bug(2, 1),
        bug_with(3, 2, |bug| {
            bug.reviewer = Some(Ref::new(1));
            bug.watchers = vec![Ref::new(1), Ref::new(2)];
        }),
        bug_with(4, 2, |bug| bug.parent = Some(Ref::new(1))),
    ])
}

fn delete_teams(target: Target) -> Operation {
    Operation::modify(
        Team::collection_name(),
        Modification::new(target, Mutation::Delete),
    )
}

fn delete_team(id: u64) -> Operation {
    delete_teams(Target::Id(DocumentId::from_u64(id)))
}

fn stored_bug(id: u64, db: &Database) -> Bug {
    Bug::get(&id, db).unwrap().unwrap().contents
}

#[test]
fn every_kind_of_deletion_acts_and_an_overwrite_does_not() {
    let deletions: [fn(&Database) -> Operation; 3] = [
        |db| delete::<Team>(1, db),
        |_| delete_team(1),
        |db| {
            let old = Team::find(db).filter(|t| t.name.eq("old"));
            delete_teams(Target::Query(old.into_query()))
        },
    ];
    let [old, new] = ["old", "new"].map(|name| Team {
        name: name.to_owned(),
        charter: None,
    });
    let contents = <Team as SerializedCollection>::serialize(&new).unwrap();
    for deletion in deletions {
        let db = filled();
        apply(&db, [put(1, &old)]).unwrap();
        assert_eq!(ids::<Bug>(&db), [1, 2, 3, 4]);
        let insert = Operation::insert_serialized::<Team>(Some(&1), &new).unwrap();
        apply(&db, [deletion(&db), insert]).unwrap();
        assert_eq!(ids::<Bug>(&db), [3]);
        let cleared = stored_bug(3, &db);
        assert_eq!(
            (cleared.reviewer, cleared.watchers),
            (None, vec![Ref::new(2)])
        );
        let header = Team::get(&1, &db).unwrap().unwrap().header;
        assert_eq!(header.revision, Revision::new(&contents));
        assert_eq!(db.verify().unwrap(), []);
    }
}

#[test]
fn only_references_from_after_the_last_deletion_stay() {
    let db = filled();
    let operations = [
        bug(5, 1),
        delete_team(1),
        team(1),
        bug(6, 1),
        delete_team(1),
        bug(7, 1),
        team(1),
        // An update keeps its reference, while an overwrite states it again.
        Operation::update_fields::<Bug>(&1_u64, |b| b.number.set(100)).unwrap(),
        bug(2, 1),
        Operation::update_fields::<Bug>(&3_u64, |b| b.team.set(Ref::new(1))).unwrap(),
    ];
    apply(&db, operations).unwrap();
    assert_eq!(ids::<Bug>(&db), [2, 3, 7]);
    assert_eq!(stored_bug(3, &db).reviewer, None);
    assert_eq!(db.verify().unwrap(), []);
}

#[test]
fn a_list_loses_only_its_old_references() {
    let db = filled();
    let watch = Operation::update_fields::<Bug>(&3_u64, |b| b.watchers.push(Ref::new(3)));
    let operations = [
        delete_team(1),
        delete_team(3),
        team(1),
        team(3),
        watch.unwrap(),
    ];
    apply(&db, operations).unwrap();
    assert_eq!(stored_bug(3, &db).watchers, [2, 3].map(Ref::<Team>::new));
}

#[test]
fn a_restriction_accepts_the_successor_but_not_its_cascade() {
    let own_child = || bug_with(1, 1, |bug| bug.parent = Some(Ref::new(1)));
    let db = filled();
    apply(
        &db,
        [own_child(), bug_with(5, 2, |bug| bug.blocker = Some(1))],
    )
    .unwrap();
    refused(
        apply(&db, [delete_team(1), team(1)]),
        "`blocker` of document 5",
    );
    apply(&db, [delete::<Bug>(1, &db), own_child()]).unwrap();
    assert_eq!(ids::<Bug>(&db), [1, 2, 3, 5]);
}

#[test]
fn a_successor_cannot_refer_to_what_the_deletion_removes() {
    let db = filled();
    let chartered = Team {
        name: String::new(),
        charter: Some(Ref::new(4)),
    };
    refused(
        apply(&db, [delete_team(1), put(1, &chartered)]),
        "does not exist",
    );
    assert_eq!(ids::<Bug>(&db), [1, 2, 3, 4]);
}

#[test]
fn a_closure_keeps_the_referrers_that_it_upserts() {
    let db = filled();
    let (same, old) = (stored_bug(1, &db), Team::get(&1, &db).unwrap().unwrap());
    let replaced = db.transact(|tx| {
        Team::delete(&1, tx)?;
        Team::insert(&1, old.contents.clone(), tx)?;
        Bug::upsert(tx).by_id(&1).one(same.clone()).map(drop)
    });
    replaced.unwrap();
    assert_eq!(ids::<Bug>(&db), [1, 3, 4]);
}

/// Regression: it returned a document that was gone after the commit. Bug 4 is reached through bug 1.
#[test]
fn get_or_insert_is_refused_if_an_earlier_deletion_cascades_to_its_document() {
    let get_or_insert = |id: u64, db: &Database| {
        let contents = <Bug as SerializedCollection>::serialize(&stored_bug(id, db)).unwrap();
        let upsert = UpsertCommand {
            id: Some(DocumentId::from_u64(id)),
            by: Vec::new(),
            contents: contents.into(),
            replaces: false,
        };
        Operation::upsert(Bug::collection_name(), upsert)
    };
    let run = |db: &Database, operations: Vec<Operation>, is_closure: bool| {
        if !is_closure {
            return apply(db, operations).map(drop);
        }
        db.transact(|tx| {
            let mut operations = operations.iter().cloned();
            operations.try_for_each(|one| Transaction::from(one).apply(tx).map(drop))
        })
    };
    for is_closure in [false, true] {
        let db = &filled();
        for (id, team) in [(1, Some(team(1))), (4, Some(team(1))), (1, None)] {
            let operations = [Some(delete_team(1)), team, Some(get_or_insert(id, db))];
            let operations = operations.into_iter().flatten().collect();
            refused(run(db, operations, is_closure), "`get_or_insert` has found");
        }
        assert_eq!(ids::<Bug>(db), [1, 2, 3, 4]);
        let operations = vec![
            get_or_insert(1, db),
            delete_team(1),
            get_or_insert(3, db),
            get_or_insert(2, db),
            delete::<Bug>(2, db),
        ];
        run(db, operations, is_closure).unwrap();
        assert_eq!(ids::<Bug>(db), [3]);
    }
}
