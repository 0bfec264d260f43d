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
use std::fmt::{self, Debug};
use std::marker::PhantomData;
use std::sync::Arc;

use async_trait::async_trait;
use bonsaidb_core as core;
use bonsaidb_core::api::{Api, ApiName};
use bonsaidb_core::arc_bytes::serde::Bytes;
#[cfg(feature = "gateway")]
use bonsaidb_core::schema::Qualified;
use bonsaidb_core::serialization;
use bonsaidb_wire::Fault;
use serde::Serialize;
use serde::de::DeserializeOwned;

pub use crate::error::HandlerError;
use crate::{Backend, ConnectedClient, CustomServer, Error, NoBackend};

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

/// A handler of some API.
#[async_trait]
pub(crate) trait AnyHandler<B: Backend>: Send + Sync {
    /// Answers a request, in the format that it has.
    async fn answer(
        &self,
        session: HandlerSession<'_, B>,
        request: &[u8],
        format: Format,
    ) -> Result<Bytes, Fault>;
}

/// What requests and responses are written in.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Format {
    /// That of clients with the types.
    Pot,
    /// That of tools.
    #[cfg(feature = "gateway")]
    Json,
}

impl Format {
    fn read<T: Serialize + DeserializeOwned>(self, bytes: &[u8]) -> Result<T, core::Error> {
        match self {
            Self::Pot => {
                serialization::from_slice(bytes).map_err(|error| Error::from(error).into())
            }
            #[cfg(feature = "gateway")]
            Self::Json => core::json::read(bytes).map(|read| read.value),
        }
    }

    fn write<T: Serialize + DeserializeOwned>(self, value: &T) -> Result<Bytes, core::Error> {
        let bytes = match self {
            Self::Pot => serialization::to_vec(value).map_err(|error| Error::from(error).into()),
            #[cfg(feature = "gateway")]
            Self::Json => {
                let mut json = Vec::new();
                core::json::write(value, &mut json).map(|()| json)
            }
        };
        bytes.map(Bytes::from)
    }
}

struct Of<H, A>(PhantomData<fn() -> (H, A)>);

#[async_trait]
impl<A: Api, B: Backend, H: Handler<A, B>> AnyHandler<B> for Of<H, A> {
    async fn answer(
        &self,
        session: HandlerSession<'_, B>,
        request: &[u8],
        format: Format,
    ) -> Result<Bytes, Fault> {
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
    }
}

/// The APIs of a server.
pub(crate) struct Handlers<B: Backend>(HashMap<ApiName, Arc<dyn AnyHandler<B>>>);

impl<B: Backend> Handlers<B> {
    pub fn insert<H: Handler<A, B> + 'static, A: Api>(&mut self) {
        self.0.insert(A::name(), Arc::new(Of::<H, A>(PhantomData)));
    }

    pub fn get(&self, name: &ApiName) -> Option<Arc<dyn AnyHandler<B>>> {
        self.0.get(name).cloned()
    }

    /// Returns the API that people call `text`: by its name, with its authority unless that is `private`.
    #[cfg(feature = "gateway")]
    pub fn find(&self, text: &str) -> Option<(ApiName, Arc<dyn AnyHandler<B>>)> {
        let private = ApiName::private(text.to_owned());
        let mut all = self.0.iter();
        let found = all.find(|(name, _)| **name == private || name.to_string() == text);
        found.map(|(name, handler)| (name.clone(), Arc::clone(handler)))
    }
}

impl<B: Backend> Default for Handlers<B> {
    fn default() -> Self {
        Self(HashMap::new())
    }
}

impl<B: Backend> Clone for Handlers<B> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<B: Backend> Debug for Handlers<B> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.0.keys()).finish()
    }
}
