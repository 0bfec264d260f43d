//! The permission that a route needs, which is checked before its query or body is read.
//!
//! It is a necessary condition, found from the path alone: one of the actions has to be allowed on something within the
//! database or collection that is named. A refusal thus does not reveal which names exist. The storage checks each
//! operation exactly.

use bonsaidb_core::Result;
use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_core::connection::Session;
use bonsaidb_core::permissions::bonsai::BonsaiAction::{self, Database, Server};
use bonsaidb_core::permissions::bonsai::DatabaseAction::{
    Compact, Document, KeyValue, PubSub, Transaction, View,
};
use bonsaidb_core::permissions::bonsai::DocumentAction::{
    Count, Delete, Get, Insert, List, Overwrite, Update,
};
use bonsaidb_core::permissions::bonsai::{
    KeyValueAction, PubSubAction, ServerAction, TransactionAction, ViewAction,
    bonsaidb_resource_name, database_resource_name,
};
use bonsaidb_local::internal::{end_users_resource_name, list_end_users_action};

/// The permission that a route needs.
#[derive(Clone, Copy, Debug)]
pub enum Needs {
    /// No permission: logins, the description of the API, and custom APIs, which do their own authorization.
    Nothing,
    /// One of these actions, on any resource below the one in the path.
    OneOf(&'static [BonsaiAction]),
    /// One of these, and no access rules may apply to the session.
    Operator(&'static [BonsaiAction]),
    /// One of these, on the documents of users, groups, roles and tokens.
    InAdmin(&'static [BonsaiAction]),
    /// `EndUsers.List` on all end users. This check is exact, and the only one.
    ListEndUsers,
    /// Any action within the database, or listing databases.
    Anything,
}

pub const PUBLIC: Needs = Needs::Nothing;
pub const DESCRIBE: Needs = Needs::Anything;
pub const LIST_DATABASES: Needs = Needs::OneOf(&[Server(ServerAction::ListDatabases)]);
pub const CREATE_DATABASE: Needs = Needs::OneOf(&[Server(ServerAction::CreateDatabase)]);
pub const DELETE_DATABASE: Needs = Needs::OneOf(&[Server(ServerAction::DeleteDatabase)]);
pub const LIST: Needs = Needs::OneOf(&[Database(Document(List)), Database(Document(Count))]);
pub const GET: Needs = Needs::OneOf(&[Database(Document(Get))]);
pub const ADD: Needs = Needs::OneOf(&[Database(Document(Insert)), Database(Document(Overwrite))]);
pub const PUT: Needs = Needs::OneOf(&[
    Database(Document(Overwrite)),
    Database(Document(Update)),
    Database(Document(Insert)),
]);
pub const UPDATE: Needs = Needs::OneOf(&[Database(Document(Update))]);
pub const DELETE: Needs = Needs::OneOf(&[Database(Document(Delete))]);
pub const CHANGE: Needs = Needs::OneOf(WRITES);
pub const QUERY: Needs = Needs::OneOf(&[
    Database(View(ViewAction::Query)),
    Database(View(ViewAction::Reduce)),
]);
pub const USE_KV: Needs = Needs::OneOf(&[Database(KeyValue(KeyValueAction::ExecuteOperation))]);
pub const COMPACT: Needs = Needs::OneOf(&[Database(Compact)]);
pub const FOLLOW: Needs = Needs::OneOf(&[
    Database(Transaction(TransactionAction::ListExecuted)),
    Database(PubSub(PubSubAction::SubscribeTo)),
]);
pub const PUBLISH: Needs = Needs::OneOf(&[Database(PubSub(PubSubAction::Publish))]);
pub const READ_ACCOUNTS: Needs =
    Needs::InAdmin(&[Database(Document(List)), Database(Document(Get))]);
pub const CHANGE_ACCOUNTS: Needs = Needs::InAdmin(WRITES);
pub const CREATE_USER: Needs = Needs::OneOf(&[Server(ServerAction::CreateUser)]);
pub const CHANGE_USER: Needs = Needs::OneOf(&[
    Server(ServerAction::SetPassword),
    Server(ServerAction::ModifyUserPermissionGroups),
    Server(ServerAction::ModifyUserRoles),
    Database(Document(Update)),
]);
pub const DELETE_USER: Needs = Needs::OneOf(&[Server(ServerAction::DeleteUser)]);
pub const LIST_END_USERS: Needs = Needs::ListEndUsers;
pub const MONITOR: Needs = Needs::Operator(&[Server(ServerAction::ListDatabases)]);
pub const MAINTAIN: Needs =
    Needs::Operator(&[Database(Compact), Server(ServerAction::ListDatabases)]);

const WRITES: &[BonsaiAction] = &[
    Database(Document(Insert)),
    Database(Document(Update)),
    Database(Document(Overwrite)),
    Database(Document(Delete)),
    Database(Document(Get)),
];

impl Needs {
    /// Returns whether the route must be refused to restricted sessions.
    pub const fn covers_all_scopes(self) -> bool {
        matches!(self, Self::Operator(_))
    }

    /// Checks a session against the database and the collection that a path names, if it does.
    pub fn check(
        self,
        session: &Session,
        database: Option<&str>,
        collection: Option<&str>,
    ) -> Result<()> {
        let within = database.map_or_else(bonsaidb_resource_name, database_resource_name);
        let any_of =
            |actions: &[_], within| session.check_any_within(&within, actions.iter().copied());
        match (self, collection) {
            (Self::Nothing, _) => Ok(()),
            (Self::ListEndUsers, _) => {
                session.check_permission(end_users_resource_name(), &list_end_users_action())
            }
            (Self::Anything, _) => session.check_any_within(
                &within,
                BonsaiAction::of_databases().chain([Server(ServerAction::ListDatabases)]),
            ),
            (Self::InAdmin(actions), _) => {
                any_of(actions, database_resource_name(ADMIN_DATABASE_NAME))
            }
            (Self::OneOf(actions), None) | (Self::Operator(actions), _) => any_of(actions, within),
            (Self::OneOf(actions), Some(name)) => {
                let check = |name: String| any_of(actions, within.clone().and(name));
                let private = check(format!("private.{name}"));
                if name.contains('.') {
                    private.or_else(|_| check(name.to_owned()))
                } else {
                    private
                }
            }
        }
    }
}
