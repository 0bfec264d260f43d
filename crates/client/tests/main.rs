//! The client's integration tests, in one executable to save build time.

mod blocking_in_task;
mod certificates;
mod change_feed;
mod conformance;
mod failover;
mod large_messages;
mod misbehaving_peers;
mod nagle;
mod reconnecting;
mod remote;
mod server_hooks;
mod streams;
