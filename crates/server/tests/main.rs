//! The integration tests, in one executable to save build time.

mod acme;
mod hostile;
mod pipelining;
