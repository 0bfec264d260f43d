//! Keys without their Rust types: conversions between bytes, values and text, guided by a [`KeyLayout`](crate::key::KeyLayout).

mod compat_v05;
mod decode;
mod encode;
mod portable;

pub(crate) use portable::PortableId;
#[cfg(feature = "json")]
pub use portable::quote_large_integers;
