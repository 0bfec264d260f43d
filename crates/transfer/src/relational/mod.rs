//! The mapping between documents and the rows of a table. Each top-level field is a column, whose type holds all of its
//! values exactly. [`inference`] derives the table from the documents, and [`table`] makes its rows.

pub mod column_type;
pub mod inference;
pub mod names;
#[cfg(feature = "sqlite")]
pub mod sql;
pub mod table;
