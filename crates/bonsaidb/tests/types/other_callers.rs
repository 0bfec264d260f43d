//! The requests of a program whose versions, variants, numbers, fields or ids differ from those of the database's program.
//!
//! Regression: "over 100 euros" deleted a product of 500 cents, and deleting by the key `Spam` deleted `Done`.

use std::time::Duration;

use bonsaidb::core::Error;
use bonsaidb::core::connection::Connection;
use bonsaidb::core::find::{Findable, UpdateFields};
use bonsaidb::core::key::Key;
use bonsaidb::core::schema::{Collection, SerializedCollection};
use bonsaidb::core::transaction::Transact;
use serde::{Deserialize, Serialize};

use super::programs::{Nodes, Served, open, refused};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "products")]
#[index(price)]
struct InEuros {
    price: u32,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "products", previous = [InEuros])]
#[index(price)]
struct InCents {
    price: u32,
}

impl From<InEuros> for InCents {
    fn from(InEuros { price }: InEuros) -> Self {
        Self { price: price * 100 }
    }
}

fn check_other_version(db: &impl Connection) {
    InEuros { price: 5 }.insert_into(&1, db).unwrap();
    let (text, find) = ("version 2 in the program that has", || InEuros::find(db));
    refused(text, find().filter(|p| p.price.gt(100)).delete());
    refused(text, InEuros::update_fields(&1, db, |p| p.price.set(6)));
    refused(text, InEuros::by_price(db).with_key(&500).delete_docs());
    refused(text, InEuros::by_price(db).with_key(&5).documents());
    refused(text, find().sum(|p| p.price));
    refused(text, find().order_by(|p| p.price.asc()).headers());
    assert_eq!(InEuros::all(db).query().unwrap()[0].contents.price, 5);
    assert_eq!(find().count().unwrap(), 1);
}

#[test]
fn no_field_is_evaluated_for_a_caller_of_another_version() {
    check_other_version(&Served::with::<InCents>().client::<InEuros>());
    let nodes = Nodes::with::<InCents, InEuros>();
    nodes.remove_replica();
    check_other_version(&nodes.follower);
}

#[test]
fn a_newer_version_is_refused_too() {
    let server = Served::with::<InEuros>();
    let db = server.client::<InCents>();
    refused("version 2 in this", InCents::find(&db).sum(|p| p.price));
}

macro_rules! release {
    ($module:ident, $number:ty, [$($variants:tt)*], $($field:ident)?) => {
        mod $module {
            use super::*;

            #[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize, Key)]
            pub enum Status {
                #[default]
                $($variants)*
            }

            #[derive(Clone, Debug, Default, Serialize, Deserialize)]
            pub struct Desk {
                pub room: u8,
                $(pub $field: Option<u8>,)?
            }

            #[derive(Clone, Debug, Default, Serialize, Deserialize, Collection)]
            #[collection(name = "tickets")]
            #[index(status)]
            #[index(votes)]
            pub struct Ticket {
                pub status: Status,
                pub votes: $number,
                pub desk: Desk,
                $(pub $field: Option<u8>,)?
            }

            #[allow(dead_code)] // Some releases only serve.
            pub fn push(status: Status, db: &impl Connection) -> Result<u64, Error> {
                let ticket = Ticket { status, votes: 7, ..Ticket::default() };
                Ok(ticket.push_into(db)?.header.id)
            }
        }
    };
}
release!(old, u8, [Open, Done, Spam],);
release!(with_variant, u8, [Open, Waiting, Done, Spam],);
release!(
    merged,
    u8,
    [
        Open,
        #[serde(alias = "Spam")]
        Done
    ],
);
release!(wider, u64, [Open, Done, Spam],);
release!(with_field, u8, [Open, Done, Spam], floor);
use old::Status::{Done, Open, Spam};
use old::Ticket;

fn fill(db: &impl Connection) {
    for status in [Open, Done, Spam] {
        old::push(status, db).unwrap();
    }
}

#[test]
fn a_new_variant_refuses_keys_and_orders_but_not_names() {
    let server = Served::with::<with_variant::Ticket>();
    let db = &server.client::<Ticket>();
    fill(db);
    let find = || Ticket::find(db);
    refused("keys", Ticket::by_status(db).with_key(&Spam).delete_docs());
    refused("keys", Ticket::by_status(db).query());
    refused("`status`", find().order_by(|t| t.status.asc()).documents());
    refused("`status`", find().filter(|t| t.status.lt(Done)).count());
    assert_eq!(Ticket::by_votes(db).with_key(&7).query().unwrap().len(), 3);
    let spam = find().filter(|t| t.status.eq(Spam)).delete_returning();
    assert_eq!(spam.unwrap()[0].header.id, 3);

    let new = server.client::<with_variant::Ticket>();
    let id = with_variant::push(with_variant::Status::Waiting, &new).unwrap();
    refused(
        "Waiting",
        Ticket::update_fields(&id, db, |t| t.votes.set(0)),
    );
    assert_eq!(find().sum(|t| t.votes).unwrap(), 21);
}

#[test]
fn closures_live_queries_and_shards_refuse_an_order_of_variants() {
    for shards in [1, 3] {
        let server = Served::with_shards::<with_variant::Ticket>(shards);
        let db = &server.client::<Ticket>();
        fill(db);
        let early = || Ticket::find(db).filter(|t| t.status.lt(Done));
        refused("`status`", early().count());
        refused(
            "`status`",
            early().watch().next_timeout(Duration::from_secs(60)),
        );
        if shards == 1 {
            refused("keys", Ticket::by_status(db).with_key(&Spam).delete_docs());
            let deleted = db.transact(|tx| Ticket::find(tx).filter(|t| t.status.lt(Done)).delete());
            refused("`status`", deleted);
        }
        assert_eq!(Ticket::find(db).count().unwrap(), 3);
    }
}

#[test]
fn only_the_older_program_is_refused_an_order_of_variants() {
    let folder = tempfile::tempdir().unwrap();
    fill(&open::<Ticket>(&folder));
    let new = open::<with_variant::Ticket>(&folder);
    with_variant::push(with_variant::Status::Open, &new).unwrap();
    let ordered = with_variant::Ticket::find(&new).order_by(|t| t.status.asc());
    assert_eq!(ordered.headers().unwrap().len(), 4);
    drop(new);
    let db = open::<Ticket>(&folder);
    let find = || Ticket::find(&db);
    refused("`status`", find().order_by(|t| t.status.asc()).headers());
    assert_eq!(find().filter(|t| t.status.eq(Open)).count().unwrap(), 2);
}

#[test]
fn neither_name_of_a_merged_variant_matches_both() {
    let check = |count: &dyn Fn(old::Status) -> Result<u64, Error>| {
        refused("status.Spam", count(Spam));
        refused("status.Spam", count(Done));
        assert_eq!(count(Open).unwrap(), 1);
    };
    let server = Served::with::<merged::Ticket>();
    let db = server.client::<Ticket>();
    fill(&db);
    check(&|one| Ticket::find(&db).filter(|t| t.status.eq(one)).count());

    let folder = tempfile::tempdir().unwrap();
    fill(&open::<Ticket>(&folder));
    merged::push(merged::Status::Done, &open::<merged::Ticket>(&folder)).unwrap();
    let db = open::<Ticket>(&folder);
    check(&|one| Ticket::find(&db).filter(|t| t.status.eq(one)).count());
}

#[test]
fn a_wider_number_is_compared_by_value_and_never_returned_unreadable() {
    let server = Served::with::<wider::Ticket>();
    let db = &server.client::<Ticket>();
    fill(db);
    refused("keys", Ticket::by_votes(db).with_key(&7).documents());
    let found = Ticket::find(db).filter(|t| t.votes.ge(7)).count();
    assert_eq!(found.unwrap(), 3);
    let vote = |votes| Ticket::update_fields(&1, db, |t| t.votes.increment(votes));
    assert_eq!(vote(248_u8).unwrap().contents.votes, 255);
    refused("`votes`", vote(1));
    assert_eq!(Ticket::get(&1, db).unwrap().unwrap().contents.votes, 255);
}

#[test]
fn a_field_that_one_side_lacks_is_refused_by_name() {
    let server = Served::with::<Ticket>();
    let db = &server.client::<with_field::Ticket>();
    with_field::push(with_field::Status::Open, db).unwrap();
    let find = || with_field::Ticket::find(db);
    refused("`floor`", find().filter(|t| t.floor.is_none()).count());
    refused("`floor`", find().update(|t| t.floor.set(1)));
    assert_eq!(find().update(|t| t.votes.set(1)).unwrap(), 1);

    // The constant would erase the floor of the desk.
    let server = Served::with::<with_field::Ticket>();
    let db = &server.client::<Ticket>();
    fill(db);
    let moved = Ticket::find(db).update(|t| t.desk.set(old::Desk::default()));
    refused("`desk.floor`", moved);
    assert_eq!(Ticket::find(db).update(|t| t.votes.set(1)).unwrap(), 3);
}

#[test]
fn a_leader_refuses_a_document_that_it_cannot_read() {
    let nodes = Nodes::with::<Ticket, with_variant::Ticket>();
    with_variant::push(with_variant::Status::Done, &nodes.follower).unwrap();
    let pushed = with_variant::push(with_variant::Status::Waiting, &nodes.follower);
    assert!(
        matches!(pushed, Err(Error::InvalidDocument { .. })),
        "{pushed:?}"
    );
}

#[test]
fn ids_of_another_layout_are_refused() {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "products", primary_key = i64)]
    struct Signed {
        price: u32,
    }

    let server = Served::with::<InEuros>();
    let db = server.client::<Signed>();
    refused("the ids", Signed { price: 1 }.insert_into(&1, &db));
    refused("the ids", Signed::get(&1, &db));
}
