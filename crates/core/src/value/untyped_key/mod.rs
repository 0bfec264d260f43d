//! Keys without their Rust types: conversions between bytes, values and text, guided by a [`KeyLayout`](crate::key::KeyLayout).

mod compat_v05;
mod decode;
mod encode;
