//! A wrapper for long-lived HTTP response streams. It counts unsent bytes against the client's memory quota, and ends
//! the stream on logout or server shutdown.

use std::pin::pin;
use std::sync::Arc;

use async_trait::async_trait;
use bonsaidb_core::{Error, Result};
use bonsaidb_server::internal::{BearerSession, ConnectionPermit, Meter, ServerState, Unsent};

use crate::gateway::BodyStream;

pub(super) struct GuardedStream {
    pub inner: Box<dyn BodyStream>,
    pub server: Arc<ServerState>,
    pub session: Option<BearerSession>,
    pub meter: Arc<Meter>,
    /// `None` for a client without a quota.
    pub permit: Option<ConnectionPermit>,
    /// The charge for the last chunk, which has been sent when the next one is requested.
    pub unsent: Option<Unsent>,
}

impl GuardedStream {
    async fn next_within_quota(&mut self) -> Result<Option<Vec<u8>>> {
        let Some(ConnectionPermit(quota)) = &self.permit else {
            return self.inner.next().await;
        };
        self.unsent = None;
        let _worker = if self.inner.is_endless() {
            None
        } else {
            Some(quota.acquire_worker().await)
        };
        let mut next = self.inner.next();
        let next = pin!(quota.with_capacity(next.as_mut()));
        let chunk = self.meter.run(next).await?;
        self.unsent = quota.charge_unsent(chunk.as_ref().map_or(0, Vec::len));
        Ok(chunk)
    }
}

#[async_trait]
impl BodyStream for GuardedStream {
    async fn next(&mut self) -> Result<Option<Vec<u8>>> {
        let (server, is_endless) = (Arc::clone(&self.server), self.inner.is_endless());
        // A feed just ends, but a truncated list must not look complete.
        let end = |error| if is_endless { Ok(None) } else { Err(error) };
        let chunk = tokio::select! {
            biased;
            () = server.shutdown.begun(), if is_endless => return Ok(None),
            () = server.shutdown.closed() =>
                return end(Error::unavailable("the server is shutting down")),
            chunk = self.next_within_quota() => chunk?,
        };
        // Check after the wait, which can take hours.
        if let (Some(session), Some(_)) = (&self.session, &chunk)
            && !server.sessions.is_valid(session).await?
        {
            return end(Error::InvalidCredentials);
        }
        Ok(chunk)
    }
}
