//! An example of a unique constraint: user names stay unique under concurrent inserts.

use std::thread;

use bonsaidb::core::Error;
use bonsaidb::core::document::Emit;
use bonsaidb::core::schema::{CollectionMapReduce, View, ViewMapResult, ViewSchema};
use bonsaidb::prelude::*;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Serialize, Deserialize, Collection)]
#[collection(name = "users", views = [UsersByName])]
struct User {
    name: String,
    logins: u32,
}

#[derive(Debug, Clone, View, ViewSchema)]
#[view(collection = User, key = String, name = "by-name")]
#[view_schema(policy = Unique)]
struct UsersByName;

impl CollectionMapReduce for UsersByName {
    fn map<'doc>(&self, user: CollectionDocument<User>) -> ViewMapResult<'doc, Self> {
        user.header.emit_key(user.contents.name)
    }
}

fn register(name: &str, db: &Database) -> Result<u64, Error> {
    let name = name.to_owned();
    let user = User { name, logins: 0 }.push_into(db)?;
    Ok(user.header.id)
}

fn main() -> Result<(), bonsaidb::local::Error> {
    let folder = tempfile::tempdir()?;
    let db = Database::open::<User>(StorageConfiguration::new(folder.path()))?;

    // Eight threads want the same name: one of them gets it.
    let registered = thread::scope(|scope| {
        let threads = (0..8).map(|_| scope.spawn(|| register("ecton", &db)));
        let threads = threads.collect::<Vec<_>>();
        let results = threads.into_iter().map(thread::ScopedJoinHandle::join);
        results.filter(|result| matches!(result, Ok(Ok(_)))).count()
    });
    println!("registered: {registered}");
    assert_eq!(registered, 1);

    // The error names the existing document.
    let error = register("ecton", &db).unwrap_err();
    println!("{error}");
    assert!(error.is_unique_key_error::<UsersByName, _>(&db));

    // The view also finds a user by name.
    let ecton = db.view::<UsersByName>().with_key("ecton").document()?;
    let id = ecton.expect("registered above").header.id;
    let user = User::update_fields(&id, &db, |u| u.logins.increment(1))?;
    println!("{}: {} logins", user.contents.name, user.contents.logins);
    assert_eq!(user.contents.logins, 1);
    Ok(())
}

#[test]
fn runs() {
    main().unwrap();
}
