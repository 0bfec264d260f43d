//! End-to-end tests of `App` and of the issue tracker, in real processes.

#[cfg(unix)]
mod client;
mod command_line;
mod node;
mod oidc;
mod person;
mod probe;
mod recipes;
mod routes;
mod startup;
mod tasks;
mod tracker;
mod tracker_page;
