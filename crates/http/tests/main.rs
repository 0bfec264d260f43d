//! The integration tests, in one executable to save build time.

mod administration;
mod events;
mod handlers;
mod json_api;
mod live_queries;
mod metrics;
mod monitoring;
mod permissions;
mod queries;
#[cfg(feature = "schemars")]
mod schemas;
mod service;
mod stream_fixture;
mod tasks;
mod tunnel;
mod values;
