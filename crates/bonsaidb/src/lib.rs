//! A document database for Rust programs, embedded or as a server or cluster.
//!
//! Data is described as Rust types. A [`Collection`](core::schema::Collection) holds documents of one type;
//! [`find`](core::find) queries them by conditions that the compiler checks; a database is a set
//! of collections that change together, in transactions.
//!
//! ```
//! # #[cfg(feature = "embedded")]
//! # fn main() -> Result<(), Box<dyn std::error::Error>> {
//! # let folder = tempfile::tempdir()?;
//! # let path = folder.path().join("notes.bonsaidb");
//! use bonsaidb::prelude::*;
//! use serde::{Deserialize, Serialize};
//!
//! #[derive(Debug, Serialize, Deserialize, Collection)]
//! #[collection(name = "notes")]
//! struct Note {
//!     text: String,
//! }
//!
//! let database = Database::open::<Note>(StorageConfiguration::new(path))?;
//! let mut note = Note { text: "Water the tree".to_owned() }.push_into(&database)?;
//! note.contents.text.push_str(", but not too much");
//! note.update(&database)?;
//! for note in Note::find(&database).filter(|n| n.text.contains("tree")).documents()? {
//!     println!("{}: {}", note.header.id, note.contents.text);
//! }
//! # Ok(())
//! # }
//! # #[cfg(not(feature = "embedded"))]
//! # fn main() {}
//! ```
//!
//! # Features
//!
//! This crate is a facade for the others. [`core`] is always available: keys, documents, schemas, views, transactions,
//! permissions and the connection traits.
//!
//! | feature | adds |
//! |---|---|
//! | `embedded` (default) | the module `local`: the database in your process, with the blocking API |
//! | `local` | everything that this feature enables in BonsaiDb 0.5: `embedded`, `backup` and `compat` |
//! | `compat` | the rest of 0.5's `core`: the async traits, the derives `Actionable` and `Dispatcher`, `EnumKey` and the deprecated key encodings |
//! | `server` | the module `server`: QUIC and Unix sockets. Turns on `local`, `access`, `async`, `maintenance`, `shards` and both kinds of login |
//! | `client` | the module `client`: the same traits over a network. Turns on `access` |
//! | `cluster` | `server::cluster`: replication, failover and placement. Turns on `server` |
//! | `files` | the module `files`: large files in a database |
//! | `cli` | with `server` and `client`, the module `cli` and the binary `bonsaidb` |
//! | `app` | the module `app`: a program with routes, pages and background tasks of its own. Turns on `cli`, `client`, `files` and `http` |
//! | `keystorage-s3` | `keystorage::s3`: vault keys and backups on S3 |
//! | `async` | the async traits, and async handles of `local` and `files`, on Tokio |
//! | `backup` | `Storage::backup` and `restore`: full backups |
//! | `maintenance` | the module `maintenance`: incremental backups, point-in-time restore, recovery of damaged databases, inspection. Turns on `backup` |
//! | `transfer` | the module `transfer`: import and export, without the command line |
//! | `sqlite` | import and export of SQLite files, also in `cli`. Turns on `transfer`. It compiles SQLite, and is not part of `full` |
//! | `search` | full-text search: `#[search(..)]`, and the builder in `core::search` |
//! | `access` | the module `access`: rules for each document, memberships and validators |
//! | `schemars` | the JSON Schemas of your types in the `OpenAPI` description and the console |
//! | `shards` | sharded databases. Turns on `async` |
//! | `compression` | LZ4 for stored values |
//! | `encryption` | encryption at rest |
//! | `password-hashing`, `token-authentication` | logins by password, and by token |
//! | `instrument` | a `tracing` span, at the level `TRACE`, around each operation of `local`, with the database in the field `db.namespace` |
//! | `json` | filters as text, and merge patches. `http` and `transfer` include it |
//! | `uuid`, `jiff`, `time`, `chrono`, `rust_decimal` | the types of these crates as keys; `uuid` also generates ids |
//! | `websockets` | WebSockets for `server` and `client` |
//! | `http` | the module `http`: the JSON API, the console and metrics. Turns on `server` |
//! | `smtp` | with `http`: mail to end users by SMTP |
//! | `hyper` | with `server` and `websockets`: `upgrade_websocket` for your own HTTP server |
//! | `acme`, `pem` | with `server`: certificates by ACME, and from PEM files |
//! | `local-full`, `server-full`, `client-full` | that module with its options, without `cluster` |
//! | `full` | everything but `keystorage-s3`, `sqlite` and the keys of other crates |
//!
//! # Where to read on
//!
//! Each of these pages has a runnable example:
//!
//! | to | see |
//! |---|---|
//! | store and read values | [`SerializedCollection`](core::schema::SerializedCollection) |
//! | filter, sort and aggregate them | [`find`](core::find), [`field`](core::field) |
//! | stream or paginate them | [`Stream`](core::connection::Stream), `core::connection::AsyncStream` |
//! | update with optimistic concurrency | [`CollectionDocument`](core::document::CollectionDocument) |
//! | choose primary keys and formats | [`Collection`](core::schema::Collection), [`key`](core::key) |
//! | find documents by name | [`NamedCollection`](core::schema::NamedCollection) |
//! | define a view | [`View`](core::schema::View), [`ViewUpdatePolicy`](core::schema::view::ViewUpdatePolicy) |
//! | aggregate its entries | [`CollectionMapReduce`](core::schema::CollectionMapReduce) |
//! | query it | [`schema::view`](core::schema::view), [`AccessPolicy`](core::connection::AccessPolicy) |
//! | change the type of documents that are stored already | [`versions`](core::schema::versions) |
//! | change several documents at once | [`transact`](core::transaction), [`Transaction`](core::transaction::Transaction) |
//! | list committed changes | [`Executed`](core::transaction::Executed) |
//! | define users and permissions | [`admin`](core::admin), [`permissions`](core::permissions) |
//! | open a database, or several | `local::Database`, `local::Storage`, `local::config::StorageConfiguration` |
//! | back up and restore | `maintenance::IncrementalBackups`, `local::Storage::backup`, `local::BackupLocation` |
//! | do all of it from async code | `local::AsyncDatabase` |
//! | serve it over a network | `server::CustomServer`, `client::AsyncClient`, `client::BlockingClient` |
//! | store files | `files::FileConfig`, `files::direct::File` |
//! | define custom APIs | [`api`](core::api), `server::api::Handler` |
//!
//! The repository's example `earthquakes` is a whole program.

#[cfg(all(feature = "client", feature = "server"))]
mod any;
#[cfg(all(feature = "cli", feature = "client", feature = "server"))]
pub mod cli;
pub mod prelude;

#[cfg(all(feature = "client", feature = "server"))]
pub use any::{AnyDatabase, AnyServerConnection};
#[cfg(feature = "app")]
pub use bonsaidb_cli::app;
#[cfg(feature = "client")]
pub use bonsaidb_client as client;
pub use bonsaidb_core as core;
#[cfg(any(feature = "access", feature = "server"))]
pub use bonsaidb_core::access;
#[cfg(feature = "files")]
pub use bonsaidb_files as files;
#[cfg(feature = "http")]
pub use bonsaidb_http as http;
#[cfg(feature = "embedded")]
pub use bonsaidb_local as local;
#[cfg(feature = "maintenance")]
pub use bonsaidb_maintenance as maintenance;
#[cfg(feature = "server")]
pub use bonsaidb_server as server;
#[cfg(feature = "transfer")]
pub use bonsaidb_transfer as transfer;

/// Remote storage for vault keys and backups.
#[cfg(feature = "keystorage-s3")]
pub mod keystorage {
    pub use bonsaidb_keystorage_s3 as s3;
}

#[cfg(all(doctest, feature = "cli", feature = "client", feature = "server"))]
#[doc = include_str!("../../../docs/operations/command-line.md")]
struct OnTheCommandLine;
