//! `ServerDatabase`: the handle through which application code in the server's process reads and writes one database.

use std::ops::Deref;

use async_trait::async_trait;
use bonsaidb_core::Result;
use bonsaidb_core::connection;
use bonsaidb_core::connection::{AsyncConnection, HasSchema, HasSession, Session};
use bonsaidb_core::internal::request::page::{AsyncPages, Selection};
use bonsaidb_core::internal::request::{AsyncService, Request, Response};
use bonsaidb_core::internal::typed::handle::{AsyncDatabaseHandle, AsyncPubSubHandle};
use bonsaidb_core::permissions::Permissions;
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

#[async_trait]
impl<B: Backend> AsyncService for ServerDatabase<B> {
    async fn call(&self, request: Request) -> Result<Response> {
        self.database.call(request).await
    }

    async fn scan(&self, selection: Selection, page_bytes: usize) -> Result<Box<dyn AsyncPages>> {
        self.database.scan(selection, page_bytes).await
    }

    fn identity(&self) -> Option<u64> {
        AsyncService::identity(&self.database)
    }

    fn clone_handle(&self) -> Option<Self> {
        Some(self.clone())
    }
}

impl<B: Backend> AsyncDatabaseHandle for ServerDatabase<B> {
    type Parent = CustomServer<B>;

    fn parent(&self) -> Self::Parent {
        self.server.clone()
    }

    async fn sleep(&self, time: std::time::Duration) {
        self.database.sleep(time).await;
    }
}

#[async_trait]
impl<B: Backend> AsyncPubSubHandle for ServerDatabase<B> {
    type Subscription = Subscriber;

    async fn subscription(&self) -> Result<Subscriber> {
        self.database.subscription().await
    }
}

bonsaidb_core::internal::impl_from! { for Database:
    [B: Backend] |database: ServerDatabase<B>| database.database.into_blocking();
    [B: Backend] |database: &ServerDatabase<B>| database.database.to_blocking();
}
