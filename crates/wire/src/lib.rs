//! The protocol between clients and servers: requests, made from the tables of operations, and faults.
//!
//! Both sides are made from the same rows, so an operation that is added to a connection trait is one that can be asked for
//! over a network. [`Connection`] is the protocol that carries them; it knows no sockets. [`Driver`]
//! has it done over any stream of bytes.

mod body;
pub mod cluster;
mod connection;
mod driver;
mod fault;
mod frame;
pub mod handles;
mod operation;
#[cfg(feature = "quic")]
pub mod quic;
pub mod runtime;
pub mod tables;
#[cfg(feature = "tls")]
pub mod tls;
#[cfg(all(feature = "websockets", not(target_family = "wasm")))] // browsers have their own
pub mod websocket;

pub use body::{Request, WriteNumber, decode, decode_prefix, encode};
pub use connection::{
    Connection, Event, Identity, Limits, Refused, Side, Unsent, Violation, WINDOW_BYTES,
};
pub use driver::Driver;
pub use fault::Fault;
pub use operation::{Operation, tag};
