//! Tests of joins, groups and computed values. `tools/query-oracle` compares their usual results with SQLite's, so these are of the edges.

#![allow(clippy::redundant_closure_for_method_calls)] // `|m| m.id()` is what users write.

mod club;
#[cfg(unix)] // The commands reach their server by a Unix socket.
mod command_line;
mod computed;
mod groups;
mod joins;
mod plans;
mod sessions;
mod shards;
mod times;
mod writes;
