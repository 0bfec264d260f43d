//! [`Tx`]: the handle of a running transaction. It sends the reads and the commit of its workspace.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use std::{fmt, mem};

#[cfg(feature = "async")]
use async_trait::async_trait;
use bonsaidb_macros::twin;

use super::backoff::Backoff;
use super::workspace::Workspace;
use crate::request::write::reads::{ClosureRead, NEW_IDS_MAX, Read, ReadResult};
use crate::request::{Request, Response};
#[cfg(feature = "async")]
use crate::typed::connection::AsyncConnection;
use crate::typed::connection::{Connection, HasSchema, HasSession, Session};
use crate::typed::document::DocumentId;
use crate::typed::schema::{CollectionName, Schematic};
use crate::{Error, Result};

/// The handle of a running [transaction](super::AsyncTransact::transact).
///
/// Its methods read and write documents by id. `Bug::find_async(tx)` queries, deletes and updates by filter. Every read sees the
/// transaction's own writes. Unique indexes and references are checked, and deletions cascade, at the commit.
///
/// Any read can fail with [`Error::TransactionConflict`]. Pass it on with `?`: the closure then runs again.
#[twin(optional)]
pub struct AsyncTx<'a> {
    database: &'a dyn AsyncDatabase,
    /// The `find` builder has only a shared reference.
    workspace: Mutex<Workspace>,
    backoff: Backoff,
}

/// The part of a connection that a transaction uses, as a trait object.
#[twin(optional)]
#[async_trait]
pub(super) trait AsyncDatabase: Sync {
    fn schema(&self) -> &Schematic;
    fn caller(&self) -> Option<&Session>;
    async fn send(&self, request: Request) -> Result<Response>;
    async fn sleep(&self, time: Duration);
}

#[twin(optional)]
#[async_trait]
impl<Cn: AsyncConnection> AsyncDatabase for Cn {
    fn schema(&self) -> &Schematic {
        self.schematic()
    }

    fn caller(&self) -> Option<&Session> {
        self.session()
    }

    async fn send(&self, request: Request) -> Result<Response> {
        self.execute_request(request).await
    }

    async fn sleep(&self, time: Duration) {
        #[only(blocking)]
        std::thread::sleep(time);
        #[only(async)]
        self.pause_before_retry(time).await;
    }
}

#[twin(optional)]
impl<'a> AsyncTx<'a> {
    pub(super) fn new(database: &'a dyn AsyncDatabase) -> Self {
        Self {
            database,
            workspace: Mutex::default(),
            backoff: Backoff::new(),
        }
    }

    /// Returns the number of this attempt, from 1.
    pub const fn attempt(&self) -> u32 {
        self.backoff.failures + 1
    }

    /// Ends an attempt: commits it, or only confirms its reads. After a conflict, pauses and returns false.
    pub(super) async fn finish(&mut self, commits: bool) -> Result<bool> {
        let mut workspace = mem::take(self.workspace_mut());
        let outcome = match workspace.flush() {
            Err(conflict @ Error::TransactionConflict { .. }) => Err(conflict),
            Ok(()) if commits => {
                let commit = Request::Write(workspace.into_commit());
                self.database.send(commit).await.map(drop)
            }
            flushed => {
                let confirmation = Request::Write(workspace.confirmation());
                let confirmed = self.database.send(confirmation).await;
                confirmed.and(if commits { flushed } else { Ok(()) })
            }
        };
        // Validation does not cover a reserved id that another writer has taken, or a queried document that has expired.
        let Err(
            Error::TransactionConflict { collection, .. }
            | Error::DocumentConflict(collection, _)
            | Error::DocumentNotFound(collection, _),
        ) = outcome
        else {
            return outcome.map(|()| true);
        };
        let attempts = self.attempt();
        let pause = self.backoff.fail().ok_or(Error::TransactionConflict {
            collection,
            attempts,
        })?;
        self.database.sleep(pause).await;
        self.backoff.begin();
        Ok(false)
    }

    pub(super) fn workspace_mut(&mut self) -> &mut Workspace {
        self.workspace
            .get_mut()
            .unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the workspace with all writes so far, unless the attempt has failed.
    pub(super) fn workspace(&self) -> Result<MutexGuard<'_, Workspace>> {
        let mut workspace = self
            .workspace
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        workspace.flush()?;
        Ok(workspace)
    }

    /// Caches these documents, or their absence.
    pub(super) async fn load(&self, collection: &CollectionName, ids: &[DocumentId]) -> Result<()> {
        let mut missing = ids.to_vec();
        {
            let mut workspace = self.workspace()?;
            let part = workspace.collection(collection);
            part.hide_expired(self.database.schema(), collection, ids);
            missing.retain(|id| !part.is_cached(id));
        }
        if missing.is_empty() {
            return Ok(());
        }
        self.read(collection, Read::Documents(missing))
            .await
            .map(drop)
    }

    /// Executes a read, and adds it to the read set. Returns the output of a query, and the workspace that it is consistent with.
    pub(super) async fn read(
        &self,
        collection: &CollectionName,
        mut read: Read,
    ) -> Result<(Vec<u8>, MutexGuard<'_, Workspace>)> {
        loop {
            let (request, reads) = {
                let mut workspace = self.workspace()?;
                (workspace.request(collection, &mut read), workspace.reads)
            };
            let result = self.send_read(request).await;
            let mut workspace = self.workspace()?;
            if let Err(conflict @ Error::TransactionConflict { .. }) = &result {
                workspace.failure = Some(conflict.clone());
            }
            // If a concurrent query of the closure has ended meanwhile, this request has not validated it.
            if workspace.reads == reads {
                return Ok((workspace.record(collection, read, result?), workspace));
            }
        }
    }

    /// Reserves an id that no document has, in the database or in this transaction.
    pub(super) async fn new_id(&self, collection: &CollectionName) -> Result<DocumentId> {
        let mut count = 1;
        while count <= NEW_IDS_MAX {
            let request = ClosureRead::first(collection.clone(), Read::NewIds(count));
            let reserved = self.send_read(request).await?.ids;
            let mut workspace = self.workspace()?;
            let part = workspace.collection(collection);
            if let Some(id) = reserved.into_iter().find(|id| part.get(id).is_none()) {
                return Ok(id);
            }
            count *= 2;
        }
        Err(Error::limit_exceeded(format!(
            "the transaction has itself used the next {NEW_IDS_MAX} ids of `{collection}`: store \
             the document with `insert`"
        )))
    }

    async fn send_read(&self, read: ClosureRead) -> Result<ReadResult> {
        let request = Request::ClosureRead(Box::new(read));
        let result: Box<ReadResult> = self.database.send(request).await?.try_into()?;
        Ok(*result)
    }
}

#[twin(optional)]
impl HasSchema for AsyncTx<'_> {
    fn schematic(&self) -> &Schematic {
        self.database.schema()
    }
}

#[twin(optional)]
impl HasSession for AsyncTx<'_> {
    fn session(&self) -> Option<&Session> {
        self.database.caller()
    }
}

#[twin(optional)]
impl fmt::Debug for AsyncTx<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Tx(attempt {})", self.attempt())
    }
}
