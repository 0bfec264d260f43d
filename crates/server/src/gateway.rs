//! The plug-in trait through which the server passes HTTP/JSON API requests, tunneled in its binary RPC protocol, to
//! `bonsaidb-http`.

use std::any::Any;
use std::fmt::{self, Debug};
use std::sync::Arc;

use async_trait::async_trait;
use bonsaidb_core::Result;
use bonsaidb_local::AsyncStorage;
use bonsaidb_wire::HttpResponse;

use crate::client::Client;
use crate::handle::ServerHandle;

/// The handler of tunneled requests. The server treats them as opaque bytes.
#[async_trait]
#[doc(hidden)]
pub trait Gateway: Any + Send + Sync {
    /// Authorizes a request from its head alone. If it was sent as a read, which clients retry, it must not write.
    fn admit(&self, storage: &AsyncStorage, request: &[u8], is_read: bool) -> Result<Admission>;

    /// Handles an admitted request, and returns the head and the body of its response.
    async fn respond(&self, caller: Caller<'_>, request: &[u8]) -> Result<(HttpResponse, Body)>;
}

/// A client, with the storage handle of its session.
#[derive(Clone, Copy, Debug)]
#[doc(hidden)]
pub struct Caller<'a> {
    pub server: &'a ServerHandle,
    pub client: &'a Arc<Client>,
    pub storage: &'a AsyncStorage,
}

/// The result of [`Gateway::admit`].
#[derive(Debug)]
#[doc(hidden)]
pub enum Admission {
    Refused((HttpResponse, Body)),
    Request,
    /// The request may carry a password, so it needs a private connection.
    WithPassword,
    /// A call of a custom API, whose success makes the connection privileged.
    ApiCall,
}

/// The body of a response.
#[derive(Debug)]
pub enum Body {
    /// A buffered body.
    Whole(Vec<u8>),
    /// A streaming body, which may be endless.
    Stream(Box<dyn BodyStream>),
}

/// A streaming body, produced on demand. Dropping it cancels its source.
#[async_trait]
pub trait BodyStream: Send {
    /// Returns the next chunk, or `None` at the end. A chunk has whole lines, or a piece of a large event.
    ///
    /// # Errors
    ///
    /// An error of the source, which ends the stream.
    async fn next(&mut self) -> Result<Option<Vec<u8>>>;

    /// Returns whether the next chunk can take indefinitely long, as in a feed.
    fn is_endless(&self) -> bool {
        false
    }
}

impl Debug for dyn BodyStream {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("..")
    }
}
