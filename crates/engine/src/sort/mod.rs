//! An external sort, for queries and index builds.

mod records;
mod sorter;

pub(crate) use records::{Merge, Records};
pub(crate) use sorter::{Sorted, Sorter};
