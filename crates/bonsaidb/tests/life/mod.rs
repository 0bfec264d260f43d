//! The test of a program's life: seeded histories of upgrades, rollbacks, clients of other releases, restores and kills.
//!
//! After each step the database equals a plain [`model`], or has refused for a reason that the model expects and changed nothing.
//! Operators and end users make the calls, on a server, a shared folder or a cluster.
//! A feature that stores or reads documents adds a [`Call`](calls::Call), or a step of the [`history`].

mod calls;
mod cluster;
mod deployment;
mod generator;
mod history;
mod model;
mod parts;
mod processes;
mod releases;
mod site;
mod users;

use std::collections::BTreeSet;

use bonsaidb_testkit::process::is_child;
use bonsaidb_testkit::seeds::{effort, with_seeds};

use self::history::SHORT;
use self::site::Layout;

/// The events that each layout must have. A database that refuses too much would pass otherwise.
const EVENTS: [&str; 5] = [
    "a rollback",
    "the rules forbid it",
    "usage after a kill",
    "a new key",
    "encrypted files",
];

/// Runs histories, and asserts that they have these events too.
fn run(layout: Layout, seeds: u64, steps: fn(u64) -> usize, events: &[&str]) -> BTreeSet<String> {
    let mut seen = BTreeSet::new();
    with_seeds(seeds, |seed| {
        seen.append(&mut history::run(layout, seed, steps(seed)));
    });
    let is_replay = std::env::var_os("BONSAIDB_SEED").is_some();
    for event in EVENTS.iter().chain(events) {
        assert!(
            is_replay || seen.contains(*event),
            "no `{event}` in {seen:?}"
        );
    }
    seen
}

#[test]
fn no_release_loses_data_or_gives_a_wrong_answer() {
    let events = [
        "Upsert by another release",
        "Upsert by a user",
        "CommentsByStatus by another release",
        "CommentsByStatus by a user",
        "CommentsByStatus finds some",
        "FindByTeam finds some",
        "FindCommented finds some",
        "a hidden document",
        "a public grant",
        "a grant of a parent",
        "the user is at the limit",
        "a refund by a cascade",
        "a refund by expiry",
        "usage after a restore",
    ];
    let seen = run(Layout::Server, effort(2, 8), |_| 240, &events);
    let by_others = seen.iter().filter(|call| call.ends_with("another release"));
    assert!(by_others.count() >= 8, "{seen:#?}");
}

#[test]
fn processes_of_any_release_share_a_folder() {
    if is_child() {
        return processes::own_folder();
    }
    let events = [
        "a guest or follower of another release",
        "a takeover",
        "a refund by expiry",
    ];
    let steps = |seed| if seed == 0 { 2 * SHORT } else { 240 };
    run(Layout::Shared, effort(1, 2), steps, &events);
}

#[test]
fn three_nodes_are_updated_and_rolled_back() {
    let events = ["a guest or follower of another release"];
    let steps = |seed| if seed == 0 { SHORT } else { 80 };
    run(Layout::Cluster, 1, steps, &events);
}
