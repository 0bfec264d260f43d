//! Vault keys and backups on a server that speaks S3.

mod backups;
mod server;
mod vault_keys;
