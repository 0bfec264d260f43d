//! The permissions of a login that bypasses the rules.

use bonsaidb_core::access::{Audience, statements};
use bonsaidb_core::admin::{PermissionGroup, User};
use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::permissions::Statement;
use bonsaidb_core::permissions::bonsai::{database_resource_name, parse_action_name};
use bonsaidb_core::schema::{Schema, SerializedCollection};
use bonsaidb_local::Storage;
use bonsaidb_local::config::{Builder, StorageConfiguration};

use super::fixture::{Team, Tracker, fails};

#[test]
fn an_operator_does_not_inherit_the_permissions_of_the_rules() {
    let (names, schematic) = (["bypassed", "ruled"], Tracker::schematic().unwrap());
    let defaults = names.map(|name| statements(&schematic, name, Audience::Users));
    let configuration = StorageConfiguration::default()
        .memory_only()
        .authenticated_permissions(defaults.concat());
    let storage = Storage::open(configuration.with_schema::<Tracker>().unwrap()).unwrap();
    let user = storage.create_user("sam").unwrap();
    let sam = User::assume_identity(user, &storage).unwrap();
    let [bypassed, ruled] = names.map(|name| {
        let db = storage.create_database::<Tracker>(name, false).unwrap();
        Team::default().insert_into(&1, &db).unwrap();
        sam.database::<Tracker>(name).unwrap()
    });
    let allow = |action| {
        let statement = Statement::for_resource(database_resource_name("bypassed"))
            .allowing(&parse_action_name(action).unwrap());
        let group = PermissionGroup::named(action)
            .with_group_ids([statement])
            .push_into(&storage.admin())
            .unwrap();
        storage
            .add_permission_group_to_user(user, group.header.id)
            .unwrap();
    };

    allow("Access.Bypass");
    fails(Team::get(&1, &bypassed), "PermissionDenied");
    allow("Database.Document.Get");
    let team = Team::get(&1, &bypassed).unwrap().unwrap();
    fails(team.delete(&bypassed), "PermissionDenied");
    assert!(Team::get(&1, &ruled).unwrap().is_none());
}
