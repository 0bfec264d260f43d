//! Tests of a unique view that is added over duplicate keys: the error, and the repair by updates or deletions.

use bonsaidb_core::Error;
use bonsaidb_core::connection::Connection;
use bonsaidb_core::document::{CollectionDocument, Emit};
use bonsaidb_core::schema::{
    Collection, CollectionMapReduce, CollectionName, DefaultSerialization, Qualified, Schematic,
    SerializedCollection, View, ViewMapResult, ViewSchema,
};
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use serde::{Deserialize, Serialize};

/// Users, in a release of the program without and one with the view.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct User<const UNIQUE: bool> {
    name: String,
}

impl<const UNIQUE: bool> Collection for User<UNIQUE> {
    type PrimaryKey = u64;

    fn collection_name() -> CollectionName {
        CollectionName::private("users")
    }

    fn define_views(schema: &mut Schematic) -> Result<(), Error> {
        if UNIQUE {
            schema.define_view(ByName)?;
        }
        Ok(())
    }
}

impl<const UNIQUE: bool> DefaultSerialization for User<UNIQUE> {}

#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = User<true>, key = String)]
#[view_schema(policy = Unique)]
struct ByName;

impl CollectionMapReduce for ByName {
    fn map<'doc>(&self, user: CollectionDocument<User<true>>) -> ViewMapResult<'doc, Self> {
        user.header.emit_key(user.contents.name.to_lowercase())
    }
}

fn user<const UNIQUE: bool>(name: &str) -> User<UNIQUE> {
    let name = name.to_owned();
    User { name }
}

fn is_violation<T>(result: Result<T, Error>, documents: [u64; 2]) -> bool {
    let Err(Error::UniqueKeyViolation {
        conflicting_document,
        existing_document,
        ..
    }) = result
    else {
        return false;
    };
    [existing_document, conflicting_document].map(|header| header.id.deserialize::<u64>().unwrap())
        == documents
}

#[test]
fn duplicates_under_a_new_unique_view_can_be_deleted() {
    let folder = tempfile::tempdir().unwrap();
    let configuration = || StorageConfiguration::new(folder.path());
    let db = Database::open::<User<false>>(configuration()).unwrap();
    for name in ["ada", "bo", "Ada", "Bo", "ADA"] {
        user::<false>(name).push_into(&db).unwrap();
    }
    drop(db);

    let db = Database::open::<User<true>>(configuration()).unwrap();
    let get = |id: u64| User::<true>::get(&id, &db).unwrap().unwrap();
    get(4).delete(&db).unwrap();
    assert!(is_violation(db.view::<ByName>().query(), [1, 3]));
    let pushed = user::<true>("cleo").push_into(&db);
    assert!(is_violation(pushed.map_err(|error| error.error), [1, 3]));
    let added = user::<true>("dan").overwrite_into(&9, &db);
    assert!(is_violation(added.map_err(|error| error.error), [1, 3]));

    // The one that has the entry, and the last of its rivals.
    let collection = User::<true>::collection_name();
    let both = [1, 5].map(|id| {
        let header = get(id).header.try_into().unwrap();
        Operation::delete(collection.clone(), header)
    });
    let both = both.into_iter().fold(Transaction::new(), Transaction::with);
    both.apply(&db).unwrap();

    user::<true>("cleo").push_into(&db).unwrap();
    let mappings = db.view::<ByName>().query().unwrap();
    let found = mappings
        .iter()
        .map(|mapping| (&*mapping.key, mapping.source.id));
    let expected: [(&str, u64); 3] = [("ada", 3), ("bo", 2), ("cleo", 6)];
    assert_eq!(found.collect::<Vec<_>>(), expected);
    let taken = user::<true>("Bo").push_into(&db);
    assert!(is_violation(taken.map_err(|error| error.error), [2, 7]));
}

/// Regression: only deletions could repair the view, because other duplicates made each update fail.
#[test]
fn duplicates_under_a_new_unique_view_can_be_changed() {
    for count in [20, 3_000] {
        let folder = tempfile::tempdir().unwrap();
        let configuration = || StorageConfiguration::new(folder.path());
        let db = Database::open::<User<false>>(configuration()).unwrap();
        // Each of the last ten has the name of one far before it.
        let names = (0..count).map(|number| (number % (count - 10)).to_string());
        User::<false>::push_all(names.map(|name| User { name }), &db).unwrap();
        drop(db);

        let db = Database::open::<User<true>>(configuration()).unwrap();
        for changed in 0..10 {
            let Err(Error::UniqueKeyViolation {
                conflicting_document,
                existing_document,
                ..
            }) = db.view::<ByName>().query()
            else {
                panic!("{changed} were changed");
            };
            let header = [existing_document, conflicting_document].into_iter();
            let header = header.rev().nth(changed % 2).unwrap();
            let id = header.id.deserialize::<u64>().unwrap();
            let mut user = User::<true>::get(&id, &db).unwrap().unwrap();
            user.contents.name.push_str(" the second");
            user.update(&db).unwrap();
        }
        let mappings = db.view::<ByName>().query().unwrap();
        assert_eq!(mappings.len(), count);
        for mapping in mappings {
            let user = User::<true>::get(&mapping.source.id, &db).unwrap().unwrap();
            assert_eq!(user.contents.name, mapping.key);
        }
        let taken = user::<true>("3").push_into(&db);
        assert!(
            taken
                .unwrap_err()
                .error
                .is_unique_key_error::<ByName, _>(&db)
        );
    }
}

/// Regression: a changed document could get the key of one that the index did not have yet.
#[test]
fn a_violated_unique_view_rejects_new_duplicates() {
    let folder = tempfile::tempdir().unwrap();
    let configuration = || StorageConfiguration::new(folder.path());
    let db = Database::open::<User<false>>(configuration()).unwrap();
    for name in ["ada", "bo", "cleo", "dan", "ada", "bo"] {
        user::<false>(name).push_into(&db).unwrap();
    }
    drop(db);

    let db = Database::open::<User<true>>(configuration()).unwrap();
    let change = |id: u64, name: &str| {
        let mut user = User::<true>::get(&id, &db).unwrap().unwrap();
        name.clone_into(&mut user.contents.name);
        user.update(&db)
    };
    assert!(is_violation(change(3, "dan"), [4, 3]));
    assert!(is_violation(change(4, "Cleo"), [3, 4]));
    // It keeps the name that another one has.
    change(5, "Ada").unwrap();
    assert!(is_violation(change(5, "Bo"), [2, 5]));
    change(3, "eve").unwrap();
    assert!(is_violation(change(4, "eve"), [3, 4]));

    // The check uses the final state of the transaction.
    let collection = User::<true>::collection_name();
    let header = |id: u64| {
        let header = User::<true>::get(&id, &db).unwrap().unwrap().header;
        header.try_into().unwrap()
    };
    let contents = |name: &str| {
        let user = user::<true>(name);
        <User<true> as SerializedCollection>::serialize(&user).unwrap()
    };
    let mut both = Transaction::new();
    both.push(Operation::delete(collection.clone(), header(1)));
    both.push(Operation::update(
        collection,
        header(2),
        contents("ada the first"),
    ));
    both.apply(&db).unwrap();

    let mappings = db.view::<ByName>().query().unwrap();
    let found = mappings
        .iter()
        .map(|mapping| (&*mapping.key, mapping.source.id));
    let expected: [(&str, u64); 5] = [
        ("ada", 5),
        ("ada the first", 2),
        ("bo", 6),
        ("dan", 4),
        ("eve", 3),
    ];
    assert_eq!(found.collect::<Vec<_>>(), expected);
}
