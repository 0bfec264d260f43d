//! Import and export of BonsaiDb's collections, as blocking library calls. The command line is built on them.

mod cell;
mod dump;
mod error;
pub mod export;
pub mod import;
mod relational;
mod report;

pub use self::cell::Cell;
#[doc(hidden)]
pub use self::dump::manifest::{referenced_collections, short_name};
pub use self::error::{Error, Result};
