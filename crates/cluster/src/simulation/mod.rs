//! Deterministic simulation of Raft groups: the real `Group`, openraft and store, in one thread with a paused clock.
//!
//! Strategy: a seed determines every delay, timeout and fault, and so the history. Messages are delayed, reordered and
//! lost. Links are cut, also in one direction. Disks fill up, or lose power and tear unsynced writes. Members and
//! leaders change, and followers need snapshots. Meanwhile writers use every node that admits them. Each transaction
//! depends on its predecessor.
//!
//! Invariants checked:
//! 1. Nodes that have applied the same index have the same data, at all times.
//! 2. No transaction depends on a missing write.
//! 3. Every acknowledged transaction is there, and none that was refused.
//! 4. After the faults end, a write is committed, no writer waits, and all replicas are equal row by row.
//! 5. No task panics, and a group fails only if its disk does.
//! 6. A read index covers every entry that any node had applied when the read began.
//!
//! [`nodes`] simulates whole nodes, with the same harness.
//!
//! `.ci/broken-rules` breaks each rule of the design, and expects the simulation to fail.

mod cluster;
mod faults;
mod history;
mod liveness;
mod network;
mod node;
pub(crate) mod nodes;
mod openraft_issues;
mod pipelining;
mod reads;
pub(crate) mod runtime;
mod tests;
