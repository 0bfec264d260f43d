//! `Change`: the answer to a reader of changes, and the errors of a feed that cannot continue.

use serde::{Deserialize, Serialize};

use crate::Error;
use crate::request::change::{Changes, Executed};
use crate::value::names::CollectionName;

/// The change of a [`Subject`](super::Subject) since the position of a request.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Change {
    /// The position for the next request.
    pub position: u64,
    /// The transactions up to it, by ascending id, if they are the subject.
    pub executed: Vec<Executed>,
    /// Set if these do not continue from the position of the request.
    pub discontinuity: Option<Discontinuity>,
}

/// The reason why the transaction log does not continue from an id. [`ChangesError`] describes each.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Discontinuity {
    /// The next transactions are trimmed. This is the oldest retained id.
    Trimmed(u64),
    /// The id is after this one, which is the newest.
    Ahead(u64),
    /// The id is before the epoch of the database, or one that it has skipped.
    OtherHistory,
}

impl Change {
    /// Returns the answer that is only a position.
    pub const fn at(position: u64) -> Self {
        Self {
            position,
            executed: Vec::new(),
            discontinuity: None,
        }
    }

    /// Whether this is news to a reader that has seen the position `after`.
    pub fn differs_from(&self, after: Option<u64>) -> bool {
        after != Some(self.position) || self.discontinuity.is_some()
    }

    /// Checks that the transactions continue from `after`, the position of the request.
    ///
    /// # Errors
    ///
    /// [`ChangesError::OtherHistory`], [`ChangesError::Ahead`], [`ChangesError::Trimmed`].
    pub const fn check(&self, after: u64) -> Result<(), ChangesError> {
        match self.discontinuity {
            None => Ok(()),
            Some(Discontinuity::Trimmed(oldest_retained)) => Err(ChangesError::Trimmed {
                after,
                oldest_retained,
            }),
            Some(Discontinuity::Ahead(newest)) => Err(ChangesError::Ahead { after, newest }),
            Some(Discontinuity::OtherHistory) => Err(ChangesError::OtherHistory { after }),
        }
    }

    /// Removes the collections that the reader may not see. Even the feed of one collection has whole transactions.
    pub fn redact(&mut self, may_read: &dyn Fn(&CollectionName) -> bool) {
        for executed in &mut self.executed {
            let Changes::Documents(changes) = &mut executed.changes else {
                continue;
            };
            while let Some(hidden) = changes.collections.iter().position(|name| !may_read(name)) {
                changes.collections.remove(hidden);
                changes.documents.retain_mut(|document| {
                    let position = usize::from(document.collection);
                    document.collection -= u16::from(position > hidden);
                    position != hidden
                });
            }
        }
    }
}

/// An error of the change feed.
#[derive(Clone, Debug, thiserror::Error)]
pub enum ChangesError {
    /// The next transactions are no longer retained. Read the documents again, and follow the changes from now on.
    #[error(
        "the transactions after {after} are no longer all retained: the oldest retained one has \
         the id {oldest_retained}"
    )]
    Trimmed {
        /// The last id that was seen.
        after: u64,
        /// The oldest retained id.
        oldest_retained: u64,
    },
    /// The id is ahead of the database, which was replaced by an older state, perhaps from a backup.
    #[error(
        "the database has no transaction {after}, so it may have been rolled back: its newest one \
         has the id {newest}"
    )]
    Ahead {
        /// The last id that was seen.
        after: u64,
        /// The newest id.
        newest: u64,
    },
    /// The id belongs to another database, or to a state that this one has lost: by a restore, a recovery, a forced
    /// failover, or older files in its place. Read the documents again, and follow the changes from now on.
    #[error(
        "transaction {after} belongs to another database, or to this one before it was rolled \
         back, restored or recreated"
    )]
    OtherHistory {
        /// The last id that was seen.
        after: u64,
    },
    /// The connection failed. A retry resumes at the same position.
    #[error(transparent)]
    Connection(#[from] Error),
}

impl From<ChangesError> for Error {
    fn from(error: ChangesError) -> Self {
        match error {
            ChangesError::Connection(error) => error,
            other => Self::expired(other),
        }
    }
}
