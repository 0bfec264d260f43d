//! Tests of joins, groups and computed values. `tools/query-oracle` compares their usual results with SQLite's, so these are of the edges.

mod club;
mod computed;
mod groups;
mod joins;
mod plans;
mod sessions;
mod shards;
mod times;
mod writes;
