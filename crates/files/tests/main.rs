//! The integration tests of file (blob) storage, in one executable to save build time.

mod accidents;
mod generic;
mod long_file;
