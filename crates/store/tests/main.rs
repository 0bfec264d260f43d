//! The tests of this crate from outside, a module for each behaviour. They are one program, because that compiles much faster.

mod child_process;
mod damage;
mod damaged_pages;
mod encryption;
mod faults;
mod folders;
mod full_disk;
mod full_disk_files;
mod gate;
mod groups;
mod import;
mod lifecycle;
mod log;
mod maintenance;
mod many_databases;
mod model;
mod opening;
mod power_loss;
mod read_only;
mod redb_files;
mod replicas;
mod simulated_disk;
mod statistics;
mod support;
mod transactions;
mod visiting;
