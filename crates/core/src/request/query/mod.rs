//! The untyped form of queries, and of their results. [`find`](crate::find) and the builder of views make them.

mod aggregation;
mod explanation;
mod group;
mod id_range;
pub mod include;
mod options;
#[allow(clippy::module_inception)] // named after its main type
mod query;
mod query_key;
mod readability;
mod scopes;
mod search;
mod snippet;
mod sort_keys;
mod view_query;

pub use crate::expr::syntax::Aggregate;
pub use aggregation::{Aggregation, GroupSelection};
pub use explanation::{Explanation, SortMethod};
pub use group::{Group, Partial};
pub use id_range::IdRange;
pub use options::{AccessPolicy, Sort};
pub use query::{Projection, Query, Yields, values};
pub use query_key::{QueryKey, SerializedQueryKey};
pub use readability::Readability;
pub use scopes::{Branch, FieldKeys, JoinedScopes, ParentLookup, Scopes};
pub use search::{HitDetails, SearchContext, SearchQuery, SearchResults, SearchStatistics};
pub use snippet::Snippet;
pub use sort_keys::SortKeys;
pub use view_query::{GroupLevel, ViewQuery};
