//! The JSON manifest of an incremental backup: its databases, and the sorted runs that hold their data.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use bonsaidb_core::key::KeyLayout;
use bonsaidb_core::schema::SchemaName;
use bonsaidb_engine::catalog::step_records::StepRecords;
use bonsaidb_engine::write::IdCounters;
use serde::{Deserialize, Serialize};

use super::archive::{Archive, Damage, ObjectId, object_error};
use super::dedup::DedupWriter;
use super::history::History;
use super::run::Run;
use crate::shards::name as shard_name;
use crate::{Result, Storage};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Manifest {
    pub number: u32,
    /// The random id of the repository.
    #[serde(rename = "series")]
    pub repository: String,
    /// The id of the source storage.
    pub storage: String,
    /// The epoch of that storage.
    pub epoch: u64,
    /// Whether the storage recorded the backup in its lineage. It cannot if it is read-only or its disk is full.
    pub is_recorded: bool,
    /// Whether `Storage::backup` made it, whose next backup replaces it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_replaceable: bool,
    /// In milliseconds since 1970.
    pub made_at_ms: u64,
    /// The number of the key that it is encrypted with.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<u32>,
    pub databases: Vec<StoredDatabase>,
    /// The distinct [types](StoredDatabase::types) of the databases, which are mostly the same. Only the stored form has them here.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub types: Vec<String>,
    /// The catalog names of the databases and shards that were on other nodes.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub elsewhere: BTreeSet<String>,
    /// The catalog id of each database of a cluster. A recreated database gets a new one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ids: Option<BTreeMap<String, u64>>,
}

/// A database in a backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(clippy::struct_excessive_bools)] // independent facts
pub(super) struct StoredDatabase {
    pub name: String,
    pub schema: SchemaName,
    /// The primary key layouts, by encoded collection name.
    pub collections: BTreeMap<String, KeyLayout>,
    /// The runs, oldest first. Merging them gives the contents of the database.
    pub runs: Vec<Run>,
    /// Whether document values begin with their revision number, as a varint. Other backups are refused.
    ///
    /// A payer may follow. Previews that would take it for contents require the old name, and so refuse the backup.
    #[serde(rename = "has_headers", alias = "has_revisions")]
    pub has_revisions: bool,
    /// Whether its file was encrypted.
    pub is_encrypted: bool,
    /// The id counters of the collections.
    pub counters: Vec<IdCounters>,
    /// The recorded types by encoded collection name, as JSON. Earlier previews have none.
    #[serde(skip)]
    pub types: Option<Arc<str>>,
    /// Their position in [`Manifest::types`], in the stored form.
    #[serde(default, rename = "types", skip_serializing_if = "Option::is_none")]
    pub types_position: Option<usize>,
    /// The steps that the database has run.
    #[serde(default, skip_serializing_if = "StepRecords::is_empty")]
    pub steps: StepRecords,
    /// The deleted documents whose cascades are unfinished.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cascades: Vec<bonsaidb_engine::cascades::Target>,
    /// The last included transaction.
    pub transaction: u64,
    /// The undo history, if the storage keeps one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub history: Option<History>,
    /// The [mark](super::marks) that successors of this state have.
    pub mark: Option<String>,
    /// Whether some data was unreadable. A damaged page hides its keys, so the next backup reads everything again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_damage: bool,
    /// The placement policy, if a cluster had one for it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub placement: Option<serde_json::Value>,
    /// Whether this may be an earlier state, because the database had no quorum or was damaged.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_stale: bool,
}

impl StoredDatabase {
    /// Whether the state after a transaction can be restored.
    pub fn covers(&self, transaction: u64) -> bool {
        let since = self.history.as_ref().map(|history| history.since);
        let mut gaps = self.history.iter().flat_map(|history| &history.gaps);
        (since.unwrap_or(self.transaction)..=self.transaction).contains(&transaction)
            && !gaps.any(|gap| gap.contains(transaction))
    }

    /// Returns the runs of data and history.
    pub fn all_runs(&self) -> impl Iterator<Item = &Run> {
        let history = self.history.iter().flat_map(|history| &history.runs);
        self.runs.iter().chain(history)
    }
}

impl Manifest {
    pub fn load(archive: Archive<'_>, number: u32) -> Result<Self> {
        let name = archive.manifest(number)?;
        let manifest = serde_json::from_slice::<Self>(&archive.load(name)?);
        // The hash matched, so a parse error means another format.
        let mut manifest = manifest.map_err(|_| object_error(name, Damage::OtherFormat))?;
        if !manifest
            .databases
            .iter()
            .all(|database| database.has_revisions)
        {
            return Err(object_error(name, Damage::OtherFormat));
        }
        if manifest.number != number {
            return Err(object_error(name, Damage::Corrupt)); // Two references were swapped.
        }
        let types: Vec<Arc<str>> = manifest.types.drain(..).map(Arc::from).collect();
        for database in &mut manifest.databases {
            let position = database.types_position.take();
            database.types = position.and_then(|position| types.get(position).cloned());
        }
        Ok(manifest)
    }

    /// Loads a backup to restore it. As in 0.5, only the configuration decides whether the databases of a replaceable one
    /// are encrypted: the program may have no vault.
    pub fn load_for_restore(archive: Archive<'_>, number: u32) -> Result<Self> {
        let mut manifest = Self::load(archive, number)?;
        for database in &mut manifest.databases {
            database.is_encrypted &= !manifest.is_replaceable;
        }
        Ok(manifest)
    }

    /// Stores the manifest, and returns its id.
    pub fn store(&self, dedup: &mut DedupWriter<'_>) -> Result<ObjectId> {
        let (mut stored, mut positions) = (self.clone(), BTreeMap::new());
        for database in &mut stored.databases {
            database.types_position = database.types.take().map(|types| {
                *positions.entry(types).or_insert_with_key(|types| {
                    stored.types.push(types.to_string());
                    stored.types.len() - 1
                })
            });
        }
        dedup.store(&serde_json::to_vec(&stored).map_err(std::io::Error::from)?)
    }

    /// Whether a database of this backup had been deleted when another node made `newer`.
    pub fn is_deleted_in(&self, newer: &Self, database: &str) -> bool {
        let name = shard_name::catalog_name(database);
        let both = self.ids.as_ref().zip(newer.ids.as_ref());
        both.is_some_and(|(own, newer)| own.get(name) != newer.get(name))
    }

    /// Whether it has the current state of all data.
    pub fn is_complete(&self) -> bool {
        let mut databases = self.databases.iter();
        self.elsewhere.is_empty() && !databases.any(|one| one.is_stale || one.has_damage)
    }

    pub fn runs(&self) -> impl Iterator<Item = &Run> {
        self.databases.iter().flat_map(StoredDatabase::all_runs)
    }

    /// Whether this storage made the backup, in any of its states.
    pub fn is_made_by(&self, storage: &Storage) -> bool {
        self.storage == storage.unique_id().to_string()
            && self.epoch == crate::backup::lineage::epoch(storage)
    }

    pub fn made_at(&self) -> SystemTime {
        UNIX_EPOCH
            .checked_add(Duration::from_millis(self.made_at_ms))
            .unwrap_or(UNIX_EPOCH)
    }
}
