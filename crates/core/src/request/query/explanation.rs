//! `Explanation`: the plan of a query, and the work that its execution took.

use std::fmt::{self, Display};

use serde::{Deserialize, Serialize};

use crate::value::names::ViewName;

/// The plan of an executed query, and its counters. It displays as several lines of text, whose wording may change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Explanation {
    /// The steps of the plan, in the order of their execution.
    pub steps: Vec<String>,
    /// The indexes that the plan reads.
    pub indexes: Vec<ViewName>,
    /// Whether the plan may read the whole collection for a small result.
    pub is_scan: bool,
    /// The way in which the result gets its order.
    pub sort: SortMethod,
    /// The number of index entries read. A stored reduction counts as one.
    pub entries_read: u64,
    /// The number of documents read. One that is read again after a sort counts once.
    pub documents_read: u64,
    /// The number of documents or groups in the result.
    pub rows: u64,
    /// The `#[index(..)]` line that would give a better plan.
    pub suggestion: Option<String>,
}

/// The way in which a query orders its result, from the cheapest to the costliest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum SortMethod {
    /// The rows are read in order, or need none.
    #[default]
    None,
    /// Only the best rows so far are kept in memory.
    TopK,
    /// All sort keys are sorted in memory.
    Memory,
    /// An external merge sort in a temporary file.
    External,
}

impl Display for Explanation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (number, step) in (1..).zip(&self.steps) {
            writeln!(f, "{number}. {step}")?;
        }
        write!(
            f,
            "index entries read: {}, documents read: {}, rows: {}",
            self.entries_read, self.documents_read, self.rows
        )?;
        match &self.suggestion {
            Some(line) => write!(f, "\nthis index would help: {line}"),
            None => Ok(()),
        }
    }
}
