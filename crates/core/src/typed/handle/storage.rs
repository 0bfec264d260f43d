//! The one implementation of the public API for managing databases and users, which embedded and remote connections
//! share. It turns each method call into a `StorageRequest` value for the connection to execute.

#[cfg(feature = "async")]
use async_trait::async_trait;
use bonsaidb_macros::twin;

use crate::Result;
use crate::request::{Response, StorageRequest};
use crate::typed::connection;
#[cfg(any(feature = "password-hashing", feature = "token-authentication"))]
use crate::typed::connection::Authentication;
#[cfg(feature = "async")]
use crate::typed::connection::{AsyncConnection, AsyncStorageConnection};
use crate::typed::connection::{Connection, HasSession, IdentityReference, StorageConnection};
use crate::typed::schema::{Nameable, NamedReference, Schema, SchemaName, SchemaSummary};

/// An executor of storage requests, and the source of further handles. It is an [`AsyncStorageConnection`].
///
/// Each method has the errors of the corresponding method of that trait.
#[twin(optional)]
#[async_trait]
#[allow(clippy::missing_errors_doc)]
pub trait AsyncStorageHandle: HasSession + Sized + Send + Sync {
    /// The handle of a database.
    type Child: AsyncConnection;

    /// Executes a request.
    async fn execute(&self, request: StorageRequest) -> Result<Response>;

    /// Returns the administration database.
    fn admin_handle(&self) -> Self::Child;

    /// Returns the database `name`, which has the schema `DB`.
    async fn database_handle<DB: Schema>(&self, name: &str) -> Result<Self::Child>;

    /// Returns a handle with a new session for `identity`.
    async fn assumed(&self, identity: IdentityReference<'static>) -> Result<Self>;

    /// Returns a handle with a new session for the identity that `authentication` proves.
    #[cfg(any(feature = "password-hashing", feature = "token-authentication"))]
    async fn authenticated(&self, authentication: Authentication) -> Result<Self> {
        drop(authentication);
        Err(crate::Error::unsupported(
            "this connection was built without authentication",
        ))
    }
}

#[twin(optional)]
#[async_trait]
#[diagnostic::do_not_recommend]
impl<S: AsyncStorageHandle> AsyncStorageConnection for S {
    type Authenticated = Self;
    type Database = S::Child;

    async fn admin(&self) -> Self::Database {
        self.admin_handle()
    }

    async fn database<DB: Schema>(&self, name: &str) -> Result<Self::Database> {
        self.database_handle::<DB>(name).await
    }

    async fn assume_identity(&self, identity: IdentityReference<'_>) -> Result<Self> {
        self.assumed(identity.into_owned()).await
    }

    #[cfg(any(feature = "password-hashing", feature = "token-authentication"))]
    async fn authenticate(&self, authentication: Authentication) -> Result<Self> {
        self.authenticated(authentication).await
    }

    async fn create_database_with_schema(
        &self,
        name: &str,
        schema: SchemaName,
        only_if_needed: bool,
    ) -> Result<()> {
        let request = StorageRequest::CreateDatabase {
            name: name.to_owned(),
            schema,
            shards: None,
            only_if_needed,
        };
        self.execute(request).await?.try_into()
    }

    async fn create_sharded_database_with_schema(
        &self,
        name: &str,
        schema: SchemaName,
        shards: u16,
        only_if_needed: bool,
    ) -> Result<()> {
        let request = StorageRequest::CreateDatabase {
            name: name.to_owned(),
            schema,
            shards: Some(shards),
            only_if_needed,
        };
        self.execute(request).await?.try_into()
    }

    async fn delete_database(&self, name: &str) -> Result<()> {
        let request = StorageRequest::DeleteDatabase(name.to_owned());
        self.execute(request).await?.try_into()
    }

    async fn list_databases(&self) -> Result<Vec<connection::Database>> {
        self.execute(StorageRequest::ListDatabases)
            .await?
            .try_into()
    }

    async fn list_available_schemas(&self) -> Result<Vec<SchemaSummary>> {
        self.execute(StorageRequest::ListSchemas).await?.try_into()
    }

    async fn create_user(&self, username: &str) -> Result<u64> {
        let request = StorageRequest::CreateUser(username.to_owned());
        self.execute(request).await?.try_into()
    }

    async fn delete_user<'user, U: Nameable<'user, u64> + Send + Sync>(
        &self,
        user: U,
    ) -> Result<()> {
        let request = StorageRequest::DeleteUser(owned(user)?);
        self.execute(request).await?.try_into()
    }

    #[cfg(feature = "password-hashing")]
    async fn set_user_password<'user, U: Nameable<'user, u64> + Send + Sync>(
        &self,
        user: U,
        password: connection::SensitiveString,
    ) -> Result<()> {
        let request = StorageRequest::SetPassword(owned(user)?, password);
        self.execute(request).await?.try_into()
    }

    async fn add_permission_group_to_user<
        'user,
        'group,
        U: Nameable<'user, u64> + Send + Sync,
        N: Nameable<'group, u64> + Send + Sync,
    >(
        &self,
        user: U,
        group: N,
    ) -> Result<()> {
        let request = StorageRequest::SetGroup(owned(user)?, owned(group)?, true);
        self.execute(request).await?.try_into()
    }

    async fn remove_permission_group_from_user<
        'user,
        'group,
        U: Nameable<'user, u64> + Send + Sync,
        N: Nameable<'group, u64> + Send + Sync,
    >(
        &self,
        user: U,
        group: N,
    ) -> Result<()> {
        let request = StorageRequest::SetGroup(owned(user)?, owned(group)?, false);
        self.execute(request).await?.try_into()
    }

    async fn add_role_to_user<
        'user,
        'role,
        U: Nameable<'user, u64> + Send + Sync,
        N: Nameable<'role, u64> + Send + Sync,
    >(
        &self,
        user: U,
        role: N,
    ) -> Result<()> {
        let request = StorageRequest::SetRole(owned(user)?, owned(role)?, true);
        self.execute(request).await?.try_into()
    }

    async fn remove_role_from_user<
        'user,
        'role,
        U: Nameable<'user, u64> + Send + Sync,
        N: Nameable<'role, u64> + Send + Sync,
    >(
        &self,
        user: U,
        role: N,
    ) -> Result<()> {
        let request = StorageRequest::SetRole(owned(user)?, owned(role)?, false);
        self.execute(request).await?.try_into()
    }
}

fn owned<'a>(named: impl Nameable<'a, u64>) -> Result<NamedReference<'static, u64>> {
    Ok(named.name()?.into_owned())
}
