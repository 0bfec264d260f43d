//! Deterministic simulation of whole nodes: the real `Node` and `Storage`, used through their public API.
//!
//! Strategy: each machine has a failing disk, and a process with its own paused clock. The driver runs the processes
//! in turn for a few milliseconds each, and then delivers their bytes. Clients use random nodes and retry on others,
//! while faults and the commands of an operator overlap.
//!
//! Invariants checked, in addition to 3 to 5 of [the group level](super):
//!
//! 7. A write is applied at most once, wherever it is retried.
//! 8. Writes, refusals and current reads are linearizable.
//! 9. No request succeeds with a permission whose revocation was acknowledged before.
//! 10. A move never leaves fewer replicas than the policy has.
//! 11. After a forced failover, each acknowledged write is in the database or in a quarantine folder.
//! 12. No task blocks the runtime of a node while it waits for another task.
//! 13. No id is assigned twice, also by leaders of different epochs.
//! 14. A closure reads one snapshot and its own writes, and no other write comes between that and its commit.

mod automatic_failover;
mod clients;
mod convergence;
mod failover;
mod faults;
mod history;
mod liveness;
mod lockstep;
mod machine;
mod network;
mod process;
mod scenarios;
mod sockets;
mod tests;
mod workload;
mod world;

pub(crate) use self::sockets::listen;
