//! [`StorageRequest`]: the enum of administrative operations, which create, list and delete databases and manage users.

// A new variant must be classified by each method.
#![deny(clippy::wildcard_enum_match_arm)]

use serde::{Deserialize, Serialize};

use super::{Effect, Needs, Resource};
use crate::auth::builtin::ServerAction;
use crate::auth::login::SensitiveString;
use crate::value::document::NamedReference;
use crate::value::names::SchemaName;

/// A user, group or role, by name or id.
type Named = NamedReference<'static, u64>;

/// An operation on a storage. It runs on the node that receives it, as requests to the database `_admin`.
///
/// Its [`Response`](super::Response) is `Done`, unless the variant names another. New variants go to the end.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum StorageRequest {
    /// Creates a database.
    CreateDatabase {
        /// Its name.
        name: String,
        /// A registered schema.
        schema: SchemaName,
        /// The number of shards. With `None`, a new database is not sharded, and an existing one may have any number.
        shards: Option<u16>,
        /// Whether an existing database is accepted.
        only_if_needed: bool,
    },
    /// Deletes the database of this name.
    DeleteDatabase(String),
    /// Lists the databases: `Databases`.
    ListDatabases,
    /// Lists the registered schemas: `Schemas`.
    ListSchemas,
    /// Creates a user with this name: `Number`, its id.
    CreateUser(String),
    /// Deletes a user.
    DeleteUser(Named),
    /// Sets the password of a user.
    SetPassword(Named, SensitiveString),
    /// Adds a user to a permission group (`true`), or removes it.
    SetGroup(Named, Named, bool),
    /// Grants a user a role (`true`), or revokes it.
    SetRole(Named, Named, bool),
}

impl StorageRequest {
    /// Returns the permission that the request needs.
    pub fn needs(&self) -> Needs<'_> {
        match self {
            Self::CreateDatabase { name, .. } => {
                Needs::storage(ServerAction::CreateDatabase, Resource::DatabaseNamed(name))
            }
            Self::DeleteDatabase(name) => {
                Needs::storage(ServerAction::DeleteDatabase, Resource::DatabaseNamed(name))
            }
            Self::ListDatabases => Needs::storage(ServerAction::ListDatabases, Resource::Storage),
            Self::ListSchemas => {
                Needs::storage(ServerAction::ListAvailableSchemas, Resource::Storage)
            }
            Self::CreateUser(_) => Needs::storage(ServerAction::CreateUser, Resource::Storage),
            Self::DeleteUser(user) => Needs::User(ServerAction::DeleteUser, user),
            Self::SetPassword(user, _) => Needs::User(ServerAction::SetPassword, user),
            Self::SetGroup(user, ..) => Needs::User(ServerAction::ModifyUserPermissionGroups, user),
            Self::SetRole(user, ..) => Needs::User(ServerAction::ModifyUserRoles, user),
        }
    }

    /// Returns whether the request reads, writes or is idempotent.
    pub const fn effect(&self) -> Effect {
        self.class().1
    }

    /// Returns the name of the operation in spans, metrics and logs.
    pub const fn name(&self) -> &'static str {
        self.class().0
    }

    const fn class(&self) -> (&'static str, Effect) {
        match self {
            Self::CreateDatabase {
                only_if_needed: true,
                ..
            } => ("create_database", Effect::Idempotent),
            Self::CreateDatabase { .. } => ("create_database", Effect::Write),
            Self::DeleteDatabase(_) => ("delete_database", Effect::Write),
            Self::ListDatabases => ("list_databases", Effect::Read),
            Self::ListSchemas => ("list_available_schemas", Effect::Read),
            Self::CreateUser(_) => ("create_user", Effect::Write),
            Self::DeleteUser(_) => ("delete_user", Effect::Write),
            // A late retry of one of these could undo a revocation.
            Self::SetPassword(..) => ("set_user_password", Effect::Write),
            Self::SetGroup(..) => ("set_user_group", Effect::Write),
            Self::SetRole(..) => ("set_user_role", Effect::Write),
        }
    }
}
