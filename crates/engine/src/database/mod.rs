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
mod unknown_schema;

pub use engine::Engine;
pub use schema::stored_schema;
pub use table_setup::update_tables;
pub use unknown_schema::UnknownItem;
