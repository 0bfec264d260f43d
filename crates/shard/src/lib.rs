//! The sharding layer: request routing and scatter-gather queries for a hash-partitioned database.
//!
//! 1. A document is in the shard that its id hashes to. Part 0 has the key-value entries and pub/sub, and no documents.
//! 2. A write goes to one shard. A read of many documents goes to all at once, and their responses are merged.
//! 3. The layer knows no session and no node: requests are authorized above it, and routed below it.
//!
//! This crate is internal and has no stable API. `docs/operations/shards.md` has the guarantees.

mod combine;
mod find;
mod include;
mod merge;
mod prune;
mod reduce;
mod search;
mod service;
mod shards;

pub use service::Sharded;
pub use shards::Shards;

#[cfg(test)]
mod tests;
