//! An open database: its tables, indexes and background work.

pub mod described;
mod engine;
mod housekeeping;
mod replica;
mod schema;
mod trim;
pub mod unrepaired;

pub use engine::{Engine, EngineOptions, update_tables};
pub use schema::stored_schema;
