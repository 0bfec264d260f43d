//! Maintenance tools for a BonsaiDb storage: recovery of damaged databases, schema-less inspection, and the command `backup`.
//!
//! - [`recover_database`]: salvages the readable data of a damaged database.
//! - `inspect`, with the feature `json`: reads a database without the application's types.
//! - [`BackupCommand`]: the command `backup`, for a command line of your own.
//!
//! All calls block. Backups and the integrity check belong to [`bonsaidb_local::Storage`] and [`bonsaidb_local::IncrementalBackups`].

mod command;
#[cfg(feature = "json")]
pub mod inspect;
mod recovery;

pub use command::{BackupCommand, BackupReport};
pub use recovery::{RecoveredCollection, RecoveredDatabase, recover_database};

type Result<T, E = bonsaidb_local::Error> = std::result::Result<T, E>;
