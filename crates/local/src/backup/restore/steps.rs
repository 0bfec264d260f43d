//! The steps in a restore.
//!
//! 1. A database gets the record of its backup, so the steps that the documents have not passed run afterwards.
//! 2. Documents that have passed different steps never share a database or shard.
//! 3. A renamed collection is restored under its name in the schema.

use std::collections::BTreeMap;

use bonsaidb_core as core;
use bonsaidb_core::schema::{CollectionName, Qualified, Schematic};
use bonsaidb_engine::catalog::step_records::StepRecords;
use bonsaidb_engine::tables::{has_rows, stored_collections};

use super::writer::{RestoreWriter, Target};
use crate::{Database, Result};

/// What a writer has seen of its backup.
#[derive(Default)]
pub(super) struct RestoredSteps {
    /// The record of the last part.
    records: Option<StepRecords>,
    /// The name in that part of each collection that has got a document.
    sources: BTreeMap<CollectionName, String>,
}

impl RestoredSteps {
    /// Returns the encoded name of a collection in the present part of the backup.
    pub fn stored_name(&self, collection: &CollectionName) -> String {
        let source = self.sources.get(collection).cloned();
        source.unwrap_or_else(|| collection.encoded())
    }
}

/// Returns the encoded names that the collections of a schema may have in a backup, each with the collection.
pub fn stored_names(schematic: &Schematic) -> impl Iterator<Item = (String, &CollectionName)> {
    let present = schematic.collections().map(|name| (name.encoded(), name));
    let renames = schematic.renames().iter();
    present.chain(renames.map(|rename| (rename.former.encoded(), &rename.new)))
}

impl RestoreWriter<'_> {
    /// Adds the record of a part of the backup, before its documents.
    pub fn add_steps(&mut self, records: &StepRecords) -> Result<()> {
        records.check_names(&self.schematic())?;
        let is_needed = match (&self.steps.records, self.target) {
            (Some(first), _) if first.has_same_progress(records) => false,
            (Some(_), _) => {
                return Err(self.refusal(
                    "its shards were backed up during a step: restore it into a new database with \
                     the same number of shards",
                ));
            }
            (None, Target::Live(database)) => self.replaces_records(database, records)?,
            (None, _) => !records.is_empty(),
        };
        if is_needed {
            self.restored.steps = Some(records.clone());
        }
        self.steps.records = Some(records.clone());
        self.steps.sources.clear();
        Ok(())
    }

    /// Replaces the record by that of an earlier time.
    pub fn rewind_steps(&mut self, records: StepRecords) {
        self.restored.steps = Some(records);
    }

    /// Fails if a collection gets documents under two of its names.
    pub fn check_source(&mut self, stored: &str, collection: &CollectionName) -> Result<()> {
        match self.steps.sources.get(collection) {
            Some(first) if first == stored => {}
            Some(first) => {
                return Err(self.refusal(&format!(
                    "both `{first}` and `{stored}` have documents in the backup, and a step \
                     renames one: restore it with a program that lacks this step"
                )));
            }
            None => {
                let sources = &mut self.steps.sources;
                sources.insert(collection.clone(), stored.to_owned());
            }
        }
        Ok(())
    }

    /// Whether an existing database has run other steps than its backup. Fails if it then has documents.
    fn replaces_records(&self, database: &Database, records: &StepRecords) -> Result<bool> {
        let (mut differs, mut has_documents) = (false, false);
        for part in database.each_shard().chain([Ok(database.clone())]) {
            let engine = &part?.state;
            let snapshot = engine.store.snapshot()?;
            differs |=
                !StepRecords::read_for(&snapshot, &engine.schematic)?.has_same_progress(records);
            has_documents |= stored_collections(&snapshot)
                .any(|(_, table)| has_rows(&snapshot, table).unwrap_or(true));
        }
        if differs && has_documents {
            return Err(self.refusal(
                "its documents and those of the backup have passed different steps: replace it \
                 (`RestoreOptions::replace`), or restore under another name",
            ));
        }
        Ok(differs)
    }

    fn refusal(&self, reason: &str) -> crate::Error {
        let text = format!("database `{}` is not restored, because {reason}", self.name);
        core::Error::invalid_request(text).into()
    }
}
