//! Integration tests of the derive macros.

mod access;
mod actions;
mod apis;
mod collections;
mod compile_fail;
mod dispatchers;
mod file_configs;
mod hygiene;
mod keys;
mod renamed;
mod search;
mod versions;
mod views;
