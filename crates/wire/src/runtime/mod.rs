//! The portability layer for spawning tasks and for timers: Tokio on native targets, and the JavaScript event loop in
//! browsers.

#[cfg(target_family = "wasm")]
mod browser;

#[cfg(target_family = "wasm")]
pub use browser::{Handle, Instant, Sleep, sleep, sleep_until};
#[cfg(not(target_family = "wasm"))]
pub use tokio::runtime::Handle;
#[cfg(not(target_family = "wasm"))]
pub use tokio::time::{Instant, Sleep, sleep, sleep_until};
