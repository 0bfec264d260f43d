//! Import and export of BonsaiDb's collections, as blocking library calls. The command line is built on them.

mod cell;
mod error;
pub mod import;
mod report;

pub use self::cell::Cell;
pub use self::error::{Error, Result};
