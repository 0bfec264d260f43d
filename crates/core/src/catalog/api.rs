//! Custom APIs: application-defined RPCs that a server handles.
//!
//! ```
//! use bonsaidb_core::api::Api;
//! use serde::{Deserialize, Serialize};
//!
//! #[derive(Serialize, Deserialize, Debug, Api)]
//! #[api(name = "ping", response = Pong)]
//! struct Ping;
//!
//! #[derive(Serialize, Deserialize, Debug, Clone)]
//! struct Pong;
//!
//! assert_eq!(Ping::name().to_string(), "private.ping");
//! ```
//!
//! The server has a `Handler` for it, and clients send it with `send_api_request`.

use std::fmt::{Debug, Display};

use serde::{Deserialize, Serialize};

pub use crate::value::names::ApiName;
pub use bonsaidb_macros::Api;

/// The request type of a custom API.
pub trait Api: Serialize + for<'de> Deserialize<'de> + Send + Sync + Debug + 'static {
    /// The response type.
    type Response: Clone + Serialize + for<'de> Deserialize<'de> + Send + Sync + Debug;
    /// The API's own error type, in addition to the errors of every request.
    type Error: ApiError;

    /// Returns the name, which must be unique within the server.
    fn name() -> ApiName;

    /// Returns the JSON Schemas of the request, the response and the error. The derive supplies those that exist.
    #[cfg(feature = "schemars")]
    #[doc(hidden)]
    fn json_schemas() -> [Option<super::Describe>; 3] {
        [None; 3]
    }
}

/// The bounds on the error type of an [`Api`].
pub trait ApiError:
    Display + Clone + Serialize + for<'de> Deserialize<'de> + Send + Sync + Debug
{
}

impl<T> ApiError for T where
    T: Display + Clone + Serialize + for<'de> Deserialize<'de> + Send + Sync + Debug
{
}

/// The error of an [`Api`] that has none of its own.
#[derive(Clone, Debug, Serialize, Deserialize, thiserror::Error)]
pub enum Infallible {}

/// The result of a request to an [`Api`].
pub type ApiResult<Api> = Result<<Api as self::Api>::Response, <Api as self::Api>::Error>;
