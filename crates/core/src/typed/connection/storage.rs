//! The connection trait of a storage (a set of databases, embedded or on a server): logins, and management of
//! databases, users and roles.

#[cfg(feature = "async")]
use async_trait::async_trait;
use bonsaidb_macros::twin;

#[cfg(feature = "token-authentication")]
use crate::auth::login::challenge;
use crate::typed::connection;
#[cfg(feature = "async")]
use crate::typed::connection::AsyncConnection;
#[cfg(any(feature = "password-hashing", feature = "token-authentication"))]
use crate::typed::connection::{Authentication, SensitiveString};
use crate::typed::connection::{Connection, HasSession, IdentityReference};
#[cfg(feature = "token-authentication")]
use crate::typed::connection::{SessionAuthentication, TokenChallengeAlgorithm};
use crate::typed::schema::{Nameable, Schema, SchemaName, SchemaSummary};
use crate::{Error, Result};

/// A connection to a storage.
///
/// @async Its methods are async; the blocking form is [`StorageConnection`].
/// @blocking The asynchronous form is [`AsyncStorageConnection`].
#[twin(optional)]
#[async_trait]
pub trait AsyncStorageConnection: HasSession + Sized + Send + Sync {
    /// A connection to a database of this storage.
    type Database: AsyncConnection;
    /// A connection to this storage that acts for an identity.
    type Authenticated: AsyncStorageConnection;

    /// Returns the administration database.
    async fn admin(&self) -> Self::Database;

    /// Creates a database for the schema `DB` and returns it. With `only_if_needed`, an existing
    /// one is returned.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidDatabaseName`], [`Error::SchemaNotRegistered`],
    /// [`Error::DatabaseNameAlreadyTaken`], [`Error::SchemaMismatch`],
    /// [`Error::PermissionDenied`].
    async fn create_database<DB: Schema>(
        &self,
        name: &str,
        only_if_needed: bool,
    ) -> Result<Self::Database> {
        self.create_database_with_schema(name, DB::schema_name(), only_if_needed)
            .await?;
        self.database::<DB>(name).await
    }

    /// Returns the database `name`.
    ///
    /// # Errors
    ///
    /// [`Error::DatabaseNotFound`], [`Error::SchemaMismatch`], [`Error::SchemaNotRegistered`].
    async fn database<DB: Schema>(&self, name: &str) -> Result<Self::Database>;

    /// Creates a database. With `only_if_needed`, an existing one is left alone, whatever its
    /// schema.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidDatabaseName`], [`Error::SchemaNotRegistered`],
    /// [`Error::DatabaseNameAlreadyTaken`], [`Error::PermissionDenied`].
    async fn create_database_with_schema(
        &self,
        name: &str,
        schema: SchemaName,
        only_if_needed: bool,
    ) -> Result<()>;

    /// Creates a database whose documents are spread over `shards` shards by their ids, and returns it. The number never changes.
    /// With `only_if_needed`, an existing one with as many shards is returned.
    ///
    /// It is used like any other, but has no unique views, no transactions over several shards and no list of transactions:
    /// see `docs/operations/shards.md`. With one shard it is an ordinary database.
    ///
    /// # Errors
    ///
    /// The errors of [`create_database`](Self::create_database). [`Error::Unsupported`] if the schema has a unique
    /// view, or `shards` is 0, above [`SHARDS_MAX`](crate::limits::SHARDS_MAX), or not that of the existing database.
    async fn create_sharded_database<DB: Schema>(
        &self,
        name: &str,
        shards: u16,
        only_if_needed: bool,
    ) -> Result<Self::Database> {
        self.create_sharded_database_with_schema(name, DB::schema_name(), shards, only_if_needed)
            .await?;
        self.database::<DB>(name).await
    }

    /// Creates a sharded database by the name of its schema.
    ///
    /// # Errors
    ///
    /// The errors of [`create_sharded_database`](Self::create_sharded_database).
    async fn create_sharded_database_with_schema(
        &self,
        name: &str,
        schema: SchemaName,
        shards: u16,
        only_if_needed: bool,
    ) -> Result<()> {
        drop((name, schema, shards, only_if_needed));
        Err(not_built("shards"))
    }

    /// Deletes the database `name` and all its data.
    ///
    /// # Errors
    ///
    /// [`Error::DatabaseNotFound`], [`Error::PermissionDenied`].
    async fn delete_database(&self, name: &str) -> Result<()>;

    /// Returns all databases, the administration database included.
    ///
    /// # Errors
    ///
    /// [`Error::PermissionDenied`].
    async fn list_databases(&self) -> Result<Vec<connection::Database>>;

    /// Returns all registered schemas.
    ///
    /// # Errors
    ///
    /// [`Error::PermissionDenied`].
    async fn list_available_schemas(&self) -> Result<Vec<SchemaSummary>>;

    /// Creates a user and returns its id.
    ///
    /// # Errors
    ///
    /// [`Error::UniqueKeyViolation`] if the name is taken, [`Error::PermissionDenied`].
    async fn create_user(&self, username: &str) -> Result<u64>;

    /// Deletes a user.
    ///
    /// # Errors
    ///
    /// [`Error::UserNotFound`], [`Error::PermissionDenied`].
    async fn delete_user<'user, U: Nameable<'user, u64> + Send + Sync>(
        &self,
        user: U,
    ) -> Result<()>;

    /// Sets the password of a user.
    ///
    /// The first call may take some seconds, to calibrate the cost of the password hash.
    ///
    /// # Errors
    ///
    /// [`Error::UserNotFound`], [`Error::PermissionDenied`].
    #[cfg(feature = "password-hashing")]
    async fn set_user_password<'user, U: Nameable<'user, u64> + Send + Sync>(
        &self,
        user: U,
        password: SensitiveString,
    ) -> Result<()> {
        drop((user, password));
        Err(not_built("passwords"))
    }

    /// Logs in, and returns a connection with the new session. This connection keeps its own session. Dropping the new
    /// one logs out.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidCredentials`] for any wrong credential, [`Error::PermissionDenied`], [`Error::TooManyLogins`].
    /// After five wrong passwords, responses are delayed increasingly.
    #[cfg(any(feature = "password-hashing", feature = "token-authentication"))]
    async fn authenticate(&self, authentication: Authentication) -> Result<Self::Authenticated> {
        drop(authentication);
        Err(not_built("authentication"))
    }

    /// Returns a connection that acts for a user.
    ///
    /// # Errors
    ///
    /// The errors of [`authenticate`](Self::authenticate).
    #[cfg(feature = "password-hashing")]
    #[strip(Send)]
    async fn authenticate_with_password<'name, User: Nameable<'name, u64> + Send>(
        &self,
        user: User,
        password: SensitiveString,
    ) -> Result<Self::Authenticated> {
        self.authenticate(Authentication::password(user, password)?)
            .await
    }

    /// Returns a connection that acts for the identity of a token.
    ///
    /// # Errors
    ///
    /// The errors of [`authenticate`](Self::authenticate).
    #[cfg(feature = "token-authentication")]
    async fn authenticate_with_token(
        &self,
        id: u64,
        token: &SensitiveString,
    ) -> Result<<Self::Authenticated as AsyncStorageConnection>::Authenticated> {
        let challenged = self.authenticate(Authentication::token(id, token)?).await?;
        let session = challenged.session().map(|session| &session.authentication);
        let Some(SessionAuthentication::TokenChallenge {
            algorithm: TokenChallengeAlgorithm::Blake3,
            nonce,
            server_timestamp,
            ..
        }) = session
        else {
            return Err(Error::InvalidCredentials);
        };
        let response = challenge::respond(token, nonce, *server_timestamp);
        let response = response.as_bytes()[..].into();
        challenged
            .authenticate(Authentication::TokenChallengeResponse(response))
            .await
    }

    /// Returns a connection that acts for `identity`.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidCredentials`] if there is no such identity, [`Error::PermissionDenied`].
    async fn assume_identity(&self, identity: IdentityReference<'_>)
    -> Result<Self::Authenticated>;

    /// Makes a user a member of a permission group, if it is not one already.
    ///
    /// # Errors
    ///
    /// [`Error::UserNotFound`] if either is unknown, [`Error::PermissionDenied`].
    async fn add_permission_group_to_user<
        'user,
        'group,
        U: Nameable<'user, u64> + Send + Sync,
        G: Nameable<'group, u64> + Send + Sync,
    >(
        &self,
        user: U,
        permission_group: G,
    ) -> Result<()>;

    /// Ends a user's membership of a permission group, if there is one.
    ///
    /// # Errors
    ///
    /// [`Error::UserNotFound`] if either is unknown, [`Error::PermissionDenied`].
    async fn remove_permission_group_from_user<
        'user,
        'group,
        U: Nameable<'user, u64> + Send + Sync,
        G: Nameable<'group, u64> + Send + Sync,
    >(
        &self,
        user: U,
        permission_group: G,
    ) -> Result<()>;

    /// Gives a user a role, if it does not have it already.
    ///
    /// # Errors
    ///
    /// [`Error::UserNotFound`] if either is unknown, [`Error::PermissionDenied`].
    async fn add_role_to_user<
        'user,
        'role,
        U: Nameable<'user, u64> + Send + Sync,
        R: Nameable<'role, u64> + Send + Sync,
    >(
        &self,
        user: U,
        role: R,
    ) -> Result<()>;

    /// Revokes a user's role, if the user has it.
    ///
    /// # Errors
    ///
    /// [`Error::UserNotFound`] if either is unknown, [`Error::PermissionDenied`].
    async fn remove_role_from_user<
        'user,
        'role,
        U: Nameable<'user, u64> + Send + Sync,
        R: Nameable<'role, u64> + Send + Sync,
    >(
        &self,
        user: U,
        role: R,
    ) -> Result<()>;
}

/// Returns the error for an operation that this connection was built without.
fn not_built(what: &str) -> Error {
    Error::unsupported(format!("this connection was built without {what}"))
}
