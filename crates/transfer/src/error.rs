//! The errors of imports.

use std::fmt::Display;
use std::io;

use bonsaidb_core as core;
use bonsaidb_core::internal::error::display;

use crate::report::Report;

/// The result of an import.
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// The reason why an import has stopped.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// A row is malformed, does not fit the collection's type, or violates a constraint.
    #[error("{unit} {number}: {}", reason(cause))]
    Row {
        /// `line` or `row`.
        unit: &'static str,
        /// Its number, from 1.
        number: u64,
        /// The violated constraint, or else [`InvalidJson`](core::Error::InvalidJson) with the column and the value.
        cause: core::Error,
    },
    /// The input as a whole is unusable, or does not fit the options.
    #[error("{0}")]
    Input(String),
    /// The import conflicts with a checkpoint: an earlier run is unfinished or still running, or has read other rows.
    #[error("{0}")]
    Checkpoint(String),
    /// All rows are stored, some of them before the targets of their references, and this target has not come.
    #[error(
        "all rows are stored, but {0}, which does not exist. Mend that, and check again with \
         `resume`"
    )]
    Dangling(Box<core::BrokenReference>),
    /// The progress callback has stopped the work.
    #[error("the transfer was cancelled")]
    Cancelled,
    /// A file cannot be read or written.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The database has refused a request.
    #[error(transparent)]
    Database(#[from] core::Error),
    /// The import of a file has stopped in one of its tables.
    #[error("table `{name}`: {cause}; {} tables before it are imported", imported.len())]
    Table {
        /// The name of the table.
        name: String,
        /// The tables that are complete.
        imported: Vec<String>,
        /// One of the other variants.
        cause: Box<Self>,
    },
    /// An import has stopped after it stored some rows.
    #[error("{cause}; {} documents are stored", report.stored)]
    Partial {
        /// The stored part.
        report: Box<Report>,
        /// One of the other variants.
        cause: Box<Self>,
    },
}

impl Error {
    /// Returns the error for a row that a [`Source`](crate::import::Source) cannot read.
    pub fn bad_row(unit: &'static str, number: u64, reason: impl Display) -> Self {
        Self::Row {
            unit,
            number,
            cause: invalid(reason),
        }
    }
}

/// Returns the error for a value that does not fit.
pub(crate) fn invalid(reason: impl Display) -> core::Error {
    core::Error::invalid_json(reason)
}

/// Returns the message of an error, without a prefix that names JSON or a request.
pub(crate) fn reason(error: &core::Error) -> String {
    match error {
        core::Error::InvalidJson { message, .. } | core::Error::InvalidRequest(message) => {
            message.clone()
        }
        core::Error::DocumentConflict(collection, stored) => format!(
            "conflict on {} (stored revision {}): the id exists. `resume` continues an earlier \
             import, and `existing` can skip or replace documents",
            display::Document(collection, &stored.id),
            stored.revision.id
        ),
        error => error.to_string(),
    }
}
