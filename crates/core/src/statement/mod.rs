//! The untyped form of a query by filter, and of its results. [`find`](crate::find) builds and re-exports them.

mod aggregation;
mod explanation;
mod group;
mod query;
mod sort_keys;

pub use aggregation::{Aggregate, Aggregation};
pub use explanation::{Explanation, SortMethod};
pub use group::{Group, Partial};
pub use query::{Projection, Query, values};
pub use sort_keys::SortKeys;
