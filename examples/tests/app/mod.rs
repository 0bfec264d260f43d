//! End-to-end tests of `App` and of the issue tracker, in real processes.

mod command_line;
mod node;
mod probe;
mod routes;
mod startup;
mod tasks;
mod tracker;
mod tracker_page;
