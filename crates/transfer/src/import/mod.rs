//! The import pipeline: it reads rows from a [`Source`], converts them to a collection's type, and stores them in batches.
//!
//! ```text
//! Source -> batches -> conversion -> transaction with a checkpoint
//! ```
//!
//! The caller's thread reads and converts, while a second one commits. If only a server has the types, it also converts.

mod batch;
mod checkpoint;
mod commit;
mod convert;
mod csv;
mod destination;
mod escapes;
mod expired;
mod json_lines;
mod mongodb;
mod options;
mod pipeline;
mod references;
#[doc(hidden)]
pub(crate) mod remote;
mod source;
#[cfg(feature = "sqlite")]
pub(crate) mod sqlite;

pub use self::commit::Existing;
pub use self::convert::Unit;
pub use self::csv::Csv;
pub use self::json_lines::JsonLines;
pub use self::mongodb::ExtendedJson;
pub use self::options::Import;
pub use self::source::{Column, Description, Role, Row, Source};
#[cfg(feature = "sqlite")]
pub use self::sqlite::{SqliteFile, SqliteReport, SqliteTable};
pub use crate::report::Report;
