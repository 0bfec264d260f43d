//! The choice of the resource quota (CPU, memory and workers) that a client connection is charged to: that of its IP
//! address at first, and that of its user or role after a login.
//!
//! A connection is *unprivileged* until it has a permission: from the default permissions, a login, or a successful custom
//! API call. Until then all its work is charged to its address, its buffers are small, and it can be evicted.

use std::net::IpAddr;
use std::pin::{Pin, pin};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use bonsaidb_core::connection::Session;
use bonsaidb_core::{Error, Result, networking};
use bonsaidb_wire::Envelope;
use tokio::sync::{Notify, Semaphore};

use crate::quota::{ConnectionPermit, Meter, Principal, Quota};
use crate::state::ServerState;

/// The most live queries that wait on one connection. The rest of its 1,024 requests in flight stay free for others.
const WATCHES_MAX: usize = 1_000;

pub(super) struct ConnectionQuota {
    server: Arc<ServerState>,
    /// Notified when the connection must close: it was replaced or evicted, or exceeded a limit.
    pub close_signal: Arc<Notify>,
    /// The per-client limit on concurrent requests.
    pub permits: Semaphore,
    watches: Semaphore,
    is_privileged: AtomicBool,
    pub unprivileged_meter: Arc<Meter>,
    pub address: Arc<Quota>,
    address_permit: OnceLock<ConnectionPermit>,
    identity_permit: OnceLock<ConnectionPermit>,
}

impl ConnectionQuota {
    /// Registers a new, unprivileged connection.
    pub fn new(server: &Arc<ServerState>, address: Option<IpAddr>) -> Self {
        let close_signal = Arc::default();
        server.unprivileged.add(address, &close_signal);
        Self {
            server: Arc::clone(server),
            close_signal,
            permits: Semaphore::new(server.requests_per_client),
            watches: Semaphore::new(WATCHES_MAX),
            is_privileged: AtomicBool::new(false),
            unprivileged_meter: Arc::default(),
            address: server.quotas.of(Principal::Address(address)),
            address_permit: OnceLock::new(),
            identity_permit: OnceLock::new(),
        }
    }

    /// The quota of the first login, or else that of the address.
    pub fn current(&self) -> &Arc<Quota> {
        self.identity_permit
            .get()
            .map_or(&self.address, |permit| &permit.0)
    }

    pub fn is_privileged(&self) -> bool {
        self.is_privileged.load(Ordering::Relaxed)
    }

    /// Marks the connection as privileged without a login.
    pub fn promote_anonymous(&self) -> Result<()> {
        if !self.is_privileged() {
            let _ = self.address_permit.set(self.address.admit_connection()?);
            self.promote();
        }
        Ok(())
    }

    pub fn promote_on_login(&self, session: &Session) -> Result<()> {
        if session.identity().is_some() && self.identity_permit.get().is_none() {
            let quota = self.server.quotas.of(Principal::of(session.identity()));
            let _ = self.identity_permit.set(quota.admit_connection()?);
            self.promote();
        }
        Ok(())
    }

    fn promote(&self) {
        self.is_privileged.store(true, Ordering::Relaxed);
        self.server.unprivileged.remove(&self.close_signal);
    }

    /// Counts the long poll of a live query or a change feed, until the result is dropped.
    pub fn admit_watch(&self) -> Result<impl Sized + Send + use<'_>> {
        self.watches.try_acquire().map_err(|_| {
            Error::limit_exceeded(format!("a connection may have {WATCHES_MAX} live queries"))
        })
    }

    /// Returns the meter for a new request.
    pub fn meter(&self) -> Arc<Meter> {
        if self.is_privileged() {
            Meter::of(self.current())
        } else {
            Arc::clone(&self.unprivileged_meter)
        }
    }

    /// Waits until this client, and all clients together, may occupy another blocking thread.
    pub async fn acquire_worker(&self) -> impl Sized + Send + use<'_> {
        (
            self.permits.acquire().await,
            self.current().acquire_worker().await,
        )
    }

    /// Runs a request of `bytes` on a worker, which it releases while it waits for other nodes.
    pub async fn on_worker<F: Future + ?Sized>(
        &self,
        bytes: usize,
        request: Pin<&mut F>,
    ) -> F::Output {
        self.server
            .on_worker(|| self.acquire_worker(), bytes, request)
            .await
    }

    /// Like `on_worker`, but fails if the request times out before it begins.
    pub async fn on_worker_for<T>(
        &self,
        envelope: &Envelope<'_>,
        request: Pin<&mut impl Future<Output = Result<T>>>,
    ) -> Result<T> {
        let queued_at = Instant::now();
        let request = pin!(async {
            check_timeout(envelope, queued_at)?;
            request.await
        });
        self.on_worker(envelope.operation.len(), request).await
    }

    /// Like `acquire_worker`, but fails if the request has timed out meanwhile.
    pub async fn acquire_worker_for<'a>(
        &'a self,
        envelope: &Envelope<'_>,
    ) -> Result<impl Sized + Send + use<'a>> {
        let (queued_at, permit) = (Instant::now(), self.acquire_worker().await);
        check_timeout(envelope, queued_at).map(|()| permit)
    }
}

fn check_timeout(envelope: &Envelope<'_>, queued_at: Instant) -> Result<()> {
    if queued_at.elapsed() > Duration::from_millis(envelope.timeout_ms.into()) {
        return Err(Error::Networking(networking::Error::RequestTimeout));
    }
    Ok(())
}
