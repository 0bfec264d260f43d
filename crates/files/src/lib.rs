//! Large object storage: files with paths and metadata, stored in chunks in a `BonsaiDb` database, embedded or remote.
//!
//! [`FileConfig`] creates, finds and lists files, [`File`](direct::File) is one of them, and [`Contents`](direct::Contents) reads it.
//!
//! ```
//! # fn main() -> Result<(), Box<dyn std::error::Error>> {
//! # let folder = tempfile::tempdir()?;
//! use bonsaidb_files::{BonsaiFiles, FileConfig, FilesSchema};
//! use bonsaidb_local::Database;
//! use bonsaidb_local::config::{Builder, StorageConfiguration};
//!
//! let db = Database::open::<FilesSchema>(StorageConfiguration::new(folder.path()))?;
//! let file = BonsaiFiles::build("/notes/garden.txt").contents(b"Water the tree").create(&db)?;
//! file.append(b", but not too much")?;
//!
//! let file = BonsaiFiles::load("/notes/garden.txt", &db)?.expect("created above");
//! assert_eq!(file.contents()?.to_string()?, "Water the tree, but not too much");
//! for file in BonsaiFiles::list("/notes", &db)? {
//!     println!("{}", file.name());
//! }
//! # Ok(())
//! # }
//! ```
//!
//! # How files are stored
//!
//! A file is one document with its path and metadata, plus numbered blocks of up to 64 KiB in a second collection.
//! Opening, seeking and reading the length cost one or two document reads. Reading and writing need only one buffer of
//! memory.
//!
//! Everything goes through the ordinary operations of a connection, and needs their permissions on the two collections:
//!
//! | to | on files | on blocks |
//! |---|---|---|
//! | find and list files | query the view `by-path`, get documents | |
//! | read | | get documents |
//! | create, append | insert documents | get, insert and update documents |
//! | move, change metadata | update documents | |
//! | delete, truncate | get and delete documents | get, list headers, update and delete documents |
//! | read statistics | query the view `by-path` | reduce the view `by-file` |
//!
//! Permissions apply to all files of a database. A session that may append to one file can read and change every file,
//! and one that may insert blocks can keep others from appending. For files that belong to single users, use
//! [`Attachments`].
//!
//! Blocks are not deduplicated.

// The derive names this crate by its own name, also inside of it.
extern crate self as bonsaidb_files;

mod attachments;
mod block;
mod config;
pub mod direct;
mod error;
mod extent;
mod layout;
mod path;
mod schema;
#[cfg(feature = "async")]
mod serving;
mod statistics;
mod truncate;

pub use bonsaidb_macros::FileConfig;

pub use self::attachments::{
    AnyType, Attached, Attachment, Attachments, Images, MediaTypes, Photos, Upload,
};
pub use self::config::{FileConfig, FilesSchema};
pub use self::error::Error;
pub use self::layout::BonsaiFiles;
pub use self::statistics::Statistics;
pub use self::truncate::Truncate;

/// What BonsaiDb's own crates need. It is not part of the API, and may change in any release.
#[cfg(feature = "async")]
#[doc(hidden)]
pub mod internal {
    pub mod serving {
        pub use crate::serving::*;
    }
}
