//! The tests of this crate from outside, a module for each behaviour. They are one program, because that compiles much faster.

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
