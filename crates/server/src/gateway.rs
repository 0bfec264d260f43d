//! The extension point for JSON API requests that are tunneled through the wire protocol. `bonsaidb-http` implements it.

use std::any::Any;
use std::fmt::{self, Debug};
use std::sync::Arc;

use async_trait::async_trait;
use bonsaidb_core::Error;
use bonsaidb_local::AsyncStorage;
use bonsaidb_wire::HttpResponse;

use crate::client::Client;
use crate::handle::ServerHandle;

/// The handler of tunneled requests. The server treats them as opaque bytes.
#[async_trait]
#[doc(hidden)]
pub trait Gateway: Any + Send + Sync {
    /// Authorizes a request from its head alone. If it was sent as a read, which clients retry, it must not write.
    fn admit(
        &self,
        storage: &AsyncStorage,
        request: &[u8],
        is_read: bool,
    ) -> Result<Admission, Error>;

    /// Handles an admitted request, and returns the head and the body of its response.
    async fn respond(
        &self,
        caller: Caller<'_>,
        request: &[u8],
    ) -> Result<(HttpResponse, Body), Error>;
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
    /// A call of a custom API, whose success proves the connection.
    ApiCall,
}

/// The body of a response.
#[derive(Debug)]
pub enum Body {
    /// All of it.
    Whole(Vec<u8>),
    /// It comes bit by bit, perhaps without end.
    Parts(Box<dyn Parts>),
}

/// A body that is made while it is read. Dropping it ends what makes it.
#[async_trait]
pub trait Parts: Send {
    /// Returns the next part: some whole lines, or a piece of a long event. There is nothing after the last one, nor after an error.
    ///
    /// # Errors
    ///
    /// What keeps the rest from being read.
    async fn next(&mut self) -> Result<Option<Vec<u8>>, Error>;

    /// Returns whether the next part may take any time to come, as in a feed.
    fn is_endless(&self) -> bool {
        false
    }
}

impl Debug for dyn Parts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("..")
    }
}
