//! The stored catalog: what a database records of its schema, and the comparison and migration of that when it opens.

pub mod comparison;
pub mod described;
pub mod description;
pub(crate) mod index_kinds;
pub(crate) mod renames;
mod schema_name;
pub mod step_records;
pub mod stored_schema;
pub(crate) mod table_setup;

pub use schema_name::stored_schema;
