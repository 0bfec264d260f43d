//! The list of all built-in permission actions (privileges), for tools that parse or display their names. The compiler
//! checks that it is complete.

use super::{
    BonsaiAction, DatabaseAction, DocumentAction, KeyValueAction, PubSubAction, ServerAction,
    TransactionAction, ViewAction,
};
use crate::auth::login::AuthenticationMethod;

macro_rules! every_action {
    ($([$($action:tt)*])*) => {
        impl BonsaiAction {
/// Returns the actions on the contents of databases, starting with `Document.Get`.
pub fn of_databases() -> impl Iterator<Item = Self> {
let get = Self::Database(DatabaseAction::Document(DocumentAction::Get));
let all = Self::EVERY.iter().copied().filter(|action| matches!(action, Self::Database(_)));
std::iter::once(get).chain(all)
}

            /// All actions.
            pub const EVERY: &'static [Self] = &[$(Self::$($action)*),*];
        }

        const _: fn(BonsaiAction) = |action| match action {
            $(BonsaiAction::$($action)* => {})*
        };
    };
}

every_action! {
    [Server(ServerAction::Connect)]
    [Server(ServerAction::ListAvailableSchemas)]
    [Server(ServerAction::ListDatabases)]
    [Server(ServerAction::CreateDatabase)]
    [Server(ServerAction::DeleteDatabase)]
    [Server(ServerAction::CreateUser)]
    [Server(ServerAction::DeleteUser)]
    [Server(ServerAction::SetPassword)]
    [Server(ServerAction::Authenticate(AuthenticationMethod::PasswordHash))]
    [Server(ServerAction::Authenticate(AuthenticationMethod::Token))]
    [Server(ServerAction::AssumeIdentity)]
    [Server(ServerAction::ModifyUserPermissionGroups)]
    [Server(ServerAction::ModifyUserRoles)]
    [Database(DatabaseAction::Compact)]
    [Database(DatabaseAction::Document(DocumentAction::Get))]
    [Database(DatabaseAction::Document(DocumentAction::List))]
    [Database(DatabaseAction::Document(DocumentAction::ListHeaders))]
    [Database(DatabaseAction::Document(DocumentAction::Count))]
    [Database(DatabaseAction::Document(DocumentAction::Insert))]
    [Database(DatabaseAction::Document(DocumentAction::Update))]
    [Database(DatabaseAction::Document(DocumentAction::Overwrite))]
    [Database(DatabaseAction::Document(DocumentAction::Delete))]
    [Database(DatabaseAction::View(ViewAction::Query))]
    [Database(DatabaseAction::View(ViewAction::Reduce))]
    [Database(DatabaseAction::View(ViewAction::DeleteDocs))]
    [Database(DatabaseAction::Transaction(TransactionAction::ListExecuted))]
    [Database(DatabaseAction::Transaction(TransactionAction::GetLastId))]
    [Database(DatabaseAction::PubSub(PubSubAction::CreateSuscriber))]
    [Database(DatabaseAction::PubSub(PubSubAction::Publish))]
    [Database(DatabaseAction::PubSub(PubSubAction::SubscribeTo))]
    [Database(DatabaseAction::PubSub(PubSubAction::UnsubscribeFrom))]
    [Database(DatabaseAction::KeyValue(KeyValueAction::ExecuteOperation))]
}
