//! Moves, the writes of children, and the live queries and closures that see them.

use std::time::Duration;

use bonsaidb_core::find::Findable;
use bonsaidb_core::key::Key;
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_core::search::Searchable;
use bonsaidb_core::transaction::Transact;
use bonsaidb_core::{Error, Result};
use bonsaidb_local::Database;

use super::super::fixture::{self, fails};
use super::*;

fn publish(db: &Database, public: bool) {
    assert_eq!(
        Recipe::find(db).update(|r| r.public.set(public)).unwrap(),
        1
    );
}

#[test]
fn a_move_needs_the_grant_in_both_scopes_and_takes_the_children_along() -> Result<()> {
    let [db, ann, bob, _] = open();
    Member::push_all(
        [(ANN, 1), (BOB, 1), (BOB, 2)].map(|(user, home)| Member { user, home }),
        &db,
    )?;
    soup(false).push_into(&ann)?;
    comment(1, ANN).push_into(&ann)?;
    fails(comment(1, BOB).push_into(&bob), "ReferenceNotFound");
    let move_to = |db, home| Recipe::find(db).update(|r| r.home.set(home));
    fails(move_to(&ann, Some(2)), "PermissionDenied");
    assert_eq!(Comment::find(&bob).count()?, 0);
    move_to(&ann, Some(1))?;
    assert_eq!(Comment::find(&bob).count()?, 1);
    fails(move_to(&bob, Some(2)), "PermissionDenied");
    move_to(&ann, None)?;
    assert!(Comment::get(&1, &bob)?.is_none());

    soup(false).push_into(&ann)?;
    fails(
        comment(2, ANN).overwrite_into(&1, &ann),
        "cannot be changed",
    );
    Ok(())
}

#[test]
fn who_may_update_the_parent_deletes_its_children() -> Result<()> {
    let [_, ann, bob, visitor] = open();
    soup(true).push_into(&ann)?;
    let (hers, his) = (
        comment(1, ANN).push_into(&ann)?,
        comment(1, BOB).push_into(&bob)?,
    );
    fails(hers.delete(&bob), "PermissionDenied");
    fails(his.delete(&visitor), "PermissionDenied");
    his.delete(&ann)
}

#[test]
fn live_queries_and_searches_follow_a_publication() -> Result<()> {
    let [_, ann, _, visitor] = open();
    soup(false).push_into(&ann)?;
    comment(1, ANN).push_into(&ann)?;
    let all = Comment::find(&visitor);
    let mut lists = [all.clone().watch(), all.filter(|c| c.recipe.eq(1)).watch()];
    for public in [false, true, false] {
        publish(&ann, public);
        for list in &mut lists {
            assert_eq!(
                list.next_timeout(Duration::from_secs(20))?.unwrap().len(),
                usize::from(public)
            );
        }
        assert_eq!(Recipe::search(&visitor, "soup").count()?, u64::from(public));
    }
    Ok(())
}

#[test]
fn a_closure_runs_again_if_a_parent_was_hidden_meanwhile() -> Result<()> {
    let [_, ann, bob, _] = open();
    soup(true).push_into(&ann)?;
    comment(1, ANN).push_into(&ann)?;
    let count = bob.transact(|tx| {
        let count = Comment::find(tx).count()?;
        std::thread::scope(|threads| drop(threads.spawn(|| publish(&ann, false))));
        Recipe {
            author: BOB,
            ..soup(false)
        }
        .push_into(tx)?;
        Ok::<_, Error>(count)
    });
    assert_eq!(count?, 0);
    Ok(())
}

#[test]

fn a_handle_with_validators_skips_only_the_rules() {
    let [db, _, _, eve] = fixture::open();
    let checked = db.with_validators();
    assert_eq!(fixture::Issue::find(&checked).count().unwrap(), 2);
    fails(
        fixture::issue(1, "").push_into(&checked),
        "must not be empty",
    );
    let permissions = bonsaidb_core::connection::HasSession::session(&eve)
        .unwrap()
        .permissions
        .clone();
    let eve = fixture::session(&checked, fixture::EVE, permissions);
    assert_eq!(
        fixture::Issue::find(&eve.with_validators())
            .count()
            .unwrap(),
        1
    );
}

/// A join judged the closure's own write, which no rule had checked, and so opened the children of any id.
#[test]
fn a_closure_cannot_forge_a_parent() -> Result<()> {
    let [_, ann, bob, visitor] = open();
    soup(false).push_into(&ann)?;
    comment(1, ANN).push_into(&ann)?;
    for forger in [bob, visitor] {
        let forged = forger.transact(|tx| {
            soup(true).overwrite_into(&1, tx)?;
            let counts = Recipe::find(tx).select(|r| r.referrers::<Comment>(|c| c.recipe).count());
            assert_eq!(counts.rows()?, [0]);
            Ok::<_, Error>(())
        });
        assert!(forged.is_err());
    }
    Ok(())
}

#[test]
fn a_closure_finds_children_by_its_own_writes() -> Result<()> {
    let [db, ann, ..] = open();
    soup(false).push_into(&ann)?;
    let comment = (&comment(1, BOB).push_into(&db)?).into();
    let count = ann.transact(|tx| {
        let id = super::Like {
            comment,
            see_also: None,
        }
        .push_into(tx)?
        .header
        .id;
        soup(true).overwrite_into(&1, tx)?;
        assert_eq!(
            Comment::find(tx)
                .filter(|c| c.recipe.public.eq(true) & c.recipe.draft.eq(false))
                .count()?,
            1
        );
        super::Like::list(id..=id, tx).count()
    });
    assert_eq!(count?, 1);
    Ok(())
}

#[test]
fn a_former_member_takes_a_recipe_back_or_deletes_it() -> Result<()> {
    let [db, ann, ..] = open();
    let membership = Member { user: ANN, home: 1 }.push_into(&db)?;
    let mut shared = Recipe::push_all(
        [false, true].map(|public| Recipe {
            home: Some(1),
            ..soup(public)
        }),
        &ann,
    )?;
    membership.delete(&db)?;
    assert_eq!(Recipe::search(&ann, "soup").count()?, 2);
    fails(
        Recipe::find(&ann).update(|r| r.title.set("spam")),
        "PermissionDenied",
    );
    shared[0].contents.home = None;
    shared[0].update(&ann)?;
    shared[1].delete(&ann)
}

#[test]
fn a_user_who_keeps_hiding_parents_fails_no_read() -> Result<()> {
    let [db, _, _, visitor] = open();
    Recipe::push_all(vec![soup(true); 1_500], &db)?;
    comment(1, ANN).push_into(&db)?;
    std::thread::scope(|threads| {
        let hider = threads.spawn(|| {
            (2..1_500).for_each(|id| drop(soup(false).overwrite_into(&id, &db).unwrap()));
        });
        while !hider.is_finished() {
            assert_eq!(Comment::find(&visitor).count()?, 1);
            assert_eq!(Comment::search(&visitor, "tasty").count()?, 1);
        }
        Ok(())
    })
}

#[test]
fn the_variant_of_a_later_release_is_not_public() -> Result<()> {
    macro_rules! release {
        ($post:ident, $status:ident { $($variant:ident),* }) => {
            #[derive(Clone, Debug, Serialize, Deserialize, Key)]
            enum $status { $($variant),* }

            #[derive(Debug, Serialize, Deserialize, Collection)]
            #[collection(name = "posts")]
            #[access(read = anyone.when(status == $status::Public))]
            struct $post { status: $status }
        };
    }
    release!(Old, Two { Draft, Public });
    release!(
        New,
        Three {
            Draft,
            Public,
            Sold
        }
    );
    let folder = tempfile::tempdir().unwrap();
    let configuration = || StorageConfiguration::new(folder.path());
    New::push_all(
        [Three::Public, Three::Sold].map(|status| New { status }),
        &Database::open::<New>(configuration())?,
    )?;
    let db = Database::open::<Old>(configuration())?;
    let visitor = db.with_effective_permissions(
        statements(db.schematic(), "default", Audience::Anonymous).into(),
    );
    assert_eq!(Old::find(&visitor.unwrap()).documents()?.len(), 1);
    Ok(())
}
