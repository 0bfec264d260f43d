//! The built-in actions of permissions. An action's name is the path of its variants, such as `Database.Document.Get`.
//! The names are stable, since stored statements refer to them.

use serde::{Deserialize, Serialize};

#[cfg(doc)]
use super::*;
use crate::auth::login::AuthenticationMethod;
use crate::auth::statements::Action;

/// Any built-in action.
#[derive(Action, Serialize, Deserialize, Clone, Copy, Debug)]
pub enum BonsaiAction {
    /// An action on the storage or server.
    Server(ServerAction),
    /// An action on a database.
    Database(DatabaseAction),
}

/// An action on a storage or server as a whole.
#[derive(Action, Serialize, Deserialize, Clone, Copy, Debug)]
pub enum ServerAction {
    /// Connecting over a network. Checked against [`bonsaidb_resource_name`].
    Connect,
    /// Listing the registered schemas. Checked against [`bonsaidb_resource_name`].
    ListAvailableSchemas,
    /// Listing the databases. Checked against [`bonsaidb_resource_name`].
    ListDatabases,
    /// Creating a database. Checked against [`database_resource_name`].
    CreateDatabase,
    /// Deleting a database. Checked against [`database_resource_name`].
    DeleteDatabase,
    /// Creating a user. Checked against [`bonsaidb_resource_name`].
    CreateUser,
    /// Deleting a user. Checked against [`user_resource_name`].
    DeleteUser,
    /// Setting a user's password. Checked against [`user_resource_name`].
    SetPassword,
    /// Logging in. Checked against [`user_resource_name`] for a password, against
    /// [`authentication_token_resource_name`] for a token.
    Authenticate(AuthenticationMethod),
    /// Becoming a user or role without logging in. Checked against [`user_resource_name`] or [`role_resource_name`].
    AssumeIdentity,
    /// Adding a user to permission groups, or removing it from them. Checked against [`user_resource_name`].
    ModifyUserPermissionGroups,
    /// Giving roles to a user, or taking them away. Checked against [`user_resource_name`].
    ModifyUserRoles,
}

/// An action on a database.
#[derive(Action, Serialize, Deserialize, Clone, Copy, Debug)]
pub enum DatabaseAction {
    /// Compacting files. Checked against [`database_resource_name`], [`collection_resource_name`] or
    /// [`kv_resource_name`], whatever is compacted.
    Compact,
    /// An action on documents.
    Document(DocumentAction),
    /// An action on a view.
    View(ViewAction),
    /// An action on the log of executed transactions.
    Transaction(TransactionAction),
    /// A pub/sub action.
    PubSub(PubSubAction),
    /// An action on the key-value store.
    KeyValue(KeyValueAction),
}

/// An action on documents.
#[derive(Action, Serialize, Deserialize, Clone, Copy, Debug)]
pub enum DocumentAction {
    /// Reading a document, or checking its revision. Checked against [`document_resource_name`].
    Get,
    /// Listing documents. Checked against [`collection_resource_name`].
    List,
    /// Listing the headers of documents. Checked against [`collection_resource_name`].
    ListHeaders,
    /// Counting documents. Checked against [`collection_resource_name`].
    Count,
    /// Inserting a document. Checked against [`collection_resource_name`].
    Insert,
    /// Updating a document. Checked against [`document_resource_name`].
    Update,
    /// Writing a document whatever its revision. Checked against [`document_resource_name`].
    Overwrite,
    /// Deleting a document. Checked against [`document_resource_name`].
    Delete,
}

/// An action on a view. Checked against [`view_resource_name`].
#[derive(Action, Serialize, Deserialize, Clone, Copy, Debug)]
pub enum ViewAction {
    /// Querying mappings.
    Query,
    /// Reducing values.
    Reduce,
    /// Deleting the documents a query finds. Each needs [`DocumentAction::Delete`] as well.
    DeleteDocs,
}

/// An action on the log of executed transactions. Checked against [`database_resource_name`].
#[derive(Action, Serialize, Deserialize, Clone, Copy, Debug)]
pub enum TransactionAction {
    /// Listing executed transactions.
    ListExecuted,
    /// Reading the id of the last transaction.
    GetLastId,
}

/// A pub/sub action.
#[derive(Action, Serialize, Deserialize, Clone, Copy, Debug)]
pub enum PubSubAction {
    /// Creating a subscriber. Checked against [`database_resource_name`].
    CreateSuscriber,
    /// Publishing to a topic. Checked against [`pubsub_topic_resource_name`].
    Publish,
    /// Subscribing to a topic. Checked against [`pubsub_topic_resource_name`].
    SubscribeTo,
    /// Unsubscribing from a topic. Checked against [`pubsub_topic_resource_name`].
    UnsubscribeFrom,
}

/// An action on the key-value store.
#[derive(Action, Serialize, Deserialize, Clone, Copy, Debug)]
pub enum KeyValueAction {
    /// Reading or writing a key. Checked against [`keyvalue_key_resource_name`].
    ExecuteOperation,
}

/// A use of an encryption key. Checked against [`encryption_key_resource_name`].
///
/// For a collection that names a key, a session needs these beside the actions on its documents and views:
///
/// | operation | needs |
/// |---|---|
/// | any read, also of ids, counts, index entries or attachments; a live query, an export, a backup | `Decrypt` |
/// | the list of transactions, and the change feed. That of one other collection omits its changes | `Decrypt` |
/// | an insert, update, overwrite or deletion; a restore | `Encrypt` |
/// | a deletion in another collection, if the schema lets it cascade to this one or clear its references | `Encrypt` |
/// | a write that reads: a field update, a write by filter or by view, an upload, a restore under a new name | both |
///
/// Access rules grant both for the documents that they allow, but not to a session that bypasses them. The built-in
/// collections need neither, nor does one that is encrypted only by the storage's default key. Backups and restores of
/// an encrypted database assume the master key for a collection that the schema lacks.
#[derive(Action, Serialize, Deserialize, Clone, Copy, Debug)]
pub enum EncryptionKeyAction {
    /// Encrypting with the key.
    Encrypt,
    /// Decrypting with the key.
    Decrypt,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_the_paths_that_statements_rely_on() {
        for (action, name) in [
            (
                BonsaiAction::Server(ServerAction::Connect),
                "Server.Connect",
            ),
            (
                BonsaiAction::Server(ServerAction::Authenticate(AuthenticationMethod::Token)),
                "Server.Authenticate.Token",
            ),
            (
                BonsaiAction::Database(DatabaseAction::Compact),
                "Database.Compact",
            ),
            (
                BonsaiAction::Database(DatabaseAction::Document(DocumentAction::Get)),
                "Database.Document.Get",
            ),
            (
                BonsaiAction::Database(DatabaseAction::PubSub(PubSubAction::CreateSuscriber)),
                "Database.PubSub.CreateSuscriber",
            ),
        ] {
            assert_eq!(action.name().to_string(), name);
        }
        assert_eq!(EncryptionKeyAction::Encrypt.name().to_string(), "Encrypt");
    }

    #[test]
    fn segments_are_those_of_the_name() {
        let action = BonsaiAction::Database(DatabaseAction::View(ViewAction::Reduce));
        let mut segments = Vec::new();
        let flow = action.each_segment(&mut |segment| {
            segments.push(segment.to_owned());
            std::ops::ControlFlow::Continue(())
        });
        assert!(flow.is_continue());
        assert_eq!(segments, action.name().0);
    }
}
