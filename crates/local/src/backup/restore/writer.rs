//! The batching writer of restored documents and key-value entries.

use std::collections::BTreeMap;
use std::mem::{replace, take};
use std::sync::Arc;

use bonsaidb_core::admin::{self, ADMIN_DATABASE_NAME};
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::request::Scope;
use bonsaidb_core::internal::request::write::Write;
use bonsaidb_core::keyvalue::{Command, KeyOperation, KeyTransaction, SetCommand, Timestamp};
use bonsaidb_core::schema::{Collection, CollectionName, Schematic};
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_engine::catalog::comparison::{FormerNames, compare_collection, refuse};
use bonsaidb_engine::catalog::stored_schema::StoredCollection;
use bonsaidb_engine::documents::RecordedTypes;
use bonsaidb_engine::tables::split_row_key;
use bonsaidb_engine::write::{IdCounters, Restored, Submission};
use bonsaidb_engine::{cascades, usage};

use super::journal;
use super::options::RestoreOptions;
use super::selection::is_system;
use super::steps::RestoredSteps;
use crate::config::{BackupProgress, ProgressReporter};
use crate::kv::Entry;
use crate::{Database, Error, Result, Storage};

/// The batch size for a new database.
const BATCH_BYTES: usize = 8 << 20;
/// The size limit of a restore into an existing database.
const TRANSACTION_BYTES_MAX: usize = 1 << 30;
/// The memory overhead of an insert.
const OPERATION_BYTES: usize = 200;

/// The destination of a writer.
#[derive(Clone, Copy)]
pub(super) enum Target<'a> {
    /// A database in use. It takes one transaction, unless it has shards.
    Live(&'a Database),
    /// A staged database or shard.
    Staged(&'a Database),
    /// A staged database and its shards, which are not those of the backup.
    Resharded(&'a Database, &'a [Database]),
    /// A dry run.
    Nowhere,
}

/// The writer of a database that is being restored.
pub struct RestoreWriter<'a> {
    pub(super) name: &'a str,
    pub(super) target: Target<'a>,
    schematic: Arc<Schematic>,
    reporter: ProgressReporter<BackupProgress>,
    options: &'a RestoreOptions,
    batch_bytes: usize,
    /// The types in the backup of the present database or shard, by encoded collection name.
    types: BTreeMap<String, RecordedTypes>,
    /// Whether some documents are from an earlier time than those types.
    has_earlier_documents: bool,
    /// The names that such documents of the last collection must not have.
    former_names: FormerNames,
    /// The pending batch.
    documents: Transaction,
    keys: KeyTransaction,
    pub(super) restored: Restored,
    pub(super) steps: RestoredSteps,
    /// The collection whose types were last added to it.
    last_collection: Option<CollectionName>,
    bytes: usize,
    pub(super) copied: u64,
}

impl<'a> RestoreWriter<'a> {
    pub(super) fn new(
        storage: &Storage,
        name: &'a str,
        target: Target<'a>,
        schematic: &Arc<Schematic>,
        options: &'a RestoreOptions,
    ) -> Self {
        let memory_bytes = storage.registry().admin().store.memory().bytes();
        Self {
            name,
            target,
            schematic: Arc::clone(match target {
                Target::Live(database) => &database.state.schematic,
                _ => schematic,
            }),
            reporter: storage.backup_reporter(),
            options,
            batch_bytes: BATCH_BYTES.min(memory_bytes / 16),
            types: BTreeMap::new(),
            has_earlier_documents: false,
            former_names: FormerNames::default(),
            documents: Transaction::new(),
            keys: KeyTransaction::new(),
            restored: Restored::default(),
            last_collection: None,
            steps: RestoredSteps::default(),
            bytes: 0,
            copied: 0,
        }
    }

    /// Begins the first batch with other writes.
    pub(super) fn begin_with(&mut self, documents: Transaction, keys: KeyTransaction) {
        self.restored.revisions = vec![0; documents.operations.len()];
        (self.documents, self.keys) = (documents, keys);
    }

    /// Reports that the backup has an earlier state of the database or shard `stored`, and returns the message. Fails if
    /// that state is to replace present data.
    pub fn report_stale(&self, stored: &str) -> Result<String> {
        let text = format!(
            "`{stored}` had no quorum during the backup or was damaged, and may lack its last \
             writes"
        );
        if matches!(self.target, Target::Nowhere) {
            let text = format!("{text}: restore another backup, or delete the database first");
            return Err(bonsaidb_core::Error::invalid_request(text).into());
        }
        self.options.warn(self.name, &text);
        Ok(text)
    }

    /// Reports that the backup has earlier versions of some documents or entries, or lacks them.
    pub fn report_damage(&self) {
        if !matches!(self.target, Target::Nowhere) {
            let text = "some documents or entries were damaged during the backup, and are older \
                        or missing";
            self.options.warn(self.name, text);
        }
    }

    pub fn schematic(&self) -> Arc<Schematic> {
        Arc::clone(&self.schematic)
    }

    /// Fails unless the documents of a collection that [`schematic`](Self::schematic) lacks may be left out.
    pub fn skip(&self, collection: CollectionName) -> Result<()> {
        let database = self.name.to_owned();
        // The collections of system databases depend on Cargo features, and programs can add only that of end users.
        let is_optional = is_system(&database) && collection.to_string() != "bonsaidb.end-users";
        if !self.options.skips_unknown && !is_optional {
            return Err(Error::UnknownCollectionInBackup {
                database,
                collection,
            });
        }
        tracing::warn!(
            db.namespace = database,
            %collection,
            "a collection that the schema does not have is not restored"
        );
        Ok(())
    }

    /// Adds the id counters of collections. They come before the documents.
    pub fn add_counters(&mut self, counters: &[IdCounters]) {
        for one in counters {
            let renamed = one.clone().renamed(&self.schematic);
            if renamed.fits(&self.schematic) {
                renamed.merge_into(&mut self.restored.counters);
            }
        }
    }

    /// Adds the unfinished cascades, after all documents.
    pub fn add_cascades(&mut self, targets: &[cascades::Target]) {
        self.restored.cascades.extend_from_slice(targets);
    }

    /// Sets the types that wrote the documents that follow, as JSON. If some documents are from an earlier time than that
    /// record, any of its types may have written them.
    pub fn set_types(&mut self, json: Option<&str>, has_earlier_documents: bool) {
        self.types = match json.map(serde_json::from_str) {
            Some(Ok(types)) => types,
            Some(Err(_)) => {
                let text = "the types in its backup cannot be read, so they are not compared";
                self.options.warn(self.name, text);
                BTreeMap::new()
            }
            None => BTreeMap::new(),
        };
        if has_earlier_documents {
            self.types.values_mut().for_each(RecordedTypes::hold_all);
        }
        self.has_earlier_documents = has_earlier_documents;
        self.last_collection = None;
    }

    /// Adds the types of a collection to the batch. Fails if the program would not open their documents.
    fn add_types(&mut self, collection: &CollectionName) -> Result<()> {
        let types = self.types.get(&self.steps.stored_name(collection));
        let mut stored = StoredCollection {
            filled: None,
            name: collection.clone(),
            key: None,
            newest_version: 1,
            has_documents: true,
            types: types.cloned().unwrap_or_default(),
        };
        stored.types.hold_some();
        let mut changes = Vec::new();
        self.former_names = FormerNames::default();
        if let Ok(definition) = self.schematic.collection(collection) {
            compare_collection(&stored, definition, &mut changes);
            if self.has_earlier_documents {
                self.former_names = FormerNames::new(&stored.types, definition);
            }
        }
        refuse(self.name, &changes)?;
        // A batch may have the documents of several shards.
        let merged = self.restored.types.entry(stored.name).or_default();
        merged.merge(&stored.types);
        self.last_collection = Some(collection.clone());
        Ok(())
    }

    /// Adds a document with its revision number.
    pub fn add(
        &mut self,
        collection: &CollectionName,
        id: DocumentId,
        revision: u32,
        mut contents: Vec<u8>,
    ) -> Result<()> {
        if *collection == admin::Database::collection_name() {
            return Ok(()); // Creating the databases rebuilds the catalog.
        }
        if self.last_collection.as_ref() != Some(collection) {
            self.add_types(collection)?;
        }
        if let Some(payer) = usage::take_payer(&mut contents) {
            self.restored
                .payers
                .insert(self.documents.operations.len(), payer);
        }
        if self.has_earlier_documents
            && let Ok(definition) = self.schematic.collection(collection)
        {
            self.former_names.check(self.name, definition, &contents)?;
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
        if self.name == ADMIN_DATABASE_NAME && namespace == journal::NAMESPACE {
            return Ok(());
        }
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
        let is_atomic = matches!(self.target, Target::Live(database) if database.shards() == 1);
        if !is_atomic && self.bytes >= self.batch_bytes {
            self.flush()
        } else if self.bytes > TRANSACTION_BYTES_MAX {
            let database = self.name.to_owned();
            Err(Error::RestoreTooLarge { database })
        } else {
            Ok(())
        }
    }

    /// Commits the pending batch durably.
    pub(super) fn flush(&mut self) -> Result<()> {
        self.reporter.check()?;
        let (mut documents, keys) = (take(&mut self.documents), take(&mut self.keys));
        (self.bytes, self.last_collection) = (0, None);
        let count = documents.operations.len() + keys.operations.len();
        let mut restored = take(&mut self.restored);
        // The database itself has no documents if it has shards, but it has a record of the steps.
        let steps_alone = Restored {
            steps: restored.steps.clone(),
            ..Restored::default()
        };
        match self.target {
            Target::Live(database) => {
                if database.shards() > 1 {
                    let parts = split(
                        take(&mut documents),
                        replace(&mut restored, steps_alone),
                        database.shards(),
                    );
                    for (number, (documents, restored)) in (1..).zip(parts) {
                        database.shard(number)?.apply_restored(
                            documents,
                            KeyTransaction::new(),
                            restored,
                        )?;
                    }
                }
                database.apply_restored(documents, keys, restored)?;
            }
            Target::Staged(database) => database.write_restored(documents, keys, &restored)?,
            Target::Resharded(database, shards) => {
                let count = u16::try_from(shards.len()).unwrap_or(u16::MAX);
                for (shard, (documents, restored)) in
                    shards.iter().zip(split(documents, restored, count))
                {
                    shard.write_restored(documents, KeyTransaction::new(), &restored)?;
                }
                database.write_restored(Transaction::new(), keys, &steps_alone)?;
            }
            Target::Nowhere => return Ok(()),
        }
        if count > 0 {
            self.copied += count as u64;
            let progress = BackupProgress::new(self.name, self.copied, false);
            self.reporter.report(progress);
        }
        Ok(())
    }
}

/// Splits a batch by shard. Each shard gets all id counters and types.
fn split(documents: Transaction, restored: Restored, shards: u16) -> Vec<(Transaction, Restored)> {
    let counters = restored
        .counters
        .into_iter()
        .map(IdCounters::without_gaps)
        .collect();
    let empty = (
        Transaction::new(),
        Restored {
            counters,
            types: restored.types,
            steps: restored.steps,
            ..Restored::default()
        },
    );
    let mut parts = vec![empty; shards.into()];
    let operations = documents.operations.into_iter().zip(restored.revisions);
    for (index, (operation, revision)) in operations.enumerate() {
        let payer = restored.payers.get(&index);
        let number = operation.document_id().map_or(1, |id| id.shard(shards));
        let (documents, restored) = &mut parts[usize::from(number) - 1];
        restored
            .payers
            .extend(payer.map(|payer| (documents.operations.len(), *payer)));
        documents.push(operation);
        restored.revisions.push(revision);
    }
    parts
}

impl Database {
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
            && restored.cascades.is_empty()
            && restored.steps.is_none()
        {
            return Ok(());
        }
        match self.cluster_for(Scope::Leader) {
            Some(cluster) => Ok(cluster.restore(self, documents, keys, restored)?),
            None => self.write_restored(documents, keys, &restored),
        }
    }

    /// Writes to this node's engine, without routing.
    fn write_restored(
        &self,
        documents: Transaction,
        keys: KeyTransaction,
        restored: &Restored,
    ) -> Result<()> {
        let write = Write::with_keys(documents, keys);
        let submission = Submission {
            restored: Some(restored),
            ..Submission::new(&write)
        };
        self.state.writer.submit(submission)?.wait().map(drop)
    }
}
