//! The read side of a backup: it lists the databases, and takes a snapshot of each, wherever a cluster has placed it.
//!
//! 1. Each database and shard is copied from one snapshot. If its replica is lost or damaged, the copy restarts from
//!    another. If all are damaged, the one with the least damage is copied.
//! 2. In a cluster, only the catalog decides that a database was deleted: a replica that has moved looks the same.
//! 3. The parts of a sharded database that is deleted meanwhile are all left out.

pub mod local_snapshot;
mod unknown_collections;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;

use bonsaidb_core as core;
use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_core::connection::{self, HasSession, ReadLevel, StorageConnection};
use bonsaidb_core::internal::request::{Needs, Resource};
use bonsaidb_core::permissions::bonsai::EncryptionKeyAction::Decrypt;
use bonsaidb_core::permissions::bonsai::{DatabaseAction, DocumentAction, KeyValueAction};
use bonsaidb_core::schema::CollectionName;
use bonsaidb_store::{self as store, Reservation, Usage};

use self::local_snapshot::LocalSnapshot;
use super::omissions::Omissions;
use crate::host::Policy;
use crate::kv::Entry;
use crate::shards::Part;
use crate::shards::name::{base_name, catalog_name};
use crate::snapshot_reader::{DamageCounts, SnapshotReader};
use crate::{Error, Result, Storage};

/// The number of snapshots that are taken together. Each keeps its file open until it is copied.
const SNAPSHOT_BATCH: usize = 64;
/// The most times that the copy of a database restarts.
const RESTARTS_MAX: usize = 6;

/// The snapshot of a database or shard.
pub struct Source {
    reader: Reader,
    pub placement: Policy,
    storage: Storage,
}

enum Reader {
    /// Only such a database buffers key-value changes.
    Standalone(Box<LocalSnapshot>),
    Replicated(Box<dyn SnapshotReader>),
}

impl Deref for Source {
    type Target = dyn SnapshotReader;

    fn deref(&self) -> &Self::Target {
        match &self.reader {
            Reader::Standalone(reader) => &**reader,
            Reader::Replicated(reader) => &**reader,
        }
    }
}

impl Source {
    /// Returns the databases to copy, and the names of those that are left to other nodes, as a stopped node must.
    /// Fails unless the handle may read all of their data.
    pub fn list(
        storage: &Storage,
        is_this_node_only: bool,
    ) -> Result<(Vec<connection::Database>, BTreeSet<String>)> {
        storage.await_lease((!is_this_node_only).then_some(ReadLevel::Current))?;
        let mut databases = storage
            .catalog()
            .list_parts(storage.list_databases()?, Part::name_in_backups)?;
        let mut elsewhere = BTreeSet::new();
        if is_this_node_only || !storage.is_node() {
            elsewhere = storage.databases_elsewhere()?;
        }
        databases.retain(|database| !elsewhere.contains(catalog_name(&database.name)));
        if let Some(first) = elsewhere.first() {
            tracing::warn!(
                count = elsewhere.len(),
                first,
                "the backup lacks databases that are on other nodes"
            );
        }
        for database in &databases {
            let schematic = storage
                .registry()
                .schema_of(catalog_name(&database.name), &database.schema)?;
            check_readable(storage, &database.name, schematic.collections())?;
            storage.check_backup_keys(
                &database.name,
                &schematic,
                schematic.collections(),
                false,
                Decrypt,
            )?;
        }
        Ok((databases, elsewhere))
    }

    /// Calls `copy` with the snapshot of each database, and returns the results. Those may be errors of damage or
    /// [unavailability](is_unavailable); any other ends the backup. Skips databases that are deleted meanwhile.
    pub fn copy_all<'a, T>(
        storage: &Storage,
        databases: &'a [connection::Database],
        omissions: &mut Omissions,
        mut copy: impl FnMut(&Self, &mut Omissions) -> Result<T>,
    ) -> Result<Vec<(&'a connection::Database, Result<T>)>> {
        let ids = catalog_ids(storage)?;
        let is_listed = |name: &str, now: &BTreeMap<_, _>| {
            let name = catalog_name(name);
            name == ADMIN_DATABASE_NAME || ids.get(name).is_some_and(|id| now.get(name) == Some(id))
        };
        // After one timeout, the elections that can succeed are over.
        let mut may_wait = true;
        let mut take = |database: &connection::Database, damage: &DamageCounts| {
            let source = Self::take(storage, catalog_name(&database.name), may_wait, damage);
            may_wait &= !source
                .as_ref()
                .map_or_else(is_unavailable, |source| source.info().is_stale);
            source.and_then(|source| source.checked(database))
        };
        let mut results = Vec::new();
        for databases in databases.chunks(SNAPSHOT_BATCH) {
            // Open all first, so that the snapshots are as close in time as possible.
            for database in databases.iter().filter(|_| !storage.is_node()) {
                drop(storage.open_by_name(catalog_name(&database.name)));
            }
            let sources = databases
                .iter()
                .map(|database| take(database, &DamageCounts::new()))
                .collect::<Vec<_>>();
            for (database, mut source) in databases.iter().zip(sources) {
                let mut damage = DamageCounts::new();
                for restarts in 0.. {
                    let may_restart =
                        restarts < RESTARTS_MAX && !source.as_ref().is_err_and(is_unavailable);
                    let node = source.as_ref().ok().and_then(|source| source.info().node);
                    let mut omitted = Omissions::default();
                    let result = source.and_then(|source| copy(&source, &mut omitted));
                    if let (Some(node), count @ 1.., true) =
                        (node, damage_count(&result, &omitted), may_restart)
                    {
                        tracing::warn!(
                            db.namespace = database.name,
                            "the replica on node {node:016x} is damaged: run `verify` there"
                        );
                        damage.insert(node, count);
                        source = take(database, &damage);
                        if source
                            .as_ref()
                            .is_ok_and(|other| other.is_alternative_to(node, &damage))
                        {
                            continue;
                        }
                    }
                    match result {
                        Err(error)
                            if storage.is_node()
                                && (is_unavailable(&error)
                                    || is_deletion(&error)
                                    || error.is_closed()) =>
                        {
                            if !is_listed(&database.name, &catalog_ids(storage)?) {
                                break;
                            }
                            if may_restart {
                                tracing::warn!(
                                    db.namespace = database.name,
                                    %error,
                                    "the backup of a database restarts"
                                );
                                source = take(database, &damage);
                                continue;
                            }
                            results.push((database, Err(core::Error::unavailable(error).into())));
                        }
                        Err(error) if is_deletion(&error) => {}
                        Err(error) if !error.is_damage() => return Err(error),
                        result => {
                            omissions.extend(omitted);
                            results.push((database, result));
                        }
                    }
                    break;
                }
            }
        }
        let now = catalog_ids(storage)?;
        results.retain(|(one, _)| base_name(&one.name) == one.name || is_listed(&one.name, &now));
        Ok(results)
    }

    /// Takes a snapshot, given the name in the catalog. With `may_wait`, it waits for an election.
    pub(super) fn take(
        storage: &Storage,
        name: &str,
        may_wait: bool,
        damage: &DamageCounts,
    ) -> Result<Self> {
        let (reader, placement) = if let Some(cluster) = storage.cluster() {
            let placement = cluster.policy(name);
            (
                Reader::Replicated(cluster.snapshot(name, may_wait, damage)?),
                placement,
            )
        } else {
            let snapshot = LocalSnapshot::take(storage.open_by_name(name)?)?;
            (Reader::Standalone(Box::new(snapshot)), None)
        };
        Ok(Self {
            reader,
            placement,
            storage: storage.clone(),
        })
    }

    /// Whether this is a current snapshot on another node, with no more known damage.
    fn is_alternative_to(&self, node: u64, damage: &DamageCounts) -> bool {
        let info = self.info();
        !info.is_stale
            && info
                .node
                .is_some_and(|own| own != node && damage.get(&own) <= damage.get(&node))
    }

    /// Fails if a different database has taken the name, or the handle may not read all collections.
    fn checked(self, listed: &connection::Database) -> Result<Self> {
        let info = self.info();
        if info.name != listed.name || info.schema != listed.schema {
            return Err(core::Error::DatabaseNotFound(listed.name.clone()).into());
        }
        check_readable(&self.storage, &info.name, info.collections.keys())?;
        if self.storage.session().is_some() {
            let schematic = self
                .storage
                .registry()
                .schema_of(catalog_name(&info.name), &info.schema)?;
            let stored = info.collections.keys();
            self.storage.check_backup_keys(
                &info.name,
                &schematic,
                stored,
                info.is_encrypted,
                Decrypt,
            )?;
        }
        Ok(self)
    }

    /// Returns an empty reservation in this process's memory budget.
    pub fn reserve_memory(&self) -> Reservation {
        self.storage
            .registry()
            .admin()
            .store
            .memory()
            .reserve(Usage::Imports)
    }

    fn standalone(&self) -> Option<&LocalSnapshot> {
        match &self.reader {
            Reader::Standalone(snapshot) => Some(snapshot),
            Reader::Replicated(_) => None,
        }
    }

    /// Returns the row keys that have buffered, uncommitted changes.
    pub fn dirty_keys(&self) -> impl Iterator<Item = &[u8]> {
        self.standalone()
            .into_iter()
            .flat_map(|one| one.kv.dirty_keys())
    }

    /// Returns the committed entry of a [dirty key](Self::dirty_keys).
    pub fn stored_entry(&self, row: &[u8]) -> Result<Option<Entry>> {
        self.standalone().map_or(Ok(None), |one| one.kv.stored(row))
    }

    /// Commits the buffered changes.
    pub fn flush_keys(&self) -> Result<()> {
        self.standalone()
            .map_or(Ok(()), |one| one.database.state.key_value.flush())
    }

    /// Deletes a database's history up to transaction `last`. With `is_this_node_only`, a follower does nothing.
    pub fn trim_history(
        storage: &Storage,
        name: &str,
        last: u64,
        is_this_node_only: bool,
    ) -> Result<()> {
        let name = catalog_name(name);
        match storage.cluster().filter(|_| !is_this_node_only) {
            Some(cluster) => cluster.trim_history(name, last),
            None => storage
                .open_local(name)?
                .state
                .housekeeper
                .trimmer
                .trim_history(last),
        }
    }
}

/// Checks that the handle may read all data, as a backup does.
///
/// # Errors
///
/// A missing permission, and those of listing databases.
pub fn check_backup_permissions(storage: &Storage) -> Result<()> {
    Source::list(storage, false).map(drop)
}

/// Returns the catalog id of each database and shard. No id is used twice.
pub fn catalog_ids(storage: &Storage) -> Result<BTreeMap<String, u64>> {
    storage.try_lease()?;
    let entries = storage.catalog_entries()?.into_iter();
    Ok(entries.map(|(id, entry)| (entry.name, id)).collect())
}

/// Fails unless the handle may read these collections of a database, and its key-value store.
pub(super) fn check_readable<'a>(
    storage: &Storage,
    database: &str,
    collections: impl Iterator<Item = &'a CollectionName>,
) -> Result<()> {
    storage.check_operator(database)?;
    let check = |needs: Needs<'_>| needs.check(storage.session(), base_name(database));
    for collection in collections {
        let action = DatabaseAction::Document(DocumentAction::List);
        check(Needs::action(action, Resource::Collection(collection)))?;
    }
    let action = DatabaseAction::KeyValue(KeyValueAction::ExecuteOperation);
    Ok(check(Needs::action(action, Resource::KeyValue))?)
}

/// Returns the number of items that a copy could not read. Damage that has ended the copy counts most.
fn damage_count<T>(copied: &Result<T>, omitted: &Omissions) -> u64 {
    match copied {
        Ok(_) => omitted.count(),
        Err(error) if error.is_damage() => u64::MAX,
        Err(_) => 0,
    }
}

/// Whether a cluster cannot reach a database.
fn is_unavailable(error: &Error) -> bool {
    matches!(error, Error::Core(error) if error.is_unavailable())
}

/// Whether a database was deleted meanwhile.
fn is_deletion(error: &Error) -> bool {
    matches!(
        error,
        Error::Core(core::Error::DatabaseNotFound(_))
            | Error::Store(store::Error::DatabaseDeleted(_))
    )
}
