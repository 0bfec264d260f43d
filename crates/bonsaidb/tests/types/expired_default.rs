//! An older client lacks a field with `#[expires]` whose default has expired. Its inserts would be deleted at once.

use bonsaidb::core::keyvalue::Timestamp;
use bonsaidb::core::schema::{Collection, SerializedCollection};
use serde::{Deserialize, Serialize};

use super::programs::{Served, refused};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "accounts")]
struct Old {
    number: u32,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "accounts")]
struct New {
    number: u32,
    #[serde(default)]
    #[expires]
    until: Timestamp,
}

#[test]
fn its_inserts_are_refused() {
    let served = Served::with::<New>();
    let inserted = Old { number: 1 }.push_into(&served.client::<Old>());
    refused("`until`", inserted.map_err(|failure| failure.error));
}
