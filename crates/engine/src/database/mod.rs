//! The opening of a database: the setup of its tables for a schema, and the assembly of its engine.

pub mod described;
mod engine;
#[cfg(feature = "replication")]
pub mod follower;
pub mod kinds;
pub mod recovery_marker;
mod schema;
mod sweeper;
mod table_setup;
#[cfg(test)]
mod tests;

pub use engine::Engine;
pub use schema::stored_schema;
pub use table_setup::update_tables;
