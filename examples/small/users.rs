//! An example of access control with users, groups and roles. It can be run again on the same folder.

use std::path::PathBuf;

use bonsaidb::core::Error;
use bonsaidb::core::admin::{PermissionGroup, Role};
use bonsaidb::core::permissions::Statement;
use bonsaidb::core::permissions::bonsai::{
    BonsaiAction, DatabaseAction, DocumentAction, collection_resource_name, database_resource_name,
};
use bonsaidb::prelude::*;
use serde::{Deserialize, Serialize};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "shapes")]
struct Shape {
    sides: u32,
}

/// Returns the group of this name, and creates it on the first run.
fn group(
    name: &str,
    statement: Statement,
    admin: &impl Connection,
) -> Result<CollectionDocument<PermissionGroup>, Error> {
    let existing = PermissionGroup::find(admin).filter(|g| g.name.eq(name));
    if let Some(group) = existing.first()? {
        return Ok(group);
    }
    let (name, statements) = (name.to_owned(), vec![statement]);
    Ok(PermissionGroup { name, statements }.push_into(admin)?)
}

fn run(folder: PathBuf) -> Result<(), Box<dyn std::error::Error>> {
    let storage = Storage::open(StorageConfiguration::new(folder).with_schema::<Shape>()?)?;
    storage.create_database::<Shape>("shapes", true)?;
    let admin = storage.admin();

    // Groups hold permissions.
    let document = |action| BonsaiAction::Database(DatabaseAction::Document(action));
    let reading = Statement::for_resource(database_resource_name("shapes"))
        .allowing(&document(DocumentAction::Get))
        .allowing(&document(DocumentAction::List));
    let shapes = collection_resource_name("shapes", &Shape::collection_name()).to_owned();
    let writing = Statement::for_resource(shapes).allowing(&document(DocumentAction::Insert));
    let readers = group("readers", reading, &admin)?;
    let writers = group("writers", writing, &admin)?;
    // Roles hold groups.
    let editor = Role::find(&admin).filter(|r| r.name.eq("editor"));
    if !editor.exists()? {
        Role::named("editor")
            .with_group_ids([writers.header.id])
            .push_into(&admin)?;
    }

    // Users are members of groups, and have roles.
    match storage.create_user("ana") {
        Ok(_) | Err(Error::UniqueKeyViolation { .. }) => {}
        Err(error) => return Err(error.into()),
    }
    storage.set_user_password("ana", "a long secret".into())?;
    storage.add_permission_group_to_user("ana", &readers)?;
    storage.remove_role_from_user("ana", "editor")?;

    // A connection with Ana's permissions.
    let ana = storage.authenticate_with_password("ana", "a long secret".into())?;
    let db = ana.database::<Shape>("shapes")?;
    println!("Ana sees {} shapes", Shape::find(&db).count()?);
    let denied = Shape { sides: 3 }
        .push_into(&db)
        .expect_err("she is no editor yet");
    println!("{}", denied.error);

    // Permission changes apply at once, even to open connections.
    storage.add_role_to_user("ana", "editor")?;
    let shape = Shape { sides: 3 }.push_into(&db)?;
    println!("Ana has added a shape with {} sides", shape.contents.sides);
    Ok(())
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    if let Some(folder) = std::env::args_os().nth(1) {
        return run(folder.into());
    }
    let folder = tempfile::tempdir()?;
    run(folder.path().into())
}

#[test]
fn runs_twice_on_one_folder() {
    let folder = tempfile::tempdir().unwrap();
    for _ in 0..2 {
        run(folder.path().into()).unwrap();
    }
}
