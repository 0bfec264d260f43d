//! Storages that replicate their databases, over real connections.

mod accidents;
mod any_node;
mod failover;
mod lease;
mod machines;
mod modes;
mod placement;
mod shards;
