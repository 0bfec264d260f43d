//! Enums over an in-process server and a network client, so that an application can choose at run time where its
//! database is.

use bonsaidb_client::{AsyncClient, AsyncRemoteDatabase};
use bonsaidb_core::Result;
use bonsaidb_core::async_trait::async_trait;
use bonsaidb_core::connection::{
    Authentication, HasSchema, HasSession, IdentityReference, Session,
};
use bonsaidb_core::internal::request::page::{AsyncPages, Selection};
use bonsaidb_core::internal::request::{AsyncService, Request, Response, StorageRequest};
use bonsaidb_core::internal::typed::handle::{AsyncDatabaseHandle, AsyncStorageHandle};
use bonsaidb_core::schema::{Schema, Schematic};
use bonsaidb_server::{Backend, CustomServer, NoBackend, ServerDatabase};

/// An in-process or remote server. All calls are delegated.
#[derive(Debug)]
pub enum AnyServerConnection<B: Backend> {
    /// In this process.
    Local(CustomServer<B>),
    /// A network client.
    Networked(AsyncClient),
}

/// A database of an in-process or remote server. All calls are delegated.
#[derive(Debug)]
#[allow(clippy::large_enum_variant)] // as in 0.5
pub enum AnyDatabase<B: Backend = NoBackend> {
    /// In this process.
    Local(ServerDatabase<B>),
    /// A database of a network client.
    Networked(AsyncRemoteDatabase),
}

/// Evaluates an expression for either variant. With `in`, the result is wrapped in the same variant of that type.
macro_rules! either {
    ($this:expr, $inner:ident => $call:expr) => {
        match $this {
            Self::Local($inner) => $call,
            Self::Networked($inner) => $call,
        }
    };
    ($this:expr, $inner:ident => $call:expr, in $outer:ident) => {
        match $this {
            Self::Local($inner) => $outer::Local($call),
            Self::Networked($inner) => $outer::Networked($call),
        }
    };
}

// A derive would demand that the backend is `Clone`.
impl<B: Backend> Clone for AnyServerConnection<B> {
    fn clone(&self) -> Self {
        either!(self, server => server.clone(), in Self)
    }
}

impl<B: Backend> Clone for AnyDatabase<B> {
    fn clone(&self) -> Self {
        either!(self, database => database.clone(), in Self)
    }
}

impl<B: Backend> HasSession for AnyServerConnection<B> {
    fn session(&self) -> Option<&Session> {
        either!(self, server => server.session())
    }
}

impl<B: Backend> HasSession for AnyDatabase<B> {
    fn session(&self) -> Option<&Session> {
        either!(self, database => database.session())
    }
}

impl<B: Backend> HasSchema for AnyDatabase<B> {
    fn schematic(&self) -> &Schematic {
        either!(self, database => database.schematic())
    }
}

#[async_trait]
impl<B: Backend> AsyncService for AnyDatabase<B> {
    async fn call(&self, request: Request) -> Result<Response> {
        either!(self, database => database.call(request).await)
    }

    async fn scan(&self, selection: Selection, page_bytes: usize) -> Result<Box<dyn AsyncPages>> {
        either!(self, database => database.scan(selection, page_bytes).await)
    }

    fn identity(&self) -> Option<u64> {
        either!(self, database => database.identity())
    }

    fn clone_handle(&self) -> Option<Self> {
        Some(self.clone())
    }
}

impl<B: Backend> AsyncDatabaseHandle for AnyDatabase<B> {
    type Parent = AnyServerConnection<B>;

    fn parent(&self) -> Self::Parent {
        either!(self, database => database.parent(), in AnyServerConnection)
    }

    async fn sleep(&self, time: std::time::Duration) {
        either!(self, database => database.sleep(time).await);
    }
}

#[async_trait]
impl<B: Backend> AsyncStorageHandle for AnyServerConnection<B> {
    type Child = AnyDatabase<B>;

    async fn execute(&self, request: StorageRequest) -> Result<Response> {
        either!(self, server => server.execute(request).await)
    }

    fn admin_handle(&self) -> Self::Child {
        either!(self, server => server.admin_handle(), in AnyDatabase)
    }

    async fn database_handle<DB: Schema>(&self, name: &str) -> Result<Self::Child> {
        Ok(either!(self, server => server.database_handle::<DB>(name).await?, in AnyDatabase))
    }

    async fn assumed(&self, identity: IdentityReference<'static>) -> Result<Self> {
        Ok(either!(self, server => server.assumed(identity).await?, in Self))
    }

    async fn authenticated(&self, authentication: Authentication) -> Result<Self> {
        Ok(either!(self, server => server.authenticated(authentication).await?, in Self))
    }
}
