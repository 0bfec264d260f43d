//! The command line of BonsaiDb: commands for data, accounts, backups, serving and clusters.
//!
//! Applications use it as `bonsaidb::cli`. [`main`] is a complete program for one schema. The commands that BonsaiDb 0.5 defines in
//! `bonsaidb_local::cli` and `bonsaidb_server::cli` stay there, and [`Command`] includes them.

// Cargo cannot make a dependency conditional on three features of `bonsaidb`, so this crate is empty without these two.
#![cfg(all(feature = "client", feature = "server"))]

#[cfg(feature = "http")]
pub mod app;
mod backups;
#[cfg(feature = "cluster")]
mod cluster;
mod command;
mod data;
mod end_users;
mod failure;
mod folder;
mod invocation;
mod logins;
mod output;
mod platform;
mod program;
mod schema;
mod serve;
mod shell;
mod table;
mod target;

pub use backups::BackupCommand;
pub use command::Command;
pub use failure::exit_code;
pub use program::main;

/// What BonsaiDb's own crates need. It is not part of the API, and may change in any release.
#[doc(hidden)]
pub mod internal {
    pub use bonsaidb_http::HttpExt;

    pub use crate::failure::unwrap_backend;
    pub use crate::invocation::{Application, Invocation, check_not_served, read_certificate};
    pub use crate::program::run_binary;
    pub use crate::serve::ServeCommand;
}
