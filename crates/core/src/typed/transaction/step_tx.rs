//! [`StepTx`]: one attempt at a transaction of a step. The engine answers its reads, commits its write and retries.

use std::any::Any;
use std::mem;
use std::time::Duration;

use super::steps::{EachBody, OnceBody, StepResult};
use super::tx::{Database, Tx};
use crate::request::write::Write;
use crate::request::write::reads::{ClosureRead, Read, ReadResult};
use crate::request::{Request, Response};
use crate::typed::connection::Session;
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

    fn sleep(&self, _: Duration) {}
}

/// The transaction of a step, or of one of its batches.
pub struct StepTx<'a>(Tx<'a>);

#[allow(clippy::missing_errors_doc)] // those of the closure
impl<'a> StepTx<'a> {
    /// Begins an attempt.
    pub fn new(reader: &'a StepReader<'a>) -> Self {
        Self(Tx::new(reader))
    }

    /// Adds the documents of a batch to the read set, before any other read.
    pub fn add_batch(&mut self, collection: &CollectionName, documents: Vec<OwnedDocument>) {
        let ids = documents.iter().map(|one| one.header.id.clone()).collect();
        let result = ReadResult {
            documents,
            ..ReadResult::default()
        };
        let workspace = self.0.workspace_mut();
        workspace.record(collection, Read::Documents(ids), result);
    }

    /// Calls the closure of `Steps::each` for a document of the batch, as earlier calls have left it.
    pub fn visit(
        &mut self,
        body: &dyn Any,
        collection: &CollectionName,
        id: &DocumentId,
    ) -> StepResult {
        let EachBody(change) = body.downcast_ref().ok_or_else(wrong_body)?;
        let part = self.0.workspace_mut().collection(collection);
        let Some(before) = part.get(id).cloned() else {
            return Ok(());
        };
        let changed = change(&before, &mut self.0)?;
        let mut workspace = self.0.workspace()?;
        let part = workspace.collection(collection);
        // A deletion wins.
        if let (Some(contents), Some(now)) = (changed, part.get(id)) {
            if now.header != before.header {
                let text = "the closure has changed its document both directly and through the \
                            transaction: choose one way";
                return Err(text.into());
            }
            part.put(id.clone(), contents);
        }
        Ok(())
    }

    /// Calls the closure of `Steps::once`.
    pub fn run(&mut self, body: &dyn Any) -> StepResult {
        let OnceBody(change) = body.downcast_ref().ok_or_else(wrong_body)?;
        change(&mut self.0)
    }

    /// Returns the write that commits the attempt.
    pub fn into_write(mut self) -> Result<Write> {
        let mut workspace = mem::take(self.0.workspace_mut());
        workspace.flush()?;
        Ok(workspace.into_commit())
    }
}

fn wrong_body() -> Error {
    Error::internal("a step has the closure of another kind")
}
