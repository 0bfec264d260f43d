//! A newer program has renamed fields. An older one is refused whatever depends on them, and nothing else.

use std::time::Duration;

use bonsaidb::core::connection::{Connection, StorageConnection};
use bonsaidb::core::find::{Findable, UpdateFields};
use bonsaidb::core::schema::{Collection, Ref, Schema, SerializedCollection};
use bonsaidb::core::search::Searchable;
use bonsaidb::core::transaction::Transact;
use serde::{Deserialize, Serialize};

use super::programs::{Nodes, Served, open, refused};

#[derive(Clone, Debug, Default, Serialize, Deserialize, Collection)]
#[collection(name = "people")]
#[index(age)]
#[index(tel)]
#[search(name)]
struct Old {
    name: String,
    age: u8,
    tel: Option<String>,
    #[references]
    host: Option<Ref<Old>>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, Collection)]
#[collection(name = "people")]
#[index(age)]
#[search(name)]
struct New {
    name: String,
    age: u8,
    #[serde(alias = "tel")]
    phone: Option<String>,
    #[references]
    host: Option<Ref<New>>,
}

fn ada() -> New {
    New {
        name: "Ada".to_owned(),
        age: 1,
        phone: Some("555".to_owned()),
        host: None,
    }
}

/// Ada has the id 1, and the new name of the field.
fn check_reads(db: &impl Connection) {
    let tel = "`tel` of `private.people`, which has another name in another program (`phone`)";
    let find = || Old::find(db);
    refused(tel, Old::get(&1, db));
    refused(tel, Old::get_multiple(&[1, 2], db));
    refused(tel, Old::all(db).query());
    refused(tel, find().filter(|p| p.age.eq(1)).documents());
    refused(
        tel,
        find()
            .stream()
            .and_then(Iterator::collect::<Result<Vec<_>, _>>),
    );
    refused(tel, Old::by_age(db).with_key(&1).documents());
    refused(tel, Old::search(db, "ada").hits());
    refused(tel, find().filter(|p| p.tel.is_none()).count());
    refused(tel, find().order_by(|p| p.tel.asc()).headers());
    refused(tel, find().select(|p| p.tel).rows());
    refused(tel, find().group_by(|p| p.tel).count());
    refused(tel, find().watch().next_timeout(Duration::from_secs(60)));
    assert_eq!(find().filter(|p| p.age.eq(1)).count().unwrap(), 1);
    assert_eq!(find().max(|p| p.age).unwrap(), Some(2));
}

fn check_all(db: &impl Connection) {
    let guest = Old {
        age: 2,
        host: Some(Ref::new(1)),
        ..Old::default()
    };
    guest.insert_into(&2, db).unwrap();
    check_reads(db);
    let guests = || Old::find(db).filter(|p| p.age.eq(2));
    assert_eq!(guests().documents().unwrap().len(), 1);
    refused("`tel`", guests().include(|p| p.host).documents());
    refused("`tel`", guests().filter(|p| p.host.tel.is_none()).count());
    refused("`tel`", guests().filter(|p| p.host.tel.is_none()).delete());
    refused("`tel`", guests().select(|p| p.host.tel.left(1)).rows());
    refused(
        "`tel`",
        guests().update(|p| p.name.set(p.host.tel.unwrap_or(""))),
    );
    refused(
        "`tel`",
        guests()
            .select(|p| p.referrers::<Old>(|g| g.host).count_distinct(|g| g.tel))
            .rows(),
    );
    assert_eq!(guests().sum(|p| p.host.age).unwrap(), 1);
    refused("`tel`", db.transact(|tx| Old::get(&1, tx).map(drop)));
    refused("`tel`", db.transact(|tx| Old::find(tx).documents()));
    refused("`tel`", Old::find(db).filter(|p| p.tel.is_none()).delete());
    refused("`tel`", guests().update(|p| p.tel.set("1")));
    // Only their answers are unreadable.
    refused("`tel`", Old::update_fields(&1, db, |p| p.age.set(9)));
    refused("`tel`", Old::find(db).delete_returning());
    assert_eq!(Old::find(db).sum(|p| p.age).unwrap(), 3);
    assert_eq!(guests().delete().unwrap(), 1);
}

#[test]
fn an_older_client_misses_no_value() {
    let server = Served::with::<New>();
    // Both schemas share one connection.
    let client = server.connect();
    let new = client.database::<New>("work").unwrap();
    ada().insert_into(&1, &new).unwrap();
    check_all(&client.database::<Old>("work").unwrap());
    assert_eq!(New::get(&1, &new).unwrap().unwrap().contents.age, 1);
}

#[test]
fn an_older_client_of_shards_misses_no_value() {
    #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "people")]
    #[index(age)]
    #[search(name)]
    struct Unlinked {
        name: String,
        age: u8,
        #[serde(alias = "tel")]
        phone: Option<String>,
        host: Option<u64>,
    }

    let server = Served::with_shards::<Unlinked>(2);
    ada().insert_into(&1, &server.client::<New>()).unwrap();
    let db = server.client::<Old>();
    let other = Old {
        age: 2,
        ..Old::default()
    };
    other.insert_into(&2, &db).unwrap();
    check_reads(&db);
}

#[test]
fn a_program_misses_no_value_after_a_rollback() {
    let folder = tempfile::tempdir().unwrap();
    drop(open::<Old>(&folder));
    ada().insert_into(&1, &open::<New>(&folder)).unwrap();
    let db = open::<Old>(&folder);
    check_all(&db);
    refused("`tel`", Old::by_tel(&db).documents());
}

#[test]
fn an_older_node_misses_no_value() {
    let nodes = Nodes::with::<New, Old>();
    ada().insert_into(&1, &nodes.leader).unwrap();
    check_all(&nodes.follower);
    nodes.remove_replica();
    check_all(&nodes.follower);
}

#[test]
fn a_newer_caller_writes_no_name_that_the_database_would_miss() {
    fn check(db: &impl Connection) {
        let text = "`phone` of `private.people`, which has its former name";
        refused(text, ada().push_into(db));
        refused(text, New::find(db).filter(|p| p.phone.is_none()).count());
        assert_eq!(New::find(db).count().unwrap(), 0);
    }

    check(&Served::with::<Old>().client::<New>());
    let nodes = Nodes::with::<Old, New>();
    nodes.remove_replica();
    check(&nodes.follower);
}

#[test]
fn a_rename_is_followed_into_recursive_types_and_through_a_second_rename() {
    macro_rules! release {
        ($module:ident, $($field:tt)*) => {
            mod $module {
                use super::*;

                #[derive(Clone, Debug, Default, Serialize, Deserialize, Collection)]
                #[collection(name = "trees")]
                pub struct Tree {
                    #[serde(skip_serializing_if = "Option::is_none")]
                    $($field)*: Option<u8>,
                    pub branches: Vec<Tree>,
                }
            }
        };
    }
    release!(first, pub size);
    release!(second, #[serde(alias = "size")] pub length);
    release!(third, #[serde(alias = "length")] pub height);

    let folder = tempfile::tempdir().unwrap();
    drop(open::<first::Tree>(&folder));
    drop(open::<second::Tree>(&folder));
    let db = open::<third::Tree>(&folder);
    for height in [None, Some(1)] {
        let mut tree = third::Tree::default();
        tree.branches.push(third::Tree {
            height,
            branches: Vec::new(),
        });
        tree.push_into(&db).unwrap();
    }
    drop(db);
    let db = open::<first::Tree>(&folder);
    first::Tree::get(&1, &db).unwrap().unwrap();
    refused("`size`", first::Tree::get(&2, &db));
}

#[test]
fn a_rename_is_refused_after_its_alias_has_gone_unless_the_field_was_removed() {
    macro_rules! release {
        ($name:ident, $field:ident $(, $($option:tt)*)?) => {
            #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
            #[collection(name = "contacts" $(, $($option)*)?)]
            struct $name {
                $field: Option<u32>,
            }
        };
    }
    release!(Tel, tel);
    release!(Phone, phone);
    release!(Room, room, removed = ["tel"]);

    let server = Served::with::<Phone>();
    let (old, new) = (server.client::<Tel>(), server.client::<Phone>());
    Phone { phone: Some(5) }.insert_into(&1, &new).unwrap();
    refused("`tel`", Tel::get(&1, &old));
    refused("`tel`", Tel { tel: Some(6) }.push_into(&old));

    let server = Served::with::<Room>();
    let (old, new) = (server.client::<Tel>(), server.client::<Room>());
    Room { room: Some(5) }.insert_into(&1, &new).unwrap();
    assert_eq!(Tel::get(&1, &old).unwrap().unwrap().contents.tel, None);
    Tel { tel: Some(6) }.push_into(&old).unwrap();
}

/// Regression: the last release opened again, and read the values that the first had written meanwhile as absent.
#[test]
fn a_rollback_writes_no_name_whose_alias_has_gone() {
    macro_rules! release {
        ($name:ident, $($field:tt)*) => {
            #[derive(Clone, Debug, Default, Serialize, Deserialize, Collection)]
            #[collection(name = "contacts")]
            struct $name {
                $($field)*: Option<u32>,
            }
        };
    }
    release!(Tel, tel);
    release!(
        Aliased,
        #[serde(alias = "tel")]
        phone
    );
    release!(Phone, phone);
    release!(
        Mobile,
        #[serde(alias = "phone")]
        mobile
    );
    release!(
        Both,
        #[serde(alias = "phone", alias = "tel")]
        mobile
    );
    release!(
        Reverted,
        #[serde(alias = "phone")]
        tel
    );
    release!(
        Removed,
        #[serde(skip)]
        _phone
    );

    fn rolled_back_from<Last: Schema>() -> Result<(), bonsaidb::core::Error> {
        let folder = tempfile::tempdir().unwrap();
        Tel { tel: Some(5) }.push_into(&open::<Tel>(&folder))?;
        Aliased::migrate(&open::<Aliased>(&folder)).run()?;
        drop(open::<Last>(&folder));
        Tel { tel: Some(6) }.push_into(&open::<Tel>(&folder))?;
        Ok(())
    }
    refused("alias = \"tel\"", rolled_back_from::<Phone>());
    refused("alias = \"tel\"", rolled_back_from::<Mobile>());
    rolled_back_from::<Aliased>().unwrap();
    rolled_back_from::<Both>().unwrap();
    rolled_back_from::<Reverted>().unwrap();
    rolled_back_from::<Removed>().unwrap();

    // A release that undoes the rename ends with the first type.
    let folder = tempfile::tempdir().unwrap();
    Tel { tel: Some(5) }
        .push_into(&open::<Tel>(&folder))
        .unwrap();
    Aliased::migrate(&open::<Aliased>(&folder)).run().unwrap();
    drop(open::<Phone>(&folder));
    Reverted::migrate(&open::<Reverted>(&folder)).run().unwrap();
    Tel { tel: Some(6) }
        .push_into(&open::<Tel>(&folder))
        .unwrap();
}

#[test]
fn a_dropped_alias_is_not_confused_with_a_namesake_in_another_struct() {
    macro_rules! release {
        ($name:ident { $($field:tt)* }, $office:ident { $($inside:tt)* }, $removed:tt) => {
            #[derive(Clone, Debug, Default, Serialize, Deserialize)]
            struct $office { $($inside)* }

            #[derive(Clone, Debug, Default, Serialize, Deserialize, Collection)]
            #[collection(name = "contacts", removed = $removed)]
            struct $name { office: $office, $($field)* }
        };
    }
    type Number = Option<u32>;
    release!(
        First { tel: Number },
        A {
            tel: Number,
            phone: Number
        },
        ["fax"]
    );
    release!(
        Second {
            #[serde(alias = "tel")]
            phone: Number
        },
        B { phone: Number },
        ["office.tel"]
    );
    release!(
        Keeping {
            #[serde(alias = "tel")]
            phone: Number
        },
        C { phone: Number },
        ["fax"]
    );
    release!(Dropping { phone: Number }, D { open: Option<bool> }, ["office.phone"]);

    fn rolled_back_from<Last: Schema>() -> Result<(), bonsaidb::core::Error> {
        let folder = tempfile::tempdir().unwrap();
        First::default().push_into(&open::<First>(&folder))?;
        Second::migrate(&open::<Second>(&folder)).run()?;
        drop(open::<Last>(&folder));
        First::default().push_into(&open::<First>(&folder))?;
        Ok(())
    }
    rolled_back_from::<Keeping>().unwrap();
    refused("alias = \"tel\"", rolled_back_from::<Dropping>());
}
