//! Queries by filter.

pub use crate::statement::{
    Aggregate, Aggregation, Explanation, Projection, Query, SortKeys, SortMethod, values,
};
