//! A write transaction, from the closure that plans it to the writes that the [pipeline](crate::pipeline) commits.

pub(crate) mod lease;
pub(crate) mod pending;
pub(crate) mod plan;
pub(crate) mod transact;
pub(crate) mod wal_writer;
pub(crate) mod writes;
