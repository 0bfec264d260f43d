//! One batch of the change feed, and the check that it continues without a gap.

use serde::{Deserialize, Serialize};

use crate::Error;
use crate::request::change::Executed;

/// One batch of the change feed: the executed transactions after a given id.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TransactionsAfter {
    /// The transactions, by ascending id. With a collection filter, only those that changed the collection.
    pub executed: Vec<Executed>,
    /// The last id scanned. The next request starts after it.
    pub last_id: u64,
    /// The id of the oldest retained transaction.
    pub oldest_retained: u64,
    /// The id of the newest transaction. If it equals the requested id, there is nothing new.
    pub newest: u64,
    /// The time at which the database was created, by a restore or otherwise, in microseconds since 1970. Its
    /// transaction ids start there, so no two histories share an id. It is 0 if damage has destroyed it.
    pub epoch: u64,
    /// Whether the requested id is before the epoch, or one that this database has skipped.
    pub is_other_history: bool,
}

impl TransactionsAfter {
    /// Checks that these transactions continue from the id `after` without a gap. 0 stands for the beginning of the database.
    ///
    /// # Errors
    ///
    /// [`ChangesError::OtherHistory`], [`ChangesError::Ahead`], [`ChangesError::Trimmed`].
    pub fn check(&self, after: u64) -> Result<(), ChangesError> {
        let (oldest_retained, newest, epoch) = (self.oldest_retained, self.newest, self.epoch);
        if self.is_other_history {
            Err(ChangesError::OtherHistory { after })
        } else if after > newest {
            Err(ChangesError::Ahead { after, newest })
        } else if after.max(epoch) + 1 < oldest_retained {
            Err(ChangesError::Trimmed {
                after,
                oldest_retained,
            })
        } else {
            Ok(())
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
