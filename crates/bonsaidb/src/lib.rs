//! A document database for Rust programs, embedded or as a server or cluster.
//!
//! You describe data as Rust types, and query it with conditions that the compiler checks.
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
//! # The items that matter
//!
//! `use bonsaidb::prelude::*;` imports them.
//!
//! | | item | what it is |
//! |---|---|---|
//! | **Describe** | [`Collection`](macro@prelude::Collection) | The derive that makes a type storable, with its indexes and rules |
//! | | [`Ref`](prelude::Ref) | A field that holds the id of another document |
//! | | [`Key`](macro@prelude::Key) | The derive for a type of your own that is an id, or is indexed or sorted |
//! | | [`Schema`](macro@prelude::Schema) | The derive that lists the collections of a database. One collection is a schema by itself |
//! | **Open** | [`StorageConfiguration`](prelude::StorageConfiguration) | The folder and the settings |
//! | | [`Database`](prelude::Database) | The handle of an open database. Clone it, and share it between threads |
//! | | [`Storage`](prelude::Storage) | Several databases in one folder, with their users and backups |
//! | **Use** | [`SerializedCollection`](prelude::SerializedCollection) | Your type's `get`, `get_multiple`, `push_into`, `push_all` and `insert_into` |
//! | | [`CollectionDocument`](prelude::CollectionDocument) | A stored value with its id and revision, and its `update` and `delete` |
//! | | [`UpdateFields`](prelude::UpdateFields) | Your type's `update_fields`, `upsert`, `get_or_insert` and `delete` |
//! | | [`Findable`](prelude::Findable) | `find`, whose [builder](core::find::Find) filters, sorts, pages, aggregates, updates and watches |
//! | | [`Transact`](prelude::Transact) | `transact`: a closure whose reads and writes commit together. All calls above take its `tx` |
//! | | [`Connection`](prelude::Connection) | The trait of every database handle, embedded or remote, and of `tx`, for functions that take any of them |
//!
//! Operations fail with [`core::Error`]. Each has an async twin, such as `find_async` on an `AsyncDatabase`.
//!
//! # Modules
//!
//! This crate is a facade: most of its modules are crates, and are listed below as re-exports. All but `core` need a feature.
//!
//! | module | contents |
//! |---|---|
//! | [`core`] | The types and traits that are the same for every database: schemas, documents, queries, transactions, permissions |
//! | [`local`] | The database in your process |
//! | [`server`], [`client`] | The same database over a network, on one machine or a cluster |
//! | [`http`] | The JSON API, sign-up, metrics and the console of a server |
//! | [`cli`], [`app`] | A whole program around your types: its command line, its server, and routes and pages of your own |
//! | [`access`] | Rules for who may read and write each document |
//! | [`files`] | Large files, and attachments of documents |
//! | [`maintenance`], [`transfer`] | Recovery and inspection; import and export |
//!
//! # Where to read on
//!
//! The guide is in `docs` of the repository, and its example `earthquakes` is a whole program. These pages have an example each:
//!
//! | to | see |
//! |---|---|
//! | filter, sort and aggregate documents | [`find`](core::find), [`field`](core::field) |
//! | search their text | [`search`](core::search) |
//! | stream or paginate them | [`Stream`](core::connection::Stream) |
//! | change the type of those that are stored already | [`versions`](core::schema::versions) |
//! | compute an index by functions of your own | [`View`](trait@core::schema::View), [`schema::view`](core::schema::view) |
//! | list committed changes | [`Executed`](core::transaction::Executed) |
//! | define users and permissions | [`admin`](core::admin) |
//! | call your own code on a server | [`api`](core::api) |
//!
//! # Features
//!
//! | feature | adds |
//! |---|---|
//! | `embedded` (default) | the module `local`: the database in your process, with the blocking API |
//! | `local` | everything that this feature enables in BonsaiDb 0.5: `embedded`, `compat` and `maintenance` |
//! | `compat` | the rest of 0.5's `core`: the async traits, the derives `Actionable` and `Dispatcher`, `EnumKey` and the deprecated key encodings |
//! | `server` | the module `server`: QUIC and Unix sockets. Turns on `local`, `access`, `async`, `shards` and both kinds of login |
//! | `client` | the module `client`: the same traits over a network. Turns on `access` |
//! | `cluster` | `server::cluster`: replication, failover and placement. Turns on `server` |
//! | `files` | the module `files`: large files in a database |
//! | `cli` | with `server` and `client`, the module `cli` and the binary `bonsaidb` |
//! | `keystorage-s3` | `keystorage::s3`: vault keys and backups on S3 |
//! | `async` | the async traits, and async handles of `local` and `files`, on Tokio |
//! | `maintenance` | backups and point-in-time restore in `local`, and the module `maintenance`: recovery of damaged databases, inspection |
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
//! | `json` | parsing a [`Filter`](core::find::Filter) from text, and `maintenance::inspect`. `http` includes it |
//! | `uuid`, `jiff`, `time`, `chrono`, `rust_decimal` | the types of these crates as keys; `uuid` also generates ids |
//! | `shared` | several processes on one folder |
//! | `time-zones` | the day, week, month or year of an instant in a named zone, in queries |
//! | `websockets` | WebSockets for `server` and `client` |
//! | `http` | the module `http`: the JSON API, the console and metrics. With `cli` and `client`, the module `app`. Turns on `server` |
//! | `smtp` | with `http`: mail to end users by SMTP |
//! | `oidc`, `thumbnails` | with `http`: logins by `OpenID` Connect; smaller copies of attached images |
//! | `hyper` | with `server` and `websockets`: `upgrade_websocket` for your own HTTP server |
//! | `acme`, `pem` | with `server`: certificates by ACME, and from PEM files |
//! | `local-full`, `server-full`, `client-full` | that module with its options, without `cluster` |
//! | `full` | everything but `keystorage-s3`, `oidc`, `sqlite`, `thumbnails` and the keys of other crates |
//!

// Some links lead to modules of features that are off.
#![cfg_attr(not(feature = "full"), allow(rustdoc::broken_intra_doc_links))]

#[cfg(all(feature = "client", feature = "server"))]
mod any;
#[cfg(all(feature = "cli", feature = "client", feature = "server"))]
pub mod cli;
pub mod prelude;

#[cfg(all(feature = "client", feature = "server"))]
pub use any::{AnyDatabase, AnyServerConnection};
#[cfg(all(feature = "cli", feature = "client", feature = "http"))]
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

/// What the binary `bonsaidb` needs. It is not part of the API, and may change in any release.
#[cfg(all(feature = "cli", feature = "client", feature = "server"))]
#[doc(hidden)]
pub mod internal {
    pub use bonsaidb_cli::internal::run_binary;
}

#[cfg(all(doctest, feature = "cli", feature = "client", feature = "http"))]
#[doc = include_str!("../../../docs/operations/command-line.md")]
struct OnTheCommandLine;
