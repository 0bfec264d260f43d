//! A map, a sort and iterator helpers that compile to little code. This crate is internal to
//! BonsaiDb, and has no stable API.
//!
//! Generic code is compiled again for each type that uses it. For a `BTreeMap` that is about 100
//! functions, for a sort 30, and for a call of `collect` 15.

mod iterator;
mod sort;

pub use iterator::IteratorExt;
/// A map in a sorted vector, for few entries, such as the collections of a schema. An insertion takes
/// O(n) time, so it is not for entries whose number grows with the data, or that a client chooses.
pub use litemap::LiteMap;
pub use sort::{sort, sort_by, sort_by_key};
