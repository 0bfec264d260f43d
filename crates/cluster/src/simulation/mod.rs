//! Deterministic simulation of Raft groups: the real `Group`, library and store, in one thread with a paused clock.
//!
//! Strategy: a seed decides on every delay, timeout and fault, so it gives one history. Messages are delayed, reordered and lost. Links are
//! cut, also in one direction. Disks run full, or lose power and tear what was not synced. Members and leaders change, and followers need
//! copies. Meanwhile writers use every node that admits them. Each transaction rests on the one before it.
//!
//! Invariants checked:
//! 1. Nodes that have applied the same index have the same data, at all times.
//! 2. No transaction rests on a write that is missing.
//! 3. Every acknowledged transaction is there, and none that was refused.
//! 4. After the faults end, a write is committed, no writer waits, and all replicas are equal row by row.
//! 5. No task panics, and a group fails only if its disk does.
//!
//! `.ci/broken-rules` breaks each rule of the design, and expects the simulation to fail.

mod cluster;
mod faults;
mod history;
mod network;
mod node;
pub(crate) mod runtime;
mod tests;
mod watch;
