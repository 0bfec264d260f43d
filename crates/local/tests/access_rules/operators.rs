//! The permissions of a login that bypasses the rules.

use std::cell::Cell;

use bonsaidb_core::access::{Audience, statements};
use bonsaidb_core::admin::{PermissionGroup, User};
use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::internal::request::Service;
use bonsaidb_core::internal::request::query::{Projection, Query};
use bonsaidb_core::permissions::Statement;
use bonsaidb_core::permissions::bonsai::{database_resource_name, parse_action_name};
use bonsaidb_core::schema::{Collection, Schema, SerializedCollection};
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{Database, Storage};
use serde::{Deserialize, Deserializer, Serialize};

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

thread_local! {
    /// Runs once, when a note is next decoded. For a write, that is between its authorization and its execution.
    static DURING_DECODING: Cell<Option<Box<dyn FnOnce() + Send>>> = Cell::default();
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
#[access(scope = user, read = owner, write = owner)]
struct Note {
    user: u64,
    #[serde(deserialize_with = "run_hook")]
    hook: (),
}

const FOREIGN: Note = Note {
    user: 999,
    hook: (),
};

fn run_hook<'a, D: Deserializer<'a>>(from: D) -> Result<(), D::Error> {
    if let Some(hook) = DURING_DECODING.take() {
        std::thread::spawn(hook).join().unwrap();
    }
    Deserialize::deserialize(from)
}

/// Returns the handle of a user, and a function that sets whether that user is a read-only operator.
fn support_staff() -> (Database, impl Fn(bool) + Send) {
    let defaults = statements(&Note::schematic().unwrap(), "notes", Audience::Users);
    let configuration = StorageConfiguration::default()
        .memory_only()
        .authenticated_permissions(defaults);
    let storage = Storage::open(configuration.with_schema::<Note>().unwrap()).unwrap();
    let notes = storage.create_database::<Note>("notes", false).unwrap();
    Note::push_all([FOREIGN; 3], &notes).unwrap();
    let allowed = ["Access.Bypass", "Database.Document.List"]
        .map(|action| Statement::for_any().allowing(&parse_action_name(action).unwrap()));
    let group = PermissionGroup::named("support").with_group_ids(allowed);
    let group = group.push_into(&storage.admin()).unwrap().header.id;
    let user = storage.create_user("sam").unwrap();
    let sam = User::assume_identity(user, &storage).unwrap();
    (sam.database::<Note>("notes").unwrap(), move |is_operator| {
        if is_operator {
            storage.add_permission_group_to_user(user, group).unwrap();
        } else {
            storage
                .remove_permission_group_from_user(user, group)
                .unwrap();
        }
    })
}

#[test]
fn a_write_stays_under_the_rules_if_its_user_is_promoted_meanwhile() {
    let (sam, set_operator) = support_staff();
    DURING_DECODING.set(Some(Box::new(move || set_operator(true))));
    fails(FOREIGN.push_into(&sam), "PermissionDenied");
    assert_eq!(Note::all(&sam).query().unwrap().len(), 3);
}

#[test]
fn the_scan_of_an_operator_ends_with_the_demotion() {
    let (sam, set_operator) = support_staff();
    set_operator(true);
    let all = Query::new(Note::collection_name()).select(Projection::Documents);
    let mut pages = sam.scan(all, 1).unwrap();
    assert!(pages.next_page().unwrap().unwrap().has_more);
    set_operator(false);
    fails(pages.next_page(), "Bypass");
}
