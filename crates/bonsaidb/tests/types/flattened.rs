//! A field is added or renamed beside a flattened type, or renamed inside one.
//!
//! Regression: the first was not noticed, and an older program read the second as absent.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU32, Ordering};

use bonsaidb::prelude::*;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::programs::{Nodes, Served, open, refused};

fn from<T: serde::de::DeserializeOwned>(json: &Value) -> T {
    T::deserialize(json).unwrap()
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Fields)]
#[serde(tag = "kind")]
enum Role {
    Guest { host: Option<u32> },
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Undescribed {
    kind: String,
}

#[allow(clippy::unnecessary_wraps)]
fn code() -> Option<u32> {
    static NEXT: AtomicU32 = AtomicU32::new(0);
    Some(NEXT.fetch_add(1, Ordering::Relaxed))
}

macro_rules! beside {
    ($module:ident, $flattened:ty) => {
        mod $module {
            use super::*;

            beside!(Tel, $flattened, (name = "people"), #[index] tel);
            beside!(Phone, $flattened, (name = "people"), #[index] phone);
            beside!(Aliased, $flattened, (name = "people"), #[index] #[serde(alias = "tel")] phone);
            beside!(Erasing, $flattened, (name = "people", removed = ["tel"]), phone);

            #[test]
            fn a_rename_is_refused_until_it_has_an_alias() {
                let folder = tempfile::tempdir().unwrap();
                let tel = from::<Tel>(&json!({ "tel": 5, "kind": "Guest" }));
                tel.push_into(&open::<Tel>(&folder)).unwrap();
                let opened = Database::open::<Phone>(StorageConfiguration::new(&folder));
                let refusal = opened.unwrap_err().to_string();
                assert!(refusal.contains("alias = \"tel\""), "{refusal}");
                {
                    let db = open::<Aliased>(&folder);
                    let found = Aliased::find(&db).filter(|one| one.phone.eq(5));
                    found.documents().unwrap()[0].update(&db).unwrap();
                }
                refused("`tel`", Tel::get(&1, &open::<Tel>(&folder)));
            }

            #[test]
            fn another_field_may_take_the_place_of_a_removed_one() {
                let folder = tempfile::tempdir().unwrap();
                let tel = from::<Tel>(&json!({ "tel": 5, "kind": "Guest" }));
                tel.push_into(&open::<Tel>(&folder)).unwrap();
                let read = Erasing::get(&1, &open::<Erasing>(&folder)).unwrap();
                assert_eq!(read.unwrap().contents.phone, None);
            }

            #[test]
            fn a_generated_default_is_stored() {
                beside!(Coded, $flattened, (name = "people"), #[serde(default = "code")] code);
                beside!(Bare, $flattened, (name = "people"));
                let folder = tempfile::tempdir().unwrap();
                let bare = from::<Bare>(&json!({ "kind": "Guest" }));
                bare.push_into(&open::<Bare>(&folder)).unwrap();
                let db = open::<Coded>(&folder);
                let read = || Coded::get(&1, &db).unwrap().unwrap().contents;
                assert_eq!(read(), read());
            }

            #[test]
            fn a_client_with_the_former_name_is_refused() {
                let server = Served::with::<Phone>();
                let (old, new) = (server.client::<Tel>(), server.client::<Phone>());
                let phone = from::<Phone>(&json!({ "phone": 5, "kind": "Guest" }));
                phone.push_into(&new).unwrap();
                refused("`tel`", Tel::get(&1, &old));
                refused("`tel`", Tel::find(&old).filter(|one| one.tel.eq(5)).count());
                let tel = from::<Tel>(&json!({ "tel": 5, "kind": "Guest" }));
                refused("`tel`", tel.push_into(&old));
            }
        }
    };
    ($name:ident, $flattened:ty, $options:tt $(, $(#[$($attribute:tt)*])* $field:ident)?) => {
        #[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
        #[collection $options]
        struct $name {
            $($(#[$($attribute)*])* $field: Option<u32>,)?
            #[serde(flatten)]
            rest: $flattened,
        }
    };
}
beside!(beside_an_enum, Role);
beside!(beside_a_map, BTreeMap<String, Value>);
beside!(beside_an_undescribed_struct, Undescribed);

macro_rules! inside {
    ($module:ident, $wrapper:ident, $item:tt, $path:literal, $card:tt, $cash:tt) => {
        mod $module {
            use super::*;

            inside!(old, $wrapper, $item, bank);
            inside!(new, $wrapper, $item, #[serde(alias = "bank")] issuer);

            const FIELD: &str = concat!("`", $path, "`");

            fn fill(db: &impl Connection) {
                for bill in [json!($card), json!($cash)] {
                    from::<new::Bill>(&bill).push_into(db).unwrap();
                }
            }

            fn check(db: &impl Connection) {
                refused(FIELD, old::Bill::get(&1, db));
                refused(FIELD, db.transact(|tx| tx.get_mut::<old::Bill>(&1).map(drop)));
                let filter = concat!($path, " == 7").parse().unwrap();
                refused(FIELD, old::Bill::find(db).matching(filter).count());
                let mut cash = old::Bill::get(&2, db).unwrap().unwrap();
                cash.contents.visits = 1;
                cash.update(db).unwrap();
                let visited = old::Bill::find(db).filter(|bill| bill.visits.eq(1));
                assert_eq!(visited.count().unwrap(), 1);
            }

            #[test]
            fn a_rollback_is_refused_the_documents_with_the_new_name() {
                let folder = tempfile::tempdir().unwrap();
                drop(open::<old::Bill>(&folder));
                fill(&open::<new::Bill>(&folder));
                check(&open::<old::Bill>(&folder));
            }

            #[test]
            fn an_old_client_is_refused_the_documents_with_the_new_name() {
                let server = Served::with::<new::Bill>();
                fill(&server.client::<new::Bill>());
                check(&server.client::<old::Bill>());
            }

            #[test]
            fn an_old_follower_is_refused_the_documents_with_the_new_name() {
                let nodes = Nodes::with::<new::Bill, old::Bill>();
                fill(&nodes.leader);
                refused(FIELD, old::Bill::get(&1, &nodes.follower));
                old::Bill::get(&2, &nodes.follower).unwrap().unwrap();
            }

            #[test]
            fn an_old_server_is_not_given_the_new_name() {
                let server = Served::with::<old::Bill>();
                let new = server.client::<new::Bill>();
                refused("issuer", from::<new::Bill>(&json!($card)).push_into(&new));
                from::<new::Bill>(&json!($cash)).push_into(&new).unwrap();
            }
        }
    };
    ($release:ident, $wrapper:ident, $item:tt, $(#[$alias:meta])? $field:ident) => {
        mod $release {
            use super::*;

            inside!($item, $(#[$alias])? $field);

            #[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Fields)]
            pub struct Tip {
                tip: u8,
            }

            #[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
            #[collection(name = "bills")]
            pub struct Bill {
                #[serde(default)]
                pub visits: u32,
                #[serde(flatten)]
                tip: Option<Tip>,
                #[serde(flatten)]
                pay: $wrapper<Pay>,
            }
        }
    };
    (struct, $($field:tt)*) => {
        #[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Fields)]
        pub struct Pay { cents: u32, $($field)*: Option<u8> }
    };
    ($tagging:tt, $($field:tt)*) => {
        #[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Fields)]
        #[serde $tagging]
        pub enum Pay { Card { cents: u32, $($field)*: Option<u8> }, Cash { change: u8 } }
    };
}
inside!(external, Box, (), "Card.bank",
    { "Card": { "cents": 5, "bank": 7 } }, { "Cash": { "change": 1 } });
inside!(internal, Box, (tag = "kind"), "bank",
    { "kind": "Card", "cents": 5, "bank": 7 }, { "kind": "Cash", "change": 1 });
inside!(adjacent, Box, (tag = "kind", content = "of"), "of.bank",
    { "kind": "Card", "of": { "cents": 5, "bank": 7 } }, { "kind": "Cash", "of": { "change": 1 } });
inside!(untagged, Box, (untagged), "bank", { "cents": 5, "bank": 7 }, { "change": 1 });
inside!(optional, Option, struct, "bank", { "cents": 5, "bank": 7 }, { "tip": 1 });

#[test]
fn a_field_may_move_into_a_variant_while_another_is_added() {
    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Fields)]
    #[serde(tag = "kind")]
    enum Plain {
        Guest,
    }
    beside!(Before, Plain, (name = "people"), host);
    beside!(After, Role, (name = "people"), phone);

    let folder = tempfile::tempdir().unwrap();
    let before = from::<Before>(&json!({ "host": 5, "kind": "Guest" }));
    before.push_into(&open::<Before>(&folder)).unwrap();
    let after = After::get(&1, &open::<After>(&folder)).unwrap().unwrap();
    assert_eq!(after.contents.rest, Role::Guest { host: Some(5) });
}
