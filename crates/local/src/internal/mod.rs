//! The interface for our other crates. It is not covered by semantic versioning.
//!
//! Each of these types borrows a handle, and has one job: `StorageFiles(&storage).store()`. They check no permissions,
//! unless a method says so.
//!
//! | type | job |
//! |---|---|
//! | [`Databases`] | lists and opens databases by name, without their types |
//! | [`StorageFiles`] | reads the files, below schemas and access rules |
//! | [`Replication`] | connects a storage to its cluster node |
//! | `Credentials` | lets a server keep and resume sessions |
//! | `Clients` | logs remote clients in, within the limits of their addresses |
//! | `Hashers` | hashes and checks passwords |

#![allow(clippy::missing_errors_doc)]

#[cfg(all(feature = "async", feature = "password-hashing"))]
mod clients;
#[cfg(feature = "maintenance")]
mod closed_storage;
#[cfg(feature = "shared")]
pub mod control;
#[cfg(feature = "async")]
mod credentials;
mod databases;
mod files;
#[cfg(all(feature = "async", feature = "password-hashing"))]
mod hashers;
mod replication;

pub use self::databases::Databases;
pub use self::files::StorageFiles;
pub use self::replication::Replication;
pub use crate::auth::Proof;
pub use crate::auth::references::delete_with_references;
pub use crate::auth::staff::{END_USER_IDS, end_users_resource_name, list_end_users_action};
pub use crate::catalog::CatalogEntry;
pub use crate::cluster::Cluster;
pub use crate::config::Role;
pub use crate::database_name::ELSEWHERE_FILE;
pub use crate::host::{Placement, Policy};
pub use crate::shards::name::{base_name, is_part_of};
pub use bonsaidb_engine::catalog::step_records::StepRecords;
pub use bonsaidb_engine::usage::Limits;

#[cfg(all(feature = "async", feature = "password-hashing"))]
pub use self::{clients::Clients, hashers::Hashers};
#[cfg(feature = "cli")]
pub use crate::cli::time::parse_time;
#[cfg(feature = "password-hashing")]
pub use crate::{limiter::Limiter, passwords::PASSWORD_BYTES_MAX};
#[cfg(feature = "maintenance")]
pub use {
    self::closed_storage::{check_folder, open_salvaged},
    crate::backup::location::{DynLocation, FolderLocation},
    crate::backup::source::{check_backup_permissions, local_snapshot::LocalSnapshot},
    crate::backup::{encrypts_backups, record_backup},
    crate::snapshot_reader::{DamageCounts, Presence, SnapshotInfo, SnapshotReader, Visitor},
    crate::unreadable::unreadable_documents,
    crate::verify::id_above_counter,
};
#[cfg(feature = "async")]
pub use {
    self::credentials::Credentials,
    crate::auth::staff::staff_async,
    crate::offload::{CpuMeter, run_blocking, with_cpu_meter},
    crate::service::{Commit, Inline, LocalService},
};
#[cfg(feature = "replication")]
pub use {
    self::replication::catalog_changes,
    bonsaidb_engine::{apply_remote_entry, write::FencingToken},
};

/// The administration of accounts by name.
#[cfg(feature = "async")]
pub mod accounts {
    pub use crate::accounts::*;
}

/// The check of a release against a database.
#[cfg(feature = "maintenance")]
pub mod release {
    pub use crate::release::*;
}

/// The virtual file system, for the files of the server and the command line.
pub mod vfs {
    pub use bonsaidb_store::{DATA_FILE, DiskFolder, Folder, OpenMode, platform};
}
