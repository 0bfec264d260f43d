//! Clients in one expression.

#[cfg(target_family = "wasm")]
mod browser;
#[cfg(not(target_family = "wasm"))]
mod native;

use std::fmt::{self, Debug};
use std::marker::PhantomData;
use std::sync::Arc;
use std::time::Duration;

use bonsaidb_core::api::Api;
use bonsaidb_wire::runtime::Handle;
#[cfg(not(target_family = "wasm"))]
pub use native::Blocking;
use url::Url;

use crate::api::{ApiCallback, Callbacks};
use crate::connect::{self, Connect, Trusted};
use crate::link::{Link, Options};
use crate::{AsyncClient, Error};

/// How long a request, or making a connection, may take unless it is told otherwise.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Builds an [`AsyncClient`].
#[derive(Debug)]
pub enum Async {}

/// The configuration of a client.
#[must_use]
pub struct Builder<Mode> {
    urls: Vec<Url>,
    /// Other ways to the server than addresses.
    ways: Vec<Arc<dyn Connect>>,
    trusted: Option<Trusted>,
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

    fn at(urls: Vec<Url>, ways: Vec<Arc<dyn Connect>>) -> Self {
        Self {
            urls,
            ways,
            trusted: None,
            callbacks: Callbacks::default(),
            request_timeout: TIMEOUT,
            connect_timeout: TIMEOUT,
            resumes_sessions: true,
            runtime: None,
            mode: PhantomData,
        }
    }

    /// Configures a client whose connections are made by `way`.
    #[doc(hidden)]
    pub fn over(way: Arc<dyn Connect>) -> Self {
        Self::at(Vec::new(), vec![way])
    }

    /// Adds another address of the server, or that of another node of its cluster. When one of them does not answer, requests and
    /// subscribers go on with the next one.
    pub fn with_url(mut self, url: Url) -> Self {
        self.urls.push(url);
        self
    }

    /// Says that requests of an API will be sent. They can be sent without.
    pub const fn with_api<A: Api>(self) -> Self {
        self
    }

    /// Calls `callback` with what the server sends for an API without having been asked.
    pub fn with_api_callback<A: Api>(mut self, callback: ApiCallback<A>) -> Self {
        self.callbacks.insert(callback);
        self
    }

    /// Sets for how long a request waits for its answer. 60 seconds unless set.
    pub fn with_request_timeout(mut self, timeout: impl Into<Duration>) -> Self {
        self.request_timeout = timeout.into();
        self
    }

    /// Sets how long it may take to connect. 60 seconds unless set.
    pub fn with_connect_timeout(mut self, timeout: impl Into<Duration>) -> Self {
        self.connect_timeout = timeout.into();
        self
    }

    /// Sets whether sessions go on when the connection was lost and made anew, for up to ten minutes, also when the server
    /// was started anew. They do unless set; if not, requests of their handles run as before a login.
    pub const fn resume_sessions(mut self, resume: bool) -> Self {
        self.resumes_sessions = resume;
        self
    }

    fn finish(self, runtime: Handle) -> Result<AsyncClient, Error> {
        let trusted = self.trusted.as_ref();
        let ways = self.urls.iter().map(|url| connect::way(url, trusted));
        let mut ways = ways.collect::<Result<Vec<_>, _>>()?;
        ways.extend(self.ways);
        let options = Options {
            ways,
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
    /// [`Error::InvalidUrl`].
    pub fn build(self) -> Result<AsyncClient, Error> {
        let runtime = self.runtime()?;
        self.finish(runtime)
    }
}

impl<Mode> Debug for Builder<Mode> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Builder")
            .field(
                "urls",
                &self.urls.iter().map(Url::as_str).collect::<Vec<_>>(),
            )
            .field("callbacks", &self.callbacks)
            .finish_non_exhaustive()
    }
}
