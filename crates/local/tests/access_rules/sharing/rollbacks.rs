//! Access rules across a rollback to an older release.

use bonsaidb_core::Error;
use bonsaidb_core::access::Write;
use bonsaidb_core::find::Findable;
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_core::transaction::{Operation, Transact, Transaction};

use super::*;
use crate::access_rules::fixture::fails;

#[test]
fn nobody_gains_the_children_of_a_deleted_parent() {
    #[derive(Schema)]
    #[schema(name = "site", collections = [Member, Recipe])]
    struct Older;

    let folder = tempfile::tempdir().unwrap();
    let at = || StorageConfiguration::new(&folder);
    let db = Database::open::<Site>(at()).unwrap();
    let recipe = soup(false).push_into(&db).unwrap();
    comment(1, ANN).push_into(&db).unwrap();
    drop(db);
    recipe
        .delete(&Database::open::<Older>(at()).unwrap())
        .unwrap();

    let db = Database::open::<Site>(at()).unwrap();
    let rules = statements(db.schematic(), "default", Audience::Users);
    let bob = session_of::<Site>(&db, BOB, rules.into());
    let own = || Recipe {
        author: BOB,
        ..soup(false)
    };
    fails(own().insert_into(&1, &bob), "DocumentConflict");
    fails(own().overwrite_into(&1, &bob), "DocumentConflict");
    let in_closure = bob.transact(|tx| {
        own().insert_into(&1, tx)?;
        assert!(Comment::get(&1, tx)?.is_none());
        assert_eq!(Comment::find(tx).count()?, 0);
        Ok::<_, Error>(())
    });
    in_closure.unwrap_err();
    assert!(Comment::get(&1, &bob).unwrap().is_none());
    own().insert_into(&2, &bob).unwrap();
    // An operator can put the parent back.
    soup(false).insert_into(&1, &db.with_validators()).unwrap();
}

#[test]
fn a_parent_that_a_validator_inserts_gains_no_orphans() {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "orders", validate = Self::validate)]
    #[access(scope = user, read = owner, write = owner)]
    struct Order {
        user: u64,
        recipe: u64,
    }

    impl Order {
        fn validate(&mut self, _: Option<&Self>, write: &mut Write<'_>) -> Result<(), Error> {
            self.user = write.user_id()?;
            let recipe = Recipe {
                author: self.user,
                ..soup(false)
            };
            // A child of the same transaction is no orphan.
            write.push(&comment(self.recipe, self.user))?;
            write.apply(Operation::insert_serialized::<Recipe>(
                Some(&self.recipe),
                &recipe,
            )?)
        }
    }

    #[derive(Schema)]
    #[schema(name = "site", collections = [Member, Recipe])]
    struct Older;

    #[derive(Schema)]
    #[schema(name = "site", collections = [Member, Recipe, Comment, Like, Order])]
    struct Newer;

    let folder = tempfile::tempdir().unwrap();
    let at = || StorageConfiguration::new(&folder);
    let db = Database::open::<Newer>(at()).unwrap();
    let deleted = soup(false).push_into(&db).unwrap();
    comment(1, ANN).push_into(&db).unwrap();
    drop(db);
    deleted
        .delete(&Database::open::<Older>(at()).unwrap())
        .unwrap();

    let db = Database::open::<Newer>(at()).unwrap();
    let rules = statements(db.schematic(), "default", Audience::Users);
    let bob = session_of::<Newer>(&db, BOB, rules.into());
    let order = |recipe: u64| Order { user: BOB, recipe };
    fails(order(1).push_into(&bob), "DocumentConflict");
    assert!(Comment::get(&1, &bob).unwrap().is_none());
    order(2).push_into(&bob).unwrap();

    // Nor is the child of a parent that the transaction deletes first.
    let mut replacement = Transaction::new();
    let own = Recipe::get(&2, &bob).unwrap().unwrap();
    own.delete_in_transaction(&mut replacement).unwrap();
    replacement.push(Operation::push_serialized::<Order>(&order(2)).unwrap());
    replacement.apply(&bob).unwrap();
    assert_eq!(Comment::find(&bob).count().unwrap(), 1);
}

#[test]
fn the_default_of_a_renamed_field_grants_nothing() {
    #[derive(Debug, Default, Serialize, Deserialize, Collection)]
    #[collection(name = "posts")]
    #[access(read = users.when(!draft))]
    struct Old {
        title: String,
        #[serde(default)]
        draft: bool,
    }

    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "posts")]
    #[access(read = users.when(!hidden))]
    struct New {
        title: String,
        #[serde(default, alias = "draft")]
        hidden: bool,
    }

    let folder = tempfile::tempdir().unwrap();
    let at = || StorageConfiguration::new(&folder);
    let db = Database::open::<Old>(at()).unwrap();
    let rules = statements(db.schematic(), "default", Audience::Users);
    Old::default().insert_into(&1, &db).unwrap();
    drop(db);

    let db = Database::open::<New>(at()).unwrap();
    let secret = New {
        title: "secret".into(),
        hidden: true,
    };
    secret.insert_into(&2, &db).unwrap();
    let bob = session_of::<New>(&db, BOB, rules.clone().into());
    assert_eq!(New::find(&bob).count().unwrap(), 1);
    drop((bob, db));

    let db = Database::open::<Old>(at()).unwrap();
    let bob = session_of::<Old>(&db, BOB, rules.into());
    fails(Old::find(&bob).select(|p| p.title).rows(), "NewerDocument");
    fails(Old::find(&bob).count(), "NewerDocument");
    assert_eq!(Old::find(&db).count().unwrap(), 2);
}
