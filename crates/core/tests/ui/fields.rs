//! Mistakes in typed conditions and updates.

use bonsaidb_core::field::{Fields, root};
use bonsaidb_core::schema::Collection;
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize, Collection)]
#[collection(name = "bugs")]
struct Bug {
    title: String,
    priority: u8,
    labels: Vec<String>,
    address: Address,
    plain: Plain,
}

#[derive(Serialize, Deserialize, Fields)]
struct Address {
    city: String,
}

#[derive(Serialize, Deserialize)]
struct Plain {
    city: String,
}

#[derive(Fields)]
struct Borrowed<'a>(&'a str);

fn main() {
    let b = root::<Bug>();
    let _ = b.titel.eq("a");
    let _ = b.address.ctiy.eq("a");
    let _ = b.plain.city.eq("a");
    let _ = b.priority.eq("high");
    let _ = b.priority.eq(b.title);
    let _ = b.priority.ends_with("a");
    let _ = b.labels.contains(1);
    let _ = b.title.increment("a");
}
