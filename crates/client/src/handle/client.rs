//! A storage at the other side of a network.

use std::fmt::{self, Debug};
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use async_trait::async_trait;
use bonsaidb_core::admin::{ADMIN_DATABASE_NAME, Admin};
use bonsaidb_core::connection::{
    AsyncStorageConnection, Authentication, HasSession, IdentityReference, ReadLevel, Session,
};
use bonsaidb_core::opaque::Opaque;
#[allow(clippy::wildcard_imports)] // the names in the tables' rows
use bonsaidb_core::operations::*;
use bonsaidb_core::permissions::Permissions;
use bonsaidb_core::schema::{Schema, Schematic};
use bonsaidb_wire::handles::{AssumeIdentity, Authenticate, NewSession};
use bonsaidb_wire::{Operation, decode, encode, tables};
use url::Url;

use super::{AsyncRemoteDatabase, own, remote};
use crate::builder::{Async, Builder};
use crate::connection::{Answer, Reading};
use crate::link::{Asked, Link};
use crate::session::RemoteSession;

static ADMIN: LazyLock<Arc<Schematic>> =
    LazyLock::new(|| Arc::new(Admin::schematic().expect("the schema of this library is valid")));

/// The session of those who have not logged in. What they may do is the server's business.
static ANONYMOUS: LazyLock<Session> = LazyLock::new(Session::default);

/// A storage at the other side of a network. Clones share a connection, which is made by the first request, and made anew
/// when it was lost.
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
    pub(crate) link: Opaque<Arc<Link>>,
    pub(super) session: Option<Arc<RemoteSession>>,
    timeout: Duration,
    level: Option<ReadLevel>,
}

impl AsyncClient {
    /// Configures a client of the server at `url`.
    pub fn build(url: Url) -> Builder<Async> {
        Builder::new(url)
    }

    /// Returns a client of the server at `url`. It connects with the first request.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidUrl`](crate::Error::InvalidUrl).
    pub fn new(url: Url) -> Result<Self, crate::Error> {
        Self::build(url).build()
    }

    pub(crate) fn over(link: Arc<Link>, timeout: Duration) -> Self {
        Self {
            link: Opaque::new(link),
            session: None,
            timeout,
            level: None,
        }
    }

    /// Sets for how long requests of this handle, and of later clones, wait for an answer.
    pub fn set_request_timeout(&mut self, timeout: impl Into<Duration>) {
        self.timeout = timeout.into();
    }

    /// Returns what the session of this handle may do, if there is one.
    #[must_use]
    pub fn effective_permissions(&self) -> Option<Permissions> {
        let session = self.session.as_ref().filter(|session| session.is_live())?;
        Some(session.session.permissions.clone())
    }

    /// Returns a handle whose databases read at this level where the server is a node of a cluster.
    pub fn with_read_level(&self, level: ReadLevel) -> Self {
        Self {
            level: Some(level),
            ..self.clone()
        }
    }

    pub(super) const fn timeout(&self) -> Duration {
        self.timeout
    }

    /// Asks the server to do something, with a database or with its storage.
    pub(crate) async fn ask_whole<O: Operation>(
        &self,
        database: Option<&str>,
        operation: &O,
    ) -> Result<Answer, crate::Error> {
        let arguments = encode(operation)?;
        self.link.ask(&self.asked::<O>(database, &arguments)).await
    }

    /// Asks for an answer that is taken page by page.
    pub(crate) async fn read<O: Operation>(
        &self,
        database: Option<&str>,
        operation: &O,
    ) -> Result<(Option<Vec<u8>>, Reading), crate::Error> {
        let arguments = encode(operation)?;
        self.link.read(&self.asked::<O>(database, &arguments)).await
    }

    pub(super) fn asked<'a, O: Operation>(
        &'a self,
        database: Option<&'a str>,
        arguments: &'a [u8],
    ) -> Asked<'a> {
        Asked {
            session: self.session.as_deref(),
            database,
            tag: O::TAG,
            arguments,
            is_repeatable: O::IS_REPEATABLE,
            timeout: self.timeout,
            level: self.level,
        }
    }

    pub(crate) async fn ask<O: Operation>(
        &self,
        database: Option<&str>,
        operation: &O,
    ) -> Result<O::Output, crate::Error> {
        Ok(decode(&self.ask_whole(database, operation).await?.last)?)
    }

    /// Begins a session, and returns a handle that has it.
    async fn begin_session<O: Operation<Output = NewSession>>(
        &self,
        operation: &O,
    ) -> Result<Self, crate::Error> {
        let answer = self.ask_whole(None, operation).await?;
        let new = decode(&answer.last)?;
        let session = RemoteSession::new(self.link.clone(), answer.connection, new);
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

macro_rules! ask {
    ($name:ident, $client:expr, $operation:expr) => {
        $client.ask(None, $operation).await
    };
}

macro_rules! storage {
    ($($rows:tt)*) => {
        remote! {
            AsyncStorageConnection for AsyncClient, storage, ask,
            {
                type Authenticated = Self;
                type Database = AsyncRemoteDatabase;

                async fn admin(&self) -> Self::Database {
                    AsyncRemoteDatabase::new(self, ADMIN_DATABASE_NAME, Arc::clone(&ADMIN))
                }

                async fn database<DB: Schema>(&self, name: &str) -> Result<Self::Database, Error> {
                    let schematic = Arc::new(DB::schematic()?);
                    Ok(AsyncRemoteDatabase::new(self, name, schematic))
                }

                async fn authenticate(
                    &self,
                    authentication: Authentication,
                ) -> Result<Self::Authenticated, Error> {
                    Ok(self.begin_session(&Authenticate { authentication }).await?)
                }

                async fn assume_identity(
                    &self,
                    identity: IdentityReference<'_>,
                ) -> Result<Self::Authenticated, Error> {
                    let identity = identity.into_owned();
                    Ok(self.begin_session(&AssumeIdentity { identity }).await?)
                }
            },
            $($rows)*
        }
    };
}
bonsaidb_core::__storage_operations!(storage);

impl PartialEq for AsyncClient {
    /// Whether both share a connection.
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.link, &other.link)
    }
}

impl Debug for AsyncClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AsyncClient")
            .field("link", &self.link)
            .finish_non_exhaustive()
    }
}
