//! The network benchmark's adapter, compiled against the published BonsaiDb 0.5.

pub use bonsaidb_published as bonsaidb;

#[path = "../../../../bench/examples/network/database.rs"]
pub mod database;
