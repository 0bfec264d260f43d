//! The error types of the network client: connection failures, server errors, and errors of application-defined RPCs.

use bonsaidb_core as core;
use bonsaidb_core::api::{ApiName, Infallible};
use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_core::networking;

#[cfg(all(feature = "websockets", not(target_family = "wasm")))]
type WebSocketError = std::sync::Arc<tokio_tungstenite::tungstenite::Error>;
#[cfg(target_family = "wasm")]
type WebSocketError = String;

/// An error of a client.
#[derive(Clone, Debug, thiserror::Error)]
pub enum Error {
    /// A WebSocket could not be opened.
    #[cfg(any(feature = "websockets", target_family = "wasm"))]
    #[error("websocket: {0}")]
    WebSocket(WebSocketError),
    /// The network failed.
    #[error(transparent)]
    Network(#[from] networking::Error),
    /// The URL has an unknown scheme, or lacks a host or a path.
    #[error(
        "invalid server address: {0}. One looks like `bonsaidb://example.com` or \
         `wss://example.com`"
    )]
    InvalidUrl(String),
    /// An error of the operation itself.
    #[error(transparent)]
    Core(#[from] core::Error),
    /// A custom API returned its own error.
    #[error("api `{name}` returned an application error")]
    Api {
        /// The name of the API.
        name: ApiName,
        /// The error, in Pot.
        error: Bytes,
    },
    /// The server speaks another version of the protocol.
    #[error(
        "the server speaks another version of the protocol than this client (`{}`): use the same \
         version of BonsaiDb on both sides",
        networking::CURRENT_PROTOCOL_VERSION
    )]
    ProtocolVersionMismatch,
}

impl Error {
    /// An error of the transport.
    #[doc(hidden)] // for custom connectors
    pub fn transport(origin: &str, error: impl std::fmt::Display) -> Self {
        Self::Core(core::Error::Networking(networking::Error::Connect(
            format!("{origin}: {error}"),
        )))
    }

    /// Whether a failure to connect may pass when a server starts, unlike a wrong certificate or protocol version.
    pub(crate) fn is_unreachable(&self) -> bool {
        match self {
            #[cfg(all(feature = "websockets", not(target_family = "wasm")))]
            Self::WebSocket(error) => {
                use tokio_tungstenite::tungstenite::Error::{Http, Io};
                match &**error {
                    Io(error) => error.kind() != std::io::ErrorKind::InvalidData, // TLS reports its errors so.
                    Http(response) => response.status().is_server_error(),
                    _ => true,
                }
            }
            #[cfg(target_family = "wasm")]
            Self::WebSocket(_) => true,
            Self::Network(error) | Self::Core(core::Error::Networking(error)) => matches!(
                error,
                networking::Error::Connect(_) | networking::Error::Disconnected
            ),
            _ => false,
        }
    }

    /// The server's rejection of this client.
    pub(crate) fn rejected(reason: &str) -> Self {
        Self::Core(core::Error::Networking(networking::Error::Rejected(
            reason.to_owned(),
        )))
    }

    /// A failure of QUIC. The API of 0.5 prescribes its form.
    #[cfg(not(target_family = "wasm"))]
    pub(crate) fn quic(error: impl std::fmt::Display) -> Self {
        Self::Core(core::Error::other("quic", error))
    }
}

impl From<Error> for core::Error {
    fn from(error: Error) -> Self {
        match error {
            Error::Core(error) => error,
            Error::Network(error) => Self::Networking(error),
            other => Self::client(other),
        }
    }
}

bonsaidb_core::internal::impl_from! { for Error:
    |error: core::serialization::Error| Self::Core(error.into());
    |error: core::transmog_pot::pot::Error| Self::Core(core::Error::from(error));
}

impl From<ApiError<Infallible>> for Error {
    fn from(error: ApiError<Infallible>) -> Self {
        match error {
            ApiError::Api(never) => match never {},
            ApiError::Client(error) => error,
        }
    }
}

/// The error of a request to a custom API.
#[derive(Clone, Debug, thiserror::Error)]
pub enum ApiError<T> {
    /// The API's handler returned this error.
    #[error("{0}")]
    Api(T),
    /// The request failed outside of the handler.
    #[error(transparent)]
    Client(#[from] Error),
}

impl From<ApiError<Self>> for core::Error {
    fn from(error: ApiError<Self>) -> Self {
        match error {
            ApiError::Api(error) => error,
            ApiError::Client(error) => error.into(),
        }
    }
}
