//! An open database: the engine, the migration of its tables, and the registry of index kinds.

pub mod described;
mod engine;
#[cfg(feature = "replication")]
pub mod follower;
pub mod kinds;
mod migrate;
mod schema;
#[cfg(test)]
mod tests;
pub mod unrepaired;

pub use engine::Engine;
pub use migrate::update_tables;
pub use schema::stored_schema;
