//! Hidden documents read as missing.

use std::time::Duration;

use bonsaidb_core::connection::Connection;
use bonsaidb_core::find::Findable;
use bonsaidb_core::internal::expr::syntax::Filter;
use bonsaidb_core::internal::typed::FilterWatch;
use bonsaidb_core::permissions::bonsai::{BonsaiAction, ServerAction};
use bonsaidb_core::permissions::{Permissions, Statement};
use bonsaidb_core::schema::{Collection, Ref, SerializedCollection};
use bonsaidb_core::transaction::Transact;

use super::fixture::{
    ANN, BOB, EVE, Issue, Member, Role, Star, fails, issue, member, open, remove, session,
};

#[test]
fn gets_lists_and_counts_follow_the_memberships() {
    let [db, _, bob, eve] = open();
    let check = |expected: &[u64]| {
        let ids = |found: Vec<bonsaidb_core::document::CollectionDocument<Issue>>| {
            found.iter().map(|one| one.header.id).collect::<Vec<_>>()
        };
        assert_eq!(
            ids((1..3)
                .filter_map(|id| Issue::get(&id, &bob).unwrap())
                .collect()),
            expected
        );
        assert_eq!(ids(Issue::get_multiple(&[1, 2], &bob).unwrap()), expected);
        assert_eq!(ids(Issue::list(1..=2, &bob).query().unwrap()), expected);
        assert_eq!(
            ids(Issue::all(&bob)
                .stream()
                .unwrap()
                .map(Result::unwrap)
                .collect()),
            expected
        );
        assert_eq!(ids(Issue::find(&bob).documents().unwrap()), expected);
        assert_eq!(
            ids(bob.transact(|tx| Issue::find(tx).documents()).unwrap()),
            expected
        );
        assert_eq!(
            bob.transact(|tx| Ok(Issue::get(&2, tx)?.is_some()))
                .unwrap(),
            expected.contains(&2)
        );
        let headers = Issue::all(&bob).descending().headers().unwrap();
        assert_eq!(
            headers
                .iter()
                .rev()
                .map(|one| one.id.deserialize::<u64>().unwrap())
                .collect::<Vec<_>>(),
            expected
        );
        assert_eq!(Issue::all(&bob).count().unwrap(), expected.len() as u64);
        assert_eq!(
            Issue::list(2.., &bob).count().unwrap(),
            u64::from(expected.contains(&2))
        );
    };
    check(&[1]);
    remove(&db, BOB);
    check(&[]);
    member(BOB, 2, Role::Guest).push_into(&eve).unwrap();
    check(&[2]);
    member(BOB, 1, Role::Guest).push_into(&db).unwrap();
    check(&[1, 2]);
}

#[test]
fn a_view_must_begin_with_the_scope() {
    let [db, _, bob, _] = open();
    let view = || Issue::by_team_and_author(&bob);
    assert_eq!(view().query().unwrap().len(), 1);
    assert_eq!(view().with_key(&(1, ANN)).query().unwrap().len(), 1);
    assert_eq!(view().with_key(&(2, EVE)).query().unwrap().len(), 0);
    assert_eq!(view().reduce_grouped().unwrap().len(), 1);
    fails(Issue::by_title(&bob).query(), "begins with `team`");
    member(BOB, 2, Role::Guest).push_into(&db).unwrap();
    fails(view().query(), "spans several scopes");
    assert_eq!(view().with_key_range((2, 0)..).query().unwrap().len(), 1);
}

#[test]
fn an_included_target_disappears_with_its_membership() {
    let [db, ann, bob, _] = open();
    Star {
        user: BOB,
        issue: Ref::new(1),
    }
    .push_into(&bob)
    .unwrap();
    assert_eq!(Star::find(&ann).count().unwrap(), 0);
    let has_target = || {
        Star::find(&bob).include(|s| s.issue).documents().unwrap()[0]
            .1
            .is_some()
    };
    assert!(has_target());
    remove(&db, BOB);
    assert!(!has_target());
}

#[test]
fn a_watch_sees_only_its_scopes_and_its_memberships() {
    let [db, ann, bob, eve] = open();
    let mut watch = FilterWatch::new(Issue::collection_name(), Filter::TRUE);
    assert!(watch.changed(&bob, Duration::ZERO).unwrap());
    issue(2, "other").push_into(&eve).unwrap();
    assert!(!watch.changed(&bob, Duration::ZERO).unwrap());
    issue(1, "own").push_into(&ann).unwrap();
    assert!(watch.changed(&bob, Duration::ZERO).unwrap());
    std::thread::scope(|scope| {
        let waiting = scope.spawn(|| watch.changed(&bob, Duration::MAX).unwrap());
        while db.access().engine.waiters.registrations() == 0 {
            std::thread::yield_now();
        }
        remove(&db, BOB);
        assert!(waiting.join().unwrap());
    });
}

#[test]
fn a_watch_follows_only_the_targets_that_its_user_sees() {
    let [db, ann, bob, eve] = open();
    let star = Star {
        user: BOB,
        issue: Ref::new(1),
    };
    star.push_into(&bob).unwrap();
    let mut live = Star::find(&bob).watch_with(|q| q.include(|s| s.issue).documents());
    let mut has_target = || Some(live.next_timeout(Duration::ZERO).unwrap()?[0].1.is_some());
    assert_eq!([has_target(), has_target()], [Some(true); 2]);
    issue(2, "other").push_into(&eve).unwrap();
    assert_eq!(has_target(), None);
    issue(1, "own").push_into(&ann).unwrap();
    assert_eq!(has_target(), Some(true));
    remove(&db, BOB);
    assert_eq!(has_target(), Some(false));
}

#[test]
fn all_ordinary_permissions_do_not_bypass_the_rules() {
    let [db, ..] = open();
    let actions =
        BonsaiAction::of_databases().chain([BonsaiAction::Server(ServerAction::ListDatabases)]);
    let permissions =
        Permissions::from(actions.fold(Statement::for_any(), |all, action| all.allowing(&action)));
    let bob = session(&db, BOB, permissions.clone());
    assert_eq!(Issue::find(&bob).count().unwrap(), 1);
    assert_eq!(Issue::find(&bob).explain().unwrap().entries_read, 1);
    fails(
        bob.list_executed_transactions(None, None),
        "only an operator",
    );
    fails(Issue::by_title(&bob).delete_docs(), "only an operator");
    fails(bob.verify(), "Bypass");
    fails(
        bob.storage().backup(tempfile::tempdir().unwrap().path()),
        "Bypass",
    );
    fails(
        Issue::get(&1, &db.with_effective_permissions(permissions).unwrap()),
        "PermissionDenied",
    );
    assert_eq!(
        Issue::find(&session(&db, BOB, Permissions::allow_all()))
            .count()
            .unwrap(),
        2
    );
}

#[test]
fn a_changed_membership_applies_to_the_next_request() {
    let [db, ann, bob, _] = open();
    // The hints then remember a version of the file.
    db.compact().unwrap();
    for user in [&ann, &bob, &bob] {
        assert!(Issue::get(&1, user).unwrap().is_some());
    }
    remove(&db, BOB);
    let own = || Member::find(&db).filter(|m| m.user.eq(ANN));
    own().update(|m| m.role.set(Role::Guest)).unwrap();
    let denied = member(EVE, 1, Role::Guest).push_into(&ann).unwrap_err();
    assert!(denied.error.to_string().contains("none of the grants"));
    own().update(|m| m.user.set(9_u64)).unwrap();
    assert!(Issue::get(&1, &ann).unwrap().is_none());
    db.compact().unwrap();
    assert!(Issue::get(&1, &bob).unwrap().is_none());
}
