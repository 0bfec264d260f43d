//! Chromium, driven by tests, and a server for the page that runs the conformance suites.
//!
//! The page is this package's program, compiled for browsers. Each behaviour gets a server of its own there.

#[cfg(not(target_family = "wasm"))]
mod chromium;
#[cfg(not(target_family = "wasm"))]
mod host;

#[cfg(not(target_family = "wasm"))]
pub use self::chromium::{Chromium, Tab, pages};
#[cfg(not(target_family = "wasm"))]
pub use self::host::Host;
