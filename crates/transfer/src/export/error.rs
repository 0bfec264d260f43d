//! The errors of an export.

use std::io;
use std::path::{Path, PathBuf};

/// The failure of an export. No incomplete file has the name that was asked for.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ExportError {
    /// The database could not be read.
    #[error(transparent)]
    Database(#[from] bonsaidb_core::Error),
    /// A file exists, and [`overwrite`](super::Export::overwrite) is off.
    #[error("{} exists: choose another name, or replace it with `overwrite`", .0.display())]
    Exists(PathBuf),
    /// The output could not be written.
    #[error("cannot write {}: {cause}", path.display())]
    Write {
        /// The file or folder. It is `-` for a stream.
        path: PathBuf,
        /// The cause.
        cause: io::Error,
    },
    /// A stream holds one collection, and the export has this many.
    #[error(
        "a stream holds one collection, and the export has {0}: name one, or write to a folder"
    )]
    NotOneCollection(usize),
    /// The progress callback has stopped the export.
    #[error("the export was cancelled")]
    Cancelled,
    /// Some documents are damaged, or not of their type. All others were exported, and each file that lacks some ends in `.part`.
    #[error(
        "{count} documents cannot be read. All others were exported, and a file that lacks some \
         ends in `.part`:\n{}",
        first.join("\n")
    )]
    Unreadable {
        /// The number of such documents.
        count: u64,
        /// The collection, id and error of up to 20 of them.
        first: Vec<String>,
    },
}

pub type Result<T, E = ExportError> = std::result::Result<T, E>;

/// Returns a function that adds `path` to an error.
pub fn writing(path: &Path) -> impl Fn(io::Error) -> ExportError + Copy {
    |cause| ExportError::Write {
        path: path.to_owned(),
        cause,
    }
}
