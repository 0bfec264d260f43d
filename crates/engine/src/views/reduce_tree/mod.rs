//! The reduce tree of a map/reduce view: a stored tree of partial aggregates over its index entries, which makes
//! aggregating any key range O(log n).
//!
//! ```text
//! meta     [                          whole                            ]
//! level 3  [ sentinel                                  | k ............]
//! level 2  [ sentinel       | C ...........| g ........| k ......| p ..]
//! level 1  [ a b | d        | C  (heavy)   | e f | g h | k m n   | p  ]     segments
//!                             |
//!                 inner 2   [ sentinel         | C/512 ........]           documents of C
//!                 inner 1   [ C/0.. | C/40..   | C/512.. | ... ]
//! entries    a b b d        C/0 C/1 ...                e f f g h ...
//! ```
//!
//! A *node* covers consecutive items of the level below, and stores their reduction. The nodes of level 1 are
//! *segments*. A keyed [`hash`] chooses the node boundaries, as in a prolly tree, so a change updates one short path,
//! and equal entries give equal bytes after any history. A key with many entries is *heavy*: it is a segment of its
//! own, with an inner tree over its documents. [`check`] lists the invariants.
//!
//! [`read`] runs queries, and [`build`] creates a tree. The [`dirty_log`] records changed entries, [`apply`] updates
//! the tree from them, and [`maintain`] schedules both. [`rereduce_check`] rejects functions whose result depends on
//! the grouping.

mod apply;
mod approx_eq;
mod build;
#[cfg(any(test, debug_assertions))]
mod check;
mod counts;
mod dirty_log;
mod groups;
mod hash;
mod maintain;
mod mask;
mod node;
mod propagate;
mod rank;
mod read;
mod record;
mod rereduce_check;
mod rows;
#[cfg(test)]
mod tests;
mod values;
mod verify;

pub(super) use approx_eq::approx_eq;
pub(super) use counts::Counts;
#[cfg(feature = "replication")]
pub(super) use dirty_log::TRACKING_MARK;
pub(super) use dirty_log::{DirtyLog, Tracking};
pub use maintain::TreeMaintainer;
pub(crate) use read::Reader;
pub(super) use rereduce_check::RereduceChecks;
