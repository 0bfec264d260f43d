//! The server side of custom APIs (application-defined RPCs): the handler trait, and the dispatch of a call to it.
//!
//! ```
//! use bonsaidb_core::api::Api;
//! use bonsaidb_core::async_trait::async_trait;
//! use bonsaidb_server::ServerConfiguration;
//! use bonsaidb_server::api::{Handler, HandlerResult, HandlerSession};
//! use serde::{Deserialize, Serialize};
//!
//! #[derive(Serialize, Deserialize, Debug, Api)]
//! #[api(name = "double", response = u64)]
//! struct Double(u64);
//!
//! struct Doubling;
//!
//! #[async_trait]
//! impl Handler<Double> for Doubling {
//!     async fn handle(_session: HandlerSession<'_>, request: Double) -> HandlerResult<Double> {
//!         Ok(request.0 * 2)
//!     }
//! }
//!
//! # fn main() -> Result<(), bonsaidb_server::Error> {
//! let configuration: ServerConfiguration =
//!     ServerConfiguration::default().with_api::<Doubling, Double>()?;
//! # Ok(())
//! # }
//! ```

use std::collections::HashMap;
use std::pin::Pin;

use async_trait::async_trait;
use bonsaidb_core as core;
use bonsaidb_core::api::{Api, ApiName};
use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_wire::Fault;

pub use crate::error::HandlerError;
use crate::format::Format;
use crate::{Backend, ConnectedClient, CustomServer, NoBackend};

/// The handler of a custom API. One type may handle several APIs.
#[async_trait]
pub trait Handler<Request: Api, B: Backend = NoBackend>: Send + Sync {
    /// Handles a request.
    ///
    /// # Errors
    ///
    /// [`HandlerError::Api`] reaches the client unchanged. [`HandlerError::Server`] reaches it as a core error.
    async fn handle(session: HandlerSession<'_, B>, request: Request) -> HandlerResult<Request>;
}

/// The result of a handler.
pub type HandlerResult<Request> =
    Result<<Request as Api>::Response, HandlerError<<Request as Api>::Error>>;

/// The context of a request: its client, and an unrestricted and a restricted server handle.
#[derive(Debug)]
pub struct HandlerSession<'a, B: Backend = NoBackend> {
    /// The unrestricted server handle.
    pub server: &'a CustomServer<B>,
    /// The server handle with the permissions of the request's session.
    pub as_client: CustomServer<B>,
    /// The client.
    pub client: &'a ConnectedClient<B>,
}

/// The handlers of a server, by API name.
pub(crate) type Handlers<B> = HashMap<ApiName, AnyHandler<B>>;
type AnyHandler<B> = for<'a> fn(HandlerSession<'a, B>, &'a [u8], Format) -> ResponseFuture<'a>;
type ResponseFuture<'a> = Pin<Box<dyn Future<Output = Result<Bytes, Fault>> + Send + 'a>>;

/// Decodes a request, calls `H`, and encodes its response or error in the same format.
pub(crate) fn dispatch<'a, H: Handler<A, B>, A: Api, B: Backend>(
    session: HandlerSession<'a, B>,
    request: &'a [u8],
    format: Format,
) -> ResponseFuture<'a> {
    Box::pin(async move {
        let fault = |error: core::Error| Fault::from(&error);
        let request = format.read::<A>(request).map_err(fault)?;
        match H::handle(session, request).await {
            Ok(response) => format.write(&response).map_err(fault),
            Err(HandlerError::Server(error)) => Err(fault(error.into())),
            Err(HandlerError::Api(error)) => Err(Fault {
                text: error.to_string(),
                ..Fault::of_api(A::name(), format.write(&error).map_err(fault)?)
            }),
        }
    })
}
