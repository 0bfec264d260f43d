//! [`AsyncRemoteDatabase`]: the async handle to one database on a server, which sends each read and write as an RPC.

use std::ops::Deref;
use std::sync::Arc;

use async_trait::async_trait;
use bonsaidb_core::connection::{
    self, AsyncPages, HasSchema, HasSession, Page, Selection, Session,
};
use bonsaidb_core::handle::{AsyncDatabaseHandle, AsyncPubSubHandle};
use bonsaidb_core::networking::Error::RequestTimeout;
use bonsaidb_core::request::{AsyncService, Request, Response};
use bonsaidb_core::schema::Schematic;
use bonsaidb_core::{Error, Result};
use bonsaidb_wire::decode;

use super::pages::RemotePages;
use super::{AsyncClient, AsyncRemoteSubscriber};

/// A database on a server. Each operation is one request.
#[derive(Clone)]
pub struct AsyncRemoteDatabase {
    pub(super) client: AsyncClient,
    pub(super) name: Arc<str>,
    schematic: Arc<Schematic>,
}

impl AsyncRemoteDatabase {
    pub(super) fn new(client: &AsyncClient, name: &str, schematic: Arc<Schematic>) -> Self {
        Self {
            client: client.clone(),
            name: name.into(),
            schematic,
        }
    }

    /// Returns the name of the database.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns a handle that reads at this level if the server is a node of a cluster.
    #[must_use]
    pub fn with_read_level(&self, level: connection::ReadLevel) -> Self {
        Self {
            client: self.client.with_read_level(level),
            ..self.clone()
        }
    }
}

impl Deref for AsyncRemoteDatabase {
    type Target = AsyncClient;

    fn deref(&self) -> &Self::Target {
        &self.client
    }
}

impl HasSession for AsyncRemoteDatabase {
    fn session(&self) -> Option<&Session> {
        self.client.session()
    }
}

impl HasSchema for AsyncRemoteDatabase {
    fn schematic(&self) -> &Schematic {
        &self.schematic
    }
}

#[async_trait]
impl AsyncService for AsyncRemoteDatabase {
    async fn call(&self, request: Request) -> Result<Response> {
        let is_long_poll = matches!(request, Request::FollowTransactions { wait: true, .. });
        let call = self.prepare(Some(&self.name), &request, request.effect())?;
        drop(request);
        let response = loop {
            match self.link.call(&call).await.map_err(Error::from) {
                Err(Error::Networking(RequestTimeout))
                    if is_long_poll && self.link.is_connected() => {}
                response => break response?,
            }
        };
        if response.pages.is_empty() {
            return decode(&response.last);
        }
        let mut pages = Vec::<Page>::new();
        for page in response.pages.into_iter().chain([response.last]) {
            tokio::task::yield_now().await; // Decoding a large result takes a while.
            pages.push(decode::<Response>(&page)?.try_into()?);
        }
        Ok(Page::concat(pages).into())
    }

    async fn scan(&self, selection: Selection, _: usize) -> Result<Box<dyn AsyncPages>> {
        Ok(Box::new(RemotePages::begin(self, selection).await?))
    }
}

impl AsyncDatabaseHandle for AsyncRemoteDatabase {
    type Parent = AsyncClient;

    fn parent(&self) -> Self::Parent {
        self.client.clone()
    }

    async fn sleep(&self, time: std::time::Duration) {
        crate::deadline::pause(&self.link.runtime, time).await;
    }
}

#[async_trait]
impl AsyncPubSubHandle for AsyncRemoteDatabase {
    type Subscription = AsyncRemoteSubscriber;

    async fn subscription(&self) -> Result<Self::Subscription> {
        Ok(AsyncRemoteSubscriber::create(&self.client, &self.name).await?)
    }
}

bonsaidb_core::debug_fields!(self => AsyncRemoteDatabase { name: self.name });
