//! Tests of references in queries: their indexes, and `include`.

use std::sync::Arc;

use bonsaidb_core::connection::{LowLevelConnection, StorageConnection};
use bonsaidb_core::field::root;
use bonsaidb_core::find::UpdateFields;
use bonsaidb_core::internal::request::Request;
use bonsaidb_core::internal::request::query::include::Include;
use bonsaidb_core::internal::request::query::{Projection, Query};
use bonsaidb_core::schema::Ref;
use bonsaidb_core::transaction::Transact;
use bonsaidb_local::Storage;
use serde::{Deserialize, Serialize};

use super::foreign_keys::{Bug, Person, Team, allow, bug, bug_with, team, tracker};
use super::*;

fn filled() -> Database {
    tracker([
        team(1),
        team(2),
        bug(1, 1),
        bug(3, 2),
        bug_with(2, 1, |bug| {
            bug.reviewer = Some(Ref::new(2));
            bug.blocker = Some(1);
            bug.watchers = [2, 1, 2].map(Ref::new).into();
        }),
    ])
}

#[test]
fn a_query_uses_the_index_of_a_foreign_key() {
    let (db, b) = (filled(), root::<Bug>());
    let second = Team::get(&2, &db).unwrap().unwrap();
    for (condition, index, expected) in [
        (b.team.eq(&second), "team", &[3][..]),
        (b.team.lt(Ref::new(2)), "team", &[1, 2]),
        (b.watchers.contains(&second), "watchers", &[2]),
        (b.blocker.eq(1), "blocker", &[2]),
        (b.blocker.is_none(), "blocker", &[1, 3]),
    ] {
        let query = Bug::find(&db).filter(|_| condition).require_index();
        assert_eq!(
            query.clone().explain().unwrap().indexes[0].name.to_string(),
            format!("_references-{index}")
        );
        assert_eq!(query.clone().count().unwrap(), expected.len() as u64);
        assert_eq!(query.select(|b| b.number).rows().unwrap(), expected);
    }
}

#[test]
fn targets_are_shared_ordered_and_paged() {
    let db = filled();
    let query = || Bug::find(&db).include(|b| (&b.team, b.reviewer, b.watchers, b.former));
    let page = query().page(2, None).unwrap();
    let [
        (_, (Some(one), None, empty, None)),
        (_, (Some(same), Some(reviewer), watchers, None)),
    ] = &page.items[..]
    else {
        panic!("{page:?}")
    };
    assert!(Arc::ptr_eq(one, same) && empty.is_empty());
    assert_eq!(
        [&one.contents.name, &reviewer.contents.name],
        ["team 1", "team 2"]
    );
    assert_eq!(
        watchers
            .iter()
            .map(|team| team.header.id)
            .collect::<Vec<_>>(),
        [2, 1, 2]
    );
    let last = query().page(2, &page.next).unwrap();
    assert_eq!((last.items.len(), last.next), (1, None));
    assert_eq!(last.items[0].1.0.as_ref(), Some(reviewer));
}

#[test]
fn rows_and_targets_are_of_one_snapshot() {
    let db = tracker([team(0), bug(1, 0)]);
    std::thread::scope(|scope| {
        let writer = scope.spawn(|| {
            for id in 1..1_000 {
                apply(&db, [delete::<Team>(id - 1, &db), team(id), bug(1, id)]).unwrap();
            }
        });
        while !writer.is_finished() {
            let (bug, team) = Bug::find(&db)
                .include(|b| &b.team)
                .first()
                .unwrap()
                .unwrap();
            assert_eq!(team.unwrap().header.id, *bug.contents.team.id());
        }
    });
}

#[test]
fn an_include_is_authorized_typed_and_bounded() {
    let db = filled();
    let read = |statements: Vec<_>| {
        Bug::find(&db.with_effective_permissions(statements.into()).unwrap())
            .include(|b| b.team)
            .documents()
    };
    for lacking in [
        vec![allow::<Bug>("List"), allow::<Bug>("Get")],
        vec![allow::<Team>("Get")],
    ] {
        assert!(matches!(read(lacking), Err(Error::PermissionDenied(_))));
    }
    assert_eq!(
        read(vec![allow::<Bug>("List"), allow::<Team>("Get")])
            .unwrap()
            .len(),
        3
    );

    refused(
        Bug::find(&db)
            .scan_budget(5)
            .include(|b| (b.team, b.watchers))
            .documents(),
        "more related documents",
    );
    let wrong = Include::Targets(root::<Bug>().team.path(), Person::collection_name());
    let request = |count| {
        let projection = Projection::Including(Vec::new(), vec![wrong.clone(); count]);
        db.execute_request(Request::Select(
            Query::new(Bug::collection_name()).select(projection),
        ))
    };
    refused(request(1), "`owner` cannot be included");
    refused(request(9), "at most 8");
}

#[test]
fn expired_targets_are_omitted_with_and_without_shards() {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "links", primary_key = String)]
    struct Link {
        #[references(unchecked)]
        next: Ref<Link>,
        #[expires]
        until: SystemTime,
    }

    for shards in [1, 3] {
        let storage = Storage::open(in_memory().with_schema::<Link>().unwrap()).unwrap();
        let db = storage
            .create_sharded_database::<Link>("links", shards, false)
            .unwrap();
        let _paused = pause_deletions(&db);
        for id in 0..7 {
            Link {
                next: Ref::new((id + 1).to_string()),
                until: if id == 3 { past() } else { future() },
            }
            .insert_into(&id.to_string(), &db)
            .unwrap();
        }
        let rows = Link::find(&db).include(|l| l.next).documents().unwrap();
        assert_eq!(
            rows.iter()
                .map(|(_, next)| next.as_ref().map_or("-", |next| &next.header.id))
                .collect::<String>(),
            "12-56-"
        );
        assert_eq!(
            Link::find(&db)
                .filter(|l| l.next.eq(&rows[1].0))
                .count()
                .unwrap(),
            1
        );
    }
}

#[test]
fn closures_and_writes_by_filter_obey_foreign_keys() {
    let db = filled();
    refused(
        Bug::find(&db).update(|b| b.team.set(Ref::new(9))),
        "does not exist",
    );
    refused(Bug::find(&db).limit(1).delete(), "cannot be deleted");
    refused(db.transact(|tx| Bug::delete(&1, tx)), "cannot be deleted");
    let moved = db.transact(|tx| {
        let new = Team {
            name: "new".to_owned(),
            charter: None,
        }
        .push_into(tx)?;
        tx.get_mut::<Bug>(&3)?.team = Ref::new(new.header.id);
        Bug::find(tx).skip(2).include(|b| b.team).first()
    });
    assert_eq!(moved.unwrap().unwrap().1.unwrap().contents.name, "new");
    assert_eq!(Team::find(&db).limit(2).delete().unwrap(), 2);
    assert_eq!(ids::<Bug>(&db), [3]);
}
