//! A database of a server.

use std::ops::Deref;

use async_trait::async_trait;
use bonsaidb_core::connection::{
    AsyncConnection, AsyncLowLevelConnection, AsyncPages, HasSchema, HasSession, Selection, Session,
};
use bonsaidb_core::keyvalue::AsyncKeyValue;
#[allow(clippy::wildcard_imports)] // the names in the tables' rows
use bonsaidb_core::operations::*;
use bonsaidb_core::permissions::Permissions;
use bonsaidb_core::pubsub::AsyncPubSub;
use bonsaidb_core::schema::Schematic;
use bonsaidb_local::{AsyncDatabase, Database, Subscriber};

use crate::{Backend, CustomServer, NoBackend};

/// A database of a server.
#[derive(Debug)]
pub struct ServerDatabase<B: Backend = NoBackend> {
    server: CustomServer<B>,
    database: AsyncDatabase,
}

impl<B: Backend> ServerDatabase<B> {
    pub(crate) const fn new(server: CustomServer<B>, database: AsyncDatabase) -> Self {
        Self { server, database }
    }

    /// Returns a handle limited to `effective_permissions`, or `None` if this one already acts for a session.
    #[must_use]
    pub fn with_effective_permissions(&self, effective_permissions: Permissions) -> Option<Self> {
        let database = self
            .database
            .with_effective_permissions(effective_permissions)?;
        let server = self.server.acting_as(database.storage());
        Some(Self { server, database })
    }

    /// Returns a handle whose reads have this level where the server is a node of a cluster.
    #[must_use]
    pub fn with_read_level(&self, level: connection::ReadLevel) -> Self {
        Self::new(self.server.clone(), self.database.with_read_level(level))
    }
}

impl<B: Backend> Clone for ServerDatabase<B> {
    fn clone(&self) -> Self {
        Self::new(self.server.clone(), self.database.clone())
    }
}

impl<B: Backend> Deref for ServerDatabase<B> {
    type Target = AsyncDatabase;

    fn deref(&self) -> &Self::Target {
        &self.database
    }
}

impl<B: Backend> HasSession for ServerDatabase<B> {
    fn session(&self) -> Option<&Session> {
        self.database.session()
    }
}

impl<B: Backend> HasSchema for ServerDatabase<B> {
    fn schematic(&self) -> &Schematic {
        self.database.schematic()
    }
}

macro_rules! through_database {
    ($this:expr, $inner:ident => $call:expr) => {{
        let $inner = &$this.database;
        $call
    }};
}

macro_rules! low_level {
    ($($rows:tt)*) => {
        bonsaidb_core::__forwarding! {
            through_database, AsyncLowLevelConnection,
            [#[async_trait] impl<B: Backend> AsyncLowLevelConnection for ServerDatabase<B>],
            {
                async fn read_in_pages(
                    &self,
                    selection: Selection,
                ) -> Result<Box<dyn AsyncPages>, Error> {
                    self.database.read_in_pages(selection).await
                }
            };
            $($rows)*
        }
    };
}
bonsaidb_core::__low_level_operations!(low_level);

macro_rules! connection {
    ($($rows:tt)*) => {
        bonsaidb_core::__forwarding! {
            through_database, AsyncConnection,
            [#[async_trait] impl<B: Backend> AsyncConnection for ServerDatabase<B>],
            {
                type Storage = CustomServer<B>;

                fn storage(&self) -> Self::Storage {
                    self.server.clone()
                }
            };
            $($rows)*
        }
    };
}
bonsaidb_core::__connection_operations!(connection);

macro_rules! key_value {
    ($($rows:tt)*) => {
        bonsaidb_core::__forwarding! {
            through_database, AsyncKeyValue,
            [#[async_trait] impl<B: Backend> AsyncKeyValue for ServerDatabase<B>], {};
            $($rows)*
        }
    };
}
bonsaidb_core::__key_value_operations!(key_value);

macro_rules! publisher {
    ($($rows:tt)*) => {
        bonsaidb_core::__forwarding! {
            through_database, AsyncPubSub,
            [#[async_trait] impl<B: Backend> AsyncPubSub for ServerDatabase<B>],
            {
                type Subscriber = Subscriber;

                async fn create_subscriber(&self) -> Result<Self::Subscriber, Error> {
                    self.database.create_subscriber().await
                }
            };
            $($rows)*
        }
    };
}
bonsaidb_core::__pubsub_operations!(publisher);

impl<B: Backend> From<ServerDatabase<B>> for Database {
    fn from(database: ServerDatabase<B>) -> Self {
        database.database.into_blocking()
    }
}

impl<B: Backend> From<&ServerDatabase<B>> for Database {
    fn from(database: &ServerDatabase<B>) -> Self {
        database.database.to_blocking()
    }
}
