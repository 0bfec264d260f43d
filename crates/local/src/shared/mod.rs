//! Several processes on one folder. The process with the folder's lock is the *owner*, and executes the requests of the others, its
//! *guests*. `docs/design/processes.md` has the reasons.
//!
//! ```text
//! guest:  RemoteDatabase -> Link -> Peer --- control socket ---> Owner -> Executor -> Database
//!                             `-> Election, when the owner is gone
//! ```
//!
//! Invariants:
//! 1. Only the file lock makes an owner. No timeout does.
//! 2. A guest repeats a call only if its [effect](call::Call::is_repeatable) allows that, or if it is known not to have run.
//! 3. An owner keeps nothing that a guest could not rebuild: sessions and subscriptions are in the guest.

mod admission;
#[cfg(feature = "async")]
mod asynchronous;
mod call;
mod election;
mod executor;
mod inbox;
mod link;
mod owner;
mod peer;
mod remote_database;
mod requirements;
mod scan;
mod storage;
mod task;

use self::link::Link;
use self::remote_database::RemoteDatabase;
