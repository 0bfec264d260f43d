//! One type for a server in the process and one at the other side of a network.

use bonsaidb_client::{AsyncClient, AsyncRemoteDatabase};
use bonsaidb_core::async_trait::async_trait;
use bonsaidb_core::connection::{
    AsyncConnection, AsyncLowLevelConnection, AsyncPages, AsyncStorageConnection, Authentication,
    HasSchema, HasSession, IdentityReference, Selection, Session,
};
use bonsaidb_core::keyvalue::AsyncKeyValue;
#[allow(clippy::wildcard_imports)] // the names in the tables' rows
use bonsaidb_core::operations::*;
use bonsaidb_core::schema::{Schema, Schematic};
use bonsaidb_server::{Backend, CustomServer, NoBackend, ServerDatabase};

/// A server, wherever it is. Every call goes to the one inside.
#[derive(Debug)]
pub enum AnyServerConnection<B: Backend> {
    /// In this process.
    Local(CustomServer<B>),
    /// At the other side of a network.
    Networked(AsyncClient),
}

/// A database of a server, wherever that is. Every call goes to the one inside.
#[derive(Debug)]
pub enum AnyDatabase<B: Backend = NoBackend> {
    /// In this process.
    Local(ServerDatabase<B>),
    /// At the other side of a network.
    Networked(AsyncRemoteDatabase),
}

// A derive would demand that the backend is `Clone`.
impl<B: Backend> Clone for AnyServerConnection<B> {
    fn clone(&self) -> Self {
        match self {
            Self::Local(inner) => Self::Local(inner.clone()),
            Self::Networked(inner) => Self::Networked(inner.clone()),
        }
    }
}

// A derive would demand that the backend is `Clone`.
impl<B: Backend> Clone for AnyDatabase<B> {
    fn clone(&self) -> Self {
        match self {
            Self::Local(inner) => Self::Local(inner.clone()),
            Self::Networked(inner) => Self::Networked(inner.clone()),
        }
    }
}

macro_rules! through_either {
    ($this:expr, $inner:ident => $call:expr) => {
        match $this {
            Self::Local($inner) => $call,
            Self::Networked($inner) => $call,
        }
    };
}

impl<B: Backend> HasSession for AnyServerConnection<B> {
    fn session(&self) -> Option<&Session> {
        through_either!(self, server => server.session())
    }
}

impl<B: Backend> HasSession for AnyDatabase<B> {
    fn session(&self) -> Option<&Session> {
        through_either!(self, database => database.session())
    }
}

impl<B: Backend> HasSchema for AnyDatabase<B> {
    fn schematic(&self) -> &Schematic {
        through_either!(self, database => database.schematic())
    }
}

macro_rules! low_level {
    ($($rows:tt)*) => {
        bonsaidb_core::__forwarding! {
            through_either, AsyncLowLevelConnection,
            [#[async_trait] impl<B: Backend> AsyncLowLevelConnection for AnyDatabase<B>],
            {
                async fn read_in_pages(
                    &self,
                    selection: Selection,
                ) -> Result<Box<dyn AsyncPages>, Error> {
                    through_either!(self, database => database.read_in_pages(selection).await)
                }
            };
            $($rows)*
        }
    };
}
bonsaidb_core::__low_level_operations!(low_level);

macro_rules! key_value {
    ($($rows:tt)*) => {
        bonsaidb_core::__forwarding! {
            through_either, AsyncKeyValue,
            [#[async_trait] impl<B: Backend> AsyncKeyValue for AnyDatabase<B>], {};
            $($rows)*
        }
    };
}
bonsaidb_core::__key_value_operations!(key_value);

macro_rules! connection {
    ($($rows:tt)*) => {
        bonsaidb_core::__forwarding! {
            through_either, AsyncConnection,
            [#[async_trait] impl<B: Backend> AsyncConnection for AnyDatabase<B>],
            {
                type Storage = AnyServerConnection<B>;

                fn storage(&self) -> Self::Storage {
                    match self {
                        Self::Local(database) => AnyServerConnection::Local(database.storage()),
                        Self::Networked(database) => {
                            AnyServerConnection::Networked(database.storage())
                        }
                    }
                }
            };
            $($rows)*
        }
    };
}
bonsaidb_core::__connection_operations!(connection);

macro_rules! storage {
    ($($rows:tt)*) => {
        bonsaidb_core::__forwarding! {
            through_either, AsyncStorageConnection,
            [#[async_trait] impl<B: Backend> AsyncStorageConnection for AnyServerConnection<B>],
            {
                type Authenticated = Self;
                type Database = AnyDatabase<B>;

                async fn admin(&self) -> Self::Database {
                    match self {
                        Self::Local(server) => AnyDatabase::Local(server.admin().await),
                        Self::Networked(client) => AnyDatabase::Networked(client.admin().await),
                    }
                }

                async fn database<DB: Schema>(&self, name: &str) -> Result<Self::Database, Error> {
                    Ok(match self {
                        Self::Local(server) => {
                            AnyDatabase::Local(server.database::<DB>(name).await?)
                        }
                        Self::Networked(client) => {
                            AnyDatabase::Networked(client.database::<DB>(name).await?)
                        }
                    })
                }

                async fn authenticate(
                    &self,
                    authentication: Authentication,
                ) -> Result<Self::Authenticated, Error> {
                    Ok(match self {
                        Self::Local(server) => {
                            Self::Local(server.authenticate(authentication).await?)
                        }
                        Self::Networked(client) => {
                            Self::Networked(client.authenticate(authentication).await?)
                        }
                    })
                }

                async fn assume_identity(
                    &self,
                    identity: IdentityReference<'_>,
                ) -> Result<Self::Authenticated, Error> {
                    Ok(match self {
                        Self::Local(server) => {
                            Self::Local(server.assume_identity(identity).await?)
                        }
                        Self::Networked(client) => {
                            Self::Networked(client.assume_identity(identity).await?)
                        }
                    })
                }
            };
            $($rows)*
        }
    };
}
bonsaidb_core::__storage_operations!(storage);
