//! Maintenance tools for a BonsaiDb storage: incremental backups, recovery of damaged databases, and schema-less
//! inspection.
//!
//! - [`IncrementalBackups`]: incremental backups, and point-in-time restore.
//! - [`recover_database`]: salvages the readable data of a damaged database.
//! - `inspect`, with the feature `json`: reads a database without the application's types.
//!
//! All calls block. Full backups and the integrity check are methods of [`bonsaidb_local::Storage`].

mod command;
mod incremental;
#[cfg(feature = "json")]
pub mod inspect;
mod recovery;

pub use command::BackupsCommand;
#[doc(hidden)] // for command lines and servers
pub use command::Report as BackupsReport;
pub use incremental::{BackupInfo, IncrementalBackups, UnreadableBackup};
pub use recovery::{RecoveredCollection, RecoveredDatabase, recover_database};

type Result<T, E = bonsaidb_local::Error> = std::result::Result<T, E>;
