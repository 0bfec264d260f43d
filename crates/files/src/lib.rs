//! Files inside of a `BonsaiDb` database: on this machine or over a network, blocking or async.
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
//! A file is a document with its path and metadata, and blocks of up to 64 KiB, each a document of another collection. The blocks are found by their numbers, so
//! opening a file of any length, going to any place in it and asking for its length take as long as reading a document or two. Reading and writing take a
//! buffer of memory, however long the file is.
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
//! | ask for statistics | query the view `by-path` | reduce the view `by-file` |
//!
//! Permissions hold for all files of a database alike. A session that may append to one file can read and change every file, and one that may
//! insert blocks can keep others from appending. For files that belong to single users, put a custom API in front, or use a database for each.
//!
//! Blocks with the same bytes are stored as often as they are written.

// The derive names this crate by its own name, also inside of it.
extern crate self as bonsaidb_files;

mod config;
pub mod direct;
mod error;
mod path;
mod schema;
mod statistics;
mod truncate;

pub use bonsaidb_macros::FileConfig;

pub use self::config::{BonsaiFiles, FileConfig};
pub use self::error::Error;
pub use self::schema::FilesSchema;
pub use self::statistics::Statistics;
pub use self::truncate::Truncate;
