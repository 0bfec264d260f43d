//! The errors of a server.

use std::io;
use std::sync::Arc;

use bonsaidb_core as core;
use bonsaidb_core::AnyError;
use bonsaidb_core::api::{ApiError, Infallible};
use bonsaidb_core::permissions::PermissionDenied;
use bonsaidb_core::schema::{InsertError, InvalidNameError};
use bonsaidb_local as local;
use bonsaidb_wire::tls;
#[cfg(feature = "websockets")]
use tokio_tungstenite::tungstenite;

/// An error of a server.
#[derive(thiserror::Error, Debug)]
pub enum Error {
    /// A WebSocket failed.
    #[cfg(feature = "websockets")]
    #[error("websocket: {0}")]
    WebSocket(tungstenite::Error),
    /// A file or a socket failed.
    #[error("io: {0}")]
    Io(io::Error),
    /// A request failed.
    #[error("request: {0}")]
    Request(Arc<dyn AnyError>),
    /// A database operation failed.
    #[error(transparent)]
    Core(#[from] core::Error),
    /// A client has disconnected, or its message queue is full.
    #[error("the client has disconnected, or is not reading its messages")]
    InternalCommunication,
    /// The storage failed.
    #[error(transparent)]
    Database(#[from] local::Error),
    /// A certificate cannot be used.
    #[error(transparent)]
    Certificate(#[from] tls::error::Certificate),
    /// A file is not valid PEM.
    #[cfg(feature = "pem")]
    #[error("pem: {0}")]
    Pem(String),
    /// The certificate authority is unreachable, or refused to create an account.
    #[cfg(feature = "acme")]
    #[error("the certificate authority cannot be used: {0}")]
    Acme(String),
    /// The certificate authority refused an order.
    #[cfg(feature = "acme")]
    #[error("the certificate authority issued no certificate: {0}")]
    AcmeOrder(String),
    /// The private key cannot sign, or is that of another certificate.
    #[error("the private key cannot sign for the certificate")]
    TlsSigningError,
    /// A listener was started after the shutdown had begun.
    #[error("the server was shut down, and cannot listen any more")]
    ShutDown,
}

impl Error {
    /// Returns a configuration error, with the origin that BonsaiDb 0.5 documents.
    pub(crate) fn configuration(text: impl std::fmt::Display) -> Self {
        Self::Core(core::Error::other("bonsaidb-server config", text))
    }

    pub(crate) fn quic(error: impl std::fmt::Display) -> Self {
        Self::Core(core::Error::other("bonsaidb-server quic", error))
    }
}

impl From<Error> for core::Error {
    fn from(error: Error) -> Self {
        match error {
            Error::Core(error) => error,
            Error::Database(error) => error.into(),
            Error::Io(error) => Self::other("io", error),
            #[cfg(feature = "websockets")]
            Error::WebSocket(error) => Self::other("bonsaidb-server websockets", error),
            other => Self::other("bonsaidb-server", other),
        }
    }
}

/// An error of a [`Backend`](crate::Backend).
#[derive(thiserror::Error, Debug)]
pub enum BackendError<E = std::convert::Infallible> {
    /// An error of the backend.
    #[error("backend: {0}")]
    Backend(E),
    /// An error of the server.
    #[error("server: {0}")]
    Server(Error),
}

/// An error of a [`Handler`](crate::api::Handler).
#[derive(thiserror::Error, Debug)]
pub enum HandlerError<E: ApiError = Infallible> {
    /// The API's error type, which the client receives unchanged.
    #[error("api: {0}")]
    Api(E),
    /// An error of the server.
    #[error("server: {0}")]
    Server(Error),
}

/// Implements conversions into [`BackendError`] and [`HandlerError`].
macro_rules! convert {
    ($($error:ty $(where $item:ident)?),*) => {
        $(
            impl<E, $($item)?> From<$error> for BackendError<E> {
                fn from(error: $error) -> Self {
                    Self::Server(error.into())
                }
            }

            impl<E: ApiError, $($item)?> From<$error> for HandlerError<E> {
                fn from(error: $error) -> Self {
                    Self::Server(error.into())
                }
            }
        )*
    };
}
convert!(
    Error,
    core::Error,
    local::Error,
    PermissionDenied,
    InvalidNameError,
    InsertError<T> where T,
    io::Error,
    core::serialization::Error,
    core::transmog_pot::pot::Error
);

bonsaidb_core::internal::impl_from! { for Error:
    #[cfg(feature = "websockets")]
    |error: tungstenite::Error| Self::WebSocket(error);
    |error: io::Error| Self::Io(error);
    |error: PermissionDenied| Self::Core(error.into());
    |error: InvalidNameError| Self::Core(error.into());
    [T] |error: InsertError<T>| Self::Core(error.into());
    |error: core::serialization::Error| Self::Core(error.into());
    |error: core::transmog_pot::pot::Error| Self::Core(error.into());
}

/// Adds the address to a bind error.
#[cfg(feature = "cli")]
pub(crate) fn with_address(error: Error, address: std::net::SocketAddr) -> Error {
    match error {
        Error::Io(error) => {
            let mut text = format!("cannot listen on {address}: {error}");
            if error.kind() == std::io::ErrorKind::PermissionDenied {
                text.extend([": ", crate::platform::FORBIDDEN_PORT_ADVICE]);
            }
            Error::Io(std::io::Error::new(error.kind(), text))
        }
        error => error,
    }
}
