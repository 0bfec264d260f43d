//! A collection with a full-text index.

use bonsaidb_core::schema::Collection;
use serde::{Deserialize, Serialize};

/// An issue of a team.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, Collection)]
#[collection(name = "issues", authority = "suite")]
#[search(title ^ 3, body, language = english, within = team)]
pub struct Issue {
    /// The primary key.
    #[natural_id]
    pub number: u32,
    /// The partition of the index.
    pub team: u8,
    /// The field with the greater weight.
    pub title: String,
    /// The other one.
    pub body: String,
}

impl Issue {
    /// Returns an issue with these fields.
    pub fn new(number: u32, team: u8, title: &str, body: &str) -> Self {
        Self {
            number,
            team,
            title: title.to_owned(),
            body: body.to_owned(),
        }
    }
}
