//! Reads: one committed state of a database, made of its memtables over the rows of its file.

pub(crate) mod merge;
pub(crate) mod published;
pub(crate) mod read;
pub(crate) mod snapshot;
pub(crate) mod stored_range;
