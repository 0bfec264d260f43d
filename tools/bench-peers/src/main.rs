//! The benchmark of BonsaiDb against other embedded databases. `tools/bench` has the harness and the workloads; this
//! package has one adapter per database.
//!
//! All databases sync each write before they acknowledge it, and get a 1 GiB cache where that is configurable. Each
//! report lists the remaining differences.

#[path = "../../bench/src/bonsai.rs"]
mod bonsai;
mod fjall_engine;
mod keys;
mod native_engine;
mod redb_engine;
mod sqlite;
mod sqlite_same_rows;

use std::process::ExitCode;

// The version that `bonsai.rs` measures.
use bonsaidb_published as db;
use bonsaidb_published::local::config::StorageConfiguration;

fn main() -> ExitCode {
    bonsaidb_bench::main(&[
        bonsaidb_bench::this_bonsaidb(),
        bonsai::contender(
            "bonsaidb-0.5",
            "0.5.0 as published",
            "a write returns after fsync (two); assigned ids in single inserts; caches as they \
             come",
        ),
        sqlite::contender(),
        sqlite_same_rows::contender(),
        redb_engine::contender(),
        fjall_engine::contender(),
        native_engine::contender(),
    ])
}

/// The published BonsaiDb has no setting for it.
fn with_large_cache(configuration: StorageConfiguration) -> StorageConfiguration {
    configuration
}
