//! End-to-end tests of servers, clients and commands in real processes, for every supported system.

mod application;
mod cluster;
mod machine;
mod server;
