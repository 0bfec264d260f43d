//! The decisions of a restore that does not merge: which databases it creates, replaces, skips or refuses.

use std::collections::BTreeMap;

use bonsaidb_core as core;
use bonsaidb_core::admin::{self, ADMIN_DATABASE_NAME};
use bonsaidb_core::connection::HasSession;
use bonsaidb_core::internal::request::{Needs, Resource};
use bonsaidb_core::keyvalue::{Command, KeyOperation, KeyTransaction};
use bonsaidb_core::permissions::bonsai::ServerAction;
use bonsaidb_core::schema::Collection;
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_engine::tables::split_row_key;
use bonsaidb_engine::write::IdCounters;

use super::journal::{self, Entry, Layout};
use super::options::RestoreOptions;
use super::selection::{Selected, is_system};
use crate::backup::omissions::no_quorum;
use crate::backup::source::Source;
use crate::shards::Part;
use crate::snapshot_reader::{DamageCounts, SnapshotInfo};
use crate::{Result, Storage};

/// The treatment of one database.
pub(super) enum Step {
    Create,
    /// Delete it, and then create it.
    Recreate,
    /// Fill a system database in one transaction, which begins with these deletions.
    Overwrite(Transaction, KeyTransaction),
    /// With the reason.
    Skip(&'static str),
    /// It has data.
    Refuse,
}

pub(super) struct Planner<'a> {
    pub storage: &'a Storage,
    pub options: &'a RestoreOptions,
    pub journal: BTreeMap<String, Entry>,
}

impl Planner<'_> {
    /// Chooses the step for the present state of a database, and checks the permissions for what it deletes.
    pub fn step<T>(&self, selected: &Selected<T>) -> Result<Step> {
        let (storage, name, replaces) = (self.storage, &*selected.name, self.options.replaces);
        if name != ADMIN_DATABASE_NAME && !storage.catalog().contains(name)? {
            return Ok(Step::Create);
        }
        if !replaces {
            let parts = part_infos(storage, name)?;
            let identity = Some(journal::identity(&selected.version(), parts[0].epoch));
            if self
                .journal
                .get(name)
                .is_some_and(|entry| entry.restored == identity)
            {
                return Ok(Step::Skip("restored by an earlier attempt"));
            }
            if !is_system(name) && !parts.iter().all(|part| part.is_unused) {
                return Ok(Step::Refuse);
            }
        }
        if !is_system(name) {
            Needs::storage(ServerAction::DeleteDatabase, Resource::DatabaseNamed(name))
                .check(storage.session(), name)?;
            return Ok(Step::Recreate);
        }
        let (documents, keys) = deletions(&snapshot(storage, name)?)?;
        Ok(
            if replaces || documents.operations.is_empty() && keys.operations.is_empty() {
                Needs::Operations(&documents.operations).check(storage.session(), name)?;
                Step::Overwrite(documents, keys)
            } else if name == ADMIN_DATABASE_NAME || self.options.only.contains(name) {
                Step::Refuse
            } else {
                // Every server makes a certificate when it first starts.
                Step::Skip(
                    "skipped, so the cluster keeps its certificate. `--only _hosted --replace` \
                     restores that of the backup",
                )
            },
        )
    }

    /// Returns the layout that an earlier attempt has recorded before it deleted a database.
    pub fn recorded_layout(&self, name: &str) -> Option<&Layout> {
        self.journal.get(name)?.former.as_ref()
    }

    /// Returns the layout of the database that the restore replaces. The recorded one takes the place of defaults, since a
    /// program that restarts creates its missing databases.
    pub fn former_layout(&self, name: &str) -> Result<Option<Layout>> {
        let (storage, recorded) = (self.storage, self.recorded_layout(name).cloned());
        if is_system(name) || !storage.catalog().contains(name)? {
            return Ok(recorded);
        }
        let recorded = recorded.unwrap_or_default();
        let shards = match storage.catalog().shard_count(name)? {
            1 => recorded.shards.max(1),
            shards => shards,
        };
        let policies = Part::all(shards).map(|part| {
            let cluster = storage.cluster()?;
            cluster
                .policy(&part.name(name))
                .or_else(|| cluster.policy(name))
                .or_else(|| recorded.policy(part))
        });
        let existing = Source::take(&storage.unrestricted(), name, true, &DamageCounts::new());
        if existing.is_err() {
            let text = "it cannot be read, so only the backup and the configuration decide on its \
                        encryption and history";
            self.options.warn(name, text);
        }
        let info = existing.as_ref().ok().map(|source| source.info());
        Ok(Some(Layout {
            shards,
            policies: policies.collect(),
            is_encrypted: recorded.is_encrypted || info.is_some_and(|info| info.is_encrypted),
            keeps_history: recorded.keeps_history || info.is_some_and(|info| info.has_history),
        }))
    }

    /// Returns the layout in the backup, adapted to the cluster. What an operator chose for the `former` database wins.
    pub fn layout<T>(&self, selected: &Selected<T>, former: Option<&Layout>) -> Result<Layout> {
        let name = &selected.name;
        let (mut shards, mut is_encrypted) = (selected.shards, selected.is_encrypted);
        if let Some(former) = former {
            is_encrypted |= former.is_encrypted;
            // One shard is no choice, unless the restore names the database: `serve` creates it so.
            if former.shards > 1 || self.options.names.values().any(|new| new == name) {
                shards = former.shards;
            }
        }
        let (mut policies, mut change) = (Vec::new(), None);
        if let Some(cluster) = self.storage.cluster() {
            for part in Part::all(shards) {
                let stored = selected
                    .parts
                    .iter()
                    .find(|(one, _)| *one == part)
                    .or(selected.parts.first());
                let stored = stored.filter(|_| !self.options.ignores_placement);
                let mut policy = former
                    .and_then(|former| former.policy(part))
                    .or_else(|| stored?.1.placement.clone());
                change = cluster.adapt_policy(name, &mut policy)?.or(change);
                policies.push(policy);
            }
        }
        if let Some(change) = change {
            self.options.note(name, &change);
        }
        Ok(Layout {
            shards,
            policies,
            is_encrypted,
            keeps_history: former.is_some_and(|former| former.keeps_history),
        })
    }
}

/// Returns the current state of a database and of each of its shards.
pub(super) fn part_infos(storage: &Storage, name: &str) -> Result<Vec<SnapshotInfo>> {
    Part::all(storage.catalog().shard_count(name)?)
        .map(|part| Ok(snapshot(storage, &part.name(name))?.info().clone()))
        .collect()
}

/// Returns the id counters of each part of a database, in order. A part that cannot be read has none.
pub(super) fn id_counters(storage: &Storage, name: &str, shards: u16) -> Vec<Vec<IdCounters>> {
    let (storage, mut may_wait) = (storage.unrestricted(), true);
    let mut counters = Vec::new();
    for part in Part::all(shards) {
        let source = Source::take(&storage, &part.name(name), may_wait, &DamageCounts::new());
        may_wait &= source.as_ref().is_ok_and(|source| !source.info().is_stale);
        counters.push(source.map_or_else(|_| Vec::new(), |source| source.info().counters.clone()));
    }
    counters
}

fn snapshot(storage: &Storage, name: &str) -> Result<Source> {
    let source = Source::take(storage, name, true, &DamageCounts::new())?;
    if source.info().is_stale {
        return Err(core::Error::unavailable(no_quorum(&[name])).into());
    }
    Ok(source)
}

/// Returns the writes that empty a system database, but for the catalog and the journal.
fn deletions(source: &Source) -> Result<(Transaction, KeyTransaction)> {
    let (mut documents, mut keys) = (Transaction::new(), KeyTransaction::new());
    let catalog = admin::Database::collection_name();
    for collection in source
        .info()
        .collections
        .keys()
        .filter(|name| **name != catalog)
    {
        source.visit_documents(collection, &mut |mut page| {
            for document in page.documents {
                documents.push(Operation::delete(collection.clone(), document.header));
            }
            page.damaged
                .pop()
                .map_or(Ok(()), |damaged| Err(damaged.error.into()))
        })?;
    }
    source.visit_keys(&mut |row, stored| {
        if let Err(error) = stored
            && error.is_damaged_page()
        {
            return Err(error);
        }
        let entry = split_row_key(row).filter(|(namespace, _)| *namespace != journal::NAMESPACE);
        keys.operations
            .extend(entry.map(|(namespace, key)| KeyOperation {
                namespace: (!namespace.is_empty()).then(|| namespace.to_owned()),
                key: key.to_owned(),
                command: Command::Delete,
            }));
        Ok(())
    })?;
    Ok((documents, keys))
}

/// Returns the error for databases that have data.
pub(super) fn refusal(databases: &[&str]) -> crate::Error {
    let names = databases.iter().map(|name| match *name {
        ADMIN_DATABASE_NAME => format!("`{name}` (accounts)"),
        _ => format!("`{name}`"),
    });
    let names = names.collect::<Vec<_>>().join(", ");
    let text = format!(
        "the restore would overwrite the data in {names}: select or rename a database with \
         `Storage::restore_with`, or discard that data with `RestoreOptions::replace`"
    );
    core::Error::invalid_request(text).into()
}
