//! The requests for children whose visible parents are too many to list.

use std::time::Duration;

use bonsaidb_core::find::Findable;
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_core::search::Searchable;
use bonsaidb_core::transaction::Transact;
use bonsaidb_core::{Error, Result};

use super::super::fixture::fails;
use super::*;

/// Returns a site where the private recipe 1 and the public recipe 2 have a comment each.
fn site(listed: u16) -> Result<[Database; 4]> {
    let handles = open_listing(listed.into());
    Recipe::push_all((0..listed + 5).map(|number| soup(number > 0)), &handles[0])?;
    Comment::push_all([comment(1, ANN), comment(2, ANN)], &handles[0])?;
    Ok(handles)
}

#[test]
fn no_number_of_publications_fails_a_read() -> Result<()> {
    let [_, _, bob, _] = site(10_000)?;
    assert_eq!(Comment::find(&bob).count()?, 1);
    assert_eq!(Comment::search(&bob, "tasty").count()?, 1);
    let plan = Comment::find(&bob)
        .filter(|c| c.text.eq("tasty"))
        .explain()?;
    assert!(plan.to_string().contains("test the parent"), "{plan}");
    assert_eq!(
        (plan.rows, plan.entries_read, plan.indexes.len()),
        (1, 1, 1)
    );
    Ok(())
}

#[test]
#[ignore = "slow: it has more parents than one filter can name"]
fn a_search_lists_hundreds_of_thousands_of_parents() -> Result<()> {
    let [db, _, bob, _] = site(10_000)?;
    for _ in 0..20 {
        Recipe::push_all(vec![soup(true); 10_000], &db)?;
    }
    comment(210_000, ANN).push_into(&db)?;
    assert_eq!(Comment::search(&bob, "tasty").count()?, 2);
    Ok(())
}

#[test]
fn a_live_query_follows_parents_and_children() -> Result<()> {
    let [db, _, _, visitor] = site(2)?;
    let mut list = Comment::find(&visitor).watch();
    let mut next = || {
        list.next_timeout(Duration::from_secs(20))
            .unwrap()
            .unwrap()
            .len()
    };
    assert_eq!(next(), 1);
    soup(true).overwrite_into(&1, &db)?;
    assert_eq!(next(), 2);
    comment(3, ANN).push_into(&db)?;
    assert_eq!(next(), 3);
    Ok(())
}

#[test]
fn updates_and_deletions_pass_hidden_children() -> Result<()> {
    let [db, _, bob, _] = site(2)?;
    Recipe {
        author: BOB,
        ..soup(true)
    }
    .overwrite_into(&2, &db)?;
    assert_eq!(
        Comment::find(&bob)
            .filter(|c| c.text.eq("tasty"))
            .delete()?,
        1
    );
    comment(3, BOB).push_into(&bob)?;
    assert_eq!(Comment::find(&bob).update(|c| c.text.set("bland"))?, 1);
    assert_eq!(
        Comment::find(&db).select(|c| c.text).rows()?,
        ["tasty", "bland"]
    );
    Ok(())
}

#[test]
fn a_closure_sees_its_own_children_and_runs_again_if_a_parent_changes() -> Result<()> {
    for (recipe, public, expected) in [(1, true, 3), (2, false, 1)] {
        let [db, _, bob, _] = site(2)?;
        let count = bob.transact(|tx| {
            comment(3, BOB).push_into(tx)?;
            let count = Comment::find(tx).count()?;
            let change = || drop(soup(public).overwrite_into(&recipe, &db).unwrap());
            std::thread::scope(|threads| drop(threads.spawn(change)));
            Ok::<_, Error>(count)
        });
        assert_eq!(count?, expected);
    }
    Ok(())
}

#[test]
fn hidden_children_have_a_budget_of_their_own() -> Result<()> {
    let [db, _, bob, _] = site(2)?;
    Comment::push_all(vec![comment(1, ANN); 190], &db)?;
    assert_eq!(Comment::find(&bob).scan_budget(2).count()?, 1);
    Comment::push_all(vec![comment(1, ANN); 210], &db)?;
    fails(
        Comment::find(&bob).scan_budget(2).count(),
        "more hidden documents",
    );
    Ok(())
}

#[test]
fn an_own_write_does_not_reveal_the_document_that_it_replaces() -> Result<()> {
    let [_, _, _, visitor] = site(2)?;
    let forged = visitor.transact(|tx| {
        Comment {
            text: "zesty".into(),
            ..comment(2, BOB)
        }
        .overwrite_into(&1, tx)?;
        assert_eq!(Comment::find(tx).filter(|c| c.text.lt("z")).count()?, 1);
        Ok::<_, Error>(())
    });
    assert!(forged.is_err());
    Ok(())
}

#[test]
fn no_filter_passes_a_hidden_child_many_times() -> Result<()> {
    let [db, _, bob, _] = site(2)?;
    Comment::push_all(
        vec![
            Comment {
                text: "secret".into(),
                ..comment(1, ANN)
            };
            150
        ],
        &db,
    )?;
    let guesses = Comment::find(&bob).filter(|c| {
        let guess = |state: &str| c.text.starts_with("sec") & c.state.ne(state);
        guess("a") | guess("b") | guess("c")
    });
    assert_eq!(guesses.scan_budget(9).count()?, 0);
    Ok(())
}
