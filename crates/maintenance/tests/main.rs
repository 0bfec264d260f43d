//! The integration tests, as one executable with a module for each behaviour.

#[path = "../../local/tests/backups/mod.rs"]
#[cfg(feature = "default")]
mod backups;
#[cfg(feature = "default")]
mod damaged_source;
#[cfg(feature = "default")]
mod incremental;
#[cfg(feature = "default")]
mod inspection;
// This one also runs without features.
mod recovery;
