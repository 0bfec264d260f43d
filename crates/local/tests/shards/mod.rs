//! Tests of hash-sharded databases in one embedded storage.

mod aggregates;
mod backups;
mod by_filter;
mod fixtures;
mod lifecycle;
mod queries;
mod writes;
