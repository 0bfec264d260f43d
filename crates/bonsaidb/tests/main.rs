//! The integration tests, as one executable with a module for each behaviour.

mod after_shutdown;
mod any_server;
mod cluster_clients;
mod cluster_forwarding;
mod cluster_messages;
mod cluster_overload;
mod command_line;
#[cfg(unix)] // The page that it generates has the paths and system messages of Unix.
mod error_messages;
mod golden;
mod index_correctness;
mod indexes;
mod interface_builders;
mod interface_data_types;
mod interface_derives;
mod interface_errors;
mod interface_generic_helpers;
mod interface_keyvalue;
mod interface_manual_impls;
mod interface_misuse;
mod interface_working_directory;
mod key_permissions;
#[cfg(unix)] // Its clients use a Unix socket.
mod life;
mod local_async;
mod local_blocking;
mod login_typos;
mod non_interference;
mod older_state;
mod own_error_type;
mod preview;
mod process_exit;
mod program_bank;
mod program_blog;
mod program_keys;
mod remote_transfer;
mod reports;
mod restore_downgraded;
mod restore_handles;
mod restore_identity;
mod shared;
mod stopping_server;
mod types;
mod v05_server;
mod vault_rotation;
mod without_types;
