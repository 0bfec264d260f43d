//! The integration tests, as one executable with a module for each behaviour.

#[cfg(feature = "default")]
mod compatibility;
#[cfg(feature = "default")]
mod damaged_source;
#[cfg(feature = "default")]
mod incremental;
#[cfg(feature = "default")]
mod inspection;
#[path = "../../local/tests/memory_location.rs"]
#[cfg(feature = "default")]
mod memory_location;
// This one also runs without features.
mod recovery;
