//! S3 storage for BonsaiDb's [backups](S3BackupLocation) and key-encryption keys (vault keys), which it keeps off the
//! database's disk.
//!
//! ```no_run
//! # fn main() -> Result<(), bonsaidb_local::Error> {
//! use bonsaidb_keystorage_s3::S3VaultKeyStorage;
//! use bonsaidb_local::Storage;
//! use bonsaidb_local::config::{Builder, StorageConfiguration};
//! use bonsaidb_local::core::document::KeyId;
//!
//! let keys = S3VaultKeyStorage::new("vault-keys").path("production");
//! let configuration = StorageConfiguration::new("storage.bonsaidb")
//!     .vault_key_storage(keys)
//!     .default_encryption_key(KeyId::Master);
//! let storage = Storage::open(configuration)?;
//! # Ok(())
//! # }
//! ```
//!
//! Programs enable the feature `keystorage-s3` of the crate `bonsaidb`, and find this crate as `bonsaidb::keystorage::s3`.

pub mod aws_sdk_s3;
mod backups;
mod bucket;
mod environment;
mod error;
mod settings;
mod thread;
mod uploads;
mod vault_keys;

pub use http;

pub use self::backups::S3BackupLocation;
pub use self::error::Error;
pub use self::vault_keys::S3VaultKeyStorage;

type Result<T, E = Error> = std::result::Result<T, E>;
