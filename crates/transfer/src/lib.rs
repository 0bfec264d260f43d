//! Import and export of BonsaiDb's collections, as blocking library calls. The command line is built on them.

mod cell;
mod dump;
mod error;
pub mod export;
pub mod import;
mod relational;
mod report;

pub use self::cell::Cell;
pub use self::error::{Error, Result};

/// What BonsaiDb's own crates need. It is not part of the API, and may change in any release.
#[doc(hidden)]
pub mod internal {
    pub use crate::dump::manifest::{referenced_collections, short_name};
    #[cfg(feature = "sqlite")]
    pub use crate::import::sqlite::SqlitePlan;

    pub mod remote {
        pub use crate::import::remote::*;
    }
}
