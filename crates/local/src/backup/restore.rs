//! The restore of full and incremental backups into databases, which `RestoreOptions` selects and renames.
//!
//! 1. A missing database is created atomically, with all of its data.
//! 2. An existing database is restored in one transaction. A sharded one takes many, so a failure can leave part of the
//!    data.
//! 3. No collection is left out silently. A new database keeps those that the schema lacks, if the backup has the layouts
//!    of their ids. Otherwise they fail the restore.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;
use std::sync::Arc;

use bonsaidb_core::admin::{self, ADMIN_DATABASE_NAME};
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::keyvalue::{Command, KeyOperation, KeyTransaction, SetCommand, Timestamp};
use bonsaidb_core::request::Scope;
use bonsaidb_core::schema::{Collection, CollectionName, SchemaName, Schematic};
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_engine::tables::split_row_key;
use bonsaidb_engine::write::{IdCounters, Restored, Write};

use super::selection::{Selected, select};
use super::state::Layouts;
use crate::catalog::StagedDatabase;
use crate::config::{BackupProgress, ProgressReporter};
use crate::database_name::check_database_name;
use crate::kv::Entry;
use crate::shards::{self, Part};
use crate::{Database, Error, Result, Storage};

/// The batch size for a new database.
const BATCH_BYTES: usize = 8 << 20;
/// The size limit of a restore into an existing database.
const TRANSACTION_BYTES_MAX: usize = 1 << 30;
/// The memory overhead of an insert.
const OPERATION_BYTES: usize = 200;

/// The selection and renaming of databases in a restore.
///
/// ```
/// # fn main() -> Result<(), bonsaidb_local::Error> {
/// # let folder = tempfile::tempdir()?;
/// # let (path, backup) = (folder.path().join("notes.bonsaidb"), folder.path().join("backup"));
/// use bonsaidb_core::connection::StorageConnection;
/// use bonsaidb_core::schema::{Collection, SerializedCollection};
/// use bonsaidb_local::config::{Builder, StorageConfiguration};
/// use bonsaidb_local::{RestoreOptions, Storage};
/// use serde::{Deserialize, Serialize};
///
/// #[derive(Debug, Serialize, Deserialize, Collection)]
/// #[collection(name = "notes")]
/// struct Note(String);
///
/// let storage = Storage::open(StorageConfiguration::new(path).with_schema::<Note>()?)?;
/// let work = storage.create_database::<Note>("work", false)?;
/// let note = Note("Water the tree".to_owned()).push_into(&work)?;
/// storage.backup(&backup)?;
/// note.delete(&work)?;
///
/// // Restore the backup under a new name, beside the current database.
/// let options = RestoreOptions::default().only("work").rename("work", "work-before");
/// storage.restore_with(&backup, &options)?;
/// let before = storage.database::<Note>("work-before")?;
/// assert_eq!(Note::all(&before).count()?, 1);
/// assert_eq!(Note::all(&work).count()?, 0);
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug, Default)]
#[must_use]
pub struct RestoreOptions {
    pub(super) only: BTreeSet<String>,
    pub(super) names: BTreeMap<String, String>,
    pub(super) skips_unknown: bool,
}

impl RestoreOptions {
    /// Returns whether [`only`](Self::only) was never called.
    pub fn selects_all(&self) -> bool {
        self.only.is_empty()
    }

    /// Restricts the restore to this database. Call it again to add others. A shard name, such as `notes_2of4`, selects
    /// only that shard.
    pub fn only(mut self, database: impl Into<String>) -> Self {
        self.only.insert(database.into());
        self
    }

    /// Leaves out the collections that the schema lacks. By default, a new database keeps them if it can, and they are
    /// otherwise an [error](Error::UnknownCollectionInBackup).
    pub const fn skip_unknown_collections(mut self) -> Self {
        self.skips_unknown = true;
        self
    }

    /// Restores a database under another name.
    pub fn rename(mut self, database: impl Into<String>, name: impl Into<String>) -> Self {
        self.names.insert(database.into(), name.into());
        self
    }
}

/// A database of a backup.
#[doc(hidden)]
pub struct RestoreSource<T> {
    pub schema: SchemaName,
    pub name: String,
    /// Whether it was encrypted. If so, the restored one is too, whatever the configuration says.
    pub is_encrypted: bool,
    /// The backup format's handle to the data.
    pub contents: T,
}

/// Restores the selected databases. `layouts` lists the collections of each, and `fill` supplies its data.
#[doc(hidden)]
pub fn restore_all<T>(
    storage: &Storage,
    databases: Vec<RestoreSource<T>>,
    options: &RestoreOptions,
    layouts: impl Fn(&T) -> Result<Layouts>,
    mut fill: impl FnMut(&T, &mut RestoreWriter<'_>) -> Result<()>,
) -> Result<()> {
    // All databases are validated before any is restored.
    for (selected, schematic) in select(storage, databases, options, layouts)? {
        let (name, parts) = (&selected.name, &selected.parts);
        let mut reporter = storage.backup_reporter();
        let mut copied = 0;
        let mut fill = |database: &Database, part: Option<Part>| {
            let is_new = part.is_some();
            let mut writer = RestoreWriter {
                database,
                reporter: &mut reporter,
                is_new,
                skips_unknown: options.skips_unknown,
                documents: Transaction::new(),
                keys: KeyTransaction::new(),
                restored: Restored::default(),
                bytes: 0,
                copied,
            };
            // A new database is filled part by part.
            for (_, contents) in parts
                .iter()
                .filter(|(one, _)| !is_new || Some(*one) == part)
            {
                fill(contents, &mut writer)?;
            }
            writer.flush()?;
            copied = writer.copied;
            Ok::<_, Error>(())
        };
        let is_new = name != ADMIN_DATABASE_NAME
            && create_filled(storage, &selected, &schematic, |part, database| {
                fill(database, Some(part))
            })?;
        if !is_new {
            storage.try_lease()?;
            let database = storage.open_with_schema(name, &selected.schema)?;
            if selected.is_encrypted && name != ADMIN_DATABASE_NAME {
                for part in Part::all(database.shards()) {
                    let store = &storage
                        .unrestricted()
                        .open_by_name(&part.name(name))?
                        .state
                        .store;
                    if !store.is_encrypted() {
                        store.encrypt()?;
                    }
                }
            }
            fill(&database, None)?;
        }
        #[cfg(feature = "token-authentication")]
        if name == ADMIN_DATABASE_NAME {
            storage.convert_tokens()?;
        }
        reporter.report(BackupProgress::new(name, copied, true));
    }
    Ok(())
}

/// The batching writer of a database that is being restored.
#[doc(hidden)]
pub struct RestoreWriter<'a> {
    database: &'a Database,
    reporter: &'a mut ProgressReporter<BackupProgress>,
    /// Whether the database is new, and therefore invisible until it is complete.
    is_new: bool,
    skips_unknown: bool,
    /// The pending batch.
    documents: Transaction,
    keys: KeyTransaction,
    restored: Restored,
    bytes: usize,
    copied: u64,
}

#[doc(hidden)]
impl RestoreWriter<'_> {
    pub fn schematic(&self) -> Arc<Schematic> {
        Arc::clone(&self.database.state.schematic)
    }

    /// Fails unless the documents of a collection that [`schematic`](Self::schematic) lacks may be left out.
    pub fn skip(&self, collection: CollectionName) -> Result<()> {
        let database = shards::name::base_name(&self.database.state.name).to_owned();
        // The collections of system databases depend on Cargo features, and programs cannot add any.
        if !self.skips_unknown && ![ADMIN_DATABASE_NAME, "_hosted"].contains(&&*database) {
            return Err(Error::UnknownCollectionInBackup {
                database,
                collection,
            });
        }
        tracing::warn!(db.namespace = database, %collection, "a collection that the schema does not have is not restored");
        Ok(())
    }

    /// Adds the id counters of collections. They come before the documents.
    pub fn add_counters(&mut self, counters: &[IdCounters]) {
        let schematic = &self.database.state.schematic;
        self.restored.counters.extend(
            counters
                .iter()
                .filter(|counters| counters.fits(schematic))
                .cloned(),
        );
    }

    /// Adds a document with its revision number.
    pub fn add(
        &mut self,
        collection: &CollectionName,
        id: DocumentId,
        revision: u32,
        contents: Vec<u8>,
    ) -> Result<()> {
        if *collection == admin::Database::collection_name() {
            return Ok(()); // Creating the databases rebuilds the catalog.
        }
        let bytes = id.len() + contents.len();
        let insertion = Operation::insert(collection.clone(), Some(id), contents);
        self.documents.push(insertion);
        self.restored.revisions.push(revision);
        self.flush_if_full(bytes)
    }

    /// Adds an entry of the key-value store, given by the key of its row.
    pub fn add_key(&mut self, row: &[u8], entry: Entry) -> Result<()> {
        let has_expired = entry.has_expired(Timestamp::now());
        let Some((namespace, key)) = split_row_key(row).filter(|_| !has_expired) else {
            return Ok(());
        };
        let bytes = row.len() + entry.bytes();
        let command = Command::Set(SetCommand {
            expiration: entry.expiration,
            ..SetCommand::new(entry.value)
        });
        self.keys.operations.push(KeyOperation {
            namespace: (!namespace.is_empty()).then(|| namespace.to_owned()),
            key: key.to_owned(),
            command,
        });
        self.flush_if_full(bytes)
    }

    fn flush_if_full(&mut self, bytes: usize) -> Result<()> {
        self.bytes += bytes + OPERATION_BYTES;
        let batch_bytes = BATCH_BYTES.min(self.database.state.store.memory().bytes() / 16);
        if (self.is_new || self.database.shards() > 1) && self.bytes >= batch_bytes {
            self.flush()
        } else if self.bytes > TRANSACTION_BYTES_MAX {
            let database = self.database.state.name.clone();
            Err(Error::RestoreTooLarge { database })
        } else {
            Ok(())
        }
    }

    /// Commits the pending batch durably.
    fn flush(&mut self) -> Result<()> {
        self.reporter.check()?;
        let (mut documents, keys) = (take(&mut self.documents), take(&mut self.keys));
        self.bytes = 0;
        let count = documents.operations.len() + keys.operations.len();
        let mut restored = take(&mut self.restored);
        if self.database.shards() > 1 {
            self.database
                .restore_to_shards(take(&mut documents), take(&mut restored))?;
        }
        if self.is_new {
            self.database.write_restored(&documents, &keys, &restored)?;
        } else {
            self.database.apply_restored(documents, keys, restored)?;
        }
        if count > 0 {
            self.copied += count as u64;
            let name = shards::name::base_name(&self.database.state.name);
            let progress = BackupProgress::new(name, self.copied, false);
            self.reporter.report(progress);
        }
        Ok(())
    }
}

impl Database {
    /// Inserts restored documents into their shards, in one transaction for each.
    fn restore_to_shards(&self, documents: Transaction, restored: Restored) -> Result<()> {
        let counters = restored
            .counters
            .into_iter()
            .map(IdCounters::without_gaps)
            .collect();
        let empty = (
            Transaction::new(),
            Restored {
                counters,
                ..Restored::default()
            },
        );
        let mut parts = vec![empty; self.shards().into()];
        for (operation, revision) in documents.operations.into_iter().zip(restored.revisions) {
            let number = operation
                .document_id()
                .map_or(1, |id| id.shard(self.shards()));
            let (documents, restored) = &mut parts[usize::from(number) - 1];
            documents.push(operation);
            restored.revisions.push(revision);
        }
        for (number, (documents, restored)) in (1..).zip(parts) {
            self.shard(number)?
                .apply_restored(documents, KeyTransaction::new(), restored)?;
        }
        Ok(())
    }

    /// Applies a transaction of a restore to a database that is in use.
    pub(crate) fn apply_restored(
        &self,
        documents: Transaction,
        keys: KeyTransaction,
        restored: Restored,
    ) -> Result<()> {
        if documents.operations.is_empty()
            && keys.operations.is_empty()
            && restored.counters.is_empty()
        {
            return Ok(());
        }
        match self.cluster_for(Scope::Leader) {
            Some(cluster) => Ok(cluster.restore(self, documents, keys, restored)?),
            None => self.write_restored(&documents, &keys, &restored),
        }
    }

    /// Writes to this node's engine, without routing.
    fn write_restored(
        &self,
        documents: &Transaction,
        keys: &KeyTransaction,
        restored: &Restored,
    ) -> Result<()> {
        let write = Write {
            operations: &documents.operations,
            kv: Some(keys),
            restored: Some(restored),
            ..Write::default()
        };
        self.state.writer.submit(write)?.wait().map(drop)
    }
}

/// Creates a database, and calls `fill` to write each of its parts. Returns false if the name exists.
fn create_filled<T>(
    storage: &Storage,
    selected: &Selected<T>,
    schematic: &Schematic,
    mut fill: impl FnMut(Part, &Database) -> Result<()>,
) -> Result<bool> {
    let (name, schema, shards) = (&selected.name, &selected.schema, selected.shards);
    check_database_name(storage, name)?;
    let mut staged = StagedDatabase::new(storage.catalog());
    for part in Part::all(shards) {
        let Some(open) = staged.add(&part.name(name), schematic, selected.is_encrypted)? else {
            return Ok(false);
        };
        let database = Database::new(open, storage.unrestricted());
        fill(part, &database)?;
        database.state.key_value.close()?;
    }
    staged.publish(name, schema, shards)?;
    if let Some(cluster) = storage.cluster() {
        for part in Part::all(shards) {
            // Wait without a timeout until a quorum has a replica.
            let database = storage.open_by_name(&part.name(name))?;
            while let Err(error) = cluster.await_leader(&database) {
                if !(error.is_unavailable() && cluster.has_lease()) {
                    return Err(error.into());
                }
            }
        }
    }
    Ok(true)
}
