//! Custom APIs: requests of a program's own.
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

/// Answers the requests of an API. One type may handle several.
#[async_trait]
pub trait Handler<Request: Api, B: Backend = NoBackend>: Send + Sync {
    /// Answers a request.
    ///
    /// # Errors
    ///
    /// [`HandlerError::Api`] reaches the client as it is, [`HandlerError::Server`] as the error of any operation.
    async fn handle(session: HandlerSession<'_, B>, request: Request) -> HandlerResult<Request>;
}

/// How a request is answered.
pub type HandlerResult<Request> =
    Result<<Request as Api>::Response, HandlerError<<Request as Api>::Error>>;

/// Who asks, and two ways to the storage.
#[derive(Debug)]
pub struct HandlerSession<'a, B: Backend = NoBackend> {
    /// The server, which may do everything.
    pub server: &'a CustomServer<B>,
    /// The server as the client sees it: it may do what the session of the request may.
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
