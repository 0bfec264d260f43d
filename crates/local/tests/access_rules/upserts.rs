//! Upserts and deletions by id pass the rules and validators, and tell no more of a hidden document than an insert does.

use bonsaidb_core::Error;
use bonsaidb_core::find::{UpdateFields, Upsert};
use bonsaidb_core::permissions::Statement;
use bonsaidb_core::permissions::bonsai::DocumentAction::{
    self, Delete, Get, Insert, List, Overwrite,
};
use bonsaidb_core::permissions::bonsai::{BonsaiAction, DatabaseAction};
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_local::Database;

use super::fixture::{ANN, BOB, DURING_VALIDATION, Issue, fails, issue, open, session, stored};

#[test]
fn a_hidden_document_fails_them_as_it_fails_an_insert() {
    let [db, ann, ..] = open();
    let (before, new) = (stored(&db, 2), issue(1, "first of 2"));
    let text = |error: Error| format!("{error:?}");
    let by_key = text(new.clone().push_into(&ann).unwrap_err().error);
    let by_id = text(new.clone().insert_into(&2, &ann).unwrap_err().error);
    for start in [Issue::upsert::<Database>, Issue::get_or_insert::<Database>] {
        let refused = start(&ann).by(|i| i.title).one(new.clone());
        assert_eq!(text(refused.unwrap_err()), by_key);
        let refused = start(&ann).by_id(&2).one(new.clone());
        assert_eq!(text(refused.unwrap_err()), by_id);
    }
    assert!(!Issue::delete(&2, &ann).unwrap());
    assert_eq!(stored(&db, 2), before);
}

#[test]
fn rules_and_validators_apply_and_the_result_is_what_is_stored() {
    let [db, ann, bob, _] = open();
    let upsert =
        |user: &Database, title: &str| Issue::upsert(user).by(|i| i.title).one(issue(1, title));
    fails(upsert(&bob, "first of 1"), "PermissionDenied");
    fails(upsert(&bob, ""), "must not be empty");
    fails(Issue::delete(&1, &bob), "PermissionDenied");
    let get = Issue::get_or_insert(&bob).by(|i| i.title);
    assert_eq!(
        get.one(issue(1, "first of 1")).unwrap().document,
        stored(&db, 1)
    );
    for user in [&bob, &ann] {
        let document = upsert(user, "new").unwrap().document;
        assert_eq!(document.contents.author, BOB);
        assert_eq!(document, stored(&db, document.header.id));
    }
}

#[test]
fn a_key_that_is_taken_during_the_plan_is_found() {
    let [db, ann, bob, _] = open();
    DURING_VALIDATION.set(Some(Box::new(move || {
        let other = std::thread::spawn(move || issue(1, "new").push_into(&bob).is_ok());
        assert!(other.join().unwrap());
    })));
    let get = Issue::get_or_insert(&ann).by(|i| i.title);
    let found = get.one(issue(1, "new")).unwrap();
    assert_eq!((found.is_new, found.document.contents.author), (false, BOB));
    assert_eq!(Issue::all(&db).count().unwrap(), 3);
}

#[test]
fn each_call_needs_exactly_its_actions() {
    let [db, ..] = open();
    let needs = |actions: &[DocumentAction], call: &dyn Fn(&Database) -> Result<bool, Error>| {
        let without = |omitted: Option<usize>| {
            let document = |action| BonsaiAction::Database(DatabaseAction::Document(action));
            // Any action lets it open the database.
            let mut statement = Statement::for_any().allowing(&document(DocumentAction::Count));
            for (position, action) in actions.iter().enumerate() {
                if Some(position) != omitted {
                    statement.allow(&document(*action));
                }
            }
            call(&session(&db, ANN, statement.into()))
        };
        for omitted in 0..actions.len() {
            fails(without(Some(omitted)), "PermissionDenied");
        }
        without(None).unwrap();
    };
    let run = |upsert: Upsert<'_, Database, Issue>| {
        upsert.one(issue(1, "first of 1")).map(|one| one.is_new)
    };
    needs(&[Overwrite, Get], &|db| run(Issue::upsert(db).by_id(&1)));
    needs(&[Overwrite, List], &|db| {
        run(Issue::upsert(db).by(|i| i.title))
    });
    needs(
        &[Insert, Get],
        &|db| run(Issue::get_or_insert(db).by_id(&1)),
    );
    needs(&[Insert, List], &|db| {
        run(Issue::get_or_insert(db).by(|i| i.title))
    });
    needs(&[Delete], &|db| Issue::delete(&1, db));
}
