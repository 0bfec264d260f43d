//! Integration tests of the derive macros.

mod actions;
mod collections;
mod compile_fail;
mod dispatchers;
mod hygiene;
mod keys;
mod renamed;
mod versions;
mod views;
