//! The integration tests, as one executable with a module for each behaviour.

#[cfg(feature = "default")]
mod compatibility;
#[cfg(feature = "default")]
mod inspection;
// This one also runs without features.
mod recovery;
