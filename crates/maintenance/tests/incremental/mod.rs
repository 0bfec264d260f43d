//! Tests of incremental backups.

mod contents;
mod damage;
#[cfg(feature = "encryption")]
mod encryption;
mod fixtures;
mod history;
mod increments;
mod interruptions;
mod locations;
mod power_loss;
mod random_changes;
mod restoring;
mod unknown_collections;
mod warnings;
