//! Requests of your own that a server answers.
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

pub use bonsaidb_macros::Api;
use serde::{Deserialize, Serialize};

pub use crate::schema::names::ApiName;

/// A request that a server answers.
pub trait Api: Serialize + for<'de> Deserialize<'de> + Send + Sync + Debug + 'static {
    /// What it is answered with.
    type Response: Clone + Serialize + for<'de> Deserialize<'de> + Send + Sync + Debug;
    /// Why it may fail, beside the errors of every request.
    type Error: ApiError;

    /// Returns the name, which no other API of the server has.
    fn name() -> ApiName;
}

/// What can be the error of an [`Api`].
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

/// How a request is answered.
pub type ApiResult<Api> = Result<<Api as self::Api>::Response, <Api as self::Api>::Error>;
