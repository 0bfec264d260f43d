//! The rules of writes, and the attacks on them.

use bonsaidb_core::Error;
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::find::{Findable, UpdateFields};
use bonsaidb_core::schema::{Collection, Ref, SerializedCollection};
use bonsaidb_core::transaction::Transact;
use bonsaidb_core::transaction::Transaction;

use super::fixture::{
    ANN, BOB, Comment, DURING_VALIDATION, EVE, Issue, Member, Role, Star, Team, fails, issue,
    member, open, remove, stored,
};

const DENIED: &str = "PermissionDenied";

#[test]
fn outsiders_and_guests_cannot_change_the_issue_of_another() {
    let [db, _, bob, eve] = open();
    let before = stored(&db, 1);
    for (user, error) in [(&eve, "DocumentNotFound"), (&bob, DENIED)] {
        fails(before.clone().update(user), error);
        fails(before.delete(user), error);
        fails(Issue::update_fields(&1, user, |i| i.author.set(BOB)), error);
    }
    fails(issue(1, "mine").overwrite_into(&1, &bob), DENIED);
    fails(Issue::find(&bob).delete(), DENIED);
    fails(issue(1, "spam").push_into(&eve), DENIED);
    fails(member(EVE, 1, Role::Guest).push_into(&eve), DENIED);
    fails(member(BOB, 1, Role::Owner).push_into(&bob), DENIED);
    fails(
        Star {
            user: ANN,
            issue: Ref::new(1),
        }
        .push_into(&bob),
        DENIED,
    );
    assert_eq!(Issue::find(&eve).delete().unwrap(), 1);
    assert_eq!(stored(&db, 1), before);

    issue(1, "own")
        .push_into(&bob)
        .unwrap()
        .delete(&bob)
        .unwrap();
    remove(&bob, BOB);
}

#[test]
fn conflicts_do_not_describe_hidden_documents() {
    let [db, ann, _, eve] = open();
    let hash = |error| match error {
        Error::DocumentConflict(_, header) => header.revision.sha256,
        other => panic!("{other}"),
    };
    assert_eq!(
        hash(issue(2, "x").overwrite_into(&1, &eve).unwrap_err().error),
        [0; 32]
    );
    assert_eq!(
        hash(issue(1, "x").insert_into(&1, &ann).unwrap_err().error),
        stored(&db, 1).header.revision.sha256
    );
    for (team, user, id) in [
        (1, &ann, DocumentId::from_u64(1)),
        (2, &eve, DocumentId::default()),
    ] {
        let error = issue(team, "first of 1").push_into(user).unwrap_err().error;
        assert!(
            matches!(
                &error,
                Error::UniqueKeyViolation { existing_document, .. } if existing_document.id == id
            ),
            "{error}"
        );
        let text = error.to_string();
        assert!(text.contains("`title"), "{text}");
        assert!(text.contains("first of 1"), "{text}");
    }
}

#[test]
fn documents_and_references_stay_in_their_scope() {
    let [db, ann, ..] = open();
    fails(
        Star {
            user: ANN,
            issue: Ref::new(2),
        }
        .push_into(&ann),
        "ReferenceNotFound",
    );
    member(ANN, 2, Role::Owner).push_into(&db).unwrap();
    Star {
        user: ANN,
        issue: Ref::new(2),
    }
    .push_into(&ann)
    .unwrap();
    fails(
        Comment {
            team: 1,
            issue: Ref::new(2),
        }
        .push_into(&ann),
        "ReferenceNotFound",
    );
    fails(
        Issue::update_fields(&1, &ann, |i| i.team.set(2)),
        "cannot be changed",
    );
}

#[test]
fn the_documents_of_a_deleted_team_cannot_be_taken_over() {
    let [db, ann, _, eve] = open();
    assert_eq!(Team::find(&ann).delete().unwrap(), 1);
    fails(Team::default().insert_into(&1, &eve), "DocumentConflict");
    stored(&db, 1).delete(&db).unwrap();
    Team::default().insert_into(&1, &eve).unwrap();
}

#[test]
fn an_owner_removes_all_members_although_she_is_the_first() {
    let [_, ann, ..] = open();
    assert_eq!(Member::find(&ann).delete().unwrap(), 2);
}

#[test]
fn a_write_in_flight_does_not_outlive_its_membership() {
    let [db, ann, ..] = open();
    let revoker = db.clone();
    DURING_VALIDATION.set(Some(Box::new(move || {
        std::thread::spawn(move || remove(&revoker, ANN))
            .join()
            .unwrap();
    })));
    fails(issue(1, "late").overwrite_into(&1, &ann), DENIED);
    assert_eq!(stored(&db, 1).contents.title, "first of 1");
}

#[test]
fn the_memberships_of_a_user_are_limited() {
    let [db, ann, _, eve] = open();
    Member::push_all(vec![member(EVE, 2, Role::Guest); 998], &db).unwrap();
    let mut last = member(EVE, 1, Role::Guest).push_into(&ann).unwrap();
    fails(
        member(EVE, 1, Role::Owner).push_into(&ann),
        "1000 memberships",
    );
    fails(Team::default().push_into(&eve), "1000 memberships");
    last.contents.role = Role::Owner;
    last.update(&ann).unwrap();
}

/// Regression: the issue changed its team, and kept the comments of the old one.
#[test]
fn a_deletion_and_an_insert_do_not_replace_an_update() {
    let [db, ann, ..] = open();
    member(ANN, 2, Role::Owner).push_into(&db).unwrap();
    let mut moving = Transaction::new();
    stored(&db, 1).delete_in_transaction(&mut moving).unwrap();
    issue(2, "moved")
        .insert_in_transaction(&1, &mut moving)
        .unwrap();
    fails(moving.apply(&ann), "was deleted by this transaction");
}

#[test]
fn a_chosen_id_leaves_room_for_the_ids_of_others() {
    let [_, ann, _, eve] = open();
    fails(issue(2, "far").insert_into(&(1 << 52), &eve), "2^52");
    issue(2, "far").insert_into(&((1 << 52) - 1), &eve).unwrap();
    ann.transact(|tx| Ok(issue(1, "next").push_into(tx)?))
        .unwrap();
}

#[test]
fn a_field_that_the_server_would_drop_is_refused() {
    #[derive(Debug, serde::Serialize, serde::Deserialize, Collection)]
    #[collection(name = "stars")]
    struct NewerStar {
        user: u64,
        issue: u64,
        color: u32,
    }

    let [_, ann, ..] = open();
    fails(
        NewerStar {
            user: ANN,
            issue: 1,
            color: 7,
        }
        .push_into(&ann),
        "field: \"color\"",
    );
}

#[test]
fn all_roles_last_until_the_end_of_the_transaction_that_removes_them() {
    let [db, _, bob, _] = open();
    let as_owner = member(BOB, 1, Role::Owner).push_into(&db).unwrap();
    stored(&bob, 1); // This caches one of his two roles, which suffices to give up the other.
    let mut leaving = Transaction::new();
    as_owner.delete_in_transaction(&mut leaving).unwrap();
    stored(&db, 1).delete_in_transaction(&mut leaving).unwrap();
    leaving.apply(&bob).unwrap();
}

#[test]
fn the_rules_see_the_writes_of_a_closure_in_their_order() {
    let [db, ann, ..] = open();
    let created = ann.transact(|tx| {
        Issue::get(&1, tx)?;
        let team = Team::default().push_into(tx)?.header.id;
        Ok(issue(team, "in a new team").push_into(tx)?.header.id)
    });
    assert_eq!(stored(&db, created.unwrap()).contents.author, ANN);
}
