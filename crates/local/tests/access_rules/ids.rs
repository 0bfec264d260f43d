//! The ids that users choose for new scopes.

use bonsaidb_core::access::{Audience, Write, statements};
use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::find::{Findable, UpdateFields};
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

#[derive(Debug, Default, Serialize, Deserialize, Collection)]
#[collection(name = "tickets", validate = Self::validate)]
#[access(read = users, write = users)]
struct Ticket {
    #[generated_id]
    id: u64,
    seen: u64,
}

impl Ticket {
    #[allow(clippy::unnecessary_wraps)] // the signature of a validator
    fn validate(&mut self, _: Option<&Self>, _: &mut Write<'_>) -> bonsaidb_core::Result<()> {
        self.seen = std::mem::replace(&mut self.id, 99);
        Ok(())
    }
}

#[test]
fn a_validator_sees_the_generated_id_and_cannot_change_it() {
    let db = Database::open::<Ticket>(StorageConfiguration::default().memory_only()).unwrap();
    let granted = statements(db.schematic(), "default", Audience::Users);
    let eve = session_of::<Ticket>(&db, EVE, Permissions::from(granted));
    assert_eq!(Ticket::default().push_into(&eve).unwrap().contents.seen, 1);
    let updated = Ticket::update_fields(&1, &eve, |t| t.id.set(7_u64)).unwrap();
    assert_eq!(updated.contents.seen, 1);
    assert_eq!(Ticket::find(&db).select(|t| t.id).rows().unwrap(), [1]);
}
