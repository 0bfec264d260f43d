//! The builder options that browsers lack: certificate pinning, the choice of a runtime, and blocking clients.

use std::sync::OnceLock;

use bonsaidb_wire::tls::Certificate;
use tokio::runtime::{Handle, Runtime, RuntimeFlavor};

use super::{Async, Builder};
use crate::{BlockingClient, Result};

/// Builds a [`BlockingClient`].
#[derive(Debug)]
pub enum Blocking {}

impl<Mode> Builder<Mode> {
    /// Pins the server's certificate: exactly this one is accepted, regardless of its names and validity period. It
    /// applies to QUIC only; WebSockets use the system's trust store.
    pub fn with_certificate(mut self, certificate: Certificate) -> Self {
        self.pinned = Some(certificate);
        self
    }

    /// Sets the runtime that drives the connection. The default is the current one, or else a shared background
    /// runtime.
    pub fn with_runtime(mut self, runtime: Handle) -> Self {
        self.runtime = Some(runtime);
        self
    }
}

impl Builder<Async> {
    /// Returns the configured runtime, or the default.
    pub(super) fn runtime(&self) -> Result<Handle> {
        let current = self.runtime.clone().or_else(|| Handle::try_current().ok());
        current.map_or_else(shared_runtime, Ok)
    }
}

impl Builder<Blocking> {
    /// Returns the client. It connects with the first request.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidUrl`](crate::Error::InvalidUrl).
    pub fn build(self) -> Result<BlockingClient> {
        // A single-threaded runtime makes no progress while its thread blocks.
        let is_eligible =
            |runtime: &Handle| runtime.runtime_flavor() != RuntimeFlavor::CurrentThread;
        let current = || Handle::try_current().ok().filter(is_eligible);
        let runtime = self.runtime.clone().or_else(current);
        let runtime = runtime.map_or_else(shared_runtime, Ok)?;
        Ok(self.finish(runtime)?.into())
    }
}

/// The single-threaded background runtime of clients without one.
fn shared_runtime() -> Result<Handle> {
    static RUNTIME: OnceLock<Runtime> = OnceLock::new();
    if let Some(runtime) = RUNTIME.get() {
        return Ok(runtime.handle().clone());
    }
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(1)
        .thread_name("bonsaidb-client")
        .enable_all()
        .build();
    let runtime = runtime.map_err(bonsaidb_core::Error::internal)?;
    Ok(RUNTIME.get_or_init(|| runtime).handle().clone())
}

impl BlockingClient {
    /// Configures a client of the server at `url`.
    pub fn build(url: url::Url) -> Builder<Blocking> {
        Builder::new(url)
    }

    /// Returns a client of the server at `url`. It connects with the first request.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidUrl`](crate::Error::InvalidUrl).
    pub fn new(url: url::Url) -> Result<Self> {
        Self::build(url).build()
    }
}
