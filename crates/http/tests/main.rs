//! The tests of this crate from outside, a module for each behaviour. They are one program, because that compiles much faster.

mod administration;
mod events;
mod gateway;
mod live;
mod metrics;
mod operations;
mod permissions;
mod service;
mod streams;
mod tasks;
mod tunnel;
mod values;
