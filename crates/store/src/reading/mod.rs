//! MVCC reads: immutable versions of a database, snapshots of them, and their iterators.

pub(crate) mod merge;
pub(crate) mod published;
pub(crate) mod read;
pub(crate) mod snapshot;
pub(crate) mod stored_range;
