//! The client's integration tests, in one executable to save build time.

mod blocking_in_task;
mod certificates;
mod conformance;
mod following;
mod large;
mod misbehaving_peers;
mod nagle;
mod reconnecting;
mod remote;
mod serving;
mod streams;
