//! The change feed: a resumable sequence of a database's committed transactions.

use std::collections::VecDeque;
use std::time::Duration;

use bonsaidb_macros::twin;

use crate::catalog::other_types::typed_name;
use crate::request::change::{Change, ChangeRequest, ChangesError, Executed};
#[cfg(feature = "async")]
use crate::typed::connection::AsyncConnection;
use crate::typed::connection::Connection;
use crate::typed::schema::{Collection, CollectionName};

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
/// @blocking // A second feed, which starts at the first transaction.
/// @blocking let first = db.changes_after(0).next_change()?;
/// @blocking assert_eq!(first.id, executed.id);
/// @blocking # Ok(())
/// @blocking # }
/// @blocking ```
#[twin(optional)]
#[derive(Debug)]
#[must_use]
pub struct AsyncChangeFeed<'a, Cn> {
    connection: &'a Cn,
    collection: Option<CollectionName>,
    /// The last id that was returned or filtered out.
    last_id: u64,
    buffer: VecDeque<Executed>,
    /// The last id scanned when `buffer` was filled.
    scanned_to: u64,
}

#[twin(optional)]
impl<'a, Cn: AsyncConnection> AsyncChangeFeed<'a, Cn> {
    pub(super) const fn new(connection: &'a Cn, last_id: u64) -> Self {
        Self {
            connection,
            collection: None,
            last_id,
            buffer: VecDeque::new(),
            scanned_to: last_id,
        }
    }

    /// Keeps only the transactions that changed the collection `C`.
    pub fn of<C: Collection>(mut self) -> Self {
        self.collection = Some(typed_name::<C>());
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
            if let Some(executed) = self.buffer.pop_front() {
                self.last_id = executed.id;
                return Ok(executed);
            }
            self.last_id = self.scanned_to;
            let after = self.last_id;
            let request = ChangeRequest::transactions(after, self.collection.clone());
            let request = request.waiting(Duration::MAX).into();
            let change = Change::try_from(self.connection.execute_request(request).await?)?;
            change.check(after)?;
            self.scanned_to = change.position;
            self.buffer = change.executed.into();
        }
    }
}

impl<Cn: Connection> Iterator for ChangeFeed<'_, Cn> {
    type Item = Result<Executed, ChangesError>;

    fn next(&mut self) -> Option<Self::Item> {
        Some(self.next_change())
    }
}
