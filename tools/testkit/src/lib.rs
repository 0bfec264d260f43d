//! Conformance suites and fault injection for `BonsaiDb`. A development dependency only.
#![forbid(unsafe_code)]

#[cfg(not(target_family = "wasm"))]
pub mod disk;
#[cfg(not(target_family = "wasm"))]
pub mod files;
#[cfg(not(target_family = "wasm"))]
pub mod golden;
#[cfg(not(target_family = "wasm"))]
pub mod hooked;
#[cfg(all(feature = "messages", not(target_family = "wasm")))]
pub mod messages;
#[cfg(not(target_family = "wasm"))]
pub mod ports;
#[cfg(not(target_family = "wasm"))]
pub mod process;
pub mod seeds;
#[cfg(not(target_family = "wasm"))]
pub mod strict;
#[cfg(feature = "suite")]
#[allow(
    clippy::wildcard_imports, // each module of behaviours shares the imports of its file
    clippy::needless_pass_by_value // threads and tasks need owned arguments
)]
pub mod suite;
