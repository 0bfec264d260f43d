//! [`AsyncClient`]: the async client of a server, for logins, custom API calls, and the management of databases and
//! users.

use std::sync::{Arc, LazyLock};
use std::time::Duration;

use async_trait::async_trait;
use bonsaidb_core::admin::{ADMIN_DATABASE_NAME, Admin};
use bonsaidb_core::api::Api;
use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_core::connection::{
    Authentication, HasSession, IdentityReference, ReadLevel, Session,
};
use bonsaidb_core::internal::request::{Effect, Response, StorageRequest};
use bonsaidb_core::internal::support::opaque::Opaque;
use bonsaidb_core::internal::typed::handle::AsyncStorageHandle;
use bonsaidb_core::permissions::Permissions;
use bonsaidb_core::schema::{Schema, Schematic};
use bonsaidb_core::{Result, serialization};
use bonsaidb_wire::{Control, Login, decode, encode};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::AsyncRemoteDatabase;
use crate::ApiError;
use crate::api::call;
use crate::connection::ConnectionGuard;

use crate::link::{Link, PreparedCall};
use crate::session::RemoteSession;

static ADMIN: LazyLock<Arc<Schematic>> =
    LazyLock::new(|| Arc::new(Admin::schematic().expect("the schema of this library is valid")));

/// The session before a login. Only the server knows its permissions.
static ANONYMOUS: LazyLock<Session> = LazyLock::new(Session::default);

/// A storage on a server. Clones share one connection, which the first request opens, and which is reopened when it is
/// lost.
///
/// ```no_run
/// # async fn example() -> Result<(), Box<dyn std::error::Error>> {
/// use bonsaidb_client::AsyncClient;
/// use bonsaidb_client::url::Url;
/// use bonsaidb_core::connection::AsyncStorageConnection;
///
/// let client = AsyncClient::new(Url::parse("bonsaidb://db.example.com")?)?;
/// for database in client.list_databases().await? {
///     println!("{}", database.name);
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
#[must_use]
pub struct AsyncClient {
    /// Dropped before the link, so that it can still log out.
    pub(super) session: Option<Arc<RemoteSession>>,
    pub(crate) link: Opaque<Arc<Link>>,
    pub(super) timeout: Duration,
    level: Option<ReadLevel>,
}

impl AsyncClient {
    pub(crate) fn over(link: Arc<Link>, timeout: Duration) -> Self {
        Self {
            link: Opaque::new(link),
            session: None,
            timeout,
            level: None,
        }
    }

    /// Sets the request timeout of this handle and of its later clones.
    pub fn set_request_timeout(&mut self, timeout: impl Into<Duration>) {
        self.timeout = timeout.into();
    }

    /// Returns whether the client has an open connection. It connects when a request needs one.
    pub fn is_connected(&self) -> bool {
        self.link.is_connected()
    }

    /// Returns the permissions that the session had at its login, or `None` without a session.
    pub fn effective_permissions(&self) -> Option<Permissions> {
        let session = self.session.as_ref().filter(|session| session.is_live())?;
        Some(session.session.permissions.clone())
    }

    /// Returns a handle whose databases read at this level if the server is a node of a cluster.
    pub fn with_read_level(&self, level: ReadLevel) -> Self {
        Self {
            level: Some(level),
            ..self.clone()
        }
    }

    /// Sends a request of a custom API, and returns its response.
    ///
    /// # Errors
    ///
    /// [`ApiError::Api`] if the handler returns an error, and [`ApiError::Client`] for all other failures.
    pub async fn send_api_request<A: Api>(
        &self,
        request: &A,
    ) -> Result<A::Response, ApiError<A::Error>> {
        match self.control::<Bytes>(call(request)?).await {
            Ok(response) => Ok(serialization::from_slice(&response).map_err(crate::Error::from)?),
            Err(crate::Error::Api { error, .. }) => Err(ApiError::Api(
                serialization::from_slice(&error).map_err(crate::Error::from)?,
            )),
            Err(error) => Err(error.into()),
        }
    }

    /// Encodes an operation for this handle's session.
    pub(super) fn prepare<'a>(
        &'a self,
        database: Option<&'a str>,
        operation: &impl Serialize,
        effect: Effect,
    ) -> Result<PreparedCall<'a>> {
        Ok(PreparedCall {
            session: self.session.as_deref(),
            database,
            operation: encode(operation)?,
            types: None,
            effect,
            // The next message must not be sent before the new server has this one.
            may_hedge: effect != Effect::BufferedWrite,
            timeout: self.timeout,
            level: self.level,
        })
    }

    /// Sends an operation without a database, and decodes its response.
    pub(crate) async fn control<T: DeserializeOwned>(
        &self,
        control: Control,
    ) -> Result<T, crate::Error> {
        let call = self.prepare(None, &control, control.effect())?;
        Ok(decode(&self.link.call(&call).await?.last)?)
    }

    /// Begins a session, and returns a handle that has it.
    async fn log_in(&self, login: Login) -> Result<Self> {
        let login = Control::Login(login);
        let call = self.prepare(None, &login, login.effect())?;
        let send = |connection: Arc<ConnectionGuard>, request| async move {
            Ok((connection.call(request).await?, connection))
        };
        let (response, connection) = self.link.call_with(&call, send).await?;
        let session = RemoteSession::new(
            &connection,
            decode(&response.last)?,
            self.link.options.resumes_sessions,
        );
        Ok(Self {
            session: Some(Arc::new(session)),
            ..self.clone()
        })
    }
}

impl HasSession for AsyncClient {
    /// Returns the session: before a login one without identity, and none if it was lost with its connection.
    fn session(&self) -> Option<&Session> {
        match &self.session {
            None => Some(&ANONYMOUS),
            Some(session) if session.is_live() => Some(&session.session),
            Some(_) => None,
        }
    }
}

#[async_trait]
impl AsyncStorageHandle for AsyncClient {
    type Child = AsyncRemoteDatabase;

    async fn execute(&self, request: StorageRequest) -> Result<Response> {
        Ok(self.control(Control::Storage(request)).await?)
    }

    fn admin_handle(&self) -> Self::Child {
        AsyncRemoteDatabase::new(self, ADMIN_DATABASE_NAME, Arc::clone(&ADMIN))
    }

    async fn database_handle<DB: Schema>(&self, name: &str) -> Result<Self::Child> {
        let schematic = self.link.schematic::<DB>()?;
        Ok(AsyncRemoteDatabase::new(self, name, schematic))
    }

    async fn assumed(&self, identity: IdentityReference<'static>) -> Result<Self> {
        self.log_in(Login::AssumeIdentity(identity)).await
    }

    async fn authenticated(&self, authentication: Authentication) -> Result<Self> {
        self.log_in(Login::Authenticate(authentication)).await
    }
}

impl PartialEq for AsyncClient {
    /// Whether both share a connection.
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.link, &other.link)
    }
}

bonsaidb_core::internal::debug_fields!(self => AsyncClient { link: self.link });
