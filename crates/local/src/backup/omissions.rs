//! The tally of data that a backup or restore skips because it is damaged or unavailable.

use std::fmt::Display;

use crate::{Error, Result};

/// The number of skipped documents, entries and databases, and the reason for the first.
#[derive(Debug, Default)]
pub struct Omissions(Option<(u64, String)>);

impl Omissions {
    pub fn add(&mut self, error: &dyn Display) {
        self.0.get_or_insert_with(|| (0, error.to_string())).0 += 1;
    }

    /// Adds databases that have no quorum. The error names them all, ahead of any damage.
    pub fn add_unavailable(&mut self, databases: &[&str]) {
        if !databases.is_empty() {
            self.0 = Some((self.count() + databases.len() as u64, no_quorum(databases)));
        }
    }

    pub(super) fn extend(&mut self, other: Self) {
        if let Some((count, first)) = other.0 {
            self.0.get_or_insert((0, first)).0 += count;
        }
    }

    pub(super) fn count(&self) -> u64 {
        self.0.as_ref().map_or(0, |(count, _)| *count)
    }

    /// Fails with [`Error::IncompleteBackup`] if anything was skipped.
    pub fn check(self) -> Result<()> {
        match self.0 {
            None => Ok(()),
            Some((count, first)) => Err(Error::IncompleteBackup { count, first }),
        }
    }
}

pub(super) fn no_quorum(databases: &[&str]) -> String {
    format!(
        "no quorum of `{}` is reachable: see `cluster status`",
        databases.join("`, `")
    )
}
