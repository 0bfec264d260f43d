//! The integration tests of the embedded database, in one executable to save build time.

// These run in a build without features as well.
mod limited_sessions;
mod model;
#[cfg(not(feature = "search"))]
mod without_search;
#[cfg(not(feature = "shards"))]
mod without_shards;

#[cfg(feature = "full")]
mod access_rules;
#[cfg(feature = "full")]
mod accounts;
#[cfg(feature = "full")]
mod async_closing;
#[cfg(feature = "full")]
mod async_commits;
#[cfg(feature = "full")]
mod backup;
#[cfg(feature = "full")]
mod backup_manifest;
#[cfg(feature = "full")]
mod bad_disk;
#[cfg(feature = "full")]
mod building_views;
#[cfg(feature = "full")]
mod compression;
#[cfg(feature = "full")]
mod constraints;
#[cfg(feature = "full")]
mod damage;
#[cfg(feature = "full")]
mod damaged_documents;
#[cfg(feature = "full")]
mod damaged_pages;
#[cfg(feature = "full")]
mod database_names;
#[cfg(feature = "full")]
mod desktop;
#[cfg(feature = "full")]
mod downgrade;
#[cfg(feature = "full")]
mod encryption;
#[cfg(feature = "full")]
mod executed_transactions;
#[cfg(feature = "full")]
mod find;
#[cfg(feature = "full")]
mod foreign_folders;
#[cfg(feature = "full")]
mod full_disk;
#[cfg(feature = "full")]
mod golden;
#[cfg(feature = "full")]
mod idempotency;
#[cfg(feature = "full")]
mod incremental_backups;
#[cfg(feature = "full")]
mod index_keys;
mod invalid_ids;
#[cfg(feature = "full")]
mod key_callbacks;
#[cfg(feature = "full")]
mod kill;
#[cfg(feature = "full")]
mod kill_kv;
#[cfg(feature = "full")]
mod kv;
#[cfg(feature = "full")]
mod large_documents;
#[cfg(feature = "full")]
mod large_views;
#[cfg(feature = "full")]
mod live_queries;
mod lost_files;
#[cfg(feature = "full")]
mod many_databases;
#[cfg(feature = "full")]
mod many_records;
#[cfg(feature = "full")]
mod max_id;
#[cfg(feature = "full")]
mod memory_location;
#[cfg(feature = "full")]
mod pagination;
#[cfg(feature = "full")]
mod power_loss;
#[cfg(feature = "full")]
mod pubsub;
#[cfg(feature = "full")]
mod read_only;
#[cfg(feature = "full")]
mod records;
#[cfg(feature = "full")]
mod reduce;
#[cfg(feature = "full")]
mod rereduce_check;
#[cfg(feature = "full")]
mod search_index;
#[cfg(feature = "full")]
mod search_queries;
#[cfg(feature = "full")]
mod shards;
#[cfg(feature = "full")]
mod spans;
#[cfg(feature = "full")]
mod statistics;
#[cfg(feature = "full")]
mod streams;
#[cfg(feature = "full")]
mod syncs;
#[cfg(feature = "full")]
mod system_time;
#[cfg(feature = "full")]
mod tampering;
mod transact;
mod types;
#[cfg(feature = "full")]
mod unique_duplicates;
#[cfg(feature = "full")]
mod unreadable_documents;
#[cfg(feature = "full")]
mod v05_backup;
#[cfg(feature = "full")]
mod values;
#[cfg(feature = "full")]
mod verify;
mod versions;
#[cfg(feature = "full")]
mod view_consistency;
#[cfg(feature = "full")]
mod view_errors;
