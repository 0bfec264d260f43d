//! Queries by filter: the planner and the executor.
//!
//! ```text
//! prepare   bind -> list the plans -> choose by range counts -> catch up its indexes -> take one snapshot
//! execute   index entries -> merge or sort -> fetch documents -> residual filter -> sort -> pages or groups
//! ```
//!
//! 1. Every plan gives the result of a scan. The planner and the evaluator use the same ranges of key bytes.
//! 2. [`access_path`], [`plan`] and [`suggest`] are pure functions. Only [`choose`] writes, when an index catches up.
//! 3. Every document passes [`rows::RowReader::read`], unless its index entry decides alone.
//! 4. Between two pages a query holds no lock and no thread.
//! 5. A full-text search has one plan, in which the search index takes the place of the index entries.
//! 6. A query with scopes reads only ranges that begin with one of them, and other documents only if [`scope`] admits them.
//!    Neither its plan nor its counters depend on other scopes.
//! 7. A list of a range of ids has a trivial plan, [`IdScan`], which skips all these steps. With scopes it is planned like any query.
//! 8. Within a closure, a query by a unique key leaves its plan for the next one, as a [`Lookup`].
//! 9. A plan reads one collection. Its rows look up the documents of others, in the same snapshot: see [`join`].

mod access_path;
mod aggregate;
mod bind;
mod choose;
mod delta;
mod entries;
mod explain;
mod folded;
mod groups;
mod id_scan;
mod join;
mod lookup;
mod matches;
mod order;
mod overlaid;
mod parallel_scan;
mod pinned;
mod plan;
mod prepared;
mod reduce;
mod rows;
mod scanner;
pub(crate) mod scope;
#[cfg(feature = "search")]
pub(crate) mod search;
mod suggest;

pub(crate) use access_path::point;
pub(crate) use bind::conjuncts;
pub use choose::Views;
#[cfg(not(feature = "search"))]
pub(crate) use choose::search_disabled;
pub(crate) use delta::{Base, Delta};
pub use groups::finish_groups;
pub use id_scan::IdScan;
pub(crate) use join::{Deltas, PinnedQuery};
pub(crate) use lookup::{Lookup, is_plain};
pub(crate) use pinned::Pinned;
pub use prepared::{Overlay, Prepared};
pub(crate) use reduce::has_extreme;
pub(crate) use rows::{STEP_ROWS_MIN, STEPS_PER_ROW};
pub use scanner::Scanner;
