//! Tests of hash-sharded databases in one embedded storage.

mod answers;
mod backups;
mod items;
mod lifecycle;
mod writes;
