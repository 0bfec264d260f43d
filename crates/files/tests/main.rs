//! The integration tests of file (blob) storage, in one executable to save build time.

mod crashes;
mod generic;
mod large_file;
mod lost_responses;
