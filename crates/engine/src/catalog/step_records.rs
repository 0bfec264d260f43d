//! The record of the steps that a database has run: one JSON row of the meta table, so that an opening reads it at once.
//!
//! The row changes only in the transaction that has the writes of a step, and only if it is the row that the step has read.
//! A schema with steps has a second copy after its documents, so that a salvage that loses one does not repeat the steps.

use std::collections::BTreeMap;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core as core;
use bonsaidb_core::StepFailure;
use bonsaidb_core::internal::catalog::steps::{Rename, Step, StepAction};
use bonsaidb_core::schema::{CollectionName, Schematic};
use bonsaidb_store::{Plan, Read, Scope, Snapshot, TableId};
use serde::{Deserialize, Serialize};

use crate::tables::{META_TABLE, read_row};
use crate::{Error, Result};

/// The key of the row.
pub(crate) const KEY: &[u8] = b"steps";
/// The table with the second copy, under the same key.
const COPY_TABLE: &str = "steps";
/// The container of the row's before-images in the history.
pub const STEPS: &str = "~steps";

/// The steps of one database or shard.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepRecords {
    pub(crate) steps: BTreeMap<String, StepRecord>,
    pub(crate) renames: Vec<RenameRecord>,
}

/// The progress of a step. A rename has a record of this kind only while it fails.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StepRecord {
    pub is_done: bool,
    /// The number of documents visited.
    pub documents: u64,
    /// The collection that it has begun to visit.
    pub collection: Option<CollectionName>,
    /// The last visited id, and the last id of the collection when the step began.
    pub range: Option<(Vec<u8>, Vec<u8>)>,
    /// Whether the step has inserted documents within that range.
    pub has_inserts: bool,
    /// The number of failed runs since the last progress.
    pub failures: u64,
    /// The document at which the last of them has stopped.
    pub failed_at: Option<(CollectionName, Vec<u8>)>,
    pub cause: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RenameRecord {
    pub step: String,
    pub former: CollectionName,
    pub new: CollectionName,
    /// Whether the database had the former collection.
    pub has_moved: bool,
}

/// A step of a schema or a database, and its state there.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepStatus {
    /// The name of the step.
    pub name: String,
    /// Its state.
    pub state: StepState,
    /// The number of documents that it has visited.
    pub documents: u64,
}

/// The state of a step. The later states need more attention.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum StepState {
    /// It has run.
    Done,
    /// The database has recorded it, and the schema lacks it.
    Unknown,
    /// It has not begun, or not ended.
    Pending,
    /// It is pending, and its last run has failed with this message.
    Failed(String),
}

impl StepRecords {
    /// Returns whether a step has run to its end.
    pub fn is_done(&self, step: &str) -> bool {
        self.steps.get(step).is_some_and(|record| record.is_done)
    }

    /// Reads the row.
    pub fn read(snapshot: &Snapshot) -> Result<Self> {
        let row = match read_row(snapshot, META_TABLE, KEY)? {
            None => read_row(snapshot, COPY_TABLE, KEY)?,
            row => row,
        };
        Self::decode(row.as_deref())
    }

    /// Like [`read`](Self::read), but damage does not stop a schema without steps.
    pub fn read_for(snapshot: &Snapshot, schematic: &Schematic) -> Result<Self> {
        match Self::read(snapshot) {
            Err(error) if error.is_damaged_data() && schematic.steps().is_empty() => {
                Ok(Self::default())
            }
            records => records,
        }
    }

    /// Decodes the row, if there is one.
    pub fn decode(row: Option<&[u8]>) -> Result<Self> {
        let records = row.map(serde_json::from_slice).transpose();
        let records = records.map_err(|_| Error::damaged("the record of the steps"))?;
        Ok(records.unwrap_or_default())
    }

    pub(crate) fn encode(&self) -> Result<Vec<u8>> {
        Ok(serde_json::to_vec(self).map_err(core::Error::internal)?)
    }

    /// Changes the row in a transaction.
    pub(crate) fn update(
        plan: &mut Plan<'_>,
        meta: TableId,
        change: impl FnOnce(&mut Self, &mut Plan<'_>) -> Result<()>,
    ) -> Result<()> {
        repair(plan, meta);
        let mut records = Self::decode(plan.get_guarded(meta, KEY)?.as_deref())?;
        change(&mut records, plan)?;
        store(plan, meta, records.encode()?);
        Ok(())
    }

    /// Whether no step has run.
    pub fn is_empty(&self) -> bool {
        self.steps.is_empty() && self.renames.is_empty()
    }

    /// Whether the same steps have changed the same documents. Renames and failures do not count.
    pub fn has_same_progress(&self, other: &Self) -> bool {
        let mut pairs = self.begun().zip(other.begun());
        self.begun().count() == other.begun().count()
            && pairs.all(|(one, other)| one.0 == other.0 && one.1.range == other.1.range)
    }

    fn begun(&self) -> impl Iterator<Item = (&String, &StepRecord)> {
        let steps = self.steps.iter();
        steps.filter(|(_, record)| record.is_done || record.range.is_some())
    }

    /// Returns each former name of a collection, with the present one.
    pub fn former_names(&self) -> impl Iterator<Item = (&CollectionName, &CollectionName)> {
        self.renames.iter().map(|first| {
            let later = self.renames.iter();
            let last = later.fold(
                first,
                |last, next| {
                    if next.former == last.new { next } else { last }
                },
            );
            (&first.former, &last.new)
        })
    }

    /// Fails if the schema names a collection that was renamed. The program would see an empty one.
    pub fn check_names(&self, schematic: &Schematic) -> core::Result<()> {
        let mut names = self.former_names();
        match names.find(|(former, _)| schematic.collection(former).is_ok()) {
            Some((former, new)) => Err(core::Error::collection_renamed(former, new)),
            None => Ok(()),
        }
    }

    /// Returns the renames of a schema that have not run. They are known by the former name, so that a corrected one runs.
    pub fn pending_renames<'a>(
        &self,
        schematic: &'a Schematic,
    ) -> impl Iterator<Item = &'a Rename> {
        let renames = schematic.renames().iter();
        renames.filter(|rename| self.renames.iter().all(|done| done.former != rename.former))
    }

    /// Returns the steps of a schema that have not ended, in order.
    pub fn pending<'a>(&self, schematic: &'a Schematic) -> impl Iterator<Item = &'a Step> {
        let steps = schematic.steps().iter();
        steps.filter(move |step| match step.action {
            StepAction::Rename(..) => {
                let mut renames = self.pending_renames(schematic);
                renames.any(|rename| rename.step == step.name)
            }
            _ => !self.is_done(&step.name),
        })
    }

    /// Returns the last failure of a step, and the number of its failures since its last progress.
    pub fn failure(&self, database: &str, step: &str) -> Option<(StepFailure, u64)> {
        let record = self.steps.get(step).filter(|record| record.failures > 0)?;
        let document = record.failed_at.clone();
        let failure = StepFailure {
            database: database.to_owned(),
            step: step.to_owned(),
            document: document.and_then(|(name, id)| Some((name, id[..].try_into().ok()?))),
            cause: record.cause.clone(),
        };
        Some((failure, record.failures))
    }

    /// Removes the documents and causes of failures, for a reader who may not see all documents.
    pub fn redact_failures(&mut self) {
        for record in self.steps.values_mut() {
            record.failed_at = None;
            "the cause is in the log".clone_into(&mut record.cause);
        }
    }

    /// Lists the steps of a schema in order, and then the recorded ones that it lacks.
    pub fn list(&self, database: &str, schematic: &Schematic) -> Vec<StepStatus> {
        let status = |name: &String, state| StepStatus {
            name: name.clone(),
            state,
            documents: self.steps.get(name).map_or(0, |record| record.documents),
        };
        let pending = self.pending(schematic).collect_vec();
        let mut listed = Vec::new();
        for Step { name, .. } in schematic.steps() {
            let state = match self.failure(database, name) {
                _ if pending.iter().all(|step| step.name != *name) => StepState::Done,
                Some((failure, _)) => StepState::Failed(failure.to_string()),
                None => StepState::Pending,
            };
            listed.push(status(name, state));
        }
        let renames = self.renames.iter().map(|rename| &rename.step);
        for name in renames.chain(self.begun().map(|(name, _)| name)) {
            if listed.iter().all(|known| known.name != *name) {
                listed.push(status(name, StepState::Unknown));
            }
        }
        listed
    }
}

/// Writes both copies of the row. A write to a damaged page would stop all checkpoints.
pub(crate) fn store(plan: &mut Plan<'_>, meta: TableId, row: Vec<u8>) {
    let copy = plan.find_table(COPY_TABLE, Scope::Replicated);
    if let Some(copy) = copy.filter(|copy| plan.get(*copy, KEY).is_ok()) {
        plan.put(copy, KEY.to_vec(), row.clone());
    }
    plan.put(meta, KEY.to_vec(), row);
}

/// Creates the table of the second copy if the schema has steps, and repairs the copies.
pub(crate) fn set_up(plan: &mut Plan<'_>, meta: TableId, schematic: &Schematic) -> Result<()> {
    if !schematic.steps().is_empty() {
        plan.table(COPY_TABLE, Scope::Replicated)?;
    }
    repair(plan, meta);
    Ok(())
}

/// Replaces a missing copy by the other one.
fn repair(plan: &mut Plan<'_>, meta: TableId) {
    let Some(copy) = plan.find_table(COPY_TABLE, Scope::Replicated) else {
        return;
    };
    match (plan.get_guarded(meta, KEY), plan.get(copy, KEY)) {
        (Ok(None), Ok(Some(row))) => plan.put(meta, KEY.to_vec(), row),
        (Ok(Some(row)), Ok(other)) if other.as_ref() != Some(&row) => {
            plan.put(copy, KEY.to_vec(), row);
        }
        _ => {}
    }
}

impl StepStatus {
    /// Adds the status in one shard to those of its database.
    pub fn merge_into(self, all: &mut Vec<Self>) {
        match all.iter_mut().find(|known| known.name == self.name) {
            Some(known) => {
                known.documents += self.documents;
                known.state = self.state.max(known.state.clone());
            }
            None => all.push(self),
        }
    }
}
