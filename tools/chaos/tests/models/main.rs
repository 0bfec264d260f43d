//! Model checking of the failover and sharding protocols, exhaustive within small bounds.

mod forced_failover;
mod shards;
