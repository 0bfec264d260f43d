//! The errors of reading and writing an index. The engine adds the name of the index.

/// The result of an operation on an index.
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// A failure of an operation on an index.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A row is missing, or does not decode.
    #[error("a segment is damaged")]
    Damaged,
    /// A search has used all its steps.
    #[error("the search exceeds its budget")]
    OverBudget,
    /// The statistics are those of another query.
    #[error("the statistics do not belong to this search")]
    StatisticsMismatch,
    /// The store has failed.
    #[error(transparent)]
    Store(Box<bonsaidb_store::Error>),
}

impl From<bonsaidb_store::Error> for Error {
    fn from(error: bonsaidb_store::Error) -> Self {
        Self::Store(Box::new(error))
    }
}

/// Converts the absence of a stored value to [`Error::Damaged`].
#[inline]
pub(crate) fn intact<T>(value: Option<T>) -> Result<T> {
    match value {
        Some(value) => Ok(value),
        None => Err(Error::Damaged),
    }
}
