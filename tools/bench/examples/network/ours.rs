//! The network benchmark's adapter, compiled against the current BonsaiDb.

pub use bonsaidb;

#[path = "database.rs"]
pub mod database;
