//! The published BonsaiDb.

pub use bonsaidb_published as bonsaidb;

#[path = "../../../../bench/examples/network/database.rs"]
pub mod database;
