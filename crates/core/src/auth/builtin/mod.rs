//! The built-in vocabulary of access control: BonsaiDb's actions (privileges) and resource names (the objects that they
//! apply to).
//!
//! The functions build resource names, and [`BonsaiAction`] lists the actions. Each action documents the resource that
//! it is checked against.

mod action_list;
mod actions;
mod resources;
mod text;

pub use self::actions::{
    BonsaiAction, DatabaseAction, DocumentAction, EncryptionKeyAction, KeyValueAction,
    PubSubAction, ServerAction, TransactionAction, ViewAction,
};
pub use self::resources::{
    authentication_token_resource_name, bonsaidb_resource_name, collection_resource_name,
    database_resource_name, document_resource_name, encryption_key_resource_name,
    keyvalue_key_resource_name, kv_resource_name, pubsub_topic_resource_name, role_resource_name,
    user_resource_name, view_resource_name,
};
pub use self::text::{parse_action_name, parse_resource_name, resource_name_text};

/// The key of a statement's [configuration](crate::permissions::Statement::with) that replaces the storage's scan budget for a
/// database: the most documents that one query may read.
pub const SCAN_BUDGET: &str = "scan-budget";
