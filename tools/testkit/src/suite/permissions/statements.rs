//! The resources, actions and statements with which the tests of permissions restrict a handle.

use bonsaidb_core::document::DocumentId;
use bonsaidb_core::permissions::bonsai::{
    BonsaiAction, DatabaseAction, DocumentAction, ServerAction, TransactionAction, ViewAction,
    collection_resource_name, document_resource_name, view_resource_name,
};
use bonsaidb_core::permissions::{Action, ResourceName, Statement};
use bonsaidb_core::schema::{Collection, CollectionName, View};

use crate::suite::schema::Note;

pub(super) const DATABASE: &str = "basic";

fn notes() -> CollectionName {
    Note::collection_name()
}

pub(super) fn the_collection() -> ResourceName<'static> {
    collection_resource_name(DATABASE, &notes()).to_owned()
}

pub(super) fn the_document(id: u64) -> ResourceName<'static> {
    let id = DocumentId::from_u64(id);
    document_resource_name(DATABASE, &notes(), &id).to_owned()
}

pub(super) fn the_view<V: View>(view: &V) -> ResourceName<'static> {
    let name = view.view_name();
    view_resource_name(DATABASE, &name).to_owned()
}

pub(super) fn document(action: DocumentAction) -> BonsaiAction {
    BonsaiAction::Database(DatabaseAction::Document(action))
}

pub(super) fn view(action: ViewAction) -> BonsaiAction {
    BonsaiAction::Database(DatabaseAction::View(action))
}

pub(super) fn allow(resource: ResourceName<'static>, action: BonsaiAction) -> Statement {
    Statement::for_resource(resource).allowing(&action)
}

/// Every action but those whose name begins with that of `action`, on everything.
pub(super) fn all_but(action: BonsaiAction) -> Statement {
    let wanted = action.name().to_string();
    let others = ALL_ACTIONS
        .into_iter()
        .filter(|other| !other.name().to_string().starts_with(&wanted));
    others.fold(Statement::for_any(), |statement, other| {
        statement.allowing(&other)
    })
}

const ALL_ACTIONS: [BonsaiAction; 22] = [
    BonsaiAction::Server(ServerAction::ListAvailableSchemas),
    BonsaiAction::Server(ServerAction::ListDatabases),
    BonsaiAction::Server(ServerAction::CreateDatabase),
    BonsaiAction::Server(ServerAction::DeleteDatabase),
    BonsaiAction::Server(ServerAction::CreateUser),
    BonsaiAction::Server(ServerAction::DeleteUser),
    BonsaiAction::Server(ServerAction::AssumeIdentity),
    BonsaiAction::Server(ServerAction::ModifyUserPermissionGroups),
    BonsaiAction::Server(ServerAction::ModifyUserRoles),
    BonsaiAction::Database(DatabaseAction::Compact),
    BonsaiAction::Database(DatabaseAction::Document(DocumentAction::Get)),
    BonsaiAction::Database(DatabaseAction::Document(DocumentAction::List)),
    BonsaiAction::Database(DatabaseAction::Document(DocumentAction::ListHeaders)),
    BonsaiAction::Database(DatabaseAction::Document(DocumentAction::Count)),
    BonsaiAction::Database(DatabaseAction::Document(DocumentAction::Insert)),
    BonsaiAction::Database(DatabaseAction::Document(DocumentAction::Update)),
    BonsaiAction::Database(DatabaseAction::Document(DocumentAction::Overwrite)),
    BonsaiAction::Database(DatabaseAction::Document(DocumentAction::Delete)),
    BonsaiAction::Database(DatabaseAction::View(ViewAction::Query)),
    BonsaiAction::Database(DatabaseAction::View(ViewAction::Reduce)),
    BonsaiAction::Database(DatabaseAction::View(ViewAction::DeleteDocs)),
    BonsaiAction::Database(DatabaseAction::Transaction(TransactionAction::ListExecuted)),
];
