//! A field is added or renamed beside a flattened type, or renamed inside one.
//!
//! Regression: the first was not noticed, and an older program read the second as absent.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU32, Ordering};

use bonsaidb::core::uuid::Uuid;
use bonsaidb::prelude::*;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::programs::{Nodes, Served, open, refused};

pub fn from<T: serde::de::DeserializeOwned>(json: &Value) -> T {
    T::deserialize(json).unwrap()
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Fields)]
#[serde(tag = "kind")]
pub enum Role {
    Guest { host: Option<u32> },
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Undescribed {
    #[serde(flatten)]
    role: Role,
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
                    let mut found = found.documents().unwrap().remove(0);
                    found.contents.phone = Some(6);
                    found.update(&db).unwrap();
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
pub(super) use beside;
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

/// Defines releases of a bill, each with its own fields inside and beside a flattened enum.
macro_rules! bills {
    ($($bill:ident, $pay:ident { $($inside:tt)* }, { $($beside:tt)* };)*) => {$(
        #[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Fields)]
        #[serde(tag = "kind")]
        enum $pay { Card { cents: u32, $($inside)* }, Cash }

        #[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
        #[collection(name = "bills")]
        struct $bill { #[serde(flatten)] pay: $pay, $($beside)* }
    )*};
}
pub(super) use bills;

#[test]
fn an_old_client_sets_another_variant_unless_it_would_drop_a_value() {
    bills! {
        Old, OldPay {}, {};
        New, NewPay {}, { #[serde(skip_serializing_if = "Option::is_none")] note: Option<u8> };
    }
    let server = Served::with::<New>();
    let (old, new) = (server.client::<Old>(), server.client::<New>());
    let write_after = |note| {
        let pay = NewPay::Card { cents: 1 };
        New { pay, note }.overwrite_into(&1, &new).unwrap();
        let mut bill = Old::get(&1, &old).unwrap().unwrap();
        bill.contents.pay = OldPay::Cash;
        bill.update(&old)
    };
    write_after(None).unwrap();
    refused("`note`", write_after(Some(1)));
}

#[test]
fn the_generated_default_of_a_flattened_variant_is_stored() {
    bills! {
        Old, OldPay {}, {};
        New, NewPay { #[serde(default = "Uuid::now_v7")] token: Uuid }, {};
        Moved, MovedPay {}, { #[serde(default = "Uuid::now_v7")] token: Uuid };
    }
    let folder = tempfile::tempdir().unwrap();
    let pay = OldPay::Card { cents: 1 };
    Old { pay }.push_into(&open::<Old>(&folder)).unwrap();
    {
        let db = open::<New>(&folder);
        let read = || New::get(&1, &db).unwrap().unwrap().contents;
        assert_eq!(read(), read());
        New { pay: NewPay::Cash }.push_into(&db).unwrap();
    }
    let db = open::<Moved>(&folder);
    let read = || Moved::get(&2, &db).unwrap().unwrap().contents;
    assert_eq!(read(), read());
}

/// Regression: each read gave another value.
#[test]
fn a_client_of_an_earlier_version_reads_no_generated_default_of_a_flattened_variant() {
    bills! {
        Old, OldPay {}, {};
        New, NewPay { #[serde(default = "Uuid::now_v7")] token: Uuid }, {};
    }
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "bills", previous = [Old])]
    struct Next {}

    impl From<Old> for Next {
        fn from(_: Old) -> Self {
            Self {}
        }
    }
    let server = Served::with::<Next>();
    let (old, new) = (server.client::<Old>(), server.client::<New>());
    for pay in [OldPay::Card { cents: 1 }, OldPay::Cash] {
        Old { pay }.push_into(&old).unwrap();
    }
    refused("differs at each read", New::get(&1, &new));
    New::get(&2, &new).unwrap().unwrap();
}

pub fn storage<S: Schema>(folder: &TempDir) -> Storage {
    let configuration = StorageConfiguration::new(folder).with_schema::<S>();
    Storage::open(configuration.unwrap()).unwrap()
}

#[test]
fn a_restore_refuses_a_rename_in_a_flattened_variant() {
    bills! {
        Old, OldPay { bank: Option<u8> }, {};
        New, NewPay { issuer: Option<u8> }, {};
    }
    let [old, backup, new] = [(); 3].map(|()| tempfile::tempdir().unwrap());
    let (old, backup) = (storage::<Old>(&old), backup.path().to_owned());
    let db = old.create_database::<Old>("work", false).unwrap();
    let (cents, bank) = (1, Some(7));
    let pay = OldPay::Card { cents, bank };
    Old { pay }.push_into(&db).unwrap();
    old.backup(&backup).unwrap();
    let refusal = storage::<New>(&new).restore(&backup).unwrap_err();
    assert!(
        refusal.to_string().contains("alias = \"bank\""),
        "{refusal}"
    );
}

#[test]
fn an_old_client_does_not_erase_a_variant_that_it_reads_as_none() {
    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Fields)]
    #[serde(tag = "kind")]
    enum Roles {
        Guest { host: Option<u32> },
        Member { since: u32 },
    }
    beside!(Old, Option<Role>, (name = "people"), tel);
    beside!(New, Option<Roles>, (name = "people"), tel);

    let server = Served::with::<New>();
    let member = from::<New>(&json!({ "kind": "Member", "since": 3 }));
    member.push_into(&server.client::<New>()).unwrap();
    let old = server.client::<Old>();
    let mut person = Old::get(&1, &old).unwrap().unwrap();
    person.contents.tel = Some(5);
    refused("`since`", person.update(&old));
}

#[test]
fn an_old_client_does_not_erase_a_variant_that_it_reads_as_its_fallback() {
    macro_rules! roles {
        ($role:ident, $since:ty) => {
            #[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Fields)]
            #[serde(tag = "kind")]
            enum $role {
                Member {
                    since: $since,
                },
                #[serde(untagged)]
                Other {
                    kind: String,
                },
            }
        };
    }
    roles!(Narrow, u8);
    roles!(Wide, u16);
    beside!(Old, Narrow, (name = "people"), tel);
    beside!(New, Wide, (name = "people"), tel);

    let server = Served::with::<New>();
    let member = from::<New>(&json!({ "kind": "Member", "since": 2000 }));
    member.push_into(&server.client::<New>()).unwrap();
    let old = server.client::<Old>();
    let mut person = Old::get(&1, &old).unwrap().unwrap();
    person.contents.tel = Some(5);
    refused("`since`", person.update(&old));
}

#[test]
fn a_rollback_does_not_store_both_names_through_a_flattened_map() {
    macro_rules! orders {
        ($order:ident, $ship:ident, $($field:tt)*) => {
            #[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Fields)]
            struct $ship { city: String, $($field)*: Option<u8> }

            #[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
            #[collection(name = "orders")]
            struct $order {
                visits: u32,
                #[serde(flatten)]
                ship: Option<$ship>,
                #[serde(flatten)]
                extra: BTreeMap<String, Value>,
            }
        };
    }
    orders!(Old, OldShip, hint);
    orders!(
        New,
        NewShip,
        #[serde(alias = "hint")]
        tip
    );

    let folder = tempfile::tempdir().unwrap();
    drop(open::<Old>(&folder));
    let order = from::<New>(&json!({ "visits": 0, "city": "Bern", "tip": 7 }));
    order.clone().push_into(&open::<New>(&folder)).unwrap();
    {
        let db = open::<Old>(&folder);
        refused(
            "`tip`",
            Old::update_fields(&1, &db, |one| one.visits.increment(1)),
        );
        drop(Old::migrate(&db).run());
    }
    let read = New::get(&1, &open::<New>(&folder)).unwrap().unwrap();
    assert_eq!(read.contents, order);
}
