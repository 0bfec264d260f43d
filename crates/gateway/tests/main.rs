//! The tests of this crate from outside, a module for each behaviour. They are one program, because that compiles much faster.

mod administration;
mod events;
mod gateway;
mod live;
mod permissions;
mod streams;
mod tasks;
mod values;
