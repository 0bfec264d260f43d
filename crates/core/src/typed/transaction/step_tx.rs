//! [`StepTx`]: one attempt at a transaction of a step. The engine answers its reads, commits its write and retries.

use std::any::Any;
use std::time::Duration;

use super::state::TxState;
use super::steps::{EachBody, OnceBody, StepResult};
use super::tx::Tx;
use super::workspace::Source;
use crate::request::write::Write;
use crate::request::write::reads::{AttemptId, ClosureRead, ReadResult, ReadValue};
use crate::request::{Request, Response};
use crate::support::one_or_many::OneOrMany;
use crate::typed::connection::Session;
use crate::typed::connection::erased::{Database, Mode, Outer};
use crate::typed::document::{DocumentId, OwnedDocument};
use crate::typed::schema::{CollectionName, Schematic};
use crate::{Error, Result};

/// The database of a step.
pub struct StepReader<'a> {
    /// Its schema.
    pub schematic: &'a Schematic,
    /// Executes a read.
    pub read: &'a (dyn Fn(&ClosureRead) -> Result<Box<ReadResult>> + Sync),
}

impl Database for StepReader<'_> {
    fn schema(&self) -> &Schematic {
        self.schematic
    }

    fn caller(&self) -> Option<&Session> {
        None
    }

    fn send(&self, request: Request) -> Result<Response> {
        match request {
            Request::ClosureRead(read) => Ok((self.read)(&read)?.into()),
            _ => Err(Error::internal("a step commits its own transaction")),
        }
    }

    fn outer(&self) -> Result<Option<Outer<'_>>> {
        Ok(None)
    }

    fn pause(&self, _: Duration) {}
}

/// The transaction of a step, or of one of its batches.
pub struct StepTx<'a> {
    reader: &'a StepReader<'a>,
    state: TxState,
}

#[allow(clippy::missing_errors_doc)] // those of the closure
impl<'a> StepTx<'a> {
    /// Begins an attempt.
    pub fn new(reader: &'a StepReader<'a>) -> Self {
        let state = TxState::default();
        Self { reader, state }
    }

    /// Continues an attempt that has read the documents of a batch, before any other read.
    pub fn add_batch(
        &mut self,
        attempt: AttemptId,
        collection: &CollectionName,
        documents: Vec<OwnedDocument>,
    ) {
        let mut workspace = self.state.workspace();
        let mut begun = ReadResult {
            attempt: Some(attempt),
            is_confirmed: false,
            found: ReadValue::Documents(OneOrMany::default()),
        };
        workspace.begin(collection, &mut begun);
        for document in documents {
            let id = document.header.id.clone();
            workspace.cache_fetched(collection, &id, Some(document));
        }
    }

    fn tx(&self) -> Tx<'_> {
        Tx::new(self.reader, &self.state, Mode::ReadWrite)
    }

    /// Calls the closure of `Steps::each` for a document of the batch, as earlier calls have left it.
    pub fn visit(
        &mut self,
        body: &dyn Any,
        collection: &CollectionName,
        id: &DocumentId,
    ) -> StepResult {
        let EachBody(change) = body.downcast_ref().ok_or_else(wrong_body)?;
        let Some(before) = self.state.workspace().get(collection, id).cloned() else {
            return Ok(());
        };
        let mut tx = self.tx();
        let changed = change(&before, &mut tx)?;
        tx.flush()?;
        let mut workspace = self.state.workspace();
        // A deletion wins.
        if let (Some(contents), Some(now)) = (changed, workspace.get(collection, id)) {
            if now.header != before.header {
                let text = "the closure has changed its document both directly and through the \
                            transaction: choose one way";
                return Err(text.into());
            }
            workspace.put(
                self.reader.schematic,
                (collection, id),
                contents,
                Source::Typed,
            )?;
        }
        Ok(())
    }

    /// Calls the closure of `Steps::once`.
    pub fn run(&mut self, body: &dyn Any) -> StepResult {
        let OnceBody(change) = body.downcast_ref().ok_or_else(wrong_body)?;
        let mut tx = self.tx();
        change(&mut tx)?;
        Ok(tx.flush()?)
    }

    /// Returns the write that commits the attempt. It is empty if nothing has changed.
    pub fn into_write(self) -> Result<Write> {
        let mut workspace = self.state.workspace();
        workspace.check()?;
        Ok(workspace.take_commit().unwrap_or_default())
    }
}

fn wrong_body() -> Error {
    Error::internal("a step has the closure of another kind")
}
