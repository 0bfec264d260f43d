//! A newer program has renamed a field in an `untagged` enum, or a reference. An older one used to miss their values.

use bonsaidb::prelude::*;
use serde::{Deserialize, Serialize};

use super::programs::{Served, open, refused};

macro_rules! contacts {
    ($module:ident, $person:ident, { $($field:tt)* }) => {
        mod $module {
            use super::*;

            #[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Fields)]
            #[serde(untagged)]
            pub enum Contact {
                Remark(String),
                Firm { vat: u32, phone: u32 },
                $person { name: String, $($field)* },
                Anonymous { name: String },
            }

            #[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
            #[collection(name = "cards")]
            pub struct Card {
                pub contact: Contact,
            }
        }
    };
}
contacts!(old, Person, { tel: u32 });
contacts!(new, Person, { #[serde(alias = "tel")] phone: u32 });
contacts!(human, Human, { #[serde(alias = "tel")] phone: u32 });

#[test]
fn a_rename_in_an_untagged_enum_is_refused_for_the_variants_that_have_it() {
    use new::Contact::{Firm, Person, Remark};
    fn fill(db: &impl Connection) {
        let (name, phone) = ("Ada".to_owned(), 5);
        for contact in [
            Remark(name.clone()),
            Firm { vat: 1, phone },
            Person { name, phone },
        ] {
            new::Card { contact }.push_into(db).unwrap();
        }
    }
    fn check(db: &impl Connection) {
        assert_eq!(old::Card::get_multiple(&[1, 2], db).unwrap().len(), 2);
        refused("`contact.Person.tel`", old::Card::get(&3, db));
    }

    let server = Served::with::<new::Card>();
    fill(&server.client::<new::Card>());
    check(&server.client::<old::Card>());
    let server = Served::with::<human::Card>();
    fill(&server.client::<new::Card>());
    check(&server.client::<old::Card>());

    let folder = tempfile::tempdir().unwrap();
    drop(open::<old::Card>(&folder));
    fill(&open::<new::Card>(&folder));
    check(&open::<old::Card>(&folder));

    let server = Served::with::<old::Card>();
    let contact = Person {
        name: String::new(),
        phone: 5,
    };
    refused(
        "phone",
        new::Card { contact }.push_into(&server.client::<new::Card>()),
    );
}

#[test]
fn the_check_of_ambiguous_variants_ends() {
    macro_rules! chain {
        ($module:ident, $($field:tt)*) => {
            mod $module {
                use super::*;

                #[derive(Clone, Debug, Serialize, Deserialize, Fields)]
                #[serde(untagged)]
                pub enum Link {
                    Left { next: Box<Link> },
                    Right { next: Box<Link> },
                    End { $($field)*: Option<u8> },
                    Last(u8),
                }

                #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
                #[collection(name = "chains")]
                pub struct Chain {
                    pub first: Link,
                }
            }
        };
    }
    chain!(before, size);
    chain!(
        after,
        #[serde(alias = "size")]
        length
    );

    let server = Served::with::<after::Chain>();
    let link = |next, _| after::Link::Left {
        next: Box::new(next),
    };
    let first = (0..50).fold(after::Link::Last(0), link);
    (after::Chain { first }.push_into(&server.client::<after::Chain>())).unwrap();
    refused(
        "`untagged`",
        before::Chain::get(&1, &server.client::<before::Chain>()),
    );
}

macro_rules! staff {
    ($name:ident, $action:ident, $(#[$serde:meta])? $field:ident) => {
        #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
        #[collection(name = "staff")]
        struct $name {
            #[references($name, on_delete = $action)]
            $(#[$serde])?
            $field: Option<u64>,
        }
    };
}
staff!(Managed, restrict, manager);
staff!(
    Bossed,
    restrict,
    #[serde(alias = "manager")]
    boss
);
staff!(
    Led,
    restrict,
    #[serde(alias = "boss")]
    lead
);

#[test]
fn a_deletion_is_refused_while_references_may_have_another_name() {
    let folder = tempfile::tempdir().unwrap();
    Managed { manager: None }
        .push_into(&open::<Managed>(&folder))
        .unwrap();
    Bossed { boss: Some(1) }
        .push_into(&open::<Bossed>(&folder))
        .unwrap();
    let db = open::<Managed>(&folder);
    refused(
        "`manager`",
        Managed::get(&1, &db).unwrap().unwrap().delete(&db),
    );
    assert_eq!(Managed::all(&db).count().unwrap(), 2);
}

#[test]
fn a_second_rename_is_refused_although_the_first_has_written_nothing() {
    let folder = tempfile::tempdir().unwrap();
    drop(open::<Managed>(&folder));
    drop(open::<Bossed>(&folder));
    let leads = [None, Some(1)].map(|lead| Led { lead });
    Led::push_all(leads, &open::<Led>(&folder)).unwrap();
    let db = open::<Managed>(&folder);
    refused(
        "`manager`",
        Managed::find(&db)
            .filter(|one| one.manager.is_none())
            .count(),
    );
    refused(
        "`manager`",
        Managed::find(&db).filter(|one| one.id().eq(1)).delete(),
    );
}
