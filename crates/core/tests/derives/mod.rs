//! Integration tests of the derive macros.

mod actions;
mod collections;
mod dispatchers;
mod hygiene;
mod keys;
mod messages;
mod renamed;
mod versions;
mod views;
