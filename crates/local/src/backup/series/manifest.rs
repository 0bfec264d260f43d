//! The manifest of a backup: what it has, in JSON.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use bonsaidb_core::key::KeyLayout;
use bonsaidb_core::schema::SchemaName;
use bonsaidb_engine::write::IdCounters;
use serde::{Deserialize, Serialize};

use super::additions::Additions;
use super::archive::Name;
use super::archive::{Archive, Damage, failed};
use super::history::History;
use super::run::Run;
use crate::Storage;
use crate::{Error, shards};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Manifest {
    pub number: u32,
    /// A random text, the same in all backups of a series.
    #[serde(default)]
    pub series: String,
    /// The id of the storage that it is of.
    #[serde(default)]
    pub storage: String,
    /// The [epoch](crate::Storage::epoch) of that storage.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub epoch: Option<u64>,
    /// Whether the storage has noted the backup in its [lineage](crate::backup::lineage). A read-only one, or one on a full disk, cannot.
    #[serde(default)]
    pub is_recorded: bool,
    /// In milliseconds since 1970.
    pub made_at_ms: u64,
    /// The number of the key that it is encrypted with.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<u32>,
    pub databases: Vec<StoredDatabase>,
    /// The databases and shards that were on other nodes, by their names on the list.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub elsewhere: BTreeSet<String>,
    /// The id of each name on the list of a cluster. A database that is created again gets another one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ids: Option<BTreeMap<String, u64>>,
}

/// A database in a backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct StoredDatabase {
    pub name: String,
    pub schema: SchemaName,
    /// What the ids of documents are, by the encoded names of collections.
    pub collections: BTreeMap<String, KeyLayout>,
    /// What the database has is what remains of these, the first one first.
    pub runs: Vec<Run>,
    /// Whether the value of a document in these begins with its revision number, varint.
    #[serde(default)]
    pub has_revisions: bool,
    /// Whether its file was encrypted. Earlier formats do not say.
    #[serde(default)]
    pub is_encrypted: Option<bool>,
    /// The id counters of the collections.
    #[serde(default)]
    pub counters: Vec<IdCounters>,
    /// The last transaction that is in it.
    pub transaction: u64,
    /// What there was before, if that was kept.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub history: Option<History>,
    /// What a [successor](super::marks) of this state has.
    pub mark: Option<String>,
    /// The keys of what could not be read, without values. The next backup looks at them again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub damaged: Option<Run>,
}

impl StoredDatabase {
    /// Whether the state after a transaction can be restored.
    pub fn reaches(&self, transaction: u64) -> bool {
        let since = self.history.as_ref().map(|history| history.since);
        (since.unwrap_or(self.transaction)..=self.transaction).contains(&transaction)
    }

    /// All that is stored of it.
    pub fn all_runs(&self) -> impl Iterator<Item = &Run> {
        let history = self.history.iter().flat_map(|history| &history.runs);
        self.runs.iter().chain(history).chain(&self.damaged)
    }
}

impl Manifest {
    pub fn load(archive: Archive<'_>, number: u32) -> Result<Self, Error> {
        let name = archive.manifest(number)?;
        let manifest = serde_json::from_slice::<Self>(&archive.load(name)?);
        // It is what was written.
        let mut manifest = manifest.map_err(|_| failed(name, Damage::Later))?;
        for database in &mut manifest.databases {
            database.is_encrypted.get_or_insert(manifest.key.is_some());
        }
        if manifest.number != number {
            return Err(failed(name, Damage::Changed)); // References were exchanged.
        }
        Ok(manifest)
    }

    /// Stores it as an object, and returns its name.
    pub fn store(&self, additions: &mut Additions<'_>) -> Result<Name, Error> {
        additions.store(&serde_json::to_vec(self).map_err(std::io::Error::from)?)
    }

    /// Whether a database of this backup had been deleted when another node made `newer`.
    pub fn is_deleted_in(&self, newer: &Self, database: &str) -> bool {
        let name = shards::name::on_list(database);
        let both = self.ids.as_ref().zip(newer.ids.as_ref());
        both.is_some_and(|(own, newer)| own.get(name) != newer.get(name))
    }

    pub fn runs(&self) -> impl Iterator<Item = &Run> {
        self.databases.iter().flat_map(StoredDatabase::all_runs)
    }

    /// Whether it was made by the storage in this folder, in any of its states. Earlier formats say less.
    pub fn is_of(&self, storage: &Storage) -> bool {
        (self.storage.is_empty() || self.storage == storage.unique_id().to_string())
            && self.epoch.is_none_or(|epoch| epoch == storage.epoch())
    }

    pub fn made_at(&self) -> SystemTime {
        UNIX_EPOCH + Duration::from_millis(self.made_at_ms)
    }
}
