//! The execution of storage requests and logins, written once for blocking and async handles.
//!
//! Changes of users, and of a cluster's catalog, are ordinary transactions on the admin database, so an async caller awaits their
//! commits. Only reads and work on files go to the blocking pool.

#[cfg(feature = "async")]
use async_trait::async_trait;
use bonsaidb_collections::IteratorExt;
use bonsaidb_core::admin::{ADMIN_DATABASE_NAME, PermissionGroup, Role, User};
use bonsaidb_core::connection::{HasSession, IdentityReference, ReadLevel};
use bonsaidb_core::internal::request::{Effect, Response, StorageRequest};
#[cfg(feature = "async")]
use bonsaidb_core::internal::typed::handle::AsyncStorageHandle;
use bonsaidb_core::internal::typed::handle::StorageHandle;
use bonsaidb_core::schema::{Schema, SchemaName, SerializedCollection};
use bonsaidb_core::{Error, Result};
use bonsaidb_macros::twin;
#[cfg(any(feature = "password-hashing", feature = "token-authentication"))]
use {crate::auth::login, bonsaidb_core::connection::Authentication};

use crate::auth::{references, users};
use crate::catalog::{Creation, replicated};
use crate::database_name::check_database_name;
use crate::host::{Host, REPLICATION};
use crate::shards::unsupported;
#[cfg(feature = "async")]
use crate::{AsyncDatabase, AsyncStorage};
use crate::{Database, Storage};

#[twin(optional)]
#[async_trait]
impl AsyncStorageHandle for AsyncStorage {
    type Child = AsyncDatabase;

    async fn execute(&self, request: StorageRequest) -> Result<Response> {
        #[cfg(feature = "instrument")]
        let span = tracing::trace_span!("bonsaidb", db.operation.name = %request.name());
        #[cfg(not(feature = "instrument"))]
        let span = tracing::Span::none();
        #[only(async)]
        return tracing::Instrument::instrument(dispatch_async(self, request), span).await;
        #[only(blocking)]
        span.in_scope(|| dispatch(self, request))
    }

    fn admin_handle(&self) -> AsyncDatabase {
        self.wrap(self.as_blocking().admin_database())
    }

    async fn database_handle<DB: Schema>(&self, name: &str) -> Result<AsyncDatabase> {
        open_async(self, name.to_owned(), DB::schema_name()).await
    }

    async fn assumed(&self, identity: IdentityReference<'static>) -> Result<Self> {
        self.as_blocking().try_lease_async().await?;
        let session = self.block(move |this| this.accounts().assume(&identity, this.proof()));
        Ok(self.for_session(session.await?))
    }

    #[cfg(any(feature = "password-hashing", feature = "token-authentication"))]
    async fn authenticated(&self, authentication: Authentication) -> Result<Self> {
        let session = log_in_async(self, authentication).await;
        login::count(&self.as_blocking().state.auth, &session);
        Ok(self.for_session(session?))
    }
}

/// The blocking counterparts of the async handle's helpers.
impl Storage {
    const fn as_blocking(&self) -> &Self {
        self
    }

    fn block<T>(&self, work: impl FnOnce(&Self) -> T) -> T {
        work(self)
    }

    #[allow(clippy::unused_self)]
    const fn wrap(&self, database: Database) -> Database {
        database
    }
}

#[twin(optional)]
async fn open_async(
    handle: &AsyncStorage,
    name: String,
    schema: SchemaName,
) -> Result<AsyncDatabase> {
    handle.as_blocking().try_lease_async().await?;
    let database = handle.block(move |storage| storage.open_with_schema(&name, &schema));
    Ok(handle.wrap(database.await?))
}

#[twin(optional)]
async fn dispatch_async(handle: &AsyncStorage, request: StorageRequest) -> Result<Response> {
    let storage = handle.as_blocking();
    // A session must not write on the basis of stale permissions.
    let needs_current = storage.session().is_some() && request.effect() != Effect::Read;
    let level = needs_current.then_some(ReadLevel::Current);
    storage.await_lease_async(level).await?;
    let authorized = handle.block(move |storage| authorize(storage, request));
    let admin = &handle.wrap(storage.internal_admin());
    let request = authorized.await?;
    // Accounts are documents, which a guest changes itself.
    #[cfg(feature = "shared")]
    if let Some(link) = storage.link().cloned()
        && matches!(
            request,
            StorageRequest::CreateDatabase { .. }
                | StorageRequest::DeleteDatabase(_)
                | StorageRequest::ListDatabases
        )
    {
        return handle
            .block(move |guest| link.execute(guest, request))
            .await;
    }
    match request {
        StorageRequest::CreateDatabase {
            name,
            schema,
            shards,
            only_if_needed,
        } => {
            check_database_name(storage, &name)?;
            let (new, count) = (name.clone(), shards.unwrap_or(1));
            let creation = handle.block(move |this| this.catalog().create(&new, &schema, count));
            match creation.await? {
                Creation::Done => {}
                Creation::Placed(parts)
                    if REPLICATION && replicated::insert_async(admin, &name, &parts).await? => {}
                _ if !only_if_needed => return Err(Error::DatabaseNameAlreadyTaken(name)),
                _ => {
                    let check =
                        handle.block(move |this| this.catalog().check_shards(&name, shards));
                    check.await?;
                }
            }
        }
        StorageRequest::DeleteDatabase(name) => {
            unsupported::check_not_shard(&name)?;
            if name == ADMIN_DATABASE_NAME {
                return Err(Error::InvalidDatabaseName(name));
            } else if REPLICATION && storage.is_node() {
                replicated::remove_async(admin, &name).await?;
            } else {
                handle
                    .block(move |this| delete_database(this, &name))
                    .await?;
            }
        }
        StorageRequest::ListDatabases => {
            let databases = handle.block(|storage| storage.catalog().databases());
            return Ok(databases.await?.into());
        }
        StorageRequest::ListSchemas => {
            let schemas = storage.schemas();
            let summaries = schemas.iter().map(|schema| (&**schema).into());
            return Ok(Response::Schemas(summaries.collect_vec()));
        }
        StorageRequest::CreateUser(name) => {
            let user = User::default_with_username(name).push_into_async(admin);
            return Ok(user.await?.header.id.into());
        }
        StorageRequest::DeleteUser(user) => {
            let user = users::load_async::<User>(admin, user).await?;
            references::delete_with_references_async(&user, admin).await?;
        }
        #[cfg(feature = "password-hashing")]
        StorageRequest::SetPassword(user, password) => {
            login::password::set_password_async(&storage.accounts(), admin, user, password).await?;
        }
        #[cfg(not(feature = "password-hashing"))]
        StorageRequest::SetPassword(..) => {
            let text = "this storage was built without the feature `password-hashing`";
            return Err(Error::unsupported(text));
        }
        StorageRequest::SetGroup(user, group, is_in) => {
            let group = users::load_async::<PermissionGroup>(admin, group).await?;
            let set = |user: &mut User| users::set_member(&mut user.groups, group.header.id, is_in);
            users::modify_async(admin, user, set).await?;
        }
        StorageRequest::SetRole(user, role, has_it) => {
            let role = users::load_async::<Role>(admin, role).await?;
            let set = |user: &mut User| users::set_member(&mut user.roles, role.header.id, has_it);
            users::modify_async(admin, user, set).await?;
        }
    }
    Ok(().into())
}

#[cfg(any(feature = "password-hashing", feature = "token-authentication"))]
#[twin(optional)]
async fn log_in_async(
    handle: &AsyncStorage,
    authentication: Authentication,
) -> Result<crate::auth::SessionHandle> {
    handle.as_blocking().await_lease_async(None).await?;
    let login = handle.block(|storage| login::Login::begin(&storage.accounts(), authentication));
    let login = login.await?;
    #[only(async)]
    let login = login.hashed().await;
    let verified = handle.block(|storage| login.verify(&storage.accounts()));
    let (identity, proof, rehashed) = verified.await?;
    let admin = handle.wrap(handle.as_blocking().internal_admin());
    // After a conflict, the next login tries again.
    if let Some(mut user) = rehashed
        && let Err(error) = user.update_async(&admin).await
    {
        tracing::debug!(%error, "failed to rehash a password");
    }
    let session = handle.block(|storage| storage.state.auth.sessions.begin(identity, proof));
    Ok(session.await?)
}

fn authorize(storage: &Storage, request: StorageRequest) -> Result<StorageRequest> {
    let checked = storage.accounts().check_needs(request.needs());
    #[cfg(feature = "shared")]
    if let (Err(_), Some(link)) = (&checked, storage.link()) {
        link.check_accounts()?;
    }
    checked.map(|()| request)
}

/// Deletes a database outside of a cluster, and ends its subscribers in other processes.
fn delete_database(storage: &Storage, name: &str) -> Result<()> {
    storage.catalog().delete(name)?;
    #[cfg(feature = "shared")]
    if let Some(owner) = storage.state.sharing.owner()
        && !storage.catalog().has_replacement(name)
    {
        owner.messages().append(name, &[], None);
    }
    Ok(())
}
