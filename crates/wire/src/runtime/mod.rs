//! The async runtime behind one set of names: Tokio, or a browser's event loop.

#[cfg(target_family = "wasm")]
mod browser;

#[cfg(target_family = "wasm")]
pub use browser::{Handle, Instant, Sleep, sleep, sleep_until};
#[cfg(not(target_family = "wasm"))]
pub use tokio::runtime::Handle;
#[cfg(not(target_family = "wasm"))]
pub use tokio::time::{Instant, Sleep, sleep, sleep_until};
