//! The ids that users choose for new scopes.

use bonsaidb_core::access::{Audience, statements};
use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::permissions::Permissions;
use bonsaidb_core::schema::{Collection, Schema, SerializedCollection};
use bonsaidb_core::transaction::Transaction;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{Database, Storage};
use serde::{Deserialize, Serialize};

use super::fixture::{EVE, fails, session_of};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "clubs", primary_key = (u64, bool))]
#[access(scope = id, members = Member, read = member, create = users)]
struct Club {}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "members")]
#[membership(user, club)]
#[access(scope = club, members = Member, read = member)]
struct Member {
    user: u64,
    club: (u64, bool),
}

#[derive(Schema)]
#[schema(name = "clubs", collections = [Club, Member])]
struct Clubs;

fn open_as_eve(create: impl Fn(&Storage) -> Database) -> Database {
    let configuration = StorageConfiguration::default()
        .memory_only()
        .with_schema::<Clubs>();
    let database = create(&Storage::open(configuration.unwrap()).unwrap());
    let granted = statements(database.schematic(), "default", Audience::Users);
    session_of::<Clubs>(&database, EVE, Permissions::from(granted))
}

#[test]
fn another_encoding_of_an_id_is_refused() {
    let eve = open_as_eve(|storage| storage.create_database::<Clubs>("default", false).unwrap());
    let insert = |flag| {
        let id = DocumentId::try_from(&[0, 0, 0, 0, 0, 0, 0, 7, flag][..]).unwrap();
        assert_eq!(id.deserialize::<(u64, bool)>().unwrap(), (7, true));
        let contents = <Club as SerializedCollection>::serialize(&Club {}).unwrap();
        Transaction::insert(Club::collection_name(), Some(id), contents).apply(&eve)
    };
    insert(1).unwrap();
    fails(insert(2), "canonical");
}

#[cfg(feature = "shards")]
#[test]
fn an_outsider_cannot_choose_the_id_of_a_scope_among_shards() {
    let eve = open_as_eve(|storage| {
        storage
            .create_sharded_database::<Clubs>("default", 2, false)
            .unwrap()
    });
    fails(Club {}.insert_into(&(7, true), &eve), "sharded database");
}
