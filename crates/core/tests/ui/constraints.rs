//! Compile-fail cases for `#[expires]` and `#[references]`.
#![deny(deprecated)]

use std::time::SystemTime;

use bonsaidb_core::schema::{Collection, Ref};
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize, Collection)]
#[collection(name = "teams")]
#[expires]
struct Team(#[references] u64);

#[derive(Serialize, Deserialize, Collection)]
#[collection(name = "invites")]
struct Invite {
    #[expires(after = 60)]
    until: u64,
    #[expires]
    second: SystemTime,
}

#[derive(Serialize, Deserialize, Collection)]
#[collection(name = "arguments")]
struct Arguments {
    #[references(cascade)]
    without_name: Ref<Team>,
    #[references(on_delete = set_null)]
    unknown_action: Option<Ref<Team>>,
    #[references(Invite)]
    two_targets: Ref<Team>,
}

#[derive(Serialize, Deserialize, Collection)]
#[collection(name = "types")]
struct Types {
    #[references]
    without_target: u64,
    #[references(Team)]
    other_id: String,
    #[references(on_delete = clear)]
    required: Ref<Team>,
}

#[derive(Serialize, Deserialize, Collection)]
#[collection(name = "undeclared")]
struct Undeclared {
    teams: Vec<Ref<Team>>,
    not_ours: own::Ref<u64>,
}

mod own {
    pub type Ref<T> = Box<T>;
}

fn main() {}
