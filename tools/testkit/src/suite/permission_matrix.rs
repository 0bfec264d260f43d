//! Conformance tests of the permission matrix: every action but `Connect`, attempted with and without its grant.

use bonsaidb_core::Error;
use bonsaidb_core::admin::{AuthenticationToken, PermissionGroup, Role, User};
use bonsaidb_core::connection::{AuthenticationMethod, IdentityReference, SensitiveString};
use bonsaidb_core::document::{DocumentId, Header, Revision};
use bonsaidb_core::permissions::bonsai::{
    BonsaiAction, DatabaseAction, DocumentAction, KeyValueAction, PubSubAction, ServerAction,
    TransactionAction, ViewAction, authentication_token_resource_name, bonsaidb_resource_name,
    collection_resource_name, database_resource_name, document_resource_name,
    keyvalue_key_resource_name, pubsub_topic_resource_name, user_resource_name, view_resource_name,
};
use bonsaidb_core::permissions::{Action, ResourceName, Statement};
use bonsaidb_core::schema::{Collection, NamedCollection, Schema, SerializedCollection, View};
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_macros::twin;

use super::schema::{ByTag, Note};

behaviours! { $ permission_matrix:
    every_action_needs_its_permission,
}

const TOPIC: &[u8] = b"topic";

/// The grant of a group.
#[derive(Clone, Copy)]
enum Permission {
    None,
    /// The action on its target resource.
    Own,
    /// The action on another resource.
    Other,
    /// The action on everything.
    Any,
}

/// The objects that actions are attempted on.
struct Targets {
    user: u64,
    token: u64,
    secret: SensitiveString,
}

/// Returns an action's resource, or another of the same kind if `wanted` is false.
fn resource(action: BonsaiAction, on: &Targets, wanted: bool) -> ResourceName<'static> {
    let database = if wanted { "basic" } else { "other" };
    let id = |id: u64| if wanted { id } else { id ^ (1 << 40) };
    let notes = Note::collection_name();
    let resource = match action {
        BonsaiAction::Server(action) => match action {
            ServerAction::Connect
            | ServerAction::ListAvailableSchemas
            | ServerAction::ListDatabases
            | ServerAction::CreateUser
                if wanted =>
            {
                bonsaidb_resource_name()
            }
            ServerAction::Connect
            | ServerAction::ListAvailableSchemas
            | ServerAction::ListDatabases
            | ServerAction::CreateUser
            | ServerAction::CreateDatabase
            | ServerAction::DeleteDatabase => database_resource_name(database),
            ServerAction::Authenticate(AuthenticationMethod::Token) => {
                authentication_token_resource_name(id(on.token))
            }
            ServerAction::DeleteUser
            | ServerAction::SetPassword
            | ServerAction::Authenticate(AuthenticationMethod::PasswordHash)
            | ServerAction::AssumeIdentity
            | ServerAction::ModifyUserPermissionGroups
            | ServerAction::ModifyUserRoles => user_resource_name(id(on.user)),
        },
        BonsaiAction::Database(action) => match action {
            DatabaseAction::Compact
            | DatabaseAction::Transaction(_)
            | DatabaseAction::PubSub(PubSubAction::CreateSuscriber) => {
                database_resource_name(database)
            }
            DatabaseAction::Document(action) => match action {
                DocumentAction::List
                | DocumentAction::ListHeaders
                | DocumentAction::Count
                | DocumentAction::Insert => collection_resource_name(database, &notes),
                DocumentAction::Get
                | DocumentAction::Update
                | DocumentAction::Overwrite
                | DocumentAction::Delete => {
                    let note = DocumentId::from_u64(1);
                    return document_resource_name(database, &notes, &note).to_owned();
                }
            },
            DatabaseAction::View(_) => {
                return view_resource_name(database, &ByTag.view_name()).to_owned();
            }
            DatabaseAction::PubSub(_) => pubsub_topic_resource_name(database, TOPIC),
            DatabaseAction::KeyValue(_) => keyvalue_key_resource_name(database, None, "key"),
        },
    };
    resource.to_owned()
}

/// Subscribing needs a subscriber.
fn prerequisite(action: BonsaiAction) -> Option<Statement> {
    let create = DatabaseAction::PubSub(PubSubAction::CreateSuscriber);
    let is_subscriber = matches!(
        action,
        BonsaiAction::Database(DatabaseAction::PubSub(
            PubSubAction::SubscribeTo | PubSubAction::UnsubscribeFrom
        ))
    );
    let database = database_resource_name("basic").to_owned();
    is_subscriber
        .then(|| Statement::for_resource(database).allowing(&BonsaiAction::Database(create)))
}

/// Returns a header with a wrong revision, so that an authorized change fails with a conflict.
fn stale() -> Header {
    Header {
        id: DocumentId::from_u64(1),
        revision: Revision::new(b"stale"),
    }
}

#[twin]
mod behaviours_async {
    use bonsaidb_core::connection::{
        AsyncConnection, AsyncLowLevelConnection, AsyncStorageConnection,
    };
    use bonsaidb_core::keyvalue::AsyncKeyValue;
    use bonsaidb_core::pubsub::{AsyncPubSub, AsyncSubscriber};

    use super::*;
    use crate::suite::schema::{Basic, Other};
    use crate::suite::{AsyncFixture, Schemas};

    /// Recreates the target of an action, which the previous one may have removed.
    async fn prepare<S: AsyncStorageConnection>(storage: &S) -> Targets {
        storage
            .create_database::<Basic>("basic", true)
            .await
            .unwrap();
        let db = storage.database::<Basic>("basic").await.unwrap();
        let note = Note::new("x").tagged(&["t"]);
        Note::overwrite_async(&1, note, &db).await.unwrap();
        let _ = storage.delete_user("created").await;
        let admin = storage.admin().await;
        let user = if let Some(user) = User::load_async("target", &admin).await.unwrap() {
            user.header.id
        } else {
            let user = storage.create_user("target").await.unwrap();
            storage
                .set_user_password(user, "secret".into())
                .await
                .unwrap();
            user
        };
        let identity = IdentityReference::user(user).unwrap();
        #[only(async)]
        let token = AuthenticationToken::create_async(identity, &admin)
            .await
            .unwrap();
        #[only(blocking)]
        let token = AuthenticationToken::create(&identity, &admin).unwrap();
        Targets {
            user,
            token: token.header.id,
            secret: token.contents.token.clone(),
        }
    }

    /// Tries an action. The match has a row for each.
    #[allow(clippy::too_many_lines)] // a table
    async fn attempt<F: AsyncFixture>(
        action: BonsaiAction,
        storage: &F::Storage,
        on: &Targets,
    ) -> Result<(), Error> {
        let user = on.user;
        let action = match action {
            BonsaiAction::Server(action) => {
                return match action {
                    ServerAction::Connect => Ok(()),
                    ServerAction::ListAvailableSchemas => {
                        storage.list_available_schemas().await.map(drop)
                    }
                    ServerAction::ListDatabases => storage.list_databases().await.map(drop),
                    ServerAction::CreateDatabase => {
                        let schema = Basic::schema_name();
                        storage
                            .create_database_with_schema("basic", schema, true)
                            .await
                    }
                    ServerAction::DeleteDatabase => storage.delete_database("basic").await,
                    ServerAction::CreateUser => storage.create_user("created").await.map(drop),
                    ServerAction::DeleteUser => storage.delete_user(user).await,
                    ServerAction::SetPassword => {
                        storage.set_user_password(user, "secret".into()).await
                    }
                    ServerAction::Authenticate(AuthenticationMethod::PasswordHash) => {
                        let login = storage.authenticate_with_password(user, "secret".into());
                        login.await.map(drop)
                    }
                    ServerAction::Authenticate(AuthenticationMethod::Token) => {
                        let login = storage.authenticate_with_token(on.token, &on.secret);
                        login.await.map(drop)
                    }
                    ServerAction::AssumeIdentity => {
                        User::assume_identity_async(user, storage).await.map(drop)
                    }
                    ServerAction::ModifyUserPermissionGroups => {
                        storage.add_permission_group_to_user(user, "spare").await
                    }
                    ServerAction::ModifyUserRoles => storage.add_role_to_user(user, "spare").await,
                };
            }
            BonsaiAction::Database(action) => action,
        };
        let db = storage.database::<Basic>("basic").await?;
        match action {
            DatabaseAction::Compact => db.compact().await,
            DatabaseAction::Document(action) => {
                let notes = db.collection::<Note>();
                match action {
                    DocumentAction::Get => notes.get(&1).await.map(drop),
                    DocumentAction::List => notes.all().query().await.map(drop),
                    DocumentAction::ListHeaders => notes.all().headers().await.map(drop),
                    DocumentAction::Count => notes.all().count().await.map(drop),
                    DocumentAction::Insert => notes.push(&Note::new("new")).await.map(drop),
                    DocumentAction::Update => {
                        let contents = Note::serialize(&Note::new("new"))?;
                        let update = Operation::update(Note::collection_name(), stale(), contents);
                        let update = Transaction::new().with(update);
                        match db.apply_transaction(update).await {
                            // A conflict shows that the action was authorized.
                            Err(Error::DocumentConflict(..)) => Ok(()),
                            updated => updated.map(drop),
                        }
                    }
                    DocumentAction::Overwrite => {
                        let contents = Note::serialize(&Note::new("new"))?;
                        db.overwrite::<Note, u64>(&1, contents).await.map(drop)
                    }
                    DocumentAction::Delete => match notes.delete(&stale()).await {
                        Err(Error::DocumentConflict(..)) => Ok(()),
                        deleted => deleted,
                    },
                }
            }
            DatabaseAction::View(action) => {
                let view = db.view::<ByTag>().with_key("absent");
                match action {
                    ViewAction::Query => view.query().await.map(drop),
                    ViewAction::Reduce => view.reduce().await.map(drop),
                    ViewAction::DeleteDocs => view.delete_docs().await.map(drop),
                }
            }
            DatabaseAction::Transaction(TransactionAction::ListExecuted) => {
                db.list_executed_transactions(None, None).await.map(drop)
            }
            DatabaseAction::Transaction(TransactionAction::GetLastId) => {
                db.last_transaction_id().await.map(drop)
            }
            DatabaseAction::PubSub(PubSubAction::Publish) => {
                db.publish_bytes(TOPIC.to_vec(), Vec::new()).await
            }
            DatabaseAction::PubSub(action) => {
                let subscriber = db.create_subscriber().await?;
                match action {
                    PubSubAction::SubscribeTo => {
                        subscriber.subscribe_to_bytes(TOPIC.to_vec()).await
                    }
                    PubSubAction::UnsubscribeFrom => subscriber.unsubscribe_from_bytes(TOPIC).await,
                    PubSubAction::CreateSuscriber | PubSubAction::Publish => Ok(()),
                }
            }
            DatabaseAction::KeyValue(KeyValueAction::ExecuteOperation) => {
                db.delete_key("key").await.map(drop)
            }
        }
    }

    /// Replaces what the groups `own` and `of-role` allow.
    async fn grant<S: AsyncStorageConnection>(
        storage: &S,
        group: &str,
        statements: Vec<Statement>,
    ) {
        let admin = storage.admin().await;
        let group = PermissionGroup::load_async(group, &admin).await.unwrap();
        let mut group = group.unwrap();
        group.contents.statements = statements;
        group.update_async(&admin).await.unwrap();
    }

    pub async fn every_action_needs_its_permission<F: AsyncFixture>(fixture: &F) {
        let storage = fixture.open(Schemas::Current).await;
        storage
            .create_database::<Other>("other", false)
            .await
            .unwrap();
        let admin = storage.admin().await;
        for group in ["own", "of-role", "spare"] {
            let group = PermissionGroup::named(group);
            group.push_into_async(&admin).await.unwrap();
        }
        let of_role = PermissionGroup::load_async("of-role", &admin)
            .await
            .unwrap();
        for (role, groups) in [
            ("role", vec![of_role.unwrap().header.id]),
            ("spare", vec![]),
        ] {
            let role = Role::named(role).with_group_ids(groups);
            role.push_into_async(&admin).await.unwrap();
        }
        let ada = storage.create_user("ada").await.unwrap();
        storage
            .add_permission_group_to_user(ada, "own")
            .await
            .unwrap();
        storage.add_role_to_user(ada, "role").await.unwrap();
        // One session for all of it.
        let session = User::assume_identity_async(ada, &storage).await.unwrap();

        let mut on = prepare(&storage).await;
        for action in BonsaiAction::EVERY.iter().copied() {
            if matches!(action, BonsaiAction::Server(ServerAction::Connect)) {
                continue; // The server checks this action when a client connects.
            }
            let name = action.name().to_string();
            for (means, group, permission) in [
                ("nothing", "own", Permission::None),
                ("a group", "own", Permission::Own),
                ("a group that was changed", "own", Permission::Other),
                ("a role", "of-role", Permission::Own),
                (
                    "a role whose group was changed",
                    "of-role",
                    Permission::None,
                ),
                ("everything", "own", Permission::Any),
                ("nothing any more", "own", Permission::None),
            ] {
                let allow = |resource| Statement::for_resource(resource).allowing(&action);
                let statement = match permission {
                    Permission::None => None,
                    Permission::Own => Some(allow(resource(action, &on, true))),
                    Permission::Other => Some(allow(resource(action, &on, false))),
                    Permission::Any => Some(Statement::for_any().allowing(&action)),
                };
                let statements = prerequisite(action).into_iter().chain(statement);
                grant(&storage, group, statements.collect()).await;
                let is_allowed = matches!(permission, Permission::Own | Permission::Any);
                match attempt::<F>(action, &session, &on).await {
                    Ok(()) if is_allowed => {}
                    Err(Error::PermissionDenied(denied)) if !is_allowed => {
                        assert_eq!(denied.action.to_string(), name);
                    }
                    tried => panic!("{name} by {means}: {tried:?}"),
                }
                if is_allowed && matches!(action, BonsaiAction::Server(_)) {
                    on = prepare(&storage).await;
                }
            }
        }
    }
}
