//! The groups of a query: a hash table that spills to the external sort, and then their condition, order and limit.
//!
//! ```text
//! rows -> table -> (sorted runs) -> merge by key -> having -> top-k -> result
//! ```
//!
//! A distinct value is a *marker*: a group without values, whose key is that of its group, the number of its aggregate, and its own
//! key. So it spills, and merges across threads and shards, as groups do. It sorts after its group, and is counted there.

mod inputs;
mod output;
mod table;

pub(super) use self::inputs::{Inputs, offer};
pub(super) use self::output::Selection;
pub use self::output::finish_groups;
pub(super) use self::table::Groups;
