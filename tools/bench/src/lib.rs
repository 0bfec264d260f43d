//! A database-independent benchmark harness, and its adapter for BonsaiDb.
//!
//! A database implements [`Contender`]. [`main`] runs each [`Workload`] on each contender, in interleaved rounds, and
//! writes the reports. `tools/bench-peers` calls it with other databases.
//!
//! 1. Each measurement runs in its own process, which isolates its peak memory and written bytes.
//! 2. A raw disk baseline runs before and after each measurement, which is also reported as a ratio to it.
//! 3. Results are checked during the measurement: a wrong one fails the database.
//!
//! Memory and written bytes come from `/proc` and are missing elsewhere than on Linux.

// The text of `bonsai.rs` is compiled into other packages as well, and names this crate the same way everywhere.
extern crate self as bonsaidb_bench;

// The version that `bonsai.rs` measures.
use bonsaidb as db;
use bonsaidb::local::config::{Builder, StorageConfiguration};

mod arguments;
mod bonsai;
mod contender;
mod document;
mod histogram;
mod machine;
mod measure;
mod process;
mod program;
mod raw;
mod report;
mod resources;
mod rounds;
mod summary;
mod targets;
mod workload;

pub use contender::{Client, Contender, Contents, Engine, Failure, Outcome, Rows};
pub use document::{BYTES as DOCUMENT_BYTES, Document};
pub use program::main;
pub use workload::Workload;

/// The memory that every database may use for caching, where that can be set.
pub const CACHE_BYTES: usize = 1 << 30;

/// Returns BonsaiDb as it is in this repository.
pub fn this_bonsaidb() -> Contender {
    bonsai::contender(
        "bonsaidb",
        concat!(env!("CARGO_PKG_VERSION"), " of this repository"),
        "a write returns after fdatasync; assigned ids in single inserts; cache 1 GiB",
    )
}

fn with_large_cache(configuration: StorageConfiguration) -> StorageConfiguration {
    configuration.memory_bytes(CACHE_BYTES)
}
