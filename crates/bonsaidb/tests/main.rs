//! The tests of this crate from outside, a module for each behaviour. They are one program, because that compiles much faster.

#[cfg(all(feature = "client", feature = "server"))]
mod any_server;
#[cfg(all(feature = "cli", feature = "client", feature = "server"))]
mod command_line;
mod indexes;
mod interface_builders;
mod interface_data_types;
mod interface_derives;
mod interface_errors;
mod interface_generic_helpers;
mod interface_hand_written;
mod interface_keyvalue;
mod interface_misuse;
mod local_async;
mod local_blocking;
#[cfg(feature = "full")]
mod messages;
mod program_bank;
mod program_blog;
mod program_keys;
#[cfg(feature = "full")]
mod several_servers;
