//! The version of the client-server protocol, and the error type for timeouts and lost connections.

use serde::{Deserialize, Serialize};

/// The version of the client-server protocol. The handshake rejects other versions.
pub const CURRENT_PROTOCOL_VERSION: &str = "bonsaidb.10";

/// A transport-level failure.
#[derive(Clone, Debug, Serialize, Deserialize, thiserror::Error)]
pub enum Error {
    /// The response does not match the request.
    #[error("the server sent an unexpected response: {0}")]
    UnexpectedResponse(String),
    /// The server did not accept the connection in time.
    #[error("the server could not be reached in time: is it running, at this address?")]
    ConnectTimeout,
    /// The server did not respond in time. It may still execute the request.
    #[error("the server did not respond in time; whether it executed the request is not known")]
    RequestTimeout,
    /// The connection was closed.
    #[error(
        "the connection to the server was lost; whether it executed the last request is not known"
    )]
    Disconnected,
    /// No connection could be established: name resolution, the socket or TLS failed.
    #[error("{0}")]
    Connect(String),
    /// The server has rejected this client, for the reason that it gives.
    #[error("server: {0}")]
    Rejected(String),
}
