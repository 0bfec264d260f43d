//! Restores from incremental backups: of one backup, of several cluster nodes, or to a point in time.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};

use bonsaidb_core as core;
use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::error::display;
use bonsaidb_core::schema::Schematic;
use bonsaidb_engine::cascades;
use bonsaidb_engine::catalog::step_records::{STEPS, StepRecords};
use bonsaidb_engine::changeset::{KEYS, State, split_key};
use bonsaidb_engine::kv::Entry;
use bonsaidb_engine::tables::split_row_key;

use super::IncrementalBackups;
use super::archive::{Archive, Damage};
use super::claim::record_restore;
use super::manifest::{Manifest, StoredDatabase};
use super::run::{MergeReader, split_document};
use crate::backup::lineage::Lineage;
use crate::backup::location::AnyBackupLocation;
use crate::backup::omissions::Omissions;
use crate::backup::restore::{RestoreSource, RestoreWriter, restore_all, stored_names};
use crate::shards::name as shard_name;
use crate::{Error, RestoreOptions, Result, Storage};

/// Restores the databases of a backup.
pub(super) fn restore(
    storage: &Storage,
    archive: Archive<'_>,
    number: u32,
    options: &RestoreOptions,
) -> Result<()> {
    let backups = archive.backups()?;
    if !backups.contains(&number) {
        let text = format!("there is no backup {number} in this location");
        return Err(Error::Backup(Box::new(std::io::Error::other(text))));
    }
    let backup =
        Manifest::load_for_restore(archive, number).map_err(|error| match backups.len() {
            1 => error,
            _ => Error::Backup(Box::new(UnreadableManifest(number, error))),
        })?;
    let mut omissions = restore_databases(storage, archive, &backup.databases, options, None)?;
    if options.selects_all() {
        Lineage::warn_if_unrecorded(record_restore(storage, archive, &backup.repository));
        add_missing_parts(&backup.elsewhere, &mut omissions);
    }
    omissions.check()
}

impl<L: AnyBackupLocation> IncrementalBackups<L> {
    /// Restores a cluster from the last backups of this repository and of `others`, which other nodes made. Each
    /// database and shard comes from the newest backup that has it. Databases that were deleted before the newest
    /// backup are skipped.
    ///
    /// # Errors
    ///
    /// Those of [`restore_backup`](Self::restore_backup), and [`Error::NoBackup`] if a repository is empty.
    /// [`Error::IncompleteBackup`] if no repository has a database that the newest backup lists on another node, unless
    /// the options select databases. All others are restored then.
    pub fn restore_together(&self, others: &[Self], options: &RestoreOptions) -> Result<()> {
        crate::forward::owner_only!(self.storage, "restore_together", |owner| {
            let others = others.iter().map(|other| other.of(owner));
            self.of(owner)
                .restore_together(&others.collect::<Vec<_>>(), options)
        });
        let last = |archive: Archive<'_>| {
            Manifest::load_for_restore(archive, archive.backups()?.pop().ok_or(Error::NoBackup)?)
        };
        let backups = others
            .iter()
            .chain([self])
            .map(|repository| Ok((repository, repository.read(last)?)));
        let mut backups = backups.collect::<Result<Vec<_>>>()?;
        backups.sort_by_key(|(_, backup)| backup.made_at_ms);
        let mut newest = BTreeMap::new();
        let mut last_transactions = BTreeMap::<String, u64>::new();
        let (_, latest) = backups.last().ok_or(Error::NoBackup)?;
        let mut elsewhere = latest.elsewhere.clone();
        for (repository, backup) in &backups {
            for database in &backup.databases {
                if backup.is_deleted_in(latest, &database.name) {
                    tracing::warn!(
                        db.namespace = %database.name,
                        "the backup of a deleted database is left out"
                    );
                    continue;
                }
                let last = last_transactions.entry(database.name.clone()).or_default();
                if database.is_stale && database.transaction <= *last {
                    continue;
                }
                *last = database.transaction.max(*last);
                newest.insert(database.name.clone(), (repository, database));
            }
        }
        let mut omissions = Omissions::default();
        if options.selects_all() {
            for name in newest.keys() {
                elsewhere.remove(shard_name::catalog_name(name));
            }
            add_missing_parts(&elsewhere, &mut omissions);
        }
        let databases = newest
            .into_values()
            .map(|contents| source(contents.1, None, contents));
        restore_all(
            &self.storage,
            databases.collect(),
            options,
            |(repository, database), writer| {
                let later = last_transactions[&database.name];
                if later > database.transaction {
                    tracing::warn!(
                        db.namespace = %database.name,
                        restored = database.transaction,
                        later,
                        "an older backup of another repository has a later transaction"
                    );
                }
                repository.read(|archive| fill(archive, database, None, writer, &mut omissions))
            },
        )?;
        for (repository, backup) in backups.iter().filter(|_| options.selects_all()) {
            Lineage::warn_if_unrecorded(
                repository
                    .read(|archive| record_restore(&self.storage, archive, &backup.repository)),
            );
        }
        omissions.check()
    }
}

/// Records the databases whose parts no repository has. Each message names all, since only the first is reported.
fn add_missing_parts(parts: &BTreeSet<String>, omissions: &mut Omissions) {
    let databases = parts.iter().map(|part| shard_name::base_name(part));
    let databases = databases.collect::<BTreeSet<_>>();
    let names = databases.iter().copied().collect::<Vec<_>>().join("`, `");
    for _ in databases {
        omissions.add(&format_args!(
            "no repository has `{names}`: restore another backup, or this one together with those \
             of other nodes"
        ));
    }
}

/// Restores a database as it was after a transaction, under another name.
pub(super) fn restore_until(
    storage: &Storage,
    archive: Archive<'_>,
    database: &str,
    transaction: u64,
    name: &str,
) -> Result<()> {
    let existing = storage.unrestricted().list_databases()?;
    if existing.iter().any(|database| database.name == name) {
        return Err(core::Error::DatabaseNameAlreadyTaken(name.to_owned()).into());
    }
    // Newest first: the database may have been rolled back, and diverged from there.
    let backups = archive.backups()?.into_iter().rev();
    // Damaged backups are skipped. Any other failure ends the search, since older ones may be of another timeline.
    let failure = Cell::new(None);
    let backups = backups.map_while(|number| match Manifest::load_for_restore(archive, number) {
        Ok(backup) => Some(backup.databases),
        Err(error) if Damage::is_permanent_error(&error) => Some(Vec::new()),
        Err(error) => {
            failure.set(Some(error));
            None
        }
    });
    let databases = backups.flatten();
    let base_name = shard_name::base_name(database);
    let mut databases = databases
        .filter(|one| shard_name::base_name(&one.name) == base_name)
        .peekable();
    if databases.peek().is_some_and(|last| last.name != base_name) {
        return Err(crate::shards::unsupported::no_history(base_name).into());
    }
    let databases = databases.take_while(|one| one.name == database);
    // An older backup with a later transaction is of another database of this name, or of an abandoned timeline.
    let mut end = u64::MAX;
    let mut databases = databases.take_while(|one| {
        let is_same_timeline = (transaction..=end).contains(&one.transaction);
        end = one.transaction;
        is_same_timeline
    });
    let found = databases.find(|one| one.covers(transaction));
    if let Some(error) = failure.take() {
        return Err(error);
    }
    let found = found.ok_or_else(|| Error::StateNotInBackups {
        database: database.to_owned(),
        transaction,
    })?;
    let options = RestoreOptions::default().rename(database, name);
    restore_databases(storage, archive, &[found], &options, Some(transaction))?.check()
}

fn restore_databases(
    storage: &Storage,
    archive: Archive<'_>,
    databases: &[StoredDatabase],
    options: &RestoreOptions,
    until: Option<u64>,
) -> Result<Omissions> {
    let databases = databases
        .iter()
        .map(|database| source(database, until, database));
    let mut omissions = Omissions::default();
    restore_all(storage, databases.collect(), options, |database, writer| {
        fill(archive, database, until, writer, &mut omissions)
    })?;
    Ok(omissions)
}

fn source<T>(database: &StoredDatabase, until: Option<u64>, contents: T) -> RestoreSource<T> {
    RestoreSource {
        schema: database.schema.clone(),
        name: database.name.clone(),
        is_encrypted: database.is_encrypted,
        placement: database.placement.clone(),
        version: until.unwrap_or(database.transaction).to_string(),
        layouts: database.collections.clone(),
        contents,
    }
}

#[derive(Debug, thiserror::Error)]
#[error("backup {0}: {1}. `IncrementalBackups::restore_backup` selects another one")]
struct UnreadableManifest(u32, Error);

#[derive(Debug, thiserror::Error)]
#[error("database `{0}`: {1}. `RestoreOptions::only` selects other databases")]
struct UnreadableDatabase(String, Error);

fn fill(
    archive: Archive<'_>,
    database: &StoredDatabase,
    until: Option<u64>,
    writer: &mut RestoreWriter<'_>,
    omissions: &mut Omissions,
) -> Result<()> {
    let schematic = writer.schematic();
    check_key_types(database, &schematic)?;
    if database.is_stale && until.is_none() {
        omissions.add(&writer.report_stale(&database.name)?);
    } else if database.has_damage {
        writer.report_damage();
    }
    writer.add_counters(&database.counters);
    let is_earlier = database.has_damage || until.is_some_and(|id| id < database.transaction);
    writer.set_types(database.types.as_deref(), is_earlier);
    writer.add_steps(&database.steps)?;
    let collections = stored_names(&schematic).collect::<BTreeMap<_, _>>();
    let named = |error| match error {
        Error::Backup(_) => {
            Error::Backup(Box::new(UnreadableDatabase(database.name.clone(), error)))
        }
        error => error,
    };
    let mut merged = MergeReader::new(archive, database, until).map_err(named)?;
    let (mut skipped, mut queued) = (BTreeSet::new(), database.cascades.clone());
    while let Some((key, state)) = merged.next().map_err(named)? {
        let Some((container, id)) = split_key(&key) else {
            continue;
        };
        if container == STEPS {
            writer.rewind_steps(steps_in(&state)?);
            continue;
        }
        if container == cascades::CASCADES {
            if matches!(state, State::Value(_)) {
                queued.extend(cascades::target_of(id));
            }
            continue;
        }
        // The schema may not have the collection any more.
        let collection = collections.get(container);
        if collection.is_none() && container != KEYS {
            if !matches!(state, State::Absent)
                && skipped.insert(container.to_owned())
                && let Ok(collection) = container.parse()
            {
                writer.skip(collection)?;
            }
            continue;
        }
        match (state, collection) {
            (State::Absent, _) => {}
            (State::Value(value), None) => writer.add_key(id, Entry::decode(id, &value)?)?,
            (State::Value(value), Some(collection)) => {
                writer.check_source(container, collection)?;
                let (revision, contents) = split_document(&value)
                    .ok_or_else(|| Error::damaged("a document of the backup"))?;
                writer.add(
                    collection,
                    DocumentId::try_from(id)?,
                    revision,
                    contents.to_vec(),
                )?;
            }
            (State::Damaged, None) => {
                let (_, key) = split_row_key(id).unwrap_or_default();
                omissions.add(&format_args!("key `{key}` was damaged at that time"));
            }
            (State::Damaged, Some(collection)) => {
                let id = DocumentId::try_from(id)?;
                let document = display::Document(collection, &id);
                omissions.add(&format_args!("{document} was damaged at that time"));
            }
        }
    }
    writer.add_cascades(&queued);
    Ok(())
}

/// Decodes the before-image of the record of the steps.
fn steps_in(state: &State<Vec<u8>>) -> Result<StepRecords> {
    StepRecords::decode(match state {
        State::Absent => None,
        State::Value(value) => Some(split_document(value).unwrap_or_default().1),
        State::Damaged => Some(&[]),
    })
}

/// Refuses a collection whose primary key type has changed incompatibly.
fn check_key_types(database: &StoredDatabase, schematic: &Schematic) -> Result<()> {
    for (stored_name, collection) in stored_names(schematic) {
        let wanted = schematic
            .collection(collection)
            .ok()
            .map(|known| &known.layout);
        let stored = database.collections.get(&stored_name);
        if let (Some(wanted), Some(stored)) = (wanted, stored)
            && !wanted.reads(stored)
        {
            return Err(Error::ChangedPrimaryKey {
                database: database.name.clone(),
                collection: collection.clone(),
                former: Box::new(stored.clone()),
                wanted: Box::new(wanted.clone()),
            });
        }
    }
    Ok(())
}
