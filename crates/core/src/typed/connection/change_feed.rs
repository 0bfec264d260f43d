//! The change feed: a resumable sequence of a database's committed transactions.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;
#[cfg(feature = "async")]
use std::{pin::Pin, task::Context, task::Poll, task::ready};

use bonsaidb_macros::twin;

use crate::catalog::other_types::typed_name;
use crate::request::change::{Change, ChangeRequest, ChangesError, Executed};
use crate::request::{Request, Response};
#[cfg(feature = "async")]
use crate::typed::connection::AsyncConnection;
use crate::typed::connection::{Connection, cannot_watch};
use crate::typed::schema::{Collection, CollectionName};

/// The change feed of a database: its transactions in commit order, without gaps or duplicates.
///
/// @async From [`AsyncConnection::changes`] and [`AsyncConnection::changes_after`]. It implements `Stream` of the crate
/// @async `futures-core`, and does not end.
/// @blocking From [`Connection::changes`] and [`Connection::changes_after`]. It is an iterator, which waits for the next
/// @blocking transaction and does not end.
///
/// A program that stores the last id can resume from it after a restart.
///
/// The feed owns a clone of the database handle, so it can be returned or moved, and keeps an embedded storage open.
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
#[must_use]
pub struct AsyncChangeFeed<Cn> {
    /// `None` for a connection that cannot follow changes.
    connection: Option<Arc<Cn>>,
    /// The request that the stream waits for.
    #[only(async)]
    pending: Option<PendingResponse>,
    collection: Option<CollectionName>,
    /// The last id that was returned or filtered out.
    last_id: u64,
    buffer: VecDeque<Executed>,
    /// The last id scanned when `buffer` was filled.
    scanned_to: u64,
}

#[cfg(feature = "async")]
type PendingResponse = Pin<Box<dyn Future<Output = crate::Result<Response>> + Send>>;

#[twin(optional)]
impl<Cn: AsyncConnection> AsyncChangeFeed<Cn> {
    pub(super) fn new(connection: &Cn, last_id: u64) -> Self {
        Self {
            connection: connection.clone_connection(),
            #[only(async)]
            pending: None,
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
        // Its response would repeat the transactions that this call returns.
        #[only(async)]
        drop(self.pending.take());
        loop {
            if let Some(executed) = self.pop() {
                return Ok(executed);
            }
            let (connection, request) = self.next_request()?;
            let response = connection.execute_request(request).await?;
            self.fill(response)?;
        }
    }

    fn pop(&mut self) -> Option<Executed> {
        let executed = self.buffer.pop_front();
        self.last_id = executed.as_ref().map_or(self.scanned_to, |one| one.id);
        executed
    }

    fn next_request(&self) -> crate::Result<(Arc<Cn>, Request)> {
        let connection = self.connection.clone().ok_or_else(cannot_watch)?;
        let request = ChangeRequest::transactions(self.last_id, self.collection.clone());
        Ok((connection, request.waiting(Duration::MAX).into()))
    }

    fn fill(&mut self, response: Response) -> Result<(), ChangesError> {
        let change = Change::try_from(response)?;
        change.check(self.last_id)?;
        self.scanned_to = change.position;
        self.buffer = change.executed.into();
        Ok(())
    }
}

impl<Cn: Connection> Iterator for ChangeFeed<Cn> {
    type Item = Result<Executed, ChangesError>;

    fn next(&mut self) -> Option<Self::Item> {
        Some(self.next_change())
    }
}

#[cfg(feature = "async")]
impl<Cn: AsyncConnection + 'static> futures_core::Stream for AsyncChangeFeed<Cn> {
    type Item = Result<Executed, ChangesError>;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.get_mut().poll_change(context).map(Some)
    }
}

#[cfg(feature = "async")]
impl<Cn: AsyncConnection + 'static> AsyncChangeFeed<Cn> {
    fn poll_change(&mut self, context: &mut Context<'_>) -> Poll<Result<Executed, ChangesError>> {
        loop {
            if let Some(pending) = &mut self.pending {
                let response = ready!(pending.as_mut().poll(context));
                self.pending = None;
                self.fill(response?)?;
            }
            if let Some(executed) = self.pop() {
                return Poll::Ready(Ok(executed));
            }
            let (connection, request) = self.next_request()?;
            let response = async move { connection.execute_request(request).await };
            self.pending = Some(Box::pin(response));
        }
    }
}

#[twin(optional)]
impl<Cn> std::fmt::Debug for AsyncChangeFeed<Cn> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct(stringify!(AsyncChangeFeed))
            .field("collection", &self.collection)
            .field("last_id", &self.last_id)
            .finish_non_exhaustive()
    }
}
