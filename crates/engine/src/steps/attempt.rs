//! [`Attempt`]: one try at the next transaction of a step. It reads a batch, calls the closure, and commits with the new record.

use std::any::Any;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use bonsaidb_core as core;
use bonsaidb_core::connection::{Bound, Range, Sort};
use bonsaidb_core::document::{DocumentId, OwnedDocument};
use bonsaidb_core::internal::catalog::steps::{Step, StepAction};
use bonsaidb_core::internal::request::write::Write;
use bonsaidb_core::internal::request::write::reads::{ClosureRead, Read, ReadResult};
use bonsaidb_core::internal::typed::transaction::step_tx::{StepReader, StepTx};
use bonsaidb_core::schema::CollectionName;
use bonsaidb_core::transaction::StepResult;
use bonsaidb_store::{ALL_KEYS, Direction, Read as _, Snapshot};

use super::inserts::Inserts;
use super::run::{is_conflict, is_transient};
use crate::catalog::step_records::{KEY, StepRecord, StepRecords};
use crate::database::Engine;
use crate::documents::{Documents, List};
use crate::limits::PageCapacity;
use crate::sync::{WaitPolicy, lock};
use crate::tables::{META_TABLE, read_row};
use crate::views::Expired;
use crate::write::{StepCommit, Submission};
use crate::{Access, Error, Result, user_code, with_sources};

/// A batch ends when its closures have taken this long. Its snapshot pins memtables.
const BATCH_TIME: Duration = Duration::from_millis(200);

/// The reason why an attempt has not committed.
pub(super) enum Setback {
    /// The closure has failed, or its document is damaged.
    Final(String),
    /// The database has refused. A smaller batch, or a later one, may pass.
    Database(core::Error),
}

impl<E: Into<core::Error>> From<E> for Setback {
    fn from(error: E) -> Self {
        Self::Database(error.into())
    }
}

pub(super) struct Attempt<'a> {
    engine: &'a Arc<Engine>,
    step: &'a Step,
    /// The row of the records, as it was read.
    row: Option<Vec<u8>>,
    records: StepRecords,
    /// The record of this step.
    pub record: StepRecord,
    /// The number of documents that the attempt has reached, and the last of them.
    pub size: usize,
    pub document: Option<DocumentId>,
}

/// The next documents of a collection.
struct Batch {
    /// Their ids, each with whether the step has inserted it.
    ids: Vec<(DocumentId, bool)>,
    /// The last id that the step visits.
    end: Vec<u8>,
    is_last: bool,
}

impl<'a> Attempt<'a> {
    /// Reads the record.
    pub fn new(engine: &'a Arc<Engine>, step: &'a Step) -> Result<Self> {
        let row = read_row(&engine.store.snapshot()?, META_TABLE, KEY)?;
        let records = StepRecords::decode(row.as_deref())?;
        Ok(Self {
            engine,
            step,
            row,
            record: records.steps.get(&step.name).cloned().unwrap_or_default(),
            records,
            size: 0,
            document: None,
        })
    }

    /// Whether the record has changed since it was read.
    pub fn is_overtaken(&self) -> Result<bool> {
        Ok(read_row(&self.engine.store.snapshot()?, META_TABLE, KEY)? != self.row)
    }

    /// Runs the step on at most `limit` documents, and commits. Nothing commits if another run has been faster.
    pub fn commit(&mut self, limit: usize) -> Result<(), Setback> {
        let (engine, step, refusal) = (self.engine, self.step, Mutex::new(None));
        let read = |read: &ClosureRead| {
            execute_read(engine, read).inspect_err(|error| {
                if is_conflict(error)
                    || is_transient(error)
                    || matches!(error, core::Error::LimitExceeded(_))
                {
                    *lock(&refusal) = Some(error.clone());
                }
            })
        };
        let reader = StepReader {
            schematic: &engine.schematic,
            read: &read,
        };
        let tx = StepTx::new(&reader);
        let planned = match &step.action {
            StepAction::Each(collection, body) => self.visit_batch(tx, collection, &**body, limit),
            StepAction::Once(body) => run_once(tx, &**body),
            StepAction::Rename(..) => Err(Error::InternalCommunication.into()),
        };
        // The closure may have wrapped the error of a read, or ignored it.
        let refusal = lock(&refusal).take();
        let (write, record, marks) = refusal.map_or(planned, |error| Err(error.into()))?;
        self.records.steps.insert(step.name.clone(), record);
        let commit = StepCommit {
            before: self.row.clone(),
            after: self.records.encode()?,
            marks,
        };
        let submission = Submission {
            step: Some(&commit),
            ..Submission::new(&write)
        };
        let submit = || engine.writer.submit(submission);
        let repairer = &engine.housekeeper.repairer;
        Expired::suspend(|| repairer.retry_write(WaitPolicy::Block, submit))?.wait()?;
        Ok(())
    }

    fn visit_batch(
        &mut self,
        mut tx: StepTx<'_>,
        collection: &CollectionName,
        body: &dyn Any,
        limit: usize,
    ) -> Result<Planned, Setback> {
        let mut inserts = Inserts::new(self.engine.meta, &self.step.name, self.record.has_inserts);
        let batch = self.read_batch(&mut tx, collection, &inserts, limit)?;
        let (began, mut documents) = (Instant::now(), self.record.documents);
        for (id, is_inserted) in &batch.ids {
            (self.size, self.document) = (self.size + 1, Some(id.clone()));
            if *is_inserted {
                inserts.pass(id);
                continue;
            }
            call(|| tx.visit(body, collection, id))?;
            documents += 1;
            if began.elapsed() >= BATCH_TIME {
                break;
            }
        }
        let write = tx.into_write()?;
        let is_done = batch.is_last && self.size == batch.ids.len();
        let last = self.document.as_ref().filter(|_| !is_done);
        let range = last.map(|last| (last.to_vec(), batch.end));
        match &range {
            Some(range) => inserts.add(&write, collection, range),
            None => inserts.clear(&self.engine.store.snapshot().map_err(Error::from)?)?,
        }
        let record = StepRecord {
            is_done: range.is_none(),
            documents,
            collection: Some(collection.clone()),
            range,
            has_inserts: inserts.exist,
            ..StepRecord::default()
        };
        Ok((write, record, inserts.marks))
    }

    /// Reads the next documents into the transaction.
    fn read_batch(
        &mut self,
        tx: &mut StepTx<'_>,
        name: &CollectionName,
        inserts: &Inserts,
        limit: usize,
    ) -> Result<Batch, Setback> {
        let (engine, mut batch) = (self.engine, None);
        let (attempt, documents) =
            engine
                .writer
                .begin_with(engine.collection(name)?, |reader| {
                    let (listed, documents) = self.list_batch(reader, name, inserts, limit)?;
                    batch = Some(listed);
                    Ok::<_, Setback>(documents)
                })?;
        tx.add_batch(attempt, name, documents);
        Ok(batch.ok_or(Error::InternalCommunication)?)
    }

    fn list_batch(
        &mut self,
        reader: &Snapshot,
        name: &CollectionName,
        inserts: &Inserts,
        limit: usize,
    ) -> Result<(Batch, Vec<OwnedDocument>), Setback> {
        let collection = self.engine.collection(name)?;
        if inserts.are_lost(reader)? {
            let text = "the database is restored from a backup that was made during this step, \
                        and lacks the list of the documents that it had inserted, so restore an \
                        earlier or a later backup";
            return Err(Setback::Final(text.to_owned()));
        }
        if let Some(first) = &self.record.collection
            && first != name
            && !self
                .records
                .former_names()
                .any(|names| names == (first, name))
        {
            return Err(Setback::Final(format!(
                "it has begun with the documents of `{first}`, and now names `{name}`, so give \
                 the step for that collection another name"
            )));
        }
        let (start, end) = match &self.record.range {
            Some((last, end)) => (Bound::Excluded(last[..].try_into()?), end.clone()),
            None => (Bound::Unbounded, last_key(reader, collection.documents)?),
        };
        let ids = Range {
            start,
            end: Bound::Included(DocumentId::try_from(&end[..])?),
        };
        let mut list = List::new(ids, Sort::Ascending, Some(limit as u64));
        let mut capacity = PageCapacity::of(collection.batch_bytes);
        let page = Documents { reader, collection }.list(&mut list, &mut capacity)?;
        if let Some(damaged) = page.damaged.first() {
            self.document = Some(damaged.id.clone());
            return Err(Setback::Final(damaged.error.to_string()));
        }
        let mut ids = Vec::with_capacity(page.documents.len());
        for id in page.documents.iter().map(|document| &document.header.id) {
            ids.push((id.clone(), inserts.contain(reader, id)?));
        }
        let is_last = !capacity.is_full && ids.len() < limit;
        Ok((Batch { ids, end, is_last }, page.documents))
    }
}

/// The write of an attempt, the record after it, and the [marks](StepCommit::marks).
type Planned = (Write, StepRecord, Vec<(Vec<u8>, bool)>);

fn run_once(mut tx: StepTx<'_>, body: &dyn Any) -> Result<Planned, Setback> {
    call(|| tx.run(body))?;
    let record = StepRecord {
        is_done: true,
        ..StepRecord::default()
    };
    Ok((tx.into_write()?, record, Vec::new()))
}

fn call(closure: impl FnOnce() -> StepResult) -> Result<(), Setback> {
    match user_code::call_waiting("its closure", || Ok::<_, core::Error>(closure())) {
        Ok(result) => result.map_err(|error| Setback::Final(with_sources(&*error))),
        Err(panic) => Err(Setback::Final(panic.to_string())),
    }
}

fn last_key(snapshot: &Snapshot, table: bonsaidb_store::TableId) -> Result<Vec<u8>> {
    let mut last = snapshot
        .range(table, ALL_KEYS, Direction::Descending)?
        .keys(1)?;
    Ok(last.pop().unwrap_or_default())
}

/// Executes a read of a closure. A shard refuses those whose answer other shards have a part in.
fn execute_read(engine: &Arc<Engine>, read: &ClosureRead) -> core::Result<Box<ReadResult>> {
    if let Some(is_own) = &engine.options.id_filter
        && match &read.read {
            Read::Documents(ids) => !ids.iter().all(|(_, id)| is_own(id)),
            Read::Query(_) => true,
            Read::NewIds(..) => false,
        }
    {
        return Err(core::Error::unsupported(
            "a step runs in each shard by itself, so it cannot query, or use the ids of other \
             shards: use the id of the visited document, or `push`",
        ));
    }
    Ok(Expired::suspend(|| Access::new(engine).submit_read(read))?.wait()?)
}
