//! Planning a transaction on documents: from operations to writes and results.
//!
//! It may be planned several times before it is admitted, so contents are hashed once, before.

use std::sync::Arc;

use bonsaidb_core as core;
use bonsaidb_core::document::{DocumentId, Revision};
use bonsaidb_core::keyvalue::{AppliedWithKeys, KeyTransaction};
use bonsaidb_core::schema::CollectionName;
use bonsaidb_core::transaction::{Command, Operation, OperationResult, Transaction, WriteToken};
use bonsaidb_store::{Pending, Plan, Snapshot};
use serde::{Deserialize, Serialize};

use crate::Error;
use crate::database::Engine;
use crate::documents::Restored;
use crate::documents::once::Once;
use crate::documents::writes::CollectionWrites;
use crate::transactions::{COLLECTIONS_MAX, Record, history};
use crate::views::Run;

/// A transaction that is applied once, however often it is sent.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Write {
    pub token: WriteToken,
    /// Whether an earlier attempt may still be on its way.
    pub is_repeated: bool,
    pub documents: Transaction,
    pub keys: Option<KeyTransaction>,
    /// Set if the write is part of a restore.
    pub restored: Option<Restored>,
}

/// What one transaction writes.
struct Writes<'a> {
    data: &'a Arc<Engine>,
    collections: Vec<CollectionWrites<'a>>,
    record: Record,
    /// How many documents change.
    changed: u64,
    /// Set if the transaction is part of a restore.
    restored: Option<&'a Restored>,
}

/// Plans the operations of a transaction and admits them, without waiting for the disk. With a token, that is
/// done once: a repetition gets the results of the first time.
pub fn submit(
    data: &Arc<Engine>,
    transaction: &Transaction,
    token: Option<&WriteToken>,
) -> Result<Pending<Vec<OperationResult>, Error>, Error> {
    let operations = &transaction.operations;
    let Some(token) = token.filter(|_| may_change(operations)) else {
        return submit_operations(data, operations, None);
    };
    let mut once = Once::new(data.outcomes, token, operations, None);
    submit_operations(data, operations, Some(&mut once)).or_else(|error| {
        let applied = find_applied(data, &mut once, error)?;
        Ok(applied.map(|applied| applied.map(|applied| applied.documents)))
    })
}

/// Whether operations do more than check. Others can be repeated, and remembering their results would let a reader commit.
fn may_change(operations: &[Operation]) -> bool {
    !operations
        .iter()
        .all(|operation| matches!(operation.command, core::transaction::Command::Check { .. }))
}

/// Looks for what a transaction has come to that cannot be planned now: a schema that came after the first time may
/// not have the collection, or a view that cannot be built. Otherwise the error is returned.
fn find_applied(
    data: &Engine,
    once: &mut Once<'_>,
    error: Error,
) -> Result<Pending<AppliedWithKeys, Error>, Error> {
    match data.store.submit(|plan| once.find(plan)) {
        Ok(found) => Ok(found.map(|found| match found {
            Ok((Some(applied), _)) => Ok(applied),
            _ => Err(error),
        })),
        Err(_) => Err(error),
    }
}

fn submit_operations(
    data: &Arc<Engine>,
    operations: &[Operation],
    mut once: Option<&mut Once<'_>>,
) -> Result<Pending<Vec<OperationResult>, Error>, Error> {
    let mut writes = Writes::new(data, None);
    let steps = writes.prepare(operations)?;
    writes.submit(mends(operations), |writes, plan| {
        if let Some(once) = &mut once
            && let Some(applied) = once.find(plan)?
        {
            return Ok(applied.documents);
        }
        let results = writes.plan(plan, &steps, operations)?;
        writes.finish(plan)?;
        if let Some(once) = &once {
            once.keep(plan, &results, &[])?;
        }
        Ok(results)
    })
}

/// Applies changes of documents and of keys, both or neither: `None` if a condition of the keys does not hold. With
/// a token, that is done once.
pub fn apply_with_keys(
    data: &Arc<Engine>,
    transaction: &Transaction,
    keys: &KeyTransaction,
    token: Option<&WriteToken>,
    restored: Option<&Restored>,
) -> Result<Option<AppliedWithKeys>, Error> {
    let operations = &transaction.operations;
    let is_read = |operation: &core::keyvalue::KeyOperation| {
        matches!(
            operation.command,
            core::keyvalue::Command::Get { delete: false }
        )
    };
    let token = token.filter(|_| may_change(operations) || !keys.operations.iter().all(is_read));
    if data.store.is_replicated() {
        return apply_with_planned_keys(data, operations, keys, token, restored);
    }
    let Some(token) = token else {
        return apply_operations_with_keys(data, operations, keys, None, restored);
    };
    let mut once = Once::new(data.outcomes, token, operations, Some(keys));
    apply_operations_with_keys(data, operations, keys, Some(&mut once), restored)
        .or_else(|error| find_applied(data, &mut once, error)?.wait().map(Some))
}

/// Applies a write on the leader of a replicated database.
pub fn apply_replicated(
    data: &Arc<Engine>,
    write: &Write,
) -> Result<Option<AppliedWithKeys>, Error> {
    if let Some(keys) = &write.keys {
        return apply_with_keys(
            data,
            &write.documents,
            keys,
            Some(&write.token),
            write.restored.as_ref(),
        );
    }
    let documents = submit(data, &write.documents, Some(&write.token))?.wait()?;
    Ok(Some(AppliedWithKeys {
        documents,
        keys: Vec::new(),
    }))
}

/// Records that a write is refused, with an error or because a condition does not hold, unless another attempt has decided it. Returns
/// what counts.
pub fn refuse(
    data: &Engine,
    write: &Write,
    error: Option<core::Error>,
) -> Result<Option<AppliedWithKeys>, Error> {
    let mut once = Once::new(
        data.outcomes,
        &write.token,
        &write.documents.operations,
        write.keys.as_ref(),
    );
    let decided = data.store.transact(|plan| match once.find(plan)? {
        Some(applied) => Ok(Some(applied)),
        None => once.keep_refusal(plan, error.as_ref()).map(|()| None),
    });
    let error = error.map_or(Error::ConditionFailed, Error::Core);
    unless_unmet(decided.and_then(|(applied, _)| applied.ok_or(error)))
}

fn unless_unmet<T>(applied: Result<T, Error>) -> Result<Option<T>, Error> {
    match applied {
        Err(Error::ConditionFailed) => Ok(None),
        applied => applied.map(Some),
    }
}

/// Where keys are not kept in memory, they are planned like documents.
fn apply_with_planned_keys(
    data: &Arc<Engine>,
    operations: &[Operation],
    keys: &KeyTransaction,
    token: Option<&WriteToken>,
    restored: Option<&Restored>,
) -> Result<Option<AppliedWithKeys>, Error> {
    let mut once = token.map(|token| Once::new(data.outcomes, token, operations, Some(keys)));
    let mut writes = Writes::new(data, restored);
    let steps = writes.prepare(operations)?;
    let pending = writes.submit(mends(operations), |writes, plan| {
        if let Some(Some(applied)) = once.as_mut().map(|once| once.find(plan)).transpose()? {
            return Ok(applied);
        }
        let documents = writes.plan(plan, &steps, operations)?;
        if !operations.is_empty() {
            writes.finish(plan)?;
        }
        let keys = data
            .key_value
            .plan(plan, data, keys)?
            .ok_or(Error::ConditionFailed)?;
        writes.changed += keys.len() as u64;
        if let Some(once) = &once {
            once.keep(plan, &documents, &keys)?;
        }
        Ok(AppliedWithKeys { documents, keys })
    })?;
    unless_unmet(pending.wait())
}

fn apply_operations_with_keys(
    data: &Arc<Engine>,
    operations: &[Operation],
    keys: &KeyTransaction,
    mut once: Option<&mut Once<'_>>,
    restored: Option<&Restored>,
) -> Result<Option<AppliedWithKeys>, Error> {
    let mut writes = Writes::new(data, restored);
    let steps = writes.prepare(operations)?;
    let mut holds = true;
    let mut outcome = None;
    let pending = writes.submit(mends(operations), |writes, plan| {
        if let Some(once) = &mut once
            && let Some(applied) = once.find(plan)?
        {
            return Ok((None, applied));
        }
        let documents = writes.plan(plan, &steps, operations)?;
        if !operations.is_empty() {
            writes.finish(plan)?;
        }
        // Last, since no code of users may run while others wait for the keys.
        let claims = data.key_value.claim(data, keys)?;
        let executed = claims.execute(data, keys)?;
        holds = executed.is_some();
        let Some((keys, changes)) = executed else {
            return Err(Error::ConditionFailed);
        };
        if let Some(once) = &once {
            once.keep(plan, &documents, &keys)?;
        }
        let batch = data.key_value.plan_batch(plan, data, changes)?;
        // In the order in which they are to be dropped.
        Ok((Some((batch, claims)), AppliedWithKeys { documents, keys }))
    })?;
    let pending = pending.map(|planned| {
        let (written, applied) = planned?;
        outcome = written.and_then(|(batch, claims)| Some((batch.submitted()?, claims)));
        Ok::<_, Error>(applied)
    });
    let applied = pending.wait();
    if let Some((batch, _claims)) = outcome {
        data.key_value.finish_batch(data, batch, applied.is_ok());
    }
    match applied {
        Err(_) if !holds => Ok(None),
        applied => applied.map(Some),
    }
}

/// The operations, if they change nothing but documents that are there.
fn mends(operations: &[Operation]) -> Option<&[Operation]> {
    let mut commands = operations.iter().map(|operation| &operation.command);
    let only_mend = commands.all(|command| {
        matches!(
            command,
            Command::Update { .. } | Command::Delete { .. } | Command::Check { .. }
        )
    });
    only_mend.then_some(operations)
}

/// Deletes the documents of a snapshot in one transaction, unless one of them has changed since. Returns how many
/// there were. Operations and results of so many would take more memory than what is written.
pub fn delete_all(
    data: &Arc<Engine>,
    collection: &CollectionName,
    ids: &[DocumentId],
    snapshot: &Snapshot,
) -> Result<u64, Error> {
    if ids.is_empty() {
        return Ok(0);
    }
    let mut writes = Writes::new(data, None);
    let place = writes.place(collection)?;
    let pending = writes.submit(Some(&[]), |writes, plan| {
        for id in ids {
            if writes.collections[place as usize].delete_as_of(plan, snapshot, id)? {
                writes.note(place, id, true);
            }
        }
        writes.finish(plan)?;
        Ok(writes.changed)
    })?;
    pending.wait()
}

/// An operation whose collection was found and whose contents were hashed.
struct Step {
    collection: u32,
    /// The first revision of the contents, if the command has any.
    revision: Option<Revision>,
    /// The natural id in the contents, if they have one.
    natural_id: Option<Box<DocumentId>>,
}

impl<'a> Writes<'a> {
    fn new(data: &'a Arc<Engine>, restored: Option<&'a Restored>) -> Self {
        Self {
            data,
            // Few transactions have more than one.
            collections: Vec::with_capacity(1),
            record: Record::default(),
            changed: 0,
            restored,
        }
    }

    /// Finds the collections of all operations, and hashes their contents.
    fn prepare(&mut self, operations: &[Operation]) -> Result<Vec<Step>, Error> {
        let mut steps = Vec::with_capacity(operations.len());
        for Operation {
            collection,
            command,
        } in operations
        {
            let place = self.place(collection)?;
            let writes = &mut self.collections[place as usize];
            let (id, contents) = match command {
                Command::Insert { contents, id } => {
                    writes.ids.pushes += usize::from(id.is_none());
                    (id.as_ref(), Some(contents))
                }
                Command::Update { header, contents } => (Some(&header.id), Some(contents)),
                Command::Overwrite { id, contents } => (Some(id), Some(contents)),
                Command::Delete { .. } | Command::Check { .. } => (None, None),
            };
            let number = self
                .restored
                .and_then(|restored| restored.revisions.get(steps.len()));
            steps.push(Step {
                collection: place,
                revision: contents
                    .map(|contents| Revision::with_id(number.copied().unwrap_or(0), contents)),
                // A restore brings back what was there, also from before this was checked.
                natural_id: contents
                    .filter(|_| self.restored.is_none())
                    .and_then(|contents| writes.collection.natural_id(id, contents)),
            });
        }
        Ok(steps)
    }

    /// Finds a collection among those of the transaction, or adds it.
    fn place(&mut self, name: &CollectionName) -> Result<u32, Error> {
        let is_it = |one: &CollectionWrites<'_>| one.collection.name == *name;
        let place = if let Some(place) = self.collections.iter().rposition(is_it) {
            place
        } else {
            let collection = self.data.collection(name)?;
            let writes = CollectionWrites::new(self.data, collection);
            self.collections.push(writes);
            self.collections.len() - 1
        };
        match u32::try_from(place) {
            // The record of the transaction has no numbers for more.
            Ok(place) if self.collections.len() <= COLLECTIONS_MAX => Ok(place),
            _ => Err(Error::TransactionTooLarge),
        }
    }

    /// Takes note of a changed document.
    fn note(&mut self, collection: u32, id: &DocumentId, is_deleted: bool) {
        let documents = self.collections[collection as usize].collection.documents;
        self.record.push(documents, id, is_deleted);
        self.changed += 1;
    }

    /// Plans the operations, in order.
    fn plan(
        &mut self,
        plan: &mut Plan<'_>,
        steps: &[Step],
        operations: &[Operation],
    ) -> Result<Vec<OperationResult>, Error> {
        let mut results = Vec::with_capacity(steps.len());
        for (step, operation) in steps.iter().zip(operations) {
            let collection = &mut self.collections[step.collection as usize];
            let result = collection.plan(plan, self.data, &operation.command, step.revision)?;
            match &result {
                OperationResult::Success => {}
                OperationResult::DocumentUpdated { header, .. } => {
                    if let Some(natural_id) =
                        step.natural_id.as_ref().filter(|id| ***id != header.id)
                    {
                        return Err(core::Error::NaturalIdMismatch {
                            collection: operation.collection.clone(),
                            id: Box::new(header.id.clone()),
                            natural_id: natural_id.clone(),
                        }
                        .into());
                    }
                    self.note(step.collection, &header.id, false);
                }
                OperationResult::DocumentDeleted { id, .. } => {
                    self.note(step.collection, id, true);
                }
            }
            results.push(result);
        }
        Ok(results)
    }

    /// Has the transaction planned until it is admitted. `plan_all` plans every operation, and what
    /// [finishes](Self::finish) them.
    fn submit<T>(
        mut self,
        mends: Option<&[Operation]>,
        mut plan_all: impl FnMut(&mut Self, &mut Plan<'_>) -> Result<T, Error>,
    ) -> Result<Pending<T, Error>, Error> {
        let _paused = self.build_strict_views(mends)?;
        let pending = self.data.store.submit(|plan| {
            self.begin();
            for counters in self.restored.iter().flat_map(|restored| &restored.counters) {
                counters.plan(plan, self.data)?;
            }
            plan_all(&mut self, plan)
        })?;
        Ok(pending.map(|planned| match planned {
            Ok((answer, index)) => {
                if let Some(index) = index {
                    for one in &self.collections {
                        one.note(index);
                    }
                }
                self.data.changed(self.changed);
                Ok(answer)
            }
            Err(error) => {
                for one in self.collections {
                    one.release();
                }
                Err(error)
            }
        }))
    }

    /// Builds the strict views of all collections, so that the transaction can be planned.
    ///
    /// A unique view that documents break cannot be built. A transaction that only changes or deletes
    /// documents, `mends`, can do without: it may mend them, and must not break the view further. What it gets keeps others
    /// from adding to the index, and from changing its documents, until it is admitted. What changed documents emit is there
    /// when the view is built on, and may be anywhere.
    fn build_strict_views(&self, mends: Option<&[Operation]>) -> Result<Vec<Run<'a>>, Error> {
        let views = self.collections.iter().flat_map(|one| one.strict);
        let mut views = views.filter(|view| !view.is_complete()).collect::<Vec<_>>();
        if views.is_empty() {
            return Ok(Vec::new());
        }
        crate::sort::sort_by(&mut views, |a, b| a.name.cmp(&b.name));
        loop {
            for view in &views {
                match view.build(self.data) {
                    Err(Error::Core(core::Error::UniqueKeyViolation { .. })) if mends.is_some() => {
                    }
                    built => built?,
                }
            }
            let incomplete = views.iter().filter(|view| !view.is_complete());
            // Where another thread is building again, that is waited for with nothing held.
            if let Some(paused) = incomplete
                .clone()
                .map(|view| view.pause_building())
                .collect()
            {
                for view in incomplete {
                    view.check_mends(self.data, mends.unwrap_or_default())?;
                }
                return Ok(paused);
            }
        }
    }

    fn begin(&mut self) {
        for one in &mut self.collections {
            one.begin();
        }
        self.record = Record::default();
        self.changed = 0;
    }

    /// Plans what comes of all operations together, the record of the transaction among it.
    fn finish(&mut self, plan: &mut Plan<'_>) -> Result<(), Error> {
        for one in &mut self.collections {
            one.finish(plan, self.data)?;
        }
        let record = std::mem::take(&mut self.record);
        record.append_to(plan, self.data.transactions);
        if let Some(history) = self.data.history {
            let former = self.collections.iter().map(CollectionWrites::former);
            history::append(plan, history, &former.collect::<Vec<_>>().concat());
        }
        Ok(())
    }
}
