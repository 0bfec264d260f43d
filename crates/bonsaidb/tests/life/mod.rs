//! The test of a program's life: seeded histories of upgrades, rollbacks, clients of other releases, restores and kills.
//!
//! After each step the database equals a plain [`model`], or has refused for a reason that the model expects and changed nothing.
//! A feature that stores or reads documents adds a [`Call`](calls::Call), or a step of the [`history`].

mod calls;
mod deployment;
mod generator;
mod history;
mod model;
mod parts;
mod releases;
mod site;

use std::collections::BTreeSet;

use bonsaidb_testkit::seeds::with_seeds;

#[test]
fn no_release_loses_data_or_gives_a_wrong_answer() {
    let mut seen = BTreeSet::new();
    with_seeds(8, |seed| seen.append(&mut history::run(seed, 240)));
    // A database that refuses whatever another release sends would pass otherwise.
    let by_others = seen.iter().filter(|call| call.ends_with("another release"));
    assert!(by_others.count() >= 8, "{seen:#?}");
}
