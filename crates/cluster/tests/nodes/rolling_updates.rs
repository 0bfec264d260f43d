//! Tests of clusters whose nodes have different document types.
//!
//! Regression: a leader with the older type dropped the new fields of each document that it patched.

use std::time::{Duration, SystemTime};

use bonsaidb_cluster::Mode;
use bonsaidb_core::Error;
use bonsaidb_core::access::{Audience, statements};
use bonsaidb_core::connection::{Connection, ReadLevel, StorageConnection};
use bonsaidb_core::document::{CollectionDocument, DocumentId, Emit};
use bonsaidb_core::find::{Findable, UpdateFields};
use bonsaidb_core::internal::expr::syntax::{Update, UpdateStep};
use bonsaidb_core::internal::request::write::{Modification, Mutation, Target};
use bonsaidb_core::schema::{
    Collection, CollectionMapReduce, Ref, Schema, SerializedCollection, View, ViewMapResult,
    ViewSchema,
};
use bonsaidb_local::Database;
use bonsaidb_local::config::Builder;
use serde::{Deserialize, Serialize};

use crate::machines::{Machine, run, until, wait};

#[derive(Clone, Debug, Default, Serialize, Deserialize, Collection)]
#[collection(name = "people")]
struct Old {
    age: u8,
    #[references(on_delete = clear)]
    host: Option<Ref<Old>>,
    #[expires]
    until: Option<SystemTime>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "people")]
struct New {
    age: u8,
    #[references(on_delete = clear)]
    host: Option<Ref<New>>,
    #[expires]
    until: Option<SystemTime>,
    #[serde(default)]
    phone: String,
}

/// Returns a leader and a follower with these schemas, and their handles of one database.
fn pair<Leader: Schema, Follower: Schema>() -> ([Machine; 2], [Database; 2]) {
    let leader = Machine::with(|program| program.with_schema::<Leader>().unwrap()).bootstrap();
    run(leader.node().set_mode(Mode::Leader)).unwrap();
    let first = leader
        .storage
        .create_database::<Leader>("people", false)
        .unwrap();
    let follower =
        Machine::with(|program| program.with_schema::<Follower>().unwrap()).join(&leader);
    leader.wait_converged();
    let second = wait(|| follower.storage.database::<Follower>("people"));
    (
        [leader, follower],
        [first, second.with_read_level(ReadLevel::Current)],
    )
}

fn guest(host: Option<u64>) -> New {
    New {
        host: host.map(Ref::new),
        phone: "555".into(),
        ..New::default()
    }
}

fn read(id: u64, db: &Database) -> New {
    New::get(&id, db).unwrap().unwrap().contents
}

fn patch(id: u64, json: &str, db: &Database) -> Result<(), Error> {
    let changes = vec![UpdateStep::MergePatch(json.into())];
    Modification::new(
        Target::Id(DocumentId::from_u64(id)),
        Mutation::Update(Update { changes }),
    )
    .apply(New::collection_name(), db)
    .map(drop)
}

/// Lets a document expire, and waits until the sweeper has passed it.
fn expire(id: u64, db: &Database) {
    let expired = |seconds| Old {
        until: Some(SystemTime::now() - Duration::from_secs(seconds)),
        ..Old::default()
    };
    expired(20).overwrite_into(&id, db).unwrap();
    let later = expired(10).push_into(db).unwrap().header.id;
    until(|| {
        let executed = db.list_executed_transactions(None, None).unwrap();
        let mut changes = executed
            .iter()
            .flat_map(|one| &one.changes.documents().unwrap().documents);
        changes.any(|change| change.deleted && change.id.deserialize::<u64>().unwrap() == later)
    });
}

#[test]
fn an_old_leader_drops_no_field_that_a_follower_knows() {
    let (mut machines, [old, new]) = pair::<Old, New>();
    Old::default().insert_into(&1, &old).unwrap();
    guest(Some(1)).insert_into(&2, &new).unwrap();
    for db in [&new, &old] {
        patch(2, r#"{"age": 4}"#, db).unwrap();
        New::update_fields(&2, db, |p| p.age.increment(1)).unwrap();
        let is_guest = New::find(db).filter(|p| p.age.eq(5));
        assert_eq!(is_guest.update(|p| p.age.set(0)).unwrap(), 1);
        assert_eq!(read(2, db), guest(Some(1)));
    }
    New::update_fields(&1, &new, |p| p.age.increment(1)).unwrap();
    assert_eq!(read(1, &new).age, 1);
    let unknown = New::update_fields(&1, &new, |p| p.phone.set("1")).unwrap_err();
    assert!(unknown.to_string().contains("by the leader"), "{unknown}");
    let unknown = patch(1, r#"{"phone": "1"}"#, &new).unwrap_err();
    assert!(unknown.to_string().contains("by the leader"), "{unknown}");
    expire(1, &old);
    assert_eq!(read(2, &old), guest(None));

    // The leader needs no answer of the others.
    machines[1].kill();
    Old::update_fields(&2, &old, |p| p.age.set(4)).unwrap();
    let mut whole = Old::get(&2, &old).unwrap().unwrap();
    whole.contents.age = 0;
    whole.update(&old).unwrap();
    assert_eq!(read(2, &old), guest(None));
}

#[test]
fn an_old_leader_is_named_when_it_cannot_index_a_new_version() {
    #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "people")]
    #[index(number, unique)]
    struct First {
        number: u8,
    }

    #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "people", previous = [First])]
    #[index(number, unique)]
    struct Second {
        number: u8,
    }

    impl From<First> for Second {
        fn from(First { number }: First) -> Self {
            Self { number }
        }
    }

    let (machines, [_, new]) = pair::<First, Second>();
    let refused = Second { number: 1 }.push_into(&new).unwrap_err().error;
    assert!(refused.to_string().contains("by the leader"), "{refused}");
    run(machines[0].node().promote(machines[1].node().id())).unwrap();
    wait(|| Second { number: 1 }.push_into(&new));
}

/// Regression: such a follower lacks the index of the grant, and refused all reads of users.
#[test]
fn a_follower_with_another_type_in_a_grant_serves_users() -> Result<(), Error> {
    macro_rules! release {
        ($site:ident, $post:ident, $reply:ident, $status:ident { $($variant:ident),* }) => {
            #[derive(Clone, Debug, Serialize, Deserialize, bonsaidb_core::key::Key)]
            enum $status { $($variant),* }

            #[derive(Debug, Serialize, Deserialize, Collection)]
            #[collection(name = "posts")]
            #[access(read = anyone.when(status == $status::Public))]
            struct $post { status: $status }

            #[derive(Debug, Serialize, Deserialize, Collection)]
            #[collection(name = "replies")]
            #[access(read = parent(post))]
            struct $reply { #[references(on_delete = cascade)] post: Ref<$post> }

            #[derive(Schema)]
            #[schema(name = "site", collections = [$post, $reply])]
            struct $site;
        };
    }
    release!(OldSite, OldPost, OldReply, Two { Draft, Public });
    release!(
        Site,
        Post,
        Reply,
        Three {
            Draft,
            Public,
            Sold
        }
    );

    let (_machines, [leader, follower]) = pair::<OldSite, Site>();
    OldPost::push_all(
        [Two::Public, Two::Draft].map(|status| OldPost { status }),
        &leader,
    )?;
    let permissions = statements(follower.schematic(), "people", Audience::Anonymous);
    let visitor = follower
        .with_effective_permissions(permissions.into())
        .unwrap();
    assert!(Post::get(&1, &visitor)?.is_some() && Post::get(&2, &visitor)?.is_none());
    let (mut replies, timeout) = (Reply::find(&visitor).watch(), Duration::from_secs(60));
    assert!(replies.next_timeout(timeout)?.unwrap().is_empty());
    OldReply::push_all([1, 2].map(Ref::new).map(|post| OldReply { post }), &leader)?;
    assert_eq!(replies.next_timeout(timeout)?.unwrap().len(), 1);
    Ok(())
}

/// Regression: the follower compared the field with the id once, and then read the id in its place.
#[test]
fn a_natural_id_that_an_old_leader_does_not_enforce_is_read_from_the_field() {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "rooms")]
    struct OldRoom {
        number: u64,
    }

    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "rooms")]
    struct Room {
        #[natural_id]
        number: u64,
    }

    let (machines, [old, new]) = pair::<OldRoom, Room>();
    let find = |number: u64| Room::find(&new).filter(|r| r.number.eq(number));
    for number in [2, 3] {
        OldRoom { number }.insert_into(&number, &old).unwrap();
        assert_eq!(find(number).require_index().count().unwrap(), 1);
    }
    OldRoom { number: 1 }.insert_into(&4, &old).unwrap();
    let assert_reads_the_field = || {
        assert_eq!(wait(|| find(1).count()), 1);
        let sorted = Room::find(&new)
            .order_by(|r| r.number)
            .select(|r| (r.id(), r.number));
        assert_eq!(sorted.rows().unwrap(), [(4, 1), (2, 2), (3, 3)]);
    };
    assert_reads_the_field();
    machines[1].lead();
    assert_reads_the_field();
}

/// Regression: a view that a node had read as a follower was never compared with its map function.
#[test]
fn a_promoted_follower_rebuilds_an_eager_view_whose_map_differs() {
    macro_rules! release {
        ($item:ident, $view:ident, $factor:literal) => {
            #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
            #[collection(name = "items", views = [$view])]
            struct $item {
                number: u64,
            }

            #[derive(Clone, Debug, View, ViewSchema)]
            #[view(collection = $item, key = u64, name = "scaled")]
            #[view_schema(policy = Eager)]
            struct $view;

            impl CollectionMapReduce for $view {
                fn map<'doc>(&self, item: CollectionDocument<$item>) -> ViewMapResult<'doc, Self> {
                    item.header.emit_key(item.contents.number * $factor)
                }
            }
        };
    }
    release!(OldItem, Doubled, 2);
    release!(Item, Tripled, 3);

    let (machines, [old, new]) = pair::<OldItem, Item>();
    OldItem { number: 1 }.push_into(&old).unwrap();
    let key = || {
        let mappings = wait(|| new.view::<Tripled>().query());
        mappings.into_iter().next().unwrap().key
    };
    assert_eq!(key(), 2);
    machines[1].lead();
    until(|| key() == 3);

    // The first leader checks again, although it has led before.
    machines[0].lead();
    wait(|| OldItem { number: 5 }.push_into(&old));
    until(|| key() == 2);
}
