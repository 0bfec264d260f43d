//! [`AsyncRemoteDatabase`]: the async handle to one database on a server, which sends each read and write as an RPC.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bonsaidb_core::connection;
use bonsaidb_core::connection::{HasSchema, HasSession, Session};
use bonsaidb_core::internal::request::change::{Change, ChangeRequest};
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
use crate::link::PreparedCall;

/// The pause between the attempts of a long poll to reach its server.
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
    /// Encodes a request, with the types that it was written for.
    pub(super) fn prepare_request(&self, request: &Request) -> Result<PreparedCall<'_>> {
        let has_types = request.has_types() && self.schematic.collections().next().is_some();
        let own = || has_types.then(|| Arc::clone(self.schematic.caller_types()));
        Ok(PreparedCall {
            types: request.other_types(&self.schematic)?.or_else(own),
            ..self.prepare(Some(&self.name), request, request.effect())?
        })
    }

    /// Splits a wait for a change into polls that end within the request timeout. Once it has a position, it retries for that
    /// long if the server is unreachable.
    async fn poll_change(&self, mut poll: Box<ChangeRequest>) -> Result<Response> {
        let (begun, wait, timeout) = (Instant::now(), poll.wait, self.client.timeout);
        let (seen, mut failing_since) = (poll.after, None);
        loop {
            // A query since the last poll may have read another node, which lagged. So each switch changes a version.
            let switches = if poll.subject.has_versions() {
                self.link.server_switches()
            } else {
                0
            };
            poll.after = seen.map(|position| position.wrapping_sub(switches));
            poll.wait = wait.saturating_sub(begun.elapsed()).min(timeout / 2);
            let request = Request::Change(poll.clone());
            let call = self.prepare_request(&request)?;
            match self.link.call(&call).await.map_err(networking_error) {
                Ok(response) => {
                    let mut change = Change::try_from(decode::<Response>(&response.last)?)?;
                    if change.differs_from(poll.after) || begun.elapsed() >= wait {
                        change.position = change.position.wrapping_add(switches);
                        return Ok(change.into());
                    }
                    failing_since = None;
                }
                // The server is only slow. The keep-alive of the connection finds one that is gone.
                Err(Error::Networking(RequestTimeout))
                    if seen.is_some() && begun.elapsed() < wait && self.link.is_connected() => {}
                Err(Error::Networking(_) | Error::Unavailable(_))
                    if seen.is_some()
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

/// Reports the failures of all transports as [`Error::Networking`], after which a reader of changes continues.
fn networking_error(error: crate::Error) -> Error {
    match error {
        crate::Error::Core(_) | crate::Error::Network(_) => error.into(),
        other => Error::Networking(Connect(other.to_string())),
    }
}

#[async_trait]
impl AsyncService for AsyncRemoteDatabase {
    async fn call(&self, request: Request) -> Result<Response> {
        let request = match request {
            Request::Change(poll) if poll.is_long_poll() || poll.subject.has_versions() => {
                return Box::pin(self.poll_change(poll)).await;
            }
            request => request,
        };
        let mut call = self.prepare_request(&request)?;
        // A failed condition is a response, and the retry may have committed since.
        call.may_hedge &= !matches!(&request, Request::Write(write) if write.keys.is_some());
        drop(request);
        let response = self.link.call(&call).await?;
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

    fn identity(&self) -> Option<u64> {
        let hasher = BuildHasherDefault::<DefaultHasher>::new();
        Some(hasher.hash_one((Arc::as_ptr(&self.client.link.options).addr(), &self.name)))
    }

    fn clone_handle(&self) -> Option<Self> {
        Some(self.clone())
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
