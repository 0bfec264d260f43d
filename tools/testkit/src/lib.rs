//! Conformance suites and fault injection for `BonsaiDb`. A development dependency only.
#![forbid(unsafe_code)]

#[cfg(not(target_family = "wasm"))]
pub mod disk;
#[cfg(not(target_family = "wasm"))]
pub mod files;
#[cfg(not(target_family = "wasm"))]
pub mod hooked;
#[cfg(not(target_family = "wasm"))]
pub mod process;
pub mod seeds;
#[cfg(feature = "suite")]
#[allow(
    clippy::wildcard_imports, // a topic's module of behaviours uses what the file above it does
    clippy::needless_pass_by_value // what runs in threads and tasks owns what it uses
)]
pub mod suite;
