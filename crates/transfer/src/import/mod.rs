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
mod json_lines;
mod options;
mod pipeline;
#[doc(hidden)]
pub mod remote;
mod source;

pub use self::commit::Existing;
pub use self::csv::Csv;
pub use self::json_lines::JsonLines;
pub use self::options::Import;
pub use self::source::{Column, Description, Role, Row, Source};
pub use crate::report::Report;
