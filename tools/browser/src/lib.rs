//! The browser test harness: a Chromium driver, and a host server for the conformance suite.
//!
//! The test page is this package's binary, compiled to WebAssembly.

#[cfg(not(target_family = "wasm"))]
mod chromium;
#[cfg(not(target_family = "wasm"))]
mod host;

#[cfg(not(target_family = "wasm"))]
pub use self::chromium::{Chromium, Tab, pages};
#[cfg(not(target_family = "wasm"))]
pub use self::host::Host;
