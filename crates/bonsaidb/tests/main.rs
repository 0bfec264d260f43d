//! The integration tests, as one executable with a module for each behaviour.

mod after_shutdown;
mod any_server;
mod command_line;
mod identity;
mod index_correctness;
mod indexes;
mod interface_builders;
mod interface_data_types;
mod interface_derives;
mod interface_errors;
mod interface_generic_helpers;
mod interface_hand_written;
mod interface_keyvalue;
mod interface_misuse;
mod interface_working_directory;
mod local_async;
mod local_blocking;
mod messages;
mod process_end;
mod program_bank;
mod program_blog;
mod program_keys;
mod published_server;
mod several_servers;
mod vault_rotation;
