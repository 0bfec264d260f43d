//! The planning of upserts and get-or-inserts. Each finds its document, and then becomes an insert, a typed whole write, or nothing.
//!
//! It guards the entry of its key and the row of its document. So of two concurrent inserts, the later one is planned again.

use bonsaidb_core as core;
use bonsaidb_core::document::{DocumentId, OwnedDocument};
use bonsaidb_core::internal::request::write::{UpsertCommand, Write};
use bonsaidb_core::transaction::{Command, Operation, OperationResult};
use bonsaidb_store::Plan;

use super::collection::CollectionPlanner;
use super::expiry_fence;
use super::modify::memory_bytes;
use super::transaction::{Step, TransactionPlanner};
use crate::documents::packed;
use crate::tables::has_row;
use crate::{Error, Result, user_code};

impl TransactionPlanner<'_> {
    /// Plans the upsert of a step.
    #[inline(never)]
    pub(super) fn plan_upsert(
        &mut self,
        plan: &mut Plan<'_>,
        step: &Step<'_>,
        upsert: &UpsertCommand,
    ) -> Result<OperationResult> {
        let writes = &mut self.collections[step.collection as usize];
        let collection = writes.collection;
        let candidate = match upsert.by_id() {
            Some(id) => Some(id.clone()),
            None => writes.key_holder(plan, upsert)?,
        };
        let existing = match candidate {
            Some(id) => self.read_visible(plan, step.collection, id)?,
            None => None,
        };
        let is_new = existing.is_none();
        let id = match existing {
            Some(found) if !upsert.replaces => {
                if collection.expiry.get().is_some() {
                    expiry_fence::guard(plan, collection);
                }
                if self.deleted > 0 {
                    self.found.push((step.collection, found.header.id.clone()));
                }
                return self.return_stored(found, is_new);
            }
            Some(found) => {
                upsert.check_id(&collection.name, &found.header.id)?;
                Some(found.header.id)
            }
            None => upsert.by_id().cloned(),
        };
        let (name, contents) = (collection.name.clone(), upsert.contents.clone());
        let operation = match id {
            Some(id) => Operation::save(name, id, None, contents),
            // It takes the key of an expired document, and violates that of a hidden one.
            None => Operation::insert(name, upsert.id.clone(), contents),
        };
        let planned = self.plan_step(plan, step, &operation)?;
        let (OperationResult::DocumentUpdated { mut header, .. }, Some(sent)) =
            (planned, step.revision)
        else {
            return Err(Error::InternalCommunication);
        };
        // Without a hook, the stored contents differ only in fields that the writer lacks.
        if self.hook.is_some() && header.revision.sha256 != sent.sha256 {
            if let Some(stored) = self.read_visible(plan, step.collection, header.id.clone())? {
                return self.return_stored(stored, is_new);
            }
            // The writer keeps its own contents, under a revision that conflicts with the stored one.
            header.revision.sha256 = sent.sha256;
        }
        Ok(OperationResult::upserted(header, None, is_new))
    }

    /// Records the documents that the get-or-inserts of a closure have found. Its commit has a check for each.
    pub(super) fn record_checked(&mut self, steps: &[Step<'_>], write: &Write) {
        if self.deleted == 0 || write.attempt().is_none() {
            return;
        }
        for (step, operation) in steps.iter().zip(&write.operations) {
            if let Command::Check { id, .. } = &operation.command {
                self.found.push((step.collection, id.clone()));
            }
        }
    }

    /// Runs the referential actions, and fails if they delete a document that a get-or-insert has returned after a deletion.
    pub(super) fn keeping_found(
        &mut self,
        plan: &mut Plan<'_>,
        act: impl FnOnce(&mut Self, &mut Plan<'_>) -> Result<()>,
    ) -> Result<()> {
        let mut kept = Vec::new();
        for (position, id) in std::mem::take(&mut self.found) {
            let collection = self.collections[position as usize].collection;
            if has_row(plan, collection.documents, &id)? {
                kept.push((collection, id));
            }
        }
        act(self, plan)?;
        for (collection, id) in kept {
            if !has_row(plan, collection.documents, &id)? {
                return Err(core::Error::invalid_request(format!(
                    "`get_or_insert` has found a document of `{}` to which a deletion in the same \
                     transaction cascades: delete that document first, or use `upsert`",
                    collection.name
                ))
                .into());
            }
        }
        Ok(())
    }

    /// Reads and guards a document, unless it is absent, expired or hidden.
    fn read_visible(
        &self,
        plan: &mut Plan<'_>,
        position: u32,
        id: DocumentId,
    ) -> Result<Option<OwnedDocument>> {
        let writes = &self.collections[position as usize];
        let row = match writes.read_existing(plan, &id) {
            Err(Error::Core(core::Error::DocumentNotFound(..))) => return Ok(None),
            row => row?,
        };
        let document = packed::document(plan, &writes.collection.packing, &row, id)?;
        let is_visible = match &self.hook {
            Some(hook) => hook.is_visible(plan, &writes.collection.name, &document)?,
            None => true,
        };
        Ok(is_visible.then_some(document))
    }

    /// Returns the result that has a document. The limit is checked first, so that a single one may have any size.
    fn return_stored(&mut self, stored: OwnedDocument, is_new: bool) -> Result<OperationResult> {
        let limit = memory_bytes(self.writer);
        if self.modified_bytes > limit {
            return Err(core::Error::limit_exceeded(format!(
                "the documents that the transaction returns need more than {} MiB: send fewer at \
                 once",
                limit >> 20
            ))
            .into());
        }
        self.modified_bytes += stored.contents.len();
        let OwnedDocument { header, contents } = stored;
        Ok(OperationResult::upserted(header, Some(contents), is_new))
    }
}

impl CollectionPlanner<'_> {
    /// Returns the document that has the unique key of an upsert.
    fn key_holder(
        &mut self,
        plan: &mut Plan<'_>,
        upsert: &UpsertCommand,
    ) -> Result<Option<DocumentId>> {
        let (schematic, name) = (&self.context.schematic, &self.collection.name);
        let (index, key) = user_code::call("reading the key of an upsert", || {
            let (index, _) = upsert.index(schematic, name)?;
            Ok::<_, core::Error>((index.view_name(), upsert.key(schematic, index)?))
        })?;
        key.map_or(Ok(None), |key| self.eager.holder(plan, &index, &key))
    }
}
