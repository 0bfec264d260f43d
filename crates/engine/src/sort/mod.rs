//! Sorting: an external sort for queries and index builds, and a small one for code that rarely runs.

mod records;
mod small;
mod sorter;

pub(crate) use records::{Merge, Records};
pub use small::sort_by;
pub(crate) use sorter::{Sorted, Sorter};
