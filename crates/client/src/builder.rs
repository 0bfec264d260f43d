//! [`Builder`]: the configuration of a network client, such as server addresses, timeouts and callbacks.

#[cfg(target_family = "wasm")]
mod browser;
#[cfg(not(target_family = "wasm"))]
mod native;

use std::marker::PhantomData;
use std::sync::Arc;
use std::time::Duration;

use bonsaidb_core::api::Api;
use bonsaidb_wire::runtime::Handle;
#[cfg(not(target_family = "wasm"))]
pub use native::Blocking;
use url::Url;

use crate::api::{ApiCallback, Callbacks};
use crate::connect::{self, Connect, PinnedCertificate};
use crate::link::{Link, Options};
use crate::{AsyncClient, Result};

/// The default timeout of requests and of connecting.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Builds an [`AsyncClient`].
#[derive(Debug)]
pub enum Async {}

/// The configuration of a client.
#[must_use]
pub struct Builder<Mode> {
    urls: Vec<Url>,
    /// Custom connectors, in addition to the URLs.
    connectors: Vec<Arc<dyn Connect>>,
    pinned: Option<PinnedCertificate>,
    callbacks: Callbacks,
    request_timeout: Duration,
    connect_timeout: Duration,
    resumes_sessions: bool,
    runtime: Option<Handle>,
    mode: PhantomData<Mode>,
}

impl<Mode> Builder<Mode> {
    pub(crate) fn new(url: Url) -> Self {
        Self::at(vec![url], Vec::new())
    }

    fn at(urls: Vec<Url>, connectors: Vec<Arc<dyn Connect>>) -> Self {
        Self {
            urls,
            connectors,
            pinned: None,
            callbacks: Callbacks::default(),
            request_timeout: TIMEOUT,
            connect_timeout: TIMEOUT,
            resumes_sessions: true,
            runtime: None,
            mode: PhantomData,
        }
    }

    /// Configures a client with a custom connector.
    #[doc(hidden)]
    pub fn over(connector: Arc<dyn Connect>) -> Self {
        Self::at(Vec::new(), vec![connector])
    }

    /// Adds another address of the server, or of another node of its cluster. Requests and subscribers fail over to the
    /// next address when a server does not respond, or is cut off from its cluster.
    pub fn with_url(mut self, url: Url) -> Self {
        self.urls.push(url);
        self
    }

    /// Adds a custom connector as another address.
    #[doc(hidden)]
    pub fn with_connector(mut self, connector: Arc<dyn Connect>) -> Self {
        self.connectors.push(connector);
        self
    }

    /// Declares a custom API. This is optional, and exists for compatibility with 0.5.
    pub const fn with_api<A: Api>(self) -> Self {
        self
    }

    /// Calls `callback` with each response that the server pushes for an API without a request.
    pub fn with_api_callback<A: Api>(mut self, callback: ApiCallback<A>) -> Self {
        self.callbacks.insert(callback);
        self
    }

    bonsaidb_core::internal::setters! {
        /// Sets the timeout of a request, including its retries. The default is 60 seconds.
        pub fn with_request_timeout(timeout: impl Into<Duration>) {
            request_timeout = timeout.into()
        }
        /// Sets the timeout for connecting. The default is 60 seconds.
        pub fn with_connect_timeout(timeout: impl Into<Duration>) {
            connect_timeout = timeout.into()
        }
        /// Sets whether sessions are resumed after a reconnect within ten minutes, also across a restart of the server. The
        /// default is `true`. Otherwise their handles become anonymous.
        pub const fn resume_sessions(resume: bool) { resumes_sessions = resume }
    }

    fn finish(self, runtime: Handle) -> Result<AsyncClient> {
        let pinned = self.pinned.as_ref();
        let connectors = self.urls.iter().map(|url| connect::connector(url, pinned));
        let mut connectors = connectors.collect::<Result<Vec<_>, _>>()?;
        connectors.extend(self.connectors);
        let options = Options {
            connectors,
            connect_timeout: self.connect_timeout,
            resumes_sessions: self.resumes_sessions,
            callbacks: Arc::new(self.callbacks),
        };
        let link = Link::new(options, runtime)?;
        Ok(AsyncClient::over(link, self.request_timeout))
    }
}

impl Builder<Async> {
    /// Returns the client. It connects with the first request.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidUrl`](crate::Error::InvalidUrl).
    pub fn build(self) -> Result<AsyncClient> {
        let runtime = self.runtime()?;
        self.finish(runtime)
    }
}

bonsaidb_core::internal::debug_fields!([Mode] self => Builder<Mode> {
    urls: self.urls.iter().map(Url::as_str).collect::<Vec<_>>(),
    callbacks: self.callbacks,
});

impl AsyncClient {
    /// Configures a client of the server at `url`.
    pub fn build(url: Url) -> Builder<Async> {
        Builder::new(url)
    }

    /// Returns a client of the server at `url`. It connects with the first request.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidUrl`](crate::Error::InvalidUrl).
    pub fn new(url: Url) -> Result<Self> {
        Self::build(url).build()
    }
}
