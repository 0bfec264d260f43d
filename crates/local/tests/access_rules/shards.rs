//! Queries with `include` in a sharded database.

use bonsaidb_core::Result;
use bonsaidb_core::access::{Audience, statements};
use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::find::Findable;
use bonsaidb_core::permissions::Permissions;
use bonsaidb_core::schema::{Collection, Ref, Schema, SerializedCollection};
use bonsaidb_local::Storage;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use serde::{Deserialize, Serialize};

use super::fixture::{EVE, fails, session_of};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "clubs")]
#[access(scope = id, members = Member, read = member, create = users)]
struct Club {
    fee: u8,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "members")]
#[membership(user, club)]
#[access(scope = club, members = Member, read = member)]
struct Member {
    user: u64,
    club: u64,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "posts")]
#[access(read = anyone, write = users)]
struct Post {
    #[references(unchecked)]
    club: Ref<Club>,
    text: String,
}

#[derive(Schema)]
#[schema(name = "forum", collections = [Club, Member, Post])]
struct Forum;

#[test]
fn the_targets_in_a_denied_collection_are_omitted() {
    let configuration = StorageConfiguration::default()
        .memory_only()
        .with_schema::<Forum>();
    let storage = Storage::open(configuration.unwrap()).unwrap();
    let plain = storage.create_database::<Forum>("plain", false);
    let sharded = storage.create_sharded_database::<Forum>("sharded", 2, false);
    for (name, db) in [("plain", plain.unwrap()), ("sharded", sharded.unwrap())] {
        Club { fee: 0 }.insert_into(&1, &db).unwrap();
        let post = Post {
            club: Ref::new(1),
            text: String::new(),
        };
        post.push_into(&db).unwrap();
        // The visitor has the permission to get clubs, but no grant can hold without a user.
        let granted = Permissions::from(statements(db.schematic(), name, Audience::Users));
        let visitor = db.with_effective_permissions(granted).unwrap();
        let mut rows = Post::find(&visitor).include(|p| p.club).stream().unwrap();
        let (_, club) = rows.next().unwrap().unwrap();
        assert!(club.is_none(), "{name}");
    }
}

/// Each page read the current targets with the memberships from the start of the stream.
#[test]
fn a_stream_includes_no_target_after_the_loss_of_a_membership() {
    let configuration = StorageConfiguration::default()
        .memory_only()
        .with_schema::<Forum>();
    let storage = Storage::open(configuration.unwrap()).unwrap();
    let db = storage
        .create_sharded_database::<Forum>("default", 2, false)
        .unwrap();
    for id in [1_u64, 2] {
        Club { fee: 0 }.insert_into(&id, &db).unwrap();
    }
    let membership = Member { user: EVE, club: 1 }.push_into(&db).unwrap();
    for _ in 0..60 {
        let post = Post {
            club: Ref::new(1),
            text: "x".repeat(64 << 10),
        };
        post.push_into(&db).unwrap();
    }
    let granted = statements(db.schematic(), "default", Audience::Users);
    let eve = session_of::<Forum>(&db, EVE, Permissions::from(granted));
    let begin = || {
        let rows = Post::find(&eve).include(|p| p.club).stream().unwrap();
        rows.map(|row| row.map(|(_, club)| usize::from(club.is_some())))
    };
    let (first, second) = (begin(), begin());

    Member { user: EVE, club: 2 }.push_into(&db).unwrap();
    assert_eq!(first.sum::<Result<usize>>().unwrap(), 60);
    membership.delete(&db).unwrap();
    fails(second.sum::<Result<usize>>(), "lost a membership");
    assert_eq!(begin().sum::<Result<usize>>().unwrap(), 0);
}
