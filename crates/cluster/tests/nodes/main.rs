//! Storages that replicate their databases, over real connections.

mod failover;
mod faults;
mod lease;
mod machines;
mod modes;
mod placement;
mod routing;
mod shards;
