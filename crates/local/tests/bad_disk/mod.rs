//! Tests of a whole storage on a bad disk, against a model. Odd seeds are encrypted.

mod damage;
mod failures;
mod full_disk;
mod full_disk_rules;
mod keys;
mod tables;
mod two_faults;
mod workload;
