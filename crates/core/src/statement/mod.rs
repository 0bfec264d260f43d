//! The untyped form of a query by filter, and of its results. [`find`](crate::find) builds and re-exports them.

mod aggregation;
mod explanation;
mod group;
mod query;
mod search;
mod snippet;
mod sort_keys;

pub use aggregation::{Aggregate, Aggregation};
pub use explanation::{Explanation, SortMethod};
pub use group::{Group, Partial};
pub use query::{Projection, Query, Scopes, values};
pub use search::{HitDetails, SearchContext, SearchQuery, SearchResults, SearchStatistics};
pub use snippet::Snippet;
pub use sort_keys::SortKeys;
