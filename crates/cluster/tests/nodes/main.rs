//! Integration tests of cluster nodes, over real connections.

#[path = "../../../local/tests/backup_manifest.rs"]
mod backup_manifest;
mod backups;
mod changed_types;
mod closures;
mod databases;
mod expiry;
mod failover;
mod faults;
mod fencing;
mod histories;
mod lease;
mod live_queries;
mod machines;
mod modes;
mod placement;
mod point_reads;
mod refused_types;
mod restores;
mod rolling_updates;
mod routing;
mod search_index;
mod search_pages;
mod shards;
mod steps;
mod versions;
