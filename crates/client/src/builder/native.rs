//! What clients of browsers do not have: a certificate of their own choice, a choice of runtimes, and threads that wait.

use std::sync::OnceLock;

use bonsaidb_wire::tls::Certificate;
use tokio::runtime::{Handle, Runtime, RuntimeFlavor};

use super::{Async, Builder};
use crate::{BlockingClient, Error};

/// Builds a [`BlockingClient`].
#[derive(Debug)]
pub enum Blocking {}

impl<Mode> Builder<Mode> {
    /// Trusts exactly this certificate, whatever it says, and no other. For QUIC alone: WebSockets trust whom the system
    /// trusts.
    pub fn with_certificate(mut self, certificate: Certificate) -> Self {
        self.trusted = Some(certificate);
        self
    }

    /// Sets the runtime that carries the connection. The present one unless set, and one of the library if there is none.
    pub fn with_runtime(mut self, runtime: Handle) -> Self {
        self.runtime = Some(runtime);
        self
    }
}

impl Builder<Async> {
    /// The runtime that was chosen, or the present one, or one of the library if there is none.
    pub(super) fn runtime(&self) -> Result<Handle, Error> {
        let present = self.runtime.clone().or_else(|| Handle::try_current().ok());
        present.map_or_else(own_runtime, Ok)
    }
}

impl Builder<Blocking> {
    /// Returns the client. It connects with the first request.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidUrl`].
    pub fn build(self) -> Result<BlockingClient, Error> {
        // A runtime of one thread does nothing while that thread waits for it.
        let is_fit = |runtime: &Handle| runtime.runtime_flavor() != RuntimeFlavor::CurrentThread;
        let present = || Handle::try_current().ok().filter(is_fit);
        let runtime = self.runtime.clone().or_else(present);
        let runtime = runtime.map_or_else(own_runtime, Ok)?;
        Ok(self.finish(runtime)?.into())
    }
}

/// The runtime of all clients whose programs have none: one thread.
fn own_runtime() -> Result<Handle, Error> {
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
