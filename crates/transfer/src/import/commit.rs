//! The last stage of an import: it stores a batch of documents with its checkpoint, in one transaction for each shard.

use std::collections::{BTreeSet, HashSet};
use std::mem::discriminant;

use bonsaidb_core::document::OwnedDocument;
use bonsaidb_core::internal::request::write::{
    Applied, KeyWrite, PendingCommits, Write, checkpoint_namespace, shard_of_push,
};
use bonsaidb_core::internal::request::{Request, Service};
use bonsaidb_core::keyvalue::KeyTransaction;
use bonsaidb_core::schema::{CollectionName, Schematic};
use bonsaidb_core::transaction::Operation;
use bonsaidb_core::{BrokenReference, Error, Result};
use serde::{Deserialize, Serialize};

use super::batch::BATCH_ROWS;
use super::checkpoint::{Checkpoint, Checkpoints};
use super::convert::{Converted, Document};
use super::expired;
use crate::dump::manifest::is_expiring_target;
use crate::report::has_news;

/// The most attempts while other writers insert the same ids.
const ATTEMPTS_MAX: usize = 16;

/// The action for a row whose id exists, in the collection or in an earlier row.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Existing {
    /// Stop with an error.
    #[default]
    Fail,
    /// Keep the existing document.
    Skip,
    /// Overwrite it.
    Replace,
}

/// The settings for storing one batch.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Commit {
    pub existing: Existing,
    pub skips_reference_checks: bool,
    /// Whether the batch must be one transaction.
    #[serde(skip)]
    pub is_atomic: bool,
    /// Set if the batch need not be durable yet.
    #[serde(skip)]
    pub pending: Option<PendingCommits>,
    /// Whether a later input has targets of the references.
    pub precedes_targets: bool,
    /// The checkpoints before the batch, if there are any.
    pub checkpoints: Option<Checkpoints>,
    /// The position after the batch.
    pub end: Checkpoint,
    /// The ignored fields and the warnings that the user has seen. A batch with others is not stored yet.
    pub announced: Option<[BTreeSet<String>; 2]>,
}

/// The result of storing a batch.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Outcome {
    /// The number of stored documents. After a refusal, they are those of other shards.
    pub stored: u64,
    /// The number of rows whose id existed.
    pub skipped: u64,
    /// The number of rows without an id.
    pub numbered: u64,
    /// The number of committed transactions.
    #[serde(skip)]
    pub transactions: u16,
    /// The last stored row without an id. Without checkpoints, such rows are stored in order.
    #[serde(skip)]
    pub last_numbered: Option<u64>,
    /// The paths of fields that the type does not have.
    pub ignored: BTreeSet<String>,
    /// The [warnings](crate::import::Report::warnings).
    pub warnings: BTreeSet<String>,
    /// The reason why the batch is not stored.
    pub refusal: Option<Refusal>,
    pub(super) checkpoints: Option<Checkpoints>,
    /// The paths that were left out on purpose.
    pub(super) omitted: BTreeSet<String>,
    /// Whether the references of the batch are still to be checked.
    pub(super) is_deferred: bool,
}

/// The reason why a batch is not stored.
#[derive(Debug, Serialize, Deserialize)]
pub enum Refusal {
    /// The row with this number is at fault.
    Row(u64, Error),
    /// No single row is known to be at fault.
    Batch(Error),
    /// Another run has moved the checkpoint.
    Overtaken,
    /// The user must see its ignored fields and warnings first.
    Unannounced,
}

impl From<Error> for Refusal {
    fn from(error: Error) -> Self {
        Self::Batch(error)
    }
}

/// The writer of one batch.
pub(super) struct Committer<'a> {
    pub database: &'a dyn Service,
    pub schematic: &'a Schematic,
    pub collection: &'a CollectionName,
    pub commit: Commit,
    pub defers_indexes: bool,
    /// The [contents](Converted::contents) of the batch.
    pub contents: &'a [u8],
}

impl Committer<'_> {
    pub fn store(mut self, converted: &Converted) -> Outcome {
        let mut outcome = Outcome {
            ignored: converted.ignored.clone(),
            warnings: converted.warnings.clone(),
            omitted: converted.omitted.clone(),
            ..Outcome::default()
        };
        outcome.refusal = match converted.bad_row.clone() {
            Some((number, error)) => Some(Refusal::Row(number, error)),
            None => self
                .store_or_defer(&converted.documents, &mut outcome)
                .err(),
        };
        Outcome {
            checkpoints: self.commit.checkpoints,
            ..outcome
        }
    }

    /// Stores the batch, without reference checks if a missing target may still come. A database with references has one shard.
    fn store_or_defer(
        &mut self,
        documents: &[Document],
        outcome: &mut Outcome,
    ) -> Result<(), Refusal> {
        let checkpoints = self.commit.checkpoints.clone();
        let checked = self.store_all(documents, outcome);
        let Err(
            Refusal::Row(_, Error::ReferenceNotFound(broken))
            | Refusal::Batch(Error::ReferenceNotFound(broken)),
        ) = &checked
        else {
            return checked;
        };
        let may_be_later_row = broken.target == *self.collection && !self.commit.end.is_finished;
        if !may_be_later_row
            && !self.commit.precedes_targets
            && !self.may_have_expired(broken, documents)?
        {
            return checked;
        }
        outcome
            .warnings
            .extend(expired::warnings(self.schematic, broken));

        self.commit.checkpoints = checkpoints;
        self.commit.skips_reference_checks = true;
        self.commit.end.has_deferred = true;
        match self.store_all(documents, outcome) {
            Err(Refusal::Batch(Error::PermissionDenied(_))) => checked,
            stored => stored.inspect(|()| outcome.is_deferred = true),
        }
    }

    fn may_have_expired(&self, broken: &BrokenReference, documents: &[Document]) -> Result<bool> {
        // Without checkpoints, no deferred check may follow.
        let Some(id) = broken
            .target_id
            .as_ref()
            .filter(|_| self.commit.checkpoints.is_some())
        else {
            return Ok(false);
        };
        let is_in_batch = broken.target == *self.collection
            && documents.iter().any(|one| one.id.as_ref() == Some(id));
        Ok(is_expiring_target(self.schematic, &broken.target)
            && (is_in_batch
                || !expired::imported(self.database, &broken.target, [id].into_iter())?.is_empty()))
    }

    fn store_all(&mut self, documents: &[Document], outcome: &mut Outcome) -> Result<(), Refusal> {
        if let Some([ignored, warnings]) = &self.commit.announced
            && (has_news(ignored, &outcome.ignored) || has_news(warnings, &outcome.warnings))
        {
            return Err(Refusal::Unannounced);
        }
        outcome.numbered = documents
            .iter()
            .filter(|document| document.id.is_none())
            .count() as u64;
        self.commit.end.has_numbered |= outcome.numbered > 0;
        let shards = u16::try_from(self.database.call(Request::CountShards)?)?;
        let parts = self.split(documents, shards);
        let is_split = parts.iter().filter(|part| !part.is_empty()).count() > 1;
        if self.commit.is_atomic && is_split {
            let text =
                "the lines have ids of several shards, which cannot commit together: omit `atomic`";
            return Err(Error::unsupported(text).into());
        }

        for (shard, part) in (1..=shards).zip(parts) {
            let keys = match &mut self.commit.checkpoints {
                Some(checkpoints) => {
                    match checkpoints.advance(self.collection, shard, self.commit.end)? {
                        None => continue,
                        Some(keys) if is_expiring_target(self.schematic, self.collection) => Some(
                            part.iter()
                                .filter_map(|one| one.id.as_ref())
                                .fold(keys, |keys, id| {
                                    expired::remember(keys, self.collection, id)
                                }),
                        ),
                        keys => keys,
                    }
                }
                None if part.is_empty() => continue,
                None => None,
            };
            // Otherwise the ids choose the shard, or the database does.
            let named = (is_split || keys.is_some()).then_some(shard);
            let rows = part.len() as u64;
            let numbered = part
                .last()
                .filter(|last| last.id.is_none())
                .map(|last| last.number);
            let stored = self.store_part(part, named, keys.as_ref())?;
            outcome.transactions += 1;
            outcome.last_numbered = numbered.or(outcome.last_numbered);
            outcome.stored += stored;
            outcome.skipped += rows - stored;
        }
        Ok(())
    }

    /// Returns the documents of each shard. Those without an id come last, so that they take no id of another row.
    fn split<'d>(&self, documents: &'d [Document], shards: u16) -> Vec<Vec<&'d Document>> {
        let mut parts = vec![Vec::new(); shards.into()];
        for document in documents {
            if let Some(id) = &document.id {
                parts[usize::from(id.shard(shards)) - 1].push(document);
            }
        }
        // A resumed import must choose the same shard for a row.
        let turn = |index: u64| {
            usize::try_from(index / BATCH_ROWS as u64 % u64::from(shards)).unwrap_or_default()
        };
        let last_used = parts
            .iter()
            .rposition(|part| !part.is_empty())
            .unwrap_or_default();
        let first = self.commit.end.rows.saturating_sub(documents.len() as u64);
        let numbered = documents
            .iter()
            .zip(0..)
            .filter(|(document, _)| document.id.is_none());
        let count = numbered.clone().count();
        for (index, (document, offset)) in numbered.enumerate() {
            let shard = match shard_of_push(index, count, shards) {
                _ if self.commit.checkpoints.is_some() => turn(first + offset),
                Some(shard) if !self.commit.is_atomic => usize::from(shard) - 1,
                _ => last_used,
            };
            parts[shard].push(document);
        }
        parts
    }

    /// Stores the documents of one shard, and returns the number of those that are not skipped.
    fn store_part(
        &self,
        mut part: Vec<&Document>,
        shard: Option<u16>,
        keys: Option<&KeyTransaction>,
    ) -> Result<u64, Refusal> {
        let (skips, mut attempts) = (self.commit.existing == Existing::Skip, 1..ATTEMPTS_MAX);
        loop {
            if skips {
                self.remove_existing(&mut part)?;
            }
            match self.apply(&part, shard, keys.cloned()) {
                Ok(true) => return Ok(part.len() as u64),
                Ok(false) => return Err(Refusal::Overtaken),
                // Another writer has just stored it.
                Err(Error::DocumentConflict(..)) if skips && attempts.next().is_some() => {}
                Err(error) => {
                    return Err(match self.find_culprit(&part, shard, &error) {
                        Some(document) => Refusal::Row(document.number, error),
                        None => error.into(),
                    });
                }
            }
        }
    }

    /// Removes the documents whose id is stored, or is that of an earlier one.
    fn remove_existing(&self, part: &mut Vec<&Document>) -> Result<()> {
        let ids = part
            .iter()
            .filter_map(|document| document.id.clone())
            .collect();
        let found = Vec::<OwnedDocument>::try_from(
            self.database
                .call(Request::GetMultiple(self.collection.clone(), ids))?,
        )?;
        let mut seen = found
            .iter()
            .map(|found| &found.header.id)
            .collect::<HashSet<_>>();
        part.retain(|document| document.id.as_ref().is_none_or(|id| seen.insert(id)));
        Ok(())
    }

    /// Applies one transaction. Returns whether the conditions of `keys` hold.
    fn apply(
        &self,
        part: &[&Document],
        shard: Option<u16>,
        keys: Option<KeyTransaction>,
    ) -> Result<bool> {
        if part.is_empty() && keys.is_none() {
            return Ok(true);
        }
        let name = || self.collection.clone();
        let operations = part.iter().map(|document| match document.id.clone() {
            Some(id) if self.commit.existing == Existing::Replace => {
                Operation::overwrite(name(), id, &self.contents[document.contents.clone()])
            }
            id => Operation::insert(name(), id, &self.contents[document.contents.clone()]),
        });
        let unchecked = self.commit.skips_reference_checks.then(name);
        let response = self.database.call(Request::Write(Write {
            operations: operations.collect(),
            keys: keys.map(KeyWrite::from),
            unchecked_references: Vec::from_iter(unchecked),
            shard,
            defers_indexes: self.defers_indexes,
            pending: self.commit.pending.clone(),
            ..Write::default()
        }))?;
        Ok(Option::<Applied>::try_from(response)?.is_some())
    }

    /// Returns the document that has caused an error: by its id or position, or else by bisection with transactions that cannot commit.
    fn find_culprit<'d>(
        &self,
        part: &[&'d Document],
        shard: Option<u16>,
        error: &Error,
    ) -> Option<&'d Document> {
        let id = match error {
            Error::DocumentConflict(_, header)
            | Error::UniqueKeyViolation {
                conflicting_document: header,
                ..
            } => Some(&header.id),
            Error::ReferenceNotFound(broken) => broken.id.as_ref(),
            Error::Refused(refusal) => return part.get(refusal.operation?).copied(),
            Error::NewerDocument(newer) => newer.id.as_ref(),
            Error::InvalidDocument { .. }
            | Error::DocumentPush(..)
            | Error::LimitExceeded(_)
            | Error::Panicked { .. }
            | Error::UserCode(_) => None,
            _ => return None,
        };
        if let Some(named) = part
            .iter()
            .rfind(|document| id.is_some() && document.id.as_ref() == id)
        {
            return Some(named);
        }
        self.commit.checkpoints.as_ref()?;
        let key = self.collection.to_string();
        let never = KeyTransaction::new()
            .in_namespace(checkpoint_namespace(shard?))
            .only_if(&key, Some(0_u64))
            .only_if(&key, Some(1_u64));
        let fails = |last| {
            self.apply(&part[..=last], shard, Some(never.clone()))
                .is_err_and(|other| discriminant(&other) == discriminant(error))
        };
        part.get(
            (0..part.len())
                .collect::<Vec<_>>()
                .partition_point(|last| !fails(*last)),
        )
        .copied()
    }
}
