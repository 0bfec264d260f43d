//! The integration tests, in one executable to save build time.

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
