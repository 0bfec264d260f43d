//! Compile-fail cases for the modifiers, nested fields and conditions of `#[index(..)]`, and for lookups that would miss.

use bonsaidb_core::connection::Connection;
use bonsaidb_macros::{Collection, Fields};
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize, Fields)]
struct Address {
    city: String,
    floor: Option<u8>,
}

#[derive(Serialize, Deserialize, Collection)]
#[collection(name = "members")]
#[index(upper(email))]
#[index(points desc)]
#[index(desc(email, points))]
#[index(lower(points))]
#[index(points, where = points > 0)]
#[index(points, name = misspelt, where = |m| m.pionts.gt(0))]
#[index(home.floor, unique)]
#[index(home.ctiy)]
#[index(lower(email))]
#[index(email, desc(points))]
struct Member {
    email: String,
    points: u32,
    home: Address,
}

#[derive(Serialize, Deserialize, Collection)]
#[collection(name = "events", id = uuid_v4)]
struct Event;

fn lookups(db: &impl Connection) {
    let _ = Member::by_email(db).with_key("Ann");
    let _ = Member::by_email_and_points(db).with_first_fields_and_range(("ann",), 1_u32..5);
}

#[derive(Serialize, Deserialize, Collection)]
#[collection(name = "owners")]
#[index(each(homes).city)]
struct Owner {
    homes: Vec<Address>,
}

fn main() {}
