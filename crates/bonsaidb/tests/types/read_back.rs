//! A write is refused if its type would not read it back: the keys of a flattened map may collide with the names of fields.

use std::collections::BTreeMap;

use bonsaidb::core::uuid::Uuid;
use bonsaidb::prelude::*;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::flattened::{Role, beside, bills, from, storage};
use super::programs::{Served, open};

#[test]
fn a_value_with_a_name_twice_is_not_stored() {
    type Extra = BTreeMap<String, Value>;
    bills! {
        Old, OldPay {}, { #[serde(flatten)] extra: Extra };
        New, NewPay {}, {
            #[serde(flatten)] extra: Extra,
            #[serde(default = "Uuid::now_v7")] token: Uuid
        };
    }
    let folder = tempfile::tempdir().unwrap();
    {
        let db = open::<Old>(&folder);
        let (pay, extra) = (OldPay::Cash, Extra::new());
        Old { pay, extra }.push_into(&db).unwrap();
        // Serde reads the tag into the map too.
        let mut bill = Old::get(&1, &db).unwrap().unwrap();
        let refusal = bill.update(&db).unwrap_err().to_string();
        assert!(refusal.contains("`kind` twice"), "{refusal}");
        assert_eq!(Old::migrate(&db).run().unwrap().errors.len(), 1);
    }
    let opened = Database::open::<New>(StorageConfiguration::new(&folder));
    let read = opened.and_then(|db| Ok(New::get(&1, &db)?));
    let refusal = read.unwrap_err().to_string();
    for part in ["new defaults", "document 1", "`kind` twice"] {
        assert!(refusal.contains(part), "{refusal}");
    }
    Old::get(&1, &open::<Old>(&folder)).unwrap().unwrap();
}

#[test]
fn a_restore_keeps_a_document_that_cannot_be_rewritten_unless_it_lacks_a_default() {
    type Extra = BTreeMap<String, Value>;
    bills! {
        Old, OldPay {}, { #[serde(flatten)] extra: Extra };
        New, NewPay {}, {
            #[serde(flatten)] extra: Extra,
            #[serde(default = "Uuid::now_v7")] token: Uuid
        };
    }
    fn restored<C>(contents: C) -> Result<Option<Uuid>, String>
    where
        C: Schema + SerializedCollection<Contents = C> + 'static,
    {
        let [source, backup, target] = [(); 3].map(|()| tempfile::tempdir().unwrap());
        let (source, target) = (storage::<C>(&source), storage::<New>(&target));
        let db = source.create_database::<C>("work", false).unwrap();
        assert!(contents.push_into(&db).is_ok());
        source.backup(backup.path()).unwrap();
        (target.restore(backup.path())).map_err(|error| error.to_string())?;
        let bill = New::get(&1, &target.database::<New>("work").unwrap());
        Ok(bill.unwrap().map(|bill| bill.contents.token))
    }
    let token = Uuid::now_v7();
    let cash = json!({ "kind": "Cash", "token": token });
    let extra = Extra::new();
    assert_eq!(
        restored(New {
            extra,
            ..from(&cash)
        }),
        Ok(Some(token))
    );
    let (pay, extra) = (OldPay::Cash, Extra::new());
    let refusal = restored(Old { pay, extra }).unwrap_err();
    assert!(refusal.contains("`kind` twice"), "{refusal}");
}

#[test]
fn a_name_twice_does_not_turn_a_flattened_option_into_none() {
    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
    #[collection(name = "people")]
    struct Person {
        #[serde(flatten)]
        role: Option<Role>,
        #[serde(flatten)]
        extra: BTreeMap<String, Value>,
    }
    let folder = tempfile::tempdir().unwrap();
    let db = open::<Person>(&folder);
    let (role, extra) = (Some(Role::Guest { host: Some(1) }), BTreeMap::new());
    let pushed = Person { role, extra }.push_into(&db).unwrap();
    let mut person = Person::get(&1, &db).unwrap().unwrap();
    let refusal = person.update(&db).unwrap_err().to_string();
    assert!(refusal.contains("` twice"), "{refusal}");
    assert_eq!(Person::migrate(&db).run().unwrap().errors.len(), 1);
    let read = Person::get(&1, &db).unwrap().unwrap();
    assert_eq!(read.contents.role, pushed.contents.role);
}

#[test]
fn a_name_twice_does_not_turn_the_flattened_option_around_it_into_none() {
    #[derive(Clone, Debug, Serialize, Deserialize)]
    struct Address {
        city: String,
        #[serde(flatten)]
        extra: BTreeMap<String, String>,
    }
    #[derive(Clone, Debug, Serialize, Deserialize)]
    struct Shipping {
        address: Address,
    }
    #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "orders")]
    struct Order {
        #[serde(flatten)]
        shipping: Option<Shipping>,
    }
    let folder = tempfile::tempdir().unwrap();
    let db = open::<Order>(&folder);
    let order = |key: &str| {
        let (city, extra) = ("Oslo".into(), [(key.into(), "Bergen".into())].into());
        let address = Address { city, extra };
        let shipping = Some(Shipping { address });
        Order { shipping }
    };
    let refusal = order("city").push_into(&db).unwrap_err().to_string();
    assert!(refusal.contains("`city` twice"), "{refusal}");
    let mut stored = order("via").push_into(&db).unwrap();
    stored.contents = order("city");
    let refusal = stored.update(&db).unwrap_err().to_string();
    assert!(refusal.contains("`city` twice"), "{refusal}");
}

#[test]
fn a_key_that_is_an_alias_does_not_turn_a_flattened_option_into_none() {
    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    struct Contact {
        #[serde(alias = "tel")]
        phone: u32,
    }
    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
    #[collection(name = "people")]
    struct Person {
        #[serde(flatten)]
        contact: Option<Contact>,
        #[serde(flatten)]
        extra: BTreeMap<String, u32>,
    }
    fn check(db: &impl Connection) {
        let person = |key: &str| Person {
            contact: Some(Contact { phone: 1 }),
            extra: [(key.to_owned(), 2)].into(),
        };
        let mut stored = person("fax").push_into(db).unwrap();
        stored.contents = person("tel");
        let refusals = [
            person("tel").push_into(db).unwrap_err().error,
            stored.update(db).unwrap_err(),
            (db.transact(|tx| Ok(person("tel").overwrite_into(&1, tx)?))).unwrap_err(),
        ];
        for refusal in refusals {
            assert!(refusal.to_string().contains("`phone` twice"), "{refusal}");
        }
        let stored = Person::all(db).query().unwrap().into_iter();
        let stored: Vec<_> = stored.map(|one| one.contents).collect();
        assert_eq!(stored, [person("fax")]);
    }
    let folder = tempfile::tempdir().unwrap();
    check(&open::<Person>(&folder));
    check(&Served::with::<Person>().client::<Person>());
}

#[test]
fn a_key_of_another_type_before_its_field_does_not_turn_a_flattened_option_into_none() {
    #[derive(Clone, Debug, Serialize, Deserialize)]
    struct Contact {
        phone: u32,
    }
    #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "people")]
    struct Person {
        #[serde(flatten)]
        extra: BTreeMap<String, Value>,
        #[serde(flatten)]
        contact: Option<Contact>,
    }
    let folder = tempfile::tempdir().unwrap();
    let extra = [("phone".to_owned(), json!("none"))].into();
    let contact = Some(Contact { phone: 1 });
    let pushed = Person { extra, contact }.push_into(&open::<Person>(&folder));
    let refusal = pushed.unwrap_err().to_string();
    assert!(refusal.contains("`phone` twice"), "{refusal}");
}

#[test]
fn an_untagged_variant_may_have_both_names_of_an_earlier_one() {
    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    #[serde(untagged)]
    enum Contact {
        Phone {
            #[serde(alias = "tel")]
            phone: u32,
        },
        Other(BTreeMap<String, u32>),
    }
    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
    #[collection(name = "people")]
    struct Person {
        contact: Contact,
    }
    let folder = tempfile::tempdir().unwrap();
    let db = open::<Person>(&folder);
    let contact = Contact::Other([("phone".into(), 1), ("tel".into(), 2)].into());
    let pushed = Person { contact }.push_into(&db).unwrap();
    assert_eq!(Person::get(&1, &db).unwrap().unwrap(), pushed);
}

#[test]
fn a_name_twice_is_found_in_each_element_of_an_undescribed_type() {
    #[derive(Clone, Debug, Serialize, Deserialize)]
    struct Member {
        #[serde(flatten)]
        role: Option<Role>,
        #[serde(flatten)]
        extra: BTreeMap<String, Value>,
    }
    #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "teams")]
    struct Team {
        members: Vec<Member>,
    }
    let folder = tempfile::tempdir().unwrap();
    let db = open::<Team>(&folder);
    let (role, extra) = (Some(Role::Guest { host: Some(1) }), BTreeMap::new());
    let guest = Member { role, extra };
    let members = vec![guest.clone()];
    Team { members }.push_into(&db).unwrap();
    let mut team = Team::get(&1, &db).unwrap().unwrap();
    team.contents.members.push(guest);
    let refusal = team.update(&db).unwrap_err().to_string();
    assert!(refusal.contains("` twice"), "{refusal}");
}

#[test]
fn an_unknown_field_that_has_a_name_twice_is_kept() {
    beside!(Cached, BTreeMap<String, Value>, (name = "caches"), #[serde(skip_deserializing)] age);
    beside!(Old, Role, (name = "people"), tel);
    #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "people")]
    struct New {
        tel: Option<u32>,
        cached: Option<Cached>,
        #[serde(flatten)]
        rest: Role,
    }
    #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "people")]
    struct Next {
        tel: Option<u32>,
        #[serde(default = "Uuid::now_v7")]
        token: Uuid,
        #[serde(flatten)]
        rest: Role,
    }
    let folder = tempfile::tempdir().unwrap();
    drop(open::<Old>(&folder));
    let new = from::<New>(&json!({ "kind": "Guest", "cached": { "age": 1 } }));
    new.push_into(&open::<New>(&folder)).unwrap();
    Old::update_fields(&1, &open::<Old>(&folder), |one| one.tel.set(5)).unwrap();
    {
        let db = open::<Next>(&folder);
        let mut next = Next::get(&1, &db).unwrap().unwrap();
        next.contents.tel = Some(6);
        next.update(&db).unwrap();
        assert!(Next::migrate(&db).run().unwrap().errors.is_empty());
    }
    let read = New::get(&1, &open::<New>(&folder)).unwrap().unwrap();
    assert_eq!(read.contents.tel, Some(6));
    assert_eq!(read.contents.cached.as_ref().unwrap().rest["age"], 1);

    let server = Served::with::<Old>();
    let client = server.client::<New>();
    read.contents.push_into(&client).unwrap();
    New::update_fields(&1, &client, |one| one.tel.set(7)).unwrap();
    let read = client.transact(|tx| {
        let mut person = New::get(&1, tx)?.unwrap();
        person.contents.tel = Some(8);
        person.update(tx)?;
        Ok::<_, bonsaidb::core::Error>(person.contents)
    });
    assert_eq!(read.unwrap().cached.unwrap().rest["age"], 1);
}

#[test]
fn a_second_struct_and_raw_bytes_may_be_meant_for_the_next_release() {
    beside!(Old, Role, (name = "people"), age);
    #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "people")]
    struct Next {
        age: String,
    }
    let folder = tempfile::tempdir().unwrap();
    let db = open::<Old>(&folder);
    let next = |age: &str| Next { age: age.into() };
    let bytes = <Next as SerializedCollection>::serialize(&next("older")).unwrap();
    next("old").push_into(&db).unwrap();
    let mut raw = db.collection::<Old>().get(&1).unwrap().unwrap();
    raw.contents = bytes.into();
    db.collection::<Old>().overwrite(&mut raw).unwrap();
}

#[test]
fn a_key_that_another_field_reads_does_not_make_a_document_unreadable() {
    #[derive(Clone, Debug, Default, Serialize, Deserialize)]
    struct Contact {
        #[serde(alias = "tel")]
        phone: Option<u32>,
        #[serde(skip_serializing_if = "Option::is_none")]
        age: Option<u32>,
        #[serde(flatten)]
        extra: BTreeMap<String, String>,
    }
    #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "people")]
    struct Person {
        contact: Contact,
    }
    let folder = tempfile::tempdir().unwrap();
    let db = open::<Person>(&folder);
    let push = |key: &str| {
        let mut contact = Contact::default();
        contact.extra.insert(key.to_owned(), "old".to_owned());
        let pushed = Person { contact }.push_into(&db);
        pushed.map_err(|failed| failed.error.to_string())
    };
    push("town").unwrap();
    for (key, cause) in [("tel", "duplicate field `phone`"), ("age", "expected u32")] {
        let refusal = push(key).unwrap_err();
        assert!(refusal.contains(cause), "{refusal}");
    }
    assert_eq!(Person::all(&db).query().unwrap().len(), 1);
}

#[test]
fn a_field_with_the_name_of_its_tag_is_not_stored() {
    #[derive(Clone, Debug, Serialize, Deserialize)]
    struct Card {
        kind: u8,
    }
    #[derive(Clone, Debug, Serialize, Deserialize)]
    #[serde(tag = "kind")]
    enum Pay {
        Cash,
        Card(Card),
    }
    #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "bills")]
    struct Bill {
        pay: Pay,
    }
    let folder = tempfile::tempdir().unwrap();
    let db = open::<Bill>(&folder);
    Bill { pay: Pay::Cash }.push_into(&db).unwrap();
    let pay = Pay::Card(Card { kind: 1 });
    let refusal = Bill { pay }.push_into(&db).unwrap_err().to_string();
    for part in ["`kind` twice", "rename a field"] {
        assert!(refusal.contains(part), "{refusal}");
    }
}

#[test]
fn a_name_twice_is_stored_if_the_type_reads_it() {
    beside!(Cached, BTreeMap<String, Value>, (name = "people"), #[serde(skip_deserializing)] age);
    let folder = tempfile::tempdir().unwrap();
    let db = open::<Cached>(&folder);
    from::<Cached>(&json!({})).push_into(&db).unwrap();
    let mut person = Cached::get(&1, &db).unwrap().unwrap();
    assert!(person.contents.rest.contains_key("age"));
    person.update(&db).unwrap();
}

#[test]
fn a_fill_closes_the_collection_until_a_skipped_field_has_a_default() {
    macro_rules! release {
        ($name:ident, $($attribute:meta)?, $($field:tt)*) => {
            #[derive(Debug, Serialize, Deserialize, Collection)]
            #[collection(name = "posts")]
            struct $name {
                $(#[$attribute])?
                tags: Vec<String>,
                $($field)*
            }
        };
    }
    release!(Old,,);
    release!(
        Skipping,
        serde(skip_serializing_if = "Vec::is_empty"),
        #[serde(default = "Uuid::now_v7")]
        token: Uuid
    );
    release!(
        Mended,
        serde(default, skip_serializing_if = "Vec::is_empty"),
        #[serde(default = "Uuid::now_v7")]
        token: Uuid
    );
    let (folder, tags) = (tempfile::tempdir().unwrap(), Vec::new());
    Old { tags }.push_into(&open::<Old>(&folder)).unwrap();
    let opened = Database::open::<Skipping>(StorageConfiguration::new(&folder));
    let read = opened.and_then(|db| Ok(Skipping::get(&1, &db)?));
    let refusal = read.unwrap_err().to_string();
    assert!(refusal.contains("skipped field"), "{refusal}");
    Mended::get(&1, &open::<Mended>(&folder)).unwrap().unwrap();
}
