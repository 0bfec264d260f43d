//! Conformance tests of permissions: each action needs its statement, and no other.

mod statements;

use bonsaidb_core::Error;
use bonsaidb_core::admin::{PermissionGroup, Role, User};
use bonsaidb_core::connection::{HasSession, IdentityReference};
use bonsaidb_core::permissions::bonsai::{
    BonsaiAction, DatabaseAction, DocumentAction, ServerAction, TransactionAction, ViewAction,
    bonsaidb_resource_name, database_resource_name, kv_resource_name, role_resource_name,
    user_resource_name,
};
use bonsaidb_core::permissions::{Action, Permissions, Statement};
use bonsaidb_core::schema::{Schema, SerializedCollection};
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_macros::twin;

use self::statements::{
    DATABASE, all_but, allow, document, the_collection, the_document, the_view, view,
};
use super::schema::{Basic, ByRating, ByTag, Note};

behaviours! { $ permissions:
    a_handle_without_session_may_do_everything,
    a_handle_with_all_permissions_may_do_everything,
    storage_administration_needs_its_actions,
    user_administration_needs_its_actions,
    reading_documents_needs_its_actions,
    each_of_several_documents_needs_get,
    writing_documents_needs_its_actions,
    every_operation_of_a_transaction_is_checked_first,
    a_permission_may_be_for_one_document,
    views_need_their_actions,
    documents_of_a_view_need_their_actions,
    transactions_are_listed_with_their_actions,
    compaction_needs_its_action,
    the_administration_database_is_restricted_too,
    the_storage_of_a_restricted_database_is_restricted,
}

#[track_caller]
fn assert_refused<T>(result: Result<T, Error>, action: BonsaiAction) {
    assert_error!(
        result,
        Error::PermissionDenied(denied) if denied.action.to_string() == action.name().to_string()
    );
}

#[twin]
mod behaviours_async {
    use bonsaidb_core::connection::{AsyncConnection, AsyncStorageConnection};

    use super::*;
    use crate::suite::{AsyncFixture, Schemas, basic_async};

    async fn restricted<F: AsyncFixture>(
        fixture: &F,
        db: &F::Database,
        statements: Vec<Statement>,
    ) -> F::Database {
        let storage = fixture
            .restricted(&db.storage(), Permissions::from(statements))
            .await;
        let db = storage.database::<Basic>(DATABASE).await.unwrap();
        assert!(db.session().is_some());
        db
    }

    /// Calls as a handle that may do everything but `$action`, then as one that may do `$action` on `$resource` alone.
    macro_rules! needs {
        ($fixture:expr, $db:expr, $action:expr, $resource:expr, |$as:ident| $call:expr) => {{
            let action = $action;
            let $as = restricted($fixture, &$db, vec![all_but(action)]).await;
            assert_refused($call, action);
            let $as = restricted($fixture, &$db, vec![allow($resource, action)]).await;
            $call.unwrap()
        }};
    }

    macro_rules! storage_needs {
        ($fixture:expr, $storage:expr, $action:expr, $resource:expr, |$as:ident| $call:expr) => {{
            let action = BonsaiAction::Server($action);
            let $as = $fixture.restricted(&$storage, all_but(action).into()).await;
            assert_refused($call, action);
            let statement = allow($resource, action);
            let $as = $fixture.restricted(&$storage, statement.into()).await;
            $call.unwrap()
        }};
    }

    pub async fn a_handle_without_session_may_do_everything<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        if !fixture.is_remote() {
            assert!(db.session().is_none());
            assert!(db.storage().session().is_none());
            assert!(db.allowed_to(the_collection(), &document(DocumentAction::List)));
        }
        Note::push_async(Note::new("a"), &db).await.unwrap();
    }

    pub async fn a_handle_with_all_permissions_may_do_everything<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let storage = fixture
            .restricted(&db.storage(), Permissions::allow_all())
            .await;
        assert!(storage.session().is_some());
        let db = storage.database::<Basic>(DATABASE).await.unwrap();
        let note = Note::push_async(Note::new("a").tagged(&["t"]), &db)
            .await
            .unwrap();
        assert_eq!(Note::get_async(&1, &db).await.unwrap(), Some(note));
        assert_eq!(db.view::<ByTag>().query_with_docs().await.unwrap().len(), 1);
        assert_eq!(db.view::<ByTag>().delete_docs().await.unwrap(), 1);
        storage.create_user("ada").await.unwrap();
        storage.delete_database(DATABASE).await.unwrap();
    }

    pub async fn storage_administration_needs_its_actions<F: AsyncFixture>(fixture: &F) {
        let storage = fixture.open(Schemas::Current).await;
        let all = bonsaidb_resource_name;
        storage_needs!(
            fixture,
            storage,
            ServerAction::CreateDatabase,
            database_resource_name("a"),
            |limited| limited
                .create_database_with_schema("a", Basic::schema_name(), false)
                .await
        );
        storage_needs!(
            fixture,
            storage,
            ServerAction::CreateDatabase,
            database_resource_name("b"),
            |limited| limited.create_database::<Basic>("b", true).await
        );
        let listed = storage_needs!(
            fixture,
            storage,
            ServerAction::ListDatabases,
            all(),
            |limited| limited.list_databases().await
        );
        assert_eq!(listed.len(), 3);
        let schemas = storage_needs!(
            fixture,
            storage,
            ServerAction::ListAvailableSchemas,
            all(),
            |limited| limited.list_available_schemas().await
        );
        assert!(schemas.len() > 3);
        storage_needs!(
            fixture,
            storage,
            ServerAction::DeleteDatabase,
            database_resource_name("a"),
            |limited| limited.delete_database("a").await
        );

        let other = allow(
            database_resource_name("c"),
            BonsaiAction::Server(ServerAction::DeleteDatabase),
        );
        let limited = fixture.restricted(&storage, other.into()).await;
        assert_error!(
            limited.delete_database("b").await,
            Error::PermissionDenied(_)
        );
        storage.database::<Basic>("b").await.unwrap();
    }

    pub async fn user_administration_needs_its_actions<F: AsyncFixture>(fixture: &F) {
        let storage = fixture.open(Schemas::Current).await;
        let admin = storage.admin().await;
        let all = bonsaidb_resource_name;
        PermissionGroup::named("group")
            .push_into_async(&admin)
            .await
            .unwrap();
        Role::named("filler").push_into_async(&admin).await.unwrap();
        let role = Role::named("role").push_into_async(&admin).await.unwrap();
        let role = role.header.id;
        let ada = storage_needs!(
            fixture,
            storage,
            ServerAction::CreateUser,
            all(),
            |limited| limited.create_user("ada").await
        );
        let on_ada = || user_resource_name(ada);
        let groups = ServerAction::ModifyUserPermissionGroups;
        storage_needs!(fixture, storage, groups, on_ada(), |limited| {
            limited.add_permission_group_to_user("ada", "group").await
        });
        storage_needs!(fixture, storage, groups, on_ada(), |limited| {
            limited
                .remove_permission_group_from_user(ada, "group")
                .await
        });
        let roles = ServerAction::ModifyUserRoles;
        storage_needs!(fixture, storage, roles, on_ada(), |limited| {
            limited.add_role_to_user("ada", "role").await
        });
        storage_needs!(fixture, storage, roles, on_ada(), |limited| {
            limited.remove_role_from_user(ada, role).await
        });
        let assume = ServerAction::AssumeIdentity;
        storage_needs!(fixture, storage, assume, on_ada(), |limited| {
            User::assume_identity_async("ada", &limited).await
        });
        storage_needs!(
            fixture,
            storage,
            assume,
            role_resource_name(role),
            |limited| {
                let reference = IdentityReference::role("role").unwrap();
                limited.assume_identity(reference).await
            }
        );
        storage_needs!(
            fixture,
            storage,
            ServerAction::DeleteUser,
            on_ada(),
            |limited| limited.delete_user("ada").await
        );
        assert_eq!(User::all_async(&admin).count().await.unwrap(), 0);
    }

    async fn three_notes<F: AsyncFixture>(fixture: &F) -> F::Database {
        let db = basic_async(fixture).await;
        let notes = [1, 2, 3].map(|rating| Note::new("a").tagged(&["t"]).rated(rating));
        Note::push_all_async(notes, &db).await.unwrap();
        db
    }

    pub async fn reading_documents_needs_its_actions<F: AsyncFixture>(fixture: &F) {
        let db = three_notes(fixture).await;
        let found = needs!(
            fixture,
            db,
            document(DocumentAction::Get),
            the_document(1),
            |limited| Note::get_async(&1, &limited).await
        );
        assert!(found.is_some());
        let listed = needs!(
            fixture,
            db,
            document(DocumentAction::List),
            the_collection(),
            |limited| Note::all_async(&limited).query().await
        );
        assert_eq!(listed.len(), 3);
        let headers = needs!(
            fixture,
            db,
            document(DocumentAction::ListHeaders),
            the_collection(),
            |limited| Note::all_async(&limited).headers().await
        );
        assert_eq!(headers.len(), 3);
        let count = needs!(
            fixture,
            db,
            document(DocumentAction::Count),
            the_collection(),
            |limited| Note::all_async(&limited).count().await
        );
        assert_eq!(count, 3);
        // A missing document is indistinguishable from a forbidden one.
        let limited = restricted(fixture, &db, Vec::new()).await;
        assert_refused(
            Note::get_async(&9, &limited).await,
            document(DocumentAction::Get),
        );
    }

    pub async fn each_of_several_documents_needs_get<F: AsyncFixture>(fixture: &F) {
        let db = three_notes(fixture).await;
        let get = document(DocumentAction::Get);
        let limited = restricted(
            fixture,
            &db,
            vec![allow(the_document(1), get), allow(the_document(3), get)],
        )
        .await;
        let found = Note::get_multiple_async(&[1, 3], &limited).await.unwrap();
        assert_eq!(found.len(), 2);
        let refused = Note::get_multiple_async(&[1, 2], &limited).await;
        assert_refused(refused, get);
    }

    pub async fn writing_documents_needs_its_actions<F: AsyncFixture>(fixture: &F) {
        let db = three_notes(fixture).await;
        let pushed = needs!(
            fixture,
            db,
            document(DocumentAction::Insert),
            the_collection(),
            |limited| Note::push_async(Note::new("b"), &limited)
                .await
                .map_err(Error::from)
        );
        assert_eq!(pushed.header.id, 4);
        needs!(
            fixture,
            db,
            document(DocumentAction::Insert),
            the_collection(),
            |limited| Note::insert_async(&9, Note::new("b"), &limited)
                .await
                .map_err(Error::from)
        );
        let mut note = Note::get_async(&1, &db).await.unwrap().unwrap();
        note.contents.text = String::from("changed");
        needs!(
            fixture,
            db,
            document(DocumentAction::Update),
            the_document(1),
            |limited| note.update_async(&limited).await
        );
        let over = needs!(
            fixture,
            db,
            document(DocumentAction::Overwrite),
            the_document(1),
            |limited| Note::overwrite_async(&1, Note::new("over"), &limited)
                .await
                .map_err(Error::from)
        );
        assert_eq!(over.header.revision.id, 2);
        needs!(
            fixture,
            db,
            document(DocumentAction::Delete),
            the_document(1),
            |limited| over.delete_async(&limited).await
        );
        assert!(Note::get_async(&1, &db).await.unwrap().is_none());
        assert_eq!(Note::all_async(&db).count().await.unwrap(), 4);
    }

    pub async fn every_operation_of_a_transaction_is_checked_first<F: AsyncFixture>(fixture: &F) {
        let db = three_notes(fixture).await;
        let insert = document(DocumentAction::Insert);
        let limited = restricted(fixture, &db, vec![allow(the_collection(), insert)]).await;
        // The insert would conflict, and the overwrite is forbidden. The permission error comes first.
        let transaction = Transaction::new()
            .with(Operation::insert_serialized::<Note>(Some(&1), &Note::new("taken")).unwrap())
            .with(Operation::overwrite_serialized::<Note, u64>(&2, &Note::new("b")).unwrap());
        let refused = transaction.apply_async(&limited).await;
        assert_refused(refused, document(DocumentAction::Overwrite));

        let check = Operation::check_document_exists::<Note>(&1).unwrap();
        let refused = Transaction::from(check.clone()).apply_async(&limited).await;
        assert_refused(refused, document(DocumentAction::Get));
        needs!(
            fixture,
            db,
            document(DocumentAction::Get),
            the_document(1),
            |limited| Transaction::from(check.clone()).apply_async(&limited).await
        );
    }

    pub async fn a_permission_may_be_for_one_document<F: AsyncFixture>(fixture: &F) {
        let db = three_notes(fixture).await;
        let actions = [
            DocumentAction::Get,
            DocumentAction::Update,
            DocumentAction::Delete,
        ];
        let statement = actions.map(document).iter().fold(
            Statement::for_resource(the_document(2)),
            Statement::allowing,
        );
        let limited = restricted(fixture, &db, vec![statement]).await;
        let mut mine = Note::get_async(&2, &limited).await.unwrap().unwrap();
        mine.contents.text = String::from("mine");
        mine.update_async(&limited).await.unwrap();
        let mut theirs = Note::get_async(&3, &db).await.unwrap().unwrap();
        theirs.contents.text = String::from("mine");
        let update = document(DocumentAction::Update);
        assert_refused(theirs.update_async(&limited).await, update);
        assert_refused(
            theirs.delete_async(&limited).await,
            document(DocumentAction::Delete),
        );
        mine.delete_async(&limited).await.unwrap();
        assert_eq!(Note::all_async(&db).count().await.unwrap(), 2);
    }

    pub async fn views_need_their_actions<F: AsyncFixture>(fixture: &F) {
        let db = three_notes(fixture).await;
        let found = needs!(
            fixture,
            db,
            view(ViewAction::Query),
            the_view(&ByTag),
            |limited| limited.view::<ByTag>().query().await
        );
        assert_eq!(found.len(), 3);
        let sum = needs!(
            fixture,
            db,
            view(ViewAction::Reduce),
            the_view(&ByTag),
            |limited| limited.view::<ByTag>().reduce().await
        );
        assert_eq!(sum, 3);
        let groups = needs!(
            fixture,
            db,
            view(ViewAction::Reduce),
            the_view(&ByTag),
            |limited| limited.view::<ByTag>().reduce_grouped().await
        );
        assert_eq!(groups.len(), 1);
        let other = allow(the_view(&ByRating), view(ViewAction::Query));
        let limited = restricted(fixture, &db, vec![other]).await;
        assert_refused(
            limited.view::<ByTag>().query().await,
            view(ViewAction::Query),
        );
        limited.view::<ByRating>().query().await.unwrap();
    }

    pub async fn documents_of_a_view_need_their_actions<F: AsyncFixture>(fixture: &F) {
        let db = three_notes(fixture).await;
        let query = allow(the_view(&ByRating), view(ViewAction::Query));
        let get = document(DocumentAction::Get);
        let limited = restricted(fixture, &db, vec![query, allow(the_document(2), get)]).await;
        let found = limited
            .view::<ByRating>()
            .with_key(&2)
            .query_with_docs()
            .await
            .unwrap();
        assert_eq!(found.len(), 1);
        let refused = limited.view::<ByRating>().query_with_docs().await;
        assert_refused(refused, get);
        let refused = limited
            .view::<ByRating>()
            .with_key(&1)
            .query_with_collection_docs()
            .await;
        assert_refused(refused, get);

        let by_view = allow(the_view(&ByRating), view(ViewAction::DeleteDocs));
        let delete = document(DocumentAction::Delete);
        let limited = restricted(fixture, &db, vec![by_view, allow(the_document(2), delete)]).await;
        let refused = limited.view::<ByRating>().delete_docs().await;
        assert_refused(refused, delete);
        assert_eq!(Note::all_async(&db).count().await.unwrap(), 3);
        let deleted = limited.view::<ByRating>().with_key(&2).delete_docs().await;
        assert_eq!(deleted.unwrap(), 1);
        let limited = restricted(fixture, &db, vec![allow(the_document(3), delete)]).await;
        let refused = limited.view::<ByRating>().with_key(&3).delete_docs().await;
        assert_refused(refused, view(ViewAction::DeleteDocs));
    }

    pub async fn transactions_are_listed_with_their_actions<F: AsyncFixture>(fixture: &F) {
        let db = three_notes(fixture).await;
        let list = DatabaseAction::Transaction(TransactionAction::ListExecuted);
        let listed = needs!(
            fixture,
            db,
            BonsaiAction::Database(list),
            database_resource_name(DATABASE),
            |limited| limited.list_executed_transactions(None, None).await
        );
        assert_eq!(listed.len(), 1);
        let get_last = DatabaseAction::Transaction(TransactionAction::GetLastId);
        let newest = needs!(
            fixture,
            db,
            BonsaiAction::Database(get_last),
            database_resource_name(DATABASE),
            |limited| limited.last_transaction_id().await
        );
        assert!(newest.is_some());
    }

    pub async fn compaction_needs_its_action<F: AsyncFixture>(fixture: &F) {
        let db = three_notes(fixture).await;
        let compact = BonsaiAction::Database(DatabaseAction::Compact);
        needs!(
            fixture,
            db,
            compact,
            database_resource_name(DATABASE),
            |limited| limited.compact().await
        );
        needs!(fixture, db, compact, the_collection(), |limited| {
            limited.compact_collection::<Note>().await
        });
        needs!(
            fixture,
            db,
            compact,
            kv_resource_name(DATABASE),
            |limited| limited.compact_key_value_store().await
        );
        let only_notes = vec![allow(the_collection(), compact)];
        let limited = restricted(fixture, &db, only_notes).await;
        assert_refused(limited.compact().await, compact);
        assert_refused(limited.compact_key_value_store().await, compact);
    }

    pub async fn the_administration_database_is_restricted_too<F: AsyncFixture>(fixture: &F) {
        let storage = fixture.open(Schemas::Current).await;
        storage.create_user("ada").await.unwrap();
        let limited = fixture.restricted(&storage, Permissions::default()).await;
        let admin = limited.admin().await;
        assert!(admin.session().is_some());
        let refused = User::all_async(&admin).query().await;
        assert_refused(refused, document(DocumentAction::List));
        let group =
            PermissionGroup::named("g").with_group_ids([Statement::allow_all_for_any_resource()]);
        let refused = group.push_into_async(&admin).await.map_err(Error::from);
        assert_refused(refused, document(DocumentAction::Insert));
    }

    pub async fn the_storage_of_a_restricted_database_is_restricted<F: AsyncFixture>(fixture: &F) {
        let db = three_notes(fixture).await;
        let get = vec![allow(the_document(1), document(DocumentAction::Get))];
        let limited = restricted(fixture, &db, get).await;
        let storage = limited.storage();
        assert!(storage.session().is_some());
        let list = BonsaiAction::Server(ServerAction::ListDatabases);
        assert_refused(storage.list_databases().await, list);
        let again = storage.database::<Basic>(DATABASE).await.unwrap();
        let refused = Note::all_async(&again).query().await;
        assert_refused(refused, document(DocumentAction::List));
        Note::get_async(&1, &again).await.unwrap().unwrap();
    }
}
