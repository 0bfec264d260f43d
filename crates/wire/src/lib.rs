//! The RPC protocol of BonsaiDb: multiplexed requests, responses and pushes over any ordered byte stream.
//!
//! An [`Envelope`] carries an operation. [`Connection`] is the protocol as a state machine without I/O, and `Driver` runs it on a stream.

mod codec;
mod connection;
mod control;
#[cfg(feature = "driver")]
mod driver;
mod envelope;
mod fault;
mod frame;
mod framing;
mod known_types;
mod recent;
mod stamp;

#[cfg(feature = "quic")]
pub mod quic;
#[cfg(feature = "driver")]
pub mod runtime;
#[cfg(feature = "quic")]
pub mod socket;

#[cfg(feature = "tls")]
pub mod tls;
#[cfg(all(feature = "websockets", not(target_family = "wasm")))] // browsers have their own
pub mod websocket;

pub use codec::{decode, decode_prefix, encode};
pub use connection::{
    Connection, Event, Identity, Limits, Refused, Side, Unsent, Violation, WINDOW_BYTES,
};
pub use control::{ApiMessage, Control, Delivery, Health, HttpResponse, Login, NewSession, Secret};
#[cfg(feature = "driver")]
pub use driver::Driver;
pub use envelope::{ClusterOptions, Envelope, WriteNumber, WriteNumbers};
pub use fault::Fault;
pub use framing::Framing;
pub use known_types::{KnownTypes, TypesHeader};
pub use recent::Recent;
pub use stamp::{OrderFilter, Stamp};
