//! Model checking of a database with two shards. Removing any protocol rule must produce a counterexample.
//!
//! A shard is an ordinary database, so a transaction or a read on one shard is one step.

mod lifecycle;
mod reads;
mod writes;

use std::fmt::Debug;
use std::hash::Hash;

use stateright::{Checker, Model};

const SHARDS: usize = 2;

/// Stands for the hash.
const fn shard_of(id: usize) -> usize {
    id % SHARDS
}

/// Checks that the model keeps all properties with all rules, and loses the given property without each rule.
fn check<R, M>(without: impl Fn(Option<R>) -> M, rules: &[(R, &'static str)])
where
    R: Copy + Debug,
    M: Model + Send + Sync + 'static,
    M::State: Clone + Debug + Eq + Hash + Send + Sync,
    M::Action: Clone + Debug + Eq,
{
    let checker = without(None).checker().spawn_bfs().join();
    println!("{} states", checker.unique_state_count());
    checker.assert_properties();
    for (rule, property) in rules {
        let wanted = stateright::HasDiscoveries::AnyOf([*property].into());
        let checker = without(Some(*rule)).checker().finish_when(wanted);
        let path = checker.spawn_bfs().join().discovery(property);
        let path = path.unwrap_or_else(|| panic!("\"{property}\" holds without {rule:?}"));
        println!("without {rule:?}: {:?}", path.into_actions());
    }
}
