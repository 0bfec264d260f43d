//! Validators refuse, fill in and add writes, on every path of a session.

use std::time::Duration;

use bonsaidb_core::connection::Connection;
use bonsaidb_core::find::{Findable, UpdateFields};
use bonsaidb_core::internal::request::write::WriteToken;
use bonsaidb_core::permissions::Permissions;
use bonsaidb_core::schema::{Collection, Ref, Schema, SerializedCollection};
use bonsaidb_core::transaction::Transact;
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_local::Database;

use super::fixture::{
    ANN, BOB, Comment, DURING_VALIDATION, EVE, Issue, Team, fails, issue, open, remove, session,
    stored,
};

#[test]
fn every_write_of_a_session_is_validated() {
    let [db, ann, ..] = open();
    let operator = session(&db, 9, Permissions::allow_all());
    Issue::update_fields(&1, &ann, |i| i.assignee.set(Some(BOB))).unwrap();
    for user in [&ann, &operator] {
        let empty = "must not be empty";
        fails(issue(1, "").push_into(user), empty);
        fails(issue(1, "").overwrite_into(&1, user), empty);
        fails(
            stored(&db, 1).modify(user, |one| one.contents.title.clear()),
            empty,
        );
        fails(Issue::find(user).update(|i| i.title.set("")), empty);
        fails(
            user.transact(|tx| {
                tx.get_mut::<Issue>(&1)?.title.clear();
                Ok(())
            }),
            empty,
        );
        fails(issue(1, "panic").push_into(user), "Panicked");
        fails(stored(&db, 1).delete(user), "still works");
        fails(Issue::find(user).delete(), "still works");
        assert_eq!(
            Issue::update_fields(&1, user, |i| i.author.set(EVE))
                .unwrap()
                .contents
                .author,
            ANN
        );
    }
    fails(Issue::by_title(&operator).delete_docs(), "still works");
    issue(1, "").push_into(&db).unwrap();
}

#[test]
fn a_validator_tells_outsiders_nothing_about_members() {
    let [_, ann, _, eve] = open();
    let assigned = |user| Issue {
        assignee: Some(user),
        ..issue(1, "new")
    };
    fails(assigned(BOB).push_into(&eve), "is no member");
    fails(assigned(EVE).push_into(&ann), "is no member");
    assigned(BOB).push_into(&ann).unwrap();
}

#[test]
fn added_writes_bypass_the_rules_and_commit_with_their_cause() {
    let [db, ann, bob, eve] = open();
    let comment = |issue| Comment {
        team: 1,
        issue: Ref::new(issue),
    };
    fails(comment(1).push_into(&eve), "PermissionDenied");
    fails(comment(99).push_into(&bob), "ReferenceNotFound");
    std::thread::scope(|scope| {
        for user in [&ann, &bob] {
            scope.spawn(|| (0..50).for_each(|_| _ = comment(1).push_into(user).unwrap()));
        }
    });
    assert_eq!(Team::get(&1, &db).unwrap().unwrap().contents.comments, 100);
    assert!(db.verify().unwrap().is_empty());
}

#[test]
fn a_retry_gets_the_revision_that_was_stored() {
    let [db, _, bob, _] = open();
    let bob = bob.with_token(WriteToken {
        client: [1; 16],
        slot: 0,
        number: 1,
    });
    let push = || {
        format!(
            "{:?}",
            Transaction::from(Operation::push_serialized::<Issue>(&issue(1, "once")).unwrap())
                .apply(&bob)
                .unwrap()
        )
    };
    let first = push();
    remove(&db, BOB);
    assert_eq!(push(), first);
    assert_eq!(db.collection::<Issue>().all().count().unwrap(), 3);
}

#[test]
fn a_node_refuses_a_forwarded_write_whose_checks_it_lacks() {
    #[derive(serde::Serialize, serde::Deserialize, Collection)]
    #[collection(name = "issues")]
    struct OlderIssue;

    let ([db, ann, ..], older) = (open(), OlderIssue::schematic().unwrap());
    let actor = ann.access().policy.actor().unwrap();
    let [user, operator] =
        [actor.clone(), actor.into_operator()].map(|actor| actor.for_peer(db.schematic()));
    let write = [Operation::push_serialized::<Issue>(&issue(1, "")).unwrap()];
    fails(user.check_program(&older, &[]), "update its program");
    fails(operator.check_program(&older, &write), "update its program");
    operator.check_program(&older, &[]).unwrap();
    user.check_program(db.schematic(), &write).unwrap();
}

#[test]
fn only_an_operator_gets_the_message_of_a_panic() {
    let [db, ann, ..] = open();
    let message = |user| {
        issue(1, "panic")
            .push_into(user)
            .unwrap_err()
            .error
            .to_string()
    };
    let operator = session(&db, 9, Permissions::allow_all());
    assert!(message(&operator).contains("assertion"));
    assert!(!message(&ann).contains("assertion"));
}

#[test]
fn a_blocked_validator_under_contention_holds_no_lease_and_gives_up() {
    /// Makes each validation outlast a short lease, and wait for a conflicting write.
    fn interfere(db: Database, attempt: u64) {
        DURING_VALIDATION.set(Some(Box::new(move || {
            assert!(attempt < 100 && !db.access().engine.store.submit_would_block());
            std::thread::sleep(Duration::from_millis(60));
            std::thread::scope(|scope| {
                scope.spawn(|| {
                    Issue::update_fields(&1, &db, |i| i.author.set(100 + attempt)).unwrap()
                });
            });
            interfere(db, attempt + 1);
        })));
    }

    let [db, ann, ..] = open();
    interfere(db.clone(), 1);
    let renamed = Issue::update_fields(&1, &ann, |i| i.title.set("slow"));
    DURING_VALIDATION.take();
    fails(renamed, "Overloaded");
    let Issue { title, author, .. } = stored(&db, 1).contents;
    assert_eq!((&*title, author), ("first of 1", 116));
}

#[test]
fn many_writers_of_one_document_all_succeed() {
    let [db, ann, ..] = open();
    let comment = || Comment {
        team: 1,
        issue: Ref::new(1),
    };
    std::thread::scope(|scope| {
        for _ in 0..32 {
            scope.spawn(|| (0..20).for_each(|_| _ = comment().push_into(&ann).unwrap()));
        }
    });
    assert_eq!(Team::get(&1, &db).unwrap().unwrap().contents.comments, 640);
}
