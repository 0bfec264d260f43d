//! The stored catalog: what a database records of its schema, and the comparison and migration of that when it opens.

pub mod described;
pub mod description;
pub(crate) mod index_kinds;
mod schema_name;
pub(crate) mod table_setup;
pub(crate) mod unknown_schema;

pub use schema_name::stored_schema;
