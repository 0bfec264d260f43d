//! The change feed: a resumable sequence of a database's committed transactions.

use std::collections::VecDeque;

use bonsaidb_macros::twin;
use serde::{Deserialize, Serialize};

use crate::Error;
#[cfg(feature = "async")]
use crate::connection::AsyncConnection;
use crate::connection::Connection;
use crate::schema::{Collection, CollectionName};
use crate::transaction::Executed;

/// One batch of the change feed: the executed transactions after a given id.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TransactionsAfter {
    /// The transactions, by ascending id. With a collection filter, only those that changed the collection.
    pub executed: Vec<Executed>,
    /// The last id scanned. The next request starts after it.
    pub last_id: u64,
    /// The id of the oldest retained transaction.
    pub oldest_kept: u64,
    /// The id of the newest transaction. If it equals the requested id, there is nothing new.
    pub newest: u64,
    /// The time at which the database was created, by a restore or otherwise, in microseconds since 1970. Its transaction ids count
    /// on from there, so no two histories share an id. It is 0 for a database of an earlier format.
    pub epoch: u64,
}

impl TransactionsAfter {
    /// Checks that these transactions continue from the id `after` without a gap. 0 stands for the beginning of the database.
    ///
    /// # Errors
    ///
    /// [`ChangesError::OtherHistory`], [`ChangesError::Ahead`], [`ChangesError::Trimmed`].
    pub fn check(&self, after: u64) -> Result<(), ChangesError> {
        let Self {
            oldest_kept,
            newest,
            epoch,
            ..
        } = *self;
        if (1..epoch).contains(&after) {
            Err(ChangesError::OtherHistory { after })
        } else if after > newest {
            Err(ChangesError::Ahead { after, newest })
        } else if after.max(epoch) + 1 < oldest_kept {
            Err(ChangesError::Trimmed { after, oldest_kept })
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
        "the transactions after {after} are not all kept any more: the oldest one that is has the id {oldest_kept}"
    )]
    Trimmed {
        /// The last id that was seen.
        after: u64,
        /// The oldest retained id.
        oldest_kept: u64,
    },
    /// The id is ahead of the database, which was replaced by an older state, perhaps from a backup.
    #[error("the database has no transaction {after} yet: its newest one has the id {newest}")]
    Ahead {
        /// The last id that was seen.
        after: u64,
        /// The newest id.
        newest: u64,
    },
    /// The id belongs to another database, or to this one before it was restored or recreated. Read the documents
    /// again, and follow the changes from now on.
    #[error(
        "transaction {after} is of another database, or of this one before it was restored or created again"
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

/// The change feed of a database: its transactions in commit order, without gaps or duplicates.
///
/// @async From [`AsyncConnection::changes`] and [`AsyncConnection::changes_after`].
/// @blocking From [`Connection::changes`] and [`Connection::changes_after`]. It is an iterator, which waits for the next
/// @blocking transaction and does not end.
///
/// A program that stores the last id can resume from it after a restart.
///
/// @blocking ```
/// @blocking # fn main() -> Result<(), bonsaidb_local::Error> {
/// @blocking # let folder = tempfile::tempdir()?;
/// @blocking use bonsaidb_core::connection::Connection;
/// @blocking use bonsaidb_core::schema::{Collection, SerializedCollection};
/// @blocking use bonsaidb_local::Database;
/// @blocking use bonsaidb_local::config::{Builder, StorageConfiguration};
/// @blocking use serde::{Deserialize, Serialize};
/// @blocking
/// @blocking #[derive(Debug, Serialize, Deserialize, Collection)]
/// @blocking #[collection(name = "shapes")]
/// @blocking struct Shape { sides: u32 }
/// @blocking
/// @blocking let db = Database::open::<Shape>(StorageConfiguration::new(folder.path()))?;
/// @blocking let mut changes = db.changes()?.of::<Shape>();
/// @blocking Shape { sides: 3 }.push_into(&db)?;
/// @blocking
/// @blocking let executed = changes.next_change()?;
/// @blocking assert_eq!(executed.changes.documents().map(|documents| documents.len()), Some(1));
/// @blocking
/// @blocking // Another one, from the first transaction on.
/// @blocking let first = db.changes_after(0).next_change()?;
/// @blocking assert_eq!(first.id, executed.id);
/// @blocking # Ok(())
/// @blocking # }
/// @blocking ```
#[twin(optional)]
#[derive(Debug)]
#[must_use]
pub struct AsyncChanges<'a, Cn> {
    connection: &'a Cn,
    collection: Option<CollectionName>,
    /// The last id that was returned or filtered out.
    last_id: u64,
    ready: VecDeque<Executed>,
    /// The last id scanned when `ready` was filled.
    reached: u64,
}

#[twin(optional)]
impl<'a, Cn: AsyncConnection> AsyncChanges<'a, Cn> {
    pub(super) const fn new(connection: &'a Cn, last_id: u64) -> Self {
        Self {
            connection,
            collection: None,
            last_id,
            ready: VecDeque::new(),
            reached: last_id,
        }
    }

    /// Keeps only the transactions that changed the collection `C`.
    pub fn of<C: Collection>(mut self) -> Self {
        self.collection = Some(C::collection_name());
        self
    }

    /// Returns the id to resume after, now or after a restart.
    pub const fn last_id(&self) -> u64 {
        self.last_id
    }

    /// Returns the next transaction. Waits until there is one.
    ///
    /// # Errors
    ///
    /// [`ChangesError`]. A connection error loses nothing: the next call retries from the same position.
    pub async fn next_change(&mut self) -> Result<Executed, ChangesError> {
        loop {
            if let Some(executed) = self.ready.pop_front() {
                self.last_id = executed.id;
                return Ok(executed);
            }
            self.last_id = self.reached;
            let after = self.last_id;
            let page = self
                .connection
                .follow_transactions(after, self.collection.clone(), true)
                .await?;
            page.check(after)?;
            self.reached = page.last_id;
            self.ready = page.executed.into();
        }
    }
}

impl<Cn: Connection> Iterator for Changes<'_, Cn> {
    type Item = Result<Executed, ChangesError>;

    fn next(&mut self) -> Option<Self::Item> {
        Some(self.next_change())
    }
}
