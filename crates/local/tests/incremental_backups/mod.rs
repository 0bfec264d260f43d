//! Tests of `IncrementalBackups`.

mod contents;
mod damage;
mod damaged_source;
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
