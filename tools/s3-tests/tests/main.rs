//! Integration tests of encryption key storage and backups against an S3 server.

mod backups;
mod server;
mod vault_keys;
