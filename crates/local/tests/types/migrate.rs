//! Tests of `migrate`: it rewrites exactly the documents whose names differ, and a complete run lets the next release drop them.

use std::collections::HashMap;

use bonsaidb_core::schema::{Collection, Schema, SerializedCollection};
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{Database, Error};
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "contacts")]
struct First {
    tel: Option<u32>,
    fax: Option<String>,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "contacts")]
struct Renamed {
    #[serde(alias = "tel")]
    phone: Option<u32>,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "contacts", removed = ["fax"])]
struct Erasing {
    #[serde(alias = "tel")]
    phone: Option<u32>,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "contacts")]
struct Last {
    phone: Option<u32>,
}

fn open<S: Schema>(folder: &TempDir) -> Result<Database, Error> {
    Database::open::<S>(StorageConfiguration::new(folder))
}

fn contacts(count: u32) -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    let contact = |number| First {
        tel: Some(number),
        fax: Some("none".to_owned()),
    };
    First::push_all((0..count).map(contact), &open::<First>(&folder).unwrap()).unwrap();
    folder
}

/// Regression: all documents counted as current, and read `None` without the alias.
#[test]
fn an_alias_and_a_removal_can_go_after_a_complete_run() {
    let folder = contacts(1_100);
    let db = open::<Erasing>(&folder).unwrap();
    assert!(Erasing::migrate(&db).step().unwrap());
    drop(db);
    assert!(matches!(
        open::<Last>(&folder),
        Err(Error::IncompatibleType { .. })
    ));

    let migrated = Erasing::migrate(&open::<Erasing>(&folder).unwrap())
        .run()
        .unwrap();
    assert_eq!((migrated.current, migrated.converted), (1_024, 76));
    assert!(migrated.unknown_fields.is_empty());
    let db = open::<Last>(&folder).unwrap();
    assert_eq!(db.schema_changes().unwrap(), []);
    let phones = Last::all(&db)
        .query()
        .unwrap()
        .into_iter()
        .map(|one| one.contents.phone);
    assert!(phones.eq((0..1_100).map(Some)));
}

#[test]
fn an_unknown_field_is_kept_and_listed_and_its_type_stays_held() {
    let folder = contacts(3);
    let db = open::<Renamed>(&folder).unwrap();
    for converted in [3, 0] {
        let migrated = Renamed::migrate(&db).run().unwrap();
        assert_eq!(migrated.converted, converted);
        assert!(migrated.unknown_fields.iter().eq(["fax"]));
    }
    for id in 1..=3 {
        Renamed { phone: Some(9) }.overwrite_into(&id, &db).unwrap();
    }
    let stored = Renamed::migrate(&db).run().unwrap();
    assert!(stored.unknown_fields.iter().eq(["fax"]));
}

#[test]
fn an_unreadable_document_keeps_the_types_held_and_stops_no_other() {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "contacts", removed = ["fax"])]
    #[index(each(phone), unique)]
    struct Narrow {
        #[serde(alias = "tel")]
        phone: Option<u8>,
    }

    let folder = contacts(257);
    let migrated = Narrow::migrate(&open::<Narrow>(&folder).unwrap())
        .run()
        .unwrap();
    assert_eq!((migrated.converted, migrated.errors[0].0), (256, 257));
    assert!(matches!(
        open::<Last>(&folder),
        Err(Error::IncompatibleType { .. })
    ));
}

#[test]
fn nested_defaults_and_variants_count_and_the_order_of_a_map_does_not() {
    #[derive(Debug, Serialize, Deserialize)]
    enum OldState {
        Open,
        Shut,
    }
    #[derive(Debug, Serialize, Deserialize)]
    struct OldLine {
        count: u8,
    }
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "carts")]
    struct OldCart {
        state: OldState,
        lines: Vec<OldLine>,
        tags: HashMap<u8, u8>,
    }
    #[derive(Debug, Serialize, Deserialize)]
    enum State {
        Open,
        #[serde(alias = "Shut")]
        Closed,
    }
    #[derive(Debug, Serialize, Deserialize)]
    struct Line {
        count: u8,
        #[serde(default)]
        is_gift: bool,
    }
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "carts")]
    struct Cart {
        state: State,
        lines: Vec<Line>,
        tags: HashMap<u8, u8>,
    }

    let folder = tempfile::tempdir().unwrap();
    let carts = [
        (OldState::Open, 0),
        (OldState::Shut, 0),
        (OldState::Open, 2),
    ];
    let carts = carts.map(|(state, lines)| OldCart {
        state,
        lines: (0..lines).map(|count| OldLine { count }).collect(),
        tags: (0..50).zip(0..).collect(),
    });
    OldCart::push_all(carts, &open::<OldCart>(&folder).unwrap()).unwrap();
    let db = open::<Cart>(&folder).unwrap();
    for _ in 0..2 {
        Cart::migrate(&db).run().unwrap();
        let carts = Cart::all(&db).query().unwrap();
        assert!(
            carts
                .iter()
                .map(|cart| cart.header.revision.id)
                .eq([0, 1, 1])
        );
    }
}
