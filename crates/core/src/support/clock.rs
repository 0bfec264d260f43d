//! The wall clock, also for browsers, where the standard library has none.

use std::time::SystemTime;

#[cfg(not(target_family = "wasm"))]
pub(crate) fn now() -> SystemTime {
    SystemTime::now()
}

#[cfg(target_family = "wasm")]
pub(crate) fn now() -> SystemTime {
    use web_time::web::SystemTimeExt;
    web_time::SystemTime::now().to_std()
}
