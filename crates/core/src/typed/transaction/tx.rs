//! [`Tx`]: the handle of a running transaction, with the beginning and the end of each attempt.

use std::any::Any;
use std::sync::{Mutex, PoisonError};
use std::{fmt, mem};

use bonsaidb_macros::twin;

use super::backoff::Backoff;
use super::lent::{Lent, Read};
use super::state::{Savepoint, TxState};
use crate::catalog::other_types::typed_name;
use crate::request::Request;
#[cfg(feature = "async")]
use crate::typed::connection::erased::{AsyncDatabase, AsyncOuter};
use crate::typed::connection::erased::{Database, Mode, Outer};
use crate::typed::connection::{HasSchema, HasSession, Session};
use crate::typed::document::{CollectionDocument, DocumentId};
use crate::typed::schema::natural_id::serialize_for;
use crate::typed::schema::{Schematic, SerializedCollection};
use crate::value::key::KeyEncoding;
use crate::{Error, Result};

/// The handle of a running [transaction](super::AsyncTransact::transact).
///
/// It is an [`AsyncConnection`](crate::connection::AsyncConnection), so the calls that read and write documents take it in place of
/// the database: `Bug::get_async(&id, tx)`, `bug.push_into_async(tx)`, `Bug::find_async(tx)`.
///
/// Each read sees one snapshot, and the transaction's own writes.
/// Unique indexes and references are checked, validators run, and deletions cascade, at the commit. Views, search, live
/// queries, keys and messages fail with [`Error::Unsupported`].
///
/// A read fails with [`Error::TransactionConflict`] if the database has lost the snapshot, as in a failover. Pass it on with `?`: the
/// closure then runs again.
#[twin(optional)]
pub struct AsyncTx<'a> {
    pub(crate) database: &'a dyn AsyncDatabase,
    pub(super) state: &'a TxState,
    pub(super) mode: Mode,
    /// The document of the last `get_mut`, until the next call.
    lent: Mutex<Option<Lent>>,
    /// The number of transactions around this one.
    depth: usize,
    /// Set while it runs within another transaction.
    savepoint: Option<Savepoint<'a>>,
    backoff: Backoff,
}

#[twin(optional)]
impl<'a> AsyncTx<'a> {
    pub(super) fn new(database: &'a dyn AsyncDatabase, state: &'a TxState, mode: Mode) -> Self {
        Self {
            database,
            state,
            mode,
            lent: Mutex::new(None),
            depth: 0,
            savepoint: None,
            backoff: Backoff::new(),
        }
    }

    /// Begins a transaction in `state`, or joins the one that `database` is.
    pub(super) fn open(
        database: &'a dyn AsyncDatabase,
        state: &'a TxState,
        mode: Mode,
    ) -> Result<Self> {
        let Some(outer) = database.outer()? else {
            return Ok(Self::new(database, state, mode));
        };
        let state = outer.state.downcast_ref().ok_or_else(wrong_type)?;
        let mode = outer.mode.max(mode.min(Mode::NestedReadOnly));
        let mut nested = Self::new(outer.database, state, mode);
        (nested.depth, nested.backoff.failures) = (outer.depth, outer.failures);
        if mode == Mode::ReadWrite {
            nested.check_writable()?;
            nested.savepoint = Some(Savepoint::new(state));
            state.workspace().depth = outer.depth + 1;
        }
        nested.depth += 1;
        Ok(nested)
    }

    /// Returns itself, for a nested transaction.
    pub(crate) fn as_outer(&self) -> Result<AsyncOuter<'_>> {
        self.flush()?;
        Ok(AsyncOuter {
            database: self.database,
            state: self.state,
            mode: self.mode,
            depth: self.depth,
            failures: self.backoff.failures,
        })
    }

    /// Returns a handle that refuses every request.
    pub(crate) fn detached(&self) -> Self {
        Self::new(self.database, self.state, Mode::Detached)
    }

    /// Returns the number of this attempt, from 1.
    pub const fn attempt(&self) -> u32 {
        self.backoff.failures + 1
    }

    /// Returns the contents of a document to change in place. The commit stores what has changed, and keeps the stored fields that
    /// `C` lacks.
    ///
    /// # Errors
    ///
    /// [`Error::DocumentNotFound`], and those of [`SerializedCollection::get`].
    pub async fn get_mut<C: SerializedCollection<Contents: 'static>>(
        &mut self,
        id: &(impl KeyEncoding<C::PrimaryKey> + ?Sized),
    ) -> Result<&mut C::Contents> {
        let (collection, id) = (typed_name::<C>(), DocumentId::new(id)?);
        let document = self.read_to_change(&collection, &id).await?;
        let contents = Box::new(CollectionDocument::<C>::try_from(&document)?.contents);
        let written = C::serialize(&contents)?;
        let is_stored = written[..] == document.contents[..];
        let before = (!is_stored).then(|| {
            let round_trip = |contents: &[u8]| C::serialize(&C::deserialize(contents)?);
            Read::new(self.schematic(), &collection, written, round_trip)
        });
        let serialize = |id: &_, contents: &dyn Any| {
            serialize_for::<C>(id, contents.downcast_ref().ok_or_else(wrong_type)?)
        };
        let lent = self.lent.get_mut().unwrap_or_else(PoisonError::into_inner);
        let lent = lent.insert(Lent {
            collection,
            id,
            contents,
            serialize,
            before,
        });
        lent.contents.downcast_mut().ok_or_else(wrong_type)
    }

    /// Buffers the write of the lent document, and fails if the attempt has failed.
    pub(super) fn flush(&self) -> Result<()> {
        if self.mode == Mode::Detached {
            return Err(other_database());
        }
        let lent = (self.lent.lock().unwrap_or_else(PoisonError::into_inner)).take();
        let mut workspace = self.state.workspace();
        if let Some(Err(error)) = lent.map(|lent| lent.put(self.schematic(), &mut workspace)) {
            workspace.failure.get_or_insert(error);
        }
        workspace.check()
    }

    pub(super) fn check_writable(&self) -> Result<()> {
        let text = if self.mode != Mode::ReadWrite {
            "a closure of `transact_read_only` cannot write: use `transact`"
        } else if self.state.workspace().depth != self.depth {
            "a transaction cannot write while one that is nested in it runs: use the `tx` of the \
             inner closure, and run nested transactions one after another"
        } else {
            return Ok(());
        };
        Err(Error::invalid_request(text))
    }

    /// Ends an attempt: commits it, or only confirms its reads. After a conflict, prepares the next attempt and returns false.
    pub(super) async fn finish(&mut self, commits: bool) -> Result<bool> {
        let flushed = self.flush();
        if self.depth > 0 {
            if let Some(savepoint) = self.savepoint.take().filter(|_| commits) {
                savepoint.release();
            }
            return flushed.map(|()| true);
        }
        let mut workspace = mem::take(&mut *self.state.workspace());
        let commit = (commits && flushed.is_ok()).then(|| workspace.take_commit());
        let outcome = match (flushed, commit.flatten()) {
            (Err(lost @ Error::TransactionConflict { .. }), _) => Err(lost),
            (_, Some(commit)) => self.database.send(Request::Write(commit)).await.map(drop),
            (flushed, None) => {
                let confirmed = match workspace.confirmation() {
                    Some(write) => self.database.send(Request::Write(write)).await.map(drop),
                    None => Ok(()),
                };
                // Otherwise the request only saves the wait for the end of a lease.
                let confirmed = if workspace.is_confirmed() {
                    Ok(())
                } else {
                    confirmed
                };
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
        if self.mode == Mode::ReadOnly {
            return Err(Error::expired(
                "the read-only transaction has lost its snapshot, by a failover, a restart or a \
                 minute without a read: run it again",
            ));
        }
        let attempts = self.attempt();
        let pause = self.backoff.fail().ok_or(Error::TransactionConflict {
            collection,
            attempts,
        })?;
        *self.state.workspace() = workspace.into_next();
        if !pause.is_zero() {
            self.database.pause(pause).await;
        }
        Ok(false)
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

pub(crate) fn other_database() -> Error {
    Error::unsupported(
        "a transaction belongs to one database: reach the storage through the handle of that \
         database, and not through `tx`",
    )
}

fn wrong_type() -> Error {
    Error::internal("a transaction holds contents of another type")
}
