//! An open database: the assembly of its engine, and the hooks and background tasks that need the whole of it.

mod engine;
#[cfg(feature = "replication")]
pub mod follower;
mod migrations;
pub mod recovery_marker;
mod step_lock;
mod sweeper;

pub use engine::Engine;
