//! The integration tests of file (blob) storage, in one executable to save build time.

mod crashes;
mod generic;
mod interference;
mod large_file;
mod removals;
