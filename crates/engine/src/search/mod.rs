//! Full-text indexes: the lifecycle of the segments of `bonsaidb-search`, as a lazy, node-local index.
//!
//! ```text
//! change log -> builder -> segments in memory -> flush -> one table each -> background merges
//! ```
//!
//! 1. The stored [manifest](manifest::Manifest) is a whole state of the index, with its cursor. Whatever is only in memory is derived
//!    from the change log again after a crash.
//! 2. The state changes only within a [flight](crate::index::single_flight). A merge needs one only for its commit.
//! 3. A table is complete before a manifest names it, and is dropped only after a manifest without it is stored. A failed write of
//!    the manifest may still take effect, as on a leader that has lost its quorum, so it drops nothing.

mod backoff;
mod extract;
mod index;
mod kind;
mod lifecycle;
mod manifest;
mod merges;
mod pins;
mod segment_table;
mod snapshot;
mod state;
mod stored;
#[cfg(test)]
mod tests;
mod update;

pub use extract::texts;
pub use index::SearchIndex;
pub use kind::FullText;
pub use pins::{PinOwner, Pins};
pub use snapshot::SearchSnapshot;
pub use stored::stored_definition;
