//! [`AsyncRemoteDatabase`]: the async handle to one database on a server, which sends each read and write as an RPC.

use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bonsaidb_core::connection;
use bonsaidb_core::connection::{HasSchema, HasSession, Session};
use bonsaidb_core::internal::request::change::WatchRequest;
use bonsaidb_core::internal::request::page::{AsyncPages, Page, Selection};
use bonsaidb_core::internal::request::{AsyncService, Request, Response};
use bonsaidb_core::internal::typed::handle::{AsyncDatabaseHandle, AsyncPubSubHandle};
use bonsaidb_core::networking::Error::{Connect, RequestTimeout};
use bonsaidb_core::schema::Schematic;
use bonsaidb_core::{Error, Result};
use bonsaidb_wire::decode;
use bonsaidb_wire::runtime::Instant;

use super::pages::RemotePages;
use super::{AsyncClient, AsyncRemoteSubscriber};
use crate::deadline::pause;

/// The pause between the attempts of a live query to reach its server.
const RETRY_INTERVAL: Duration = Duration::from_millis(250);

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

impl AsyncRemoteDatabase {
    /// Splits the wait of a live query into polls that end within the request timeout. Once it has subscribed, it retries
    /// for that long if the server is unreachable.
    async fn watch(&self, mut watch: Box<WatchRequest>) -> Result<Response> {
        let (begun, wait, timeout) = (Instant::now(), watch.wait, self.client.timeout);
        let (seen, mut failing_since) = (watch.version, None);
        loop {
            // A query since the last poll may have read another node, which lagged. So each switch changes the version.
            let switches = self.link.server_switches();
            watch.version = seen.map(|version| version.wrapping_sub(switches));
            watch.wait = wait.saturating_sub(begun.elapsed()).min(timeout / 2);
            let request = Request::Watch(watch.clone());
            let call = self.prepare(Some(&self.name), &request, request.effect())?;
            match self.link.call(&call).await.map_err(networking_error) {
                Ok(response) => {
                    let version = u64::try_from(decode::<Response>(&response.last)?)?;
                    if watch.version != Some(version) || begun.elapsed() >= wait {
                        return Ok(version.wrapping_add(switches).into());
                    }
                    failing_since = None;
                }
                Err(Error::Networking(_) | Error::Unavailable(_))
                    if watch.version.is_some()
                        && begun.elapsed() < wait
                        && failing_since.get_or_insert_with(Instant::now).elapsed() < timeout =>
                {
                    pause(&self.link.runtime, RETRY_INTERVAL).await;
                }
                Err(error) => return Err(error),
            }
        }
    }
}

/// Reports the failures of all transports as [`Error::Networking`], after which a live query continues.
fn networking_error(error: crate::Error) -> Error {
    match error {
        crate::Error::Core(_) | crate::Error::Network(_) => error.into(),
        other => Error::Networking(Connect(other.to_string())),
    }
}

#[async_trait]
impl AsyncService for AsyncRemoteDatabase {
    async fn call(&self, request: Request) -> Result<Response> {
        if let Request::Watch(watch) = request {
            return Box::pin(self.watch(watch)).await;
        }
        let is_long_poll = matches!(request, Request::FollowTransactions { wait: true, .. });
        let mut call = self.prepare(Some(&self.name), &request, request.effect())?;
        // A failed condition is a response, and the retry may have committed since.
        call.may_hedge &= !matches!(
            request,
            Request::TransactionWithKeys(..) | Request::KeyTransaction(_)
        );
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

bonsaidb_core::internal::debug_fields!(self => AsyncRemoteDatabase { name: self.name });
