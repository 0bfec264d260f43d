//! Models of protocols, checked exhaustively within small bounds.

mod forced_failover;
mod shards;
