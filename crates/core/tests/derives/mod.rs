//! Integration tests of the derive macros.

mod access;
mod actions;
mod collections;
mod compile_fail;
mod dispatchers;
mod hygiene;
mod keys;
mod renamed;
mod search;
mod versions;
mod views;
