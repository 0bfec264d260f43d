//! The operations of clients on a node: when it may answer them itself, and how it forwards the others.

pub(super) mod hook;
pub(super) mod lease;
pub(super) mod messages;
pub(super) mod reads;
pub(super) mod remote;
pub(super) mod routes;
